/**
 * A circuit breaker that makes queries fail fast while the object store is unreachable. The breaker
 * opens when the store has not responded for a while. One call per second then probes the store,
 * and the other calls share its outcome. Writes bypass the breaker and retry for minutes.
 */

import { StoreUnreachable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { setDeadline } from "./stall-timeout.ts";

/** The breaker opens after this long without a response. S3 normally responds within 100 ms. */
const OPEN_AFTER_MS = 5000;
/**
 * The breaker opens sooner after this many consecutive failures, if they span at least the time
 * below.
 */
const MAX_FAILURES = 5;
const MIN_FAILURE_SPAN_MS = 1000;
const PROBE_EVERY_MS = 1000;
/** How long a call waits while the breaker is open. */
const PROBE_WAIT_MS = 500;

export class CircuitBreaker {
  readonly #clock: Clock;
  #lastResponseMs = Number.NEGATIVE_INFINITY;
  /** Failed attempts since the last response. */
  #failures = 0;
  #firstFailureMs = 0;
  /** This is set exactly while the breaker is open. */
  #openError: StoreUnreachable | undefined;
  #lastProbeMs = Number.NEGATIVE_INFINITY;
  #probing: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Closes the breaker. Called on received bytes, or on any response that is not a server error.
   */
  recordResponse(): void {
    this.#lastResponseMs = this.#clock.ticksMs();
    this.#failures = 0;
    this.#openError = undefined;
  }

  /**
   * Counts a failed attempt. Throws StoreUnreachable if the breaker is already open or this failure
   * opens it.
   */
  recordFailure(reason: string): void {
    const nowMs = this.#clock.ticksMs();
    if (this.#failures++ === 0) this.#firstFailureMs = nowMs;
    const isSustained =
      this.#failures >= MAX_FAILURES && nowMs - this.#firstFailureMs >= MIN_FAILURE_SPAN_MS;
    if (this.#openError !== undefined || isSustained) throw this.#open(reason);
  }

  /** Runs a call, and rejects it as soon as the service appears unreachable. */
  async run<T>(
    call: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const nowMs = this.#clock.ticksMs();
    if (this.#openError !== undefined && nowMs - this.#lastProbeMs < PROBE_EVERY_MS) {
      await this.#probing;
      if (this.#openError !== undefined) throw this.#openError;
    }
    const isProbe = this.#openError !== undefined;
    const startMs = this.#clock.ticksMs();
    const stop = new AbortController();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    let cancelDeadline = setDeadline(this.#clock, {
      dueMs: () =>
        Math.max(startMs, this.#lastResponseMs) + (isProbe ? PROBE_WAIT_MS : OPEN_AFTER_MS),
      expire: () => {
        reject(this.#open("Timeout"));
        // Let an abandoned probe run on, since its response would still close the breaker.
        const stopMs = this.#clock.ticksMs() + (isProbe ? OPEN_AFTER_MS : 0);
        cancelDeadline = setDeadline(this.#clock, {
          dueMs: () => stopMs,
          expire: () => stop.abort(this.#openError),
        });
      },
    });
    void call(signal ? AbortSignal.any([signal, stop.signal]) : stop.signal)
      .then(resolve, reject)
      .then(() => cancelDeadline());
    if (isProbe) {
      this.#lastProbeMs = nowMs;
      this.#probing = promise.catch(() => undefined);
    }
    return await promise;
  }

  #open(reason: string): StoreUnreachable {
    if (this.#openError === undefined) {
      const since = new Date(this.#clock.nowMs()).toISOString().slice(0, 19);
      this.#openError = new StoreUnreachable(
        `the object store has been unreachable since ${since}Z: ${reason}`,
      );
    }
    return this.#openError;
  }
}
