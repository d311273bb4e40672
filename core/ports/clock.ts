/**
 * The ports for time, scheduling and randomness. Core never uses the system's clock or random
 * numbers directly, so tests can control them.
 */
export interface Clock {
  /** Unix nanoseconds. */
  now(): bigint;
  /** Unix milliseconds. */
  nowMs(): number;
  /** Monotonic milliseconds, for durations. */
  ticksMs(): number;
  /** A coarse `ticksMs` that also counts the time for which the machine was suspended. */
  uptimeMs?(): number;
  /**
   * Resolves after `ms` milliseconds, or as soon as the signal aborts; it never rejects. A sleep of
   * 0 lets due timers and ready sockets run first.
   */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /**
   * Calls back after `ms` milliseconds, unless the returned function is called first. Where a clock
   * has it, it is a cheaper timeout than a sleep with a signal.
   */
  startTimer?(ms: number, callback: () => void): () => void;
  /** Absent in simulations and in the serverless worker, whose requests must not share a queue. */
  readonly scheduler?: Scheduler;
}

/** Converts a stored time to the monotonic clock. A time in the future counts as now. */
export function toTicksMs(clock: Clock, unixMs: number): number {
  return clock.ticksMs() - Math.max(0, clock.nowMs() - unixMs);
}

export type WorkClass = "ingest" | "flush" | "query" | "background";

/** The unit of scheduling: one query, one push or one maintenance task. */
export interface Job {
  readonly workClass: WorkClass;
  /** Whom a query runs for. Owners take turns, however many jobs each has. */
  owner?: string;
  /** The total run time granted to the job, on the event loop and on worker threads. */
  serviceMs: number;
}

/** Shares the event loop's time among jobs. Callers use it through a `Pacer`. */
export interface Scheduler {
  /** Whether the jobs in the current event loop iteration have together used up its time slice. */
  isSliceOver(ticksMs: number): boolean;
  /** Resolves when the job is granted a slice, or with `mayShare` the rest of one. */
  yield(job: Job, mayShare?: boolean): Promise<void>;
}

/** The randomness port, so that a seed reproduces a run. */
export interface Random {
  /** Returns an integer in [low, high). */
  int(low: number, high: number): number;
  /** Returns `size` random bytes. */
  bytes(size: number): Uint8Array;
}
