/** Time as a port: nothing in core asks the machine for it, so a test can hold the clock. */
export interface Clock {
  /** Unix nanoseconds. */
  now(): bigint;
  /** Unix milliseconds, for whatever needs no more. */
  nowMs(): number;
  /** Monotonic milliseconds, for durations. */
  ticksMs(): number;
  /**
   * Resolves after `ms` milliseconds, or at once when the signal is aborted (it never rejects). After 0
   * milliseconds timers that are due and sockets that have something have had their turn.
   */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Absent in simulations, and where requests must not wait in a shared queue. */
  readonly scheduler?: Scheduler;
}

export type WorkClass = "ingest" | "query" | "background";

/** The unit of scheduling: one query, one push or one maintenance task. */
export interface Job {
  readonly workClass: WorkClass;
  /** The time it has been granted, on the event loop and on worker threads together. */
  serviceMs: number;
}

/** Divides the time of the event loop. Callers use it through a `Pacer`. */
export interface Scheduler {
  /** Whether this iteration of the loop has used its time slice, whichever jobs ran in it. */
  isSliceOver(ticksMs: number): boolean;
  /** Resolves when the job is granted a slice. */
  yield(job: Job): Promise<void>;
}

/** Chance as a port, so that a seed reproduces a run. */
export interface Random {
  /** A whole number in [low, high). */
  int(low: number, high: number): number;
  /** `size` random bytes. */
  bytes(size: number): Uint8Array;
}
