/**
 * Tells whether a bucket service answers at all. Who writes is patient: it tries again for minutes, and loses nothing.
 * Who answers a query is not: when the service has given no sign of life for a while, it is away. From then on one
 * call in a second finds out whether it is back, and the others hear what that one found.
 */

import { deferred } from "../../lib/concurrency/deferred.ts";
import { StoreUnreachable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { setDeadline } from "./deadline.ts";

/** Without a sign for so long a service is away. S3 answers within a tenth of a second. */
const AWAY_MS = 5000;
/** So many tries that failed one after the other, over so long, say the same sooner. */
const FAILURES_MAX = 5;
const FAILING_MS = 1000;
const PROBE_EVERY_MS = 1000;
/** What a call waits for a service that was away a second ago. */
const GLANCE_MS = 500;

export class Presence {
  readonly #clock: Clock;
  #heardMs = Number.NEGATIVE_INFINITY;
  /** Tries that failed since the last sign of life. */
  #failures = 0;
  #failingMs = 0;
  #away: StoreUnreachable | undefined;
  #probedMs = Number.NEGATIVE_INFINITY;
  #probing: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A sign of life: bytes, or an answer that is no failure of the service's. */
  heard(): void {
    this.#heardMs = this.#clock.ticksMs();
    this.#failures = 0;
    this.#away = undefined;
  }

  /** Throws Away when a further try is not worth waiting for. */
  failed(why: string): void {
    const nowMs = this.#clock.ticksMs();
    if (this.#failures++ === 0) this.#failingMs = nowMs;
    const isLong = this.#failures >= FAILURES_MAX && nowMs - this.#failingMs >= FAILING_MS;
    if (this.#away !== undefined || isLong) throw this.#gone(why);
  }

  /** Runs a call for as long as the service shows signs of life; otherwise throws Away. */
  async impatiently<T>(
    call: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const nowMs = this.#clock.ticksMs();
    if (this.#away !== undefined && nowMs - this.#probedMs < PROBE_EVERY_MS) {
      await this.#probing;
      if (this.#away !== undefined) throw this.#away;
    }
    const isProbe = this.#away !== undefined;
    const startMs = this.#clock.ticksMs();
    const stop = new AbortController();
    const { promise, resolve, reject } = deferred<T>();
    let cancelDeadline = setDeadline(this.#clock, {
      dueMs: () => Math.max(startMs, this.#heardMs) + (isProbe ? GLANCE_MS : AWAY_MS),
      expire: () => {
        reject(this.#gone("Timeout"));
        // A probe that nobody waits for any more may still bring good news.
        const stopMs = this.#clock.ticksMs() + (isProbe ? AWAY_MS : 0);
        cancelDeadline = setDeadline(this.#clock, {
          dueMs: () => stopMs,
          expire: () => stop.abort(this.#away),
        });
      },
    });
    void call(signal ? AbortSignal.any([signal, stop.signal]) : stop.signal)
      .then(resolve, reject)
      .then(() => cancelDeadline());
    if (isProbe) {
      this.#probedMs = nowMs;
      this.#probing = promise.catch(() => undefined);
    }
    return await promise;
  }

  #gone(why: string): StoreUnreachable {
    if (this.#away === undefined) {
      const since = new Date(this.#clock.nowMs()).toISOString().slice(0, 19);
      this.#away = new StoreUnreachable(`the object store does not answer since ${since}Z: ${why}`);
    }
    return this.#away;
  }
}
