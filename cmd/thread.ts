/** The main file of worker threads: they run parts of queries, one after the other. */
import { collectGarbage } from "../adapters/bun/garbage.ts";
import { serveTasks } from "../adapters/bun/threads.ts";
import { runTask } from "../core/query/exchange/run-task.ts";
import type { QueryTask, TaskResult } from "../core/query/exchange/tasks.ts";
import { runtime } from "./wire/runtime.ts";

/** Bytes of lines after which there is garbage worth collecting, by kind of task: scans give most memory back as they go. */
const READ_BYTES: Record<QueryTask["kind"], number> = {
  filter: 512 << 20,
  metric: 256 << 20,
  text: 48 << 20,
};
/** What is left is collected when no task has come for so long. */
const IDLE_MS = 500;

/** Of what is worth a collection. */
let share = 0;
let timer: ReturnType<typeof setTimeout> | undefined;

// A thread between two tasks holds up nobody.
function collectAfter(ms: number): void {
  clearTimeout(timer);
  timer = setTimeout(collect, ms);
}

function collect(): void {
  share = 0;
  collectGarbage(true);
}

const tools = { ...runtime, collect: () => void (share = 1) };

serveTasks(async (task: QueryTask, signal): Promise<TaskResult> => {
  clearTimeout(timer);
  if (share >= 1) collect();
  try {
    return await runTask(task, tools, signal);
  } finally {
    share += task.lineBytes / READ_BYTES[task.kind];
    collectAfter(share >= 1 ? 0 : IDLE_MS);
  }
});
