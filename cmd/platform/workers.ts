/**
 * Distributes query tasks between the main thread and a pool of worker threads, which is started
 * only when there is enough work.
 */

import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import { addFastPathUses, FAST_PATHS, type FastPathUses } from "../../core/model/fast-paths.ts";
import type { TaskDeps } from "../../core/query/engine/exchange/run-task.ts";
import { runTask } from "../../core/query/engine/exchange/run-task.ts";
import { listOwnBuffers, toSharedTask } from "../../core/query/engine/exchange/shared-task.ts";
import type { QueryTask, TaskResult, TaskWorkers } from "../../core/query/engine/exchange/tasks.ts";
import { threadStartBytes } from "./thread-start-threshold.ts";
import { canStartThreads, maxPoolThreads, threadProgram } from "./thread-support.ts";

export type ThreadResult = TaskResult & { readonly fastPathUses: FastPathUses };

/** Query threads run at a lower OS priority than the main thread, which serves requests. */
const QUERY_NICENESS = 11;

const NEVER_ABORTED = new AbortController().signal;

/**
 * Creates the runner of query tasks. With one CPU or without thread support, every task runs on the
 * main thread. `maxThreads` is the number of tasks that can run in parallel.
 */
export function queryWorkers(deps: TaskDeps): TaskWorkers {
  const runInline = (task: QueryTask, signal = NEVER_ABORTED) => runTask(task, deps, signal);
  const threads = canStartThreads()
    ? new ThreadPool<QueryTask, ThreadResult>({
        program: threadProgram("thread"),
        maxThreads: maxPoolThreads(),
        getTransferList: listOwnBuffers,
        prepareTask: toSharedTask,
        niceness: QUERY_NICENESS,
      })
    : undefined;
  if (threads === undefined || threads.maxThreads === 1) return { maxThreads: 1, run: runInline };
  const run: TaskWorkers["run"] = async (task, signal, read) => {
    const { fastPathUses, ...result } = await threads.run(task, signal, read);
    addFastPathUses({ ...fastPathUses, workerThreads: 1 });
    return result;
  };
  return startOnDemand(runInline, { maxThreads: threads.maxThreads, run }, threadStartBytes());
}

/**
 * Returns workers that delay starting the threads, because each new thread must compile the query
 * engine again. Tasks run on the calling thread until the running queries have together scanned
 * `startBytes`. Small tasks always run on the calling thread.
 */
export function startOnDemand(
  runInline: TaskWorkers["run"],
  threads: TaskWorkers,
  startBytes: number,
): TaskWorkers {
  // A query is identified by its abort signal, which all its tasks share.
  const bytesByQuery = new WeakMap<AbortSignal, number>();
  // There is one entry per running task.
  const runningInline: AbortSignal[] = [];
  let threadsStarted = false;
  return {
    maxThreads: threads.maxThreads,
    findThreads(lineBytes) {
      if (lineBytes <= startBytes || !FAST_PATHS.workerThreads.isEnabled) return undefined;
      threadsStarted = true;
      return threads;
    },
    run: (task, signal = NEVER_ABORTED) => {
      if (
        task.lineBytes < FAST_PATHS.workerThreads.thresholds.minTaskBytes ||
        !FAST_PATHS.workerThreads.isEnabled
      )
        return runInline(task, signal);
      bytesByQuery.set(signal, (bytesByQuery.get(signal) ?? 0) + task.lineBytes);
      const queries = [...new Set([signal, ...runningInline])];
      const bytes = queries.reduce((sum, query) => sum + bytesByQuery.get(query)!, 0);
      // "text" tasks come from file scans, which have already decided that threads are worthwhile.
      threadsStarted ||= task.kind === "text" || bytes > startBytes;
      if (threadsStarted) return threads.run(task, signal);
      runningInline.push(signal);
      return runInline(task, signal).finally(() =>
        runningInline.splice(runningInline.indexOf(signal), 1),
      );
    },
  };
}
