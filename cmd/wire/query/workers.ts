/** Worker threads that run parts of queries on all cores of the machine. */

import { basename } from "node:path";
import { mainFile, Threads } from "../../../adapters/bun/threads.ts";
import { runTask } from "../../../core/query/exchange/run-task.ts";
import { sharedTask } from "../../../core/query/exchange/shared-task.ts";
import type { TaskTools } from "../../../core/query/exchange/task-spans.ts";
import type { QueryTask, TaskResult, TaskWorkers } from "../../../core/query/exchange/tasks.ts";
import { programState } from "../../common/program-state.ts";
import { cpuLimit } from "../cgroup.ts";
import { memoryLimit } from "../memory.ts";

/** Fewer bytes of lines than this are read sooner than a thread is told of them. */
const HERE_BYTES = 1 << 20;

/**
 * A new thread compiles the engine again, which takes about as long as scanning this much. So threads
 * start with the first larger query, or when two queries scan at once.
 */
const THREAD_START_BYTES = 32 << 20;

/** A thread takes some tens of megabytes for itself: with less memory than this there are none. */
const THREADS_BYTES_MIN = 500 << 20;

/** The text of a log file was copied for its task alone. */
function movesWith(task: QueryTask): readonly ArrayBuffer[] {
  return task.kind === "text" ? [task.text.buffer as ArrayBuffer] : [];
}

/** A thread is this program started again, which only `lokits` itself can be asked for: not tests, nor who uses the library. */
const IS_PROGRAM = programState.isProgram && /^lokits(\.[jt]s|\.exe)?$/.test(basename(mainFile()));

/** Query threads give way to the thread that serves requests. */
const QUERY_NICENESS = 11;

export function queryWorkers(tools: TaskTools): TaskWorkers {
  const never = new AbortController().signal;
  const here = (task: QueryTask, signal = never) => runTask(task, tools, signal);
  const hasThreads = IS_PROGRAM && memoryLimit() >= THREADS_BYTES_MIN;
  const threads = hasThreads
    ? new Threads<QueryTask, TaskResult>({
        width: cpuLimit(),
        movesWith,
        sentAs: sharedTask,
        niceness: QUERY_NICENESS,
      })
    : undefined;
  if (threads === undefined || threads.width === 1) return { width: 1, run: here };
  const startBytes = Number(process.env["LOKITS_THREAD_START_BYTES"] ?? THREAD_START_BYTES);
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
