/**
 * Enforces `query_timeout`. The querier creates one `TimeLimit` per query and runs all of the
 * query's work through it. When the time is used up, the work is aborted with Loki's error text.
 */

import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { unlessAborted } from "../../../lib/concurrency/unless-aborted.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";

export class TimeLimit {
  /** Aborted on timeout or when the caller's signal aborts. */
  readonly signal: AbortSignal;
  readonly #clock: Clock;
  readonly #callerSignal: AbortSignal;
  readonly #expired = new AbortController();
  #remainingMs: number;

  /** `ms` is the total time allowed; 0 means unlimited. */
  constructor(ms: number, clock: Clock, signal: AbortSignal) {
    this.#remainingMs = ms > 0 ? ms : Number.POSITIVE_INFINITY;
    this.#clock = clock;
    this.#callerSignal = signal;
    this.signal = deriveSignal(signal, this.#expired.signal);
  }

  /**
   * Runs one part of the query. Only time spent inside `run` counts toward the timeout, so a slow
   * consumer cannot cause one.
   */
  async run<T>(work: () => Promise<T>): Promise<T> {
    const started = this.#clock.ticksMs();
    const done = new AbortController();
    if (Number.isFinite(this.#remainingMs)) {
      void this.#clock.sleep(this.#remainingMs, done.signal).then(() => {
        if (!done.signal.aborted) this.#expired.abort();
      });
    }
    try {
      const result = await unlessAborted(this.signal, work());
      this.signal.throwIfAborted();
      // The signal has not aborted, so `result` is the value that `work` returned.
      return result as T;
    } catch (error) {
      // Report a timeout only if the time ran out and the caller has not canceled.
      if (this.#callerSignal.aborted || !this.#expired.signal.aborted) throw error;
      throw new LimitExceeded(
        "query_timeout",
        "Request timed out, decrease the duration of the request or add more label matchers (prefer exact " +
          "match over regex match) to reduce the amount of data processed.",
        { status: 504 },
      );
    } finally {
      done.abort();
      this.#remainingMs -= this.#clock.ticksMs() - started;
    }
  }

  /** Reads each batch within the remaining time. */
  async *iterate<T>(batches: AsyncGenerator<T>): AsyncGenerator<T> {
    try {
      for (;;) {
        const next = await this.run(() => batches.next());
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      const closed = batches.return(undefined);
      closed.catch(() => {});
      // After an abort, do not wait for a generator that ignores the signal.
      if (!this.signal.aborted) await closed;
    }
  }
}
