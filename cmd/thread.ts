/**
 * Entry point of the query worker threads. Each thread runs the query tasks that the main thread
 * sends it, one at a time.
 */
import { collectGarbage } from "../adapters/runtime/bun/gc.ts";
import { serveTasks } from "../adapters/runtime/bun/thread-pool.ts";
import { takeFastPathUses } from "../core/model/fast-paths.ts";
import { runTask } from "../core/query/engine/exchange/run-task.ts";
import type { QueryTask } from "../core/query/engine/exchange/tasks.ts";
import { applyFastPathVariable } from "./platform/fast-path-variable.ts";
import { runtime } from "./platform/runtime.ts";
import type { ThreadResult } from "./platform/workers.ts";

/**
 * Garbage collection is forced after scanning this much file text. CLI commands run without the
 * server's GC tuning, and would otherwise retain much of that text.
 */
const GC_INTERVAL_BYTES = 48 << 20;

let bytesSinceGc = 0;
/**
 * Set by a memory-heavy task to request a garbage collection, since the main thread cannot collect
 * this thread's heap.
 */
let shouldCollect = false;

const taskDeps = { ...runtime, collect: () => void (shouldCollect = true) };

applyFastPathVariable();
serveTasks(async (task: QueryTask, signal, read): Promise<ThreadResult> => {
  try {
    const result = await runTask(task, taskDeps, signal, read);
    return { ...result, fastPathUses: takeFastPathUses() };
  } finally {
    if (task.kind === "text") bytesSinceGc += task.lineBytes;
    if (shouldCollect || bytesSinceGc >= GC_INTERVAL_BYTES) {
      shouldCollect = false;
      bytesSinceGc = 0;
      // Defer the collection until the result has been sent. `true` makes it a blocking collection.
      setImmediate(collectGarbage, true);
    }
  }
});
