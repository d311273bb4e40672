/**
 * Retries object store requests with exponential backoff and jitter, under a concurrency limit and
 * a per-prefix rate limit.
 */

import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import { CircuitBreaker } from "./circuit-breaker.ts";
import type { Attempt, ObjectLocation } from "./driver.ts";
import {
  CHECKSUM_MISMATCH,
  decideRetry,
  NO_CREDENTIALS,
  NO_RESPONSE,
  RemoteFailure,
} from "./failure.ts";
import { AdaptiveRateLimiter } from "./rate-limiter.ts";
import { type RequestTimeouts, withStallTimeout } from "./stall-timeout.ts";

export interface RetryPolicy {
  /** The maximum number of concurrent requests. */
  readonly maxConcurrentRequests: number;
  readonly minDelayMs: number;
  readonly maxDelayMs: number;
  /** The maximum attempts per request, not counting throttled ones. */
  readonly maxAttempts: number;
  readonly timeouts: RequestTimeouts;
}

/** A request fails after being throttled this many times. */
const MAX_THROTTLED_ATTEMPTS = 40;

/**
 * The slowest tolerated upload rate. The stall timeout is extended by the time that sending the
 * body takes at this rate.
 */
const UPLOAD_BYTES_PER_MS = 256;

export type Operation = "get" | "put" | "delete" | "list";

/** Called for every request with its operation, status (or NO_RESPONSE) and duration. */
export type ObserveRequest = (operation: Operation, status: number, ms: number) => void;

export interface RetrierOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly policy: RetryPolicy;
  readonly observe?: ObserveRequest;
}

export interface RetryCallOptions {
  readonly signal?: AbortSignal | undefined;
  /** Bytes of the request's body. */
  readonly size?: number;
  /** Fail fast while the service is unreachable. */
  readonly failFast?: boolean | undefined;
}

export class Retrier {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #policy: RetryPolicy;
  readonly #observe: ObserveRequest;
  readonly #semaphore: Semaphore;
  readonly #breaker: CircuitBreaker;
  readonly rateLimiter: AdaptiveRateLimiter;

  constructor({ clock, random, policy, observe }: RetrierOptions) {
    this.#clock = clock;
    this.#random = random;
    this.#policy = policy;
    this.#observe = observe ?? (() => {});
    this.#semaphore = new Semaphore(policy.maxConcurrentRequests);
    this.#breaker = new CircuitBreaker(clock);
    this.rateLimiter = new AdaptiveRateLimiter(clock);
  }

  /**
   * Runs a request with retries. If it finally fails, throws the RemoteFailure, which
   * `toStoreError` can convert for higher layers.
   */
  async call<T>(
    operation: Operation,
    location: ObjectLocation,
    request: (attempt: Attempt) => Promise<T>,
    options: RetryCallOptions = {},
  ): Promise<T> {
    if (!options.failFast) return await this.#retry(operation, location, request, options);
    const call = (signal: AbortSignal) =>
      this.#retry(operation, location, request, { ...options, signal });
    return await this.#breaker.run(call, options.signal);
  }

  /** Sleeps for the backoff delay after this many attempts. */
  backOff(tries: number, signal?: AbortSignal): Promise<void> {
    return this.#clock.sleep(this.#delayMs(tries), signal);
  }

  async #retry<T>(
    operation: Operation,
    location: ObjectLocation,
    request: (attempt: Attempt) => Promise<T>,
    { signal, size = 0, failFast = false }: RetryCallOptions,
  ): Promise<T> {
    const prefix = getRateLimitKey(location);
    let failures = 0;
    let slowdowns = 0;
    for (;;) {
      await this.rateLimiter.acquire(prefix, signal);
      signal?.throwIfAborted();
      try {
        const number = failures + slowdowns + 1;
        const attempt = () => this.#attempt(operation, number, request, size, signal);
        return await this.#semaphore.run(attempt, signal);
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof RemoteFailure)) throw error;
        const decision = decideRetry(error);
        if (decision === "slow") {
          this.rateLimiter.slowDown(prefix);
          slowdowns++;
        } else {
          failures++;
          if (failFast && decision === "retry") this.#breaker.recordFailure(error.code);
        }
        if (
          decision === "none" ||
          failures >= this.#policy.maxAttempts ||
          slowdowns >= MAX_THROTTLED_ATTEMPTS
        ) {
          throw error;
        }
        await this.backOff(failures + slowdowns, signal);
      }
    }
  }

  /** Makes a single attempt, without retries. */
  once<T>(operation: Operation, request: (attempt: Attempt) => Promise<T>): Promise<T> {
    return this.#semaphore.run(() => this.#attempt(operation, 1, request, 0, undefined));
  }

  async #attempt<T>(
    operation: Operation,
    number: number,
    request: (attempt: Attempt) => Promise<T>,
    size: number,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const { stallTimeoutMs, totalMs } = this.#policy.timeouts;
    const timeouts = { stallTimeoutMs: stallTimeoutMs + size / UPLOAD_BYTES_PER_MS, totalMs };
    const startMs = this.#clock.ticksMs();
    const observe = (status: number) =>
      this.#observe(operation, status, this.#clock.ticksMs() - startMs);
    try {
      const attempt = ({ signal, progress }: Pick<Attempt, "signal" | "progress">) => {
        const onProgress = () => {
          this.#breaker.recordResponse();
          progress();
        };
        return request({ number, signal, progress: onProgress });
      };
      const result = await withStallTimeout(this.#clock, timeouts, attempt, signal);
      this.#breaker.recordResponse();
      observe(200);
      return result;
    } catch (error) {
      const status = error instanceof RemoteFailure ? error.status : NO_RESPONSE;
      if (status !== NO_RESPONSE && status < 500) this.#breaker.recordResponse();
      observe(status);
      throw error;
    }
  }

  /** Half of the delay is random, so that requests that failed together do not retry together. */
  #delayMs(tries: number): number {
    const { minDelayMs, maxDelayMs } = this.#policy;
    const fullMs = backoffMs({ minMs: minDelayMs, maxMs: maxDelayMs }, tries);
    return fullMs / 2 + this.#random.int(0, Math.floor(fullMs / 2) + 1);
  }
}

/** Converts a RemoteFailure to Unavailable or Corrupt, naming the object and the service's code. */
export function toStoreError(
  error: unknown,
  verb: string,
  { bucket, key }: ObjectLocation,
): unknown {
  if (!(error instanceof RemoteFailure)) return error;
  const hasResponse = error.status !== NO_RESPONSE && error.code !== NO_CREDENTIALS;
  const status = hasResponse ? ` (status ${error.status})` : "";
  const text = `${verb} ${key} in bucket ${bucket}: ${error.message}${status}`;
  return error.code === CHECKSUM_MISMATCH
    ? new Corrupt(text, { cause: error })
    : new Unavailable(text, { cause: error });
}

/**
 * S3 limits the rate per prefix. This uses the bucket and the key's first segment: a tenant or the
 * index.
 */
function getRateLimitKey({ bucket, key }: ObjectLocation): string {
  const slash = key.indexOf("/");
  return `${bucket}/${slash < 0 ? "" : key.slice(0, slash)}`;
}
