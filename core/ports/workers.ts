/**
 * Runs tasks on worker threads if there are any, and otherwise inline. Tasks and results must be
 * accepted by `structuredClone`; bytes in a SharedArrayBuffer are not copied.
 */
export interface Workers<Task, Result> {
  /** The number of tasks that run concurrently. */
  readonly maxThreads: number;
  /**
   * Queues and runs a task. Rejects with the task's error (a class of core/model/errors.ts), with
   * the signal's reason on abort, or with Unavailable if the thread exited.
   */
  run(task: Task, signal?: AbortSignal): Promise<Result>;
}

/** Executes a task on the thread that received it. */
export type TaskHandler<Task, Result> = (task: Task, signal: AbortSignal) => Promise<Result>;

/** Runs each task on the calling thread. */
export function inlineWorkers<Task, Result>(
  handler: TaskHandler<Task, Result>,
  maxThreads = 1,
): Workers<Task, Result> {
  const neverAborted = new AbortController().signal;
  return { maxThreads, run: (task, signal = neverAborted) => handler(task, signal) };
}
