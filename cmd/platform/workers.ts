/** Worker threads that run parts of queries on all cores of the machine. */

import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import type { TaskDeps } from "../../core/query/engine/exchange/run-task.ts";
import { runTask } from "../../core/query/engine/exchange/run-task.ts";
import { toSharedTask } from "../../core/query/engine/exchange/shared-task.ts";
import type { QueryTask, TaskResult, TaskWorkers } from "../../core/query/engine/exchange/tasks.ts";
import { cpuLimit } from "./cgroup.ts";
import { threadStartBytes } from "./thread-start.ts";
import { canStartThreads } from "./thread-support.ts";

/** Scanning fewer bytes than this is faster than sending them to a thread. */
const INLINE_BYTES_MAX = 1 << 20;

/** A log file's text was copied for this task alone, so it can be transferred. */
function transferList(task: QueryTask): readonly ArrayBuffer[] {
  return task.kind === "text" ? [task.text.buffer as ArrayBuffer] : [];
}

/** Query threads give way to the thread that serves requests. */
const QUERY_NICENESS = 11;

const never = new AbortController().signal;

export function queryWorkers(tools: TaskDeps): TaskWorkers {
  const runInline = (task: QueryTask, signal = never) => runTask(task, tools, signal);
  const threads = canStartThreads()
    ? new ThreadPool<QueryTask, TaskResult>({
        width: cpuLimit(),
        movesWith: transferList,
        sentAs: toSharedTask,
        niceness: QUERY_NICENESS,
      })
    : undefined;
  if (threads === undefined || threads.width === 1) return { width: 1, run: runInline };
  return startOnDemand(runInline, threads, threadStartBytes());
}

/**
 * A new thread has to compile the engine again. So tasks run here until a query has scanned
 * `startBytes`, or two queries scan at once.
 */
export function startOnDemand(
  runInline: TaskWorkers["run"],
  threads: TaskWorkers,
  startBytes: number,
): TaskWorkers {
  const bytesByQuery = new WeakMap<AbortSignal, number>();
  const runningInline: AbortSignal[] = [];
  let areStarted = false;
  return {
    width: threads.width,
    run: (task, signal = never) => {
      if (task.lineBytes < INLINE_BYTES_MAX) return runInline(task, signal);
      const bytes = (bytesByQuery.get(signal) ?? 0) + task.lineBytes;
      bytesByQuery.set(signal, bytes);
      // The scan of a file has made this choice already.
      areStarted ||=
        task.kind === "text" ||
        bytes > startBytes ||
        runningInline.some((other) => other !== signal);
      if (areStarted) return threads.run(task, signal);
      runningInline.push(signal);
      return runInline(task, signal).finally(() => runningInline.pop());
    },
  };
}
