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
   * milliseconds timers that are due and sockets that have something have had their turn; of those who wait
   * so, the signal that has had the fewest turns may go first.
   */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Milliseconds up to `ticksMs` for which timers and sockets have had no turn, whoever worked meanwhile. They count from the first who asks. */
  heldMs?(ticksMs: number): number;
  /** Those who sleep for 0 milliseconds with one of these signals may go before all others for a moment, or until the result is called. */
  headStart?(signals: readonly AbortSignal[]): () => void;
}

/** Chance as a port, so that a seed reproduces a run. */
export interface Random {
  /** A whole number in [low, high). */
  int(low: number, high: number): number;
  /** `size` random bytes. */
  bytes(size: number): Uint8Array;
}
