/**
 * Runs tasks on worker threads if there are any, and otherwise inline. Tasks and results must be
 * accepted by `structuredClone`; bytes in a SharedArrayBuffer are not copied.
 */
export interface Workers<Task, Result> {
  /** The number of tasks that run concurrently. */
  readonly maxThreads: number;
  /**
   * Queues and runs a task. Rejects with the task's error (a class of core/model/errors.ts), with
   * the signal's reason on abort, or with Unavailable if the thread exited. `read` answers the task's
   * requests for bytes.
   */
  run(task: Task, signal?: AbortSignal, read?: ReadInput): Promise<Result>;
}

/** Reads a range of one of a task's numbered inputs, for a task that learns only as it runs what it needs. */
export type ReadInput = (input: number, offset: number, length: number) => Promise<Uint8Array>;

/** Executes a task on the thread that received it. */
export type TaskHandler<Task, Result> = (
  task: Task,
  signal: AbortSignal,
  read?: ReadInput,
) => Promise<Result>;

/** Runs each task on the calling thread. */
export function inlineWorkers<Task, Result>(
  handler: TaskHandler<Task, Result>,
  maxThreads = 1,
): Workers<Task, Result> {
  const neverAborted = new AbortController().signal;
  return { maxThreads, run: (task, signal = neverAborted, read) => handler(task, signal, read) };
}
