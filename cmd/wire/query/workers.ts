/** Worker threads that run parts of queries on all cores of the machine. */

import { basename } from "node:path";
import { mainFile, Threads } from "../../../adapters/bun/threads.ts";
import type { PartTools } from "../../../core/query/exchange/part-source.ts";
import { doPart } from "../../../core/query/exchange/run-task.ts";
import { sharedTask } from "../../../core/query/exchange/shared-task.ts";
import type { PartResult, PartTask, PartWorkers } from "../../../core/query/exchange/tasks.ts";
import { programState } from "../../common/program-state.ts";
import { cpuLimit } from "../cgroup.ts";
import { memoryLimit } from "../memory.ts";

/** Fewer bytes of lines than this are read sooner than a thread is told of them. */
const HERE_BYTES = 1 << 20;
/** And so many, of a search for a needle, long before the first thread has started. */
const STARTING_BYTES = 3 << 20;

/** A thread takes some tens of megabytes for itself: with less memory than this there are none. */
const THREADS_BYTES_MIN = 500 << 20;

/** The text of a log file was copied for its task alone. */
function movesWith(task: PartTask): readonly ArrayBuffer[] {
  return task.kind === "text" ? [task.text.buffer as ArrayBuffer] : [];
}

/** A thread is this program started again, which only `lokits` itself can be asked for: not tests, nor who uses the library. */
const IS_PROGRAM = programState.isProgram && /^lokits(\.[jt]s|\.exe)?$/.test(basename(mainFile()));

/** Whether a skip file has left some blocks of a chunk only. */
function isNeedle(task: PartTask): boolean {
  const data = task.kind === "filter" ? task.streams[0]?.spans[0]?.data : undefined;
  return data?.kind === "chunk" && (data.share ?? 1) < 1;
}

/** Whether it is worth the idle thread: a skip file takes ten times as long as a scan. */
function isIdle(task: PartTask): boolean {
  return task.kind === "skip" && task.isIdle && 10 * task.lineBytes >= HERE_BYTES;
}

/**
 * Both give way to the thread that answers. Skip files go before queries: those that lack them take all the processor there
 * is, and would keep them from being made.
 */
const [IDLE_NICENESS, QUERY_NICENESS] = [8, 11];

export function partWorkers(tools: PartTools): PartWorkers {
  const never = new AbortController().signal;
  const here = (task: PartTask, signal = never) => doPart(task, tools, signal);
  const hasThreads = IS_PROGRAM && memoryLimit() >= THREADS_BYTES_MIN;
  const threads = hasThreads
    ? new Threads<PartTask, PartResult>({
        width: cpuLimit(),
        movesWith,
        sentAs: sharedTask,
        niceness: QUERY_NICENESS,
      })
    : undefined;
  if (threads === undefined || threads.width === 1) return { width: 1, run: here };
  const idle = new Threads<PartTask, PartResult>({
    width: 1,
    sentAs: sharedTask,
    niceness: IDLE_NICENESS,
  });
  let hereBytes = STARTING_BYTES;
  return {
    width: threads.width,
    run: (task, signal) => {
      if (isIdle(task)) return idle.run(task, signal);
      if (task.lineBytes < HERE_BYTES) return here(task, signal);
      if (isNeedle(task) && task.lineBytes < hereBytes) return here(task, signal);
      hereBytes = HERE_BYTES;
      return threads.run(task, signal);
    },
  };
}
