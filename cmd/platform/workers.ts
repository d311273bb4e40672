/** Worker threads that run parts of queries on all cores of the machine. */

import { Threads } from "../../adapters/runtime/bun/threads.ts";
import type { TaskTools } from "../../core/query/engine/exchange/run-task.ts";
import { runTask } from "../../core/query/engine/exchange/run-task.ts";
import { sharedTask } from "../../core/query/engine/exchange/shared-task.ts";
import type { QueryTask, TaskResult, TaskWorkers } from "../../core/query/engine/exchange/tasks.ts";
import { cpuLimit } from "./cgroup.ts";
import { threadStartBytes } from "./thread-start.ts";
import { canStartThreads } from "./thread-support.ts";

/** Scanning fewer bytes than this is faster than sending them to a thread. */
const HERE_BYTES = 1 << 20;

/** The text of a log file was copied for its task alone. */
function movesWith(task: QueryTask): readonly ArrayBuffer[] {
  return task.kind === "text" ? [task.text.buffer as ArrayBuffer] : [];
}

/** Query threads give way to the thread that serves requests. */
const QUERY_NICENESS = 11;

const never = new AbortController().signal;

export function queryWorkers(tools: TaskTools): TaskWorkers {
  const here = (task: QueryTask, signal = never) => runTask(task, tools, signal);
  const threads = canStartThreads()
    ? new Threads<QueryTask, TaskResult>({
        width: cpuLimit(),
        movesWith,
        sentAs: sharedTask,
        niceness: QUERY_NICENESS,
      })
    : undefined;
  if (threads === undefined || threads.width === 1) return { width: 1, run: here };
  return startOnDemand(here, threads, threadStartBytes());
}

/**
 * A new thread has to compile the engine again. So tasks run here until a query has scanned
 * `startBytes`, or two queries scan at once.
 */
export function startOnDemand(
  here: TaskWorkers["run"],
  threads: TaskWorkers,
  startBytes: number,
): TaskWorkers {
  const bytesByQuery = new WeakMap<AbortSignal, number>();
  const runningHere: AbortSignal[] = [];
  let areStarted = false;
  return {
    width: threads.width,
    run: (task, signal = never) => {
      if (task.lineBytes < HERE_BYTES) return here(task, signal);
      const bytes = (bytesByQuery.get(signal) ?? 0) + task.lineBytes;
      bytesByQuery.set(signal, bytes);
      // The scan of a file has made this choice already.
      areStarted ||=
        task.kind === "text" || bytes > startBytes || runningHere.some((other) => other !== signal);
      if (areStarted) return threads.run(task, signal);
      runningHere.push(signal);
      return here(task, signal).finally(() => runningHere.pop());
    },
  };
}
