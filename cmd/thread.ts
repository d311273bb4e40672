/** The main file of worker threads: they run parts of queries, one after the other. */
import { collectGarbage } from "../adapters/runtime/bun/gc.ts";
import { serveTasks } from "../adapters/runtime/bun/thread-pool.ts";
import { runTask } from "../core/query/engine/exchange/run-task.ts";
import type { QueryTask, TaskResult } from "../core/query/engine/exchange/tasks.ts";
import { runtime } from "./platform/runtime.ts";

/** Commands that search files run without the engine variables, and would keep much of their text. */
const COLLECT_TEXT_BYTES = 48 << 20;

let textBytes = 0;
/** Also set by a task that held much memory: the main thread cannot collect this thread's heap. */
let shouldCollect = false;

const tools = { ...runtime, collect: () => void (shouldCollect = true) };

serveTasks(async (task: QueryTask, signal): Promise<TaskResult> => {
  try {
    return await runTask(task, tools, signal);
  } finally {
    if (task.kind === "text") textBytes += task.lineBytes;
    if (shouldCollect || textBytes >= COLLECT_TEXT_BYTES) {
      shouldCollect = false;
      textBytes = 0;
      // After the result has been sent.
      setImmediate(collectGarbage, true);
    }
  }
});
