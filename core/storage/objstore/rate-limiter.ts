/**
 * An adaptive rate limiter per key prefix, since S3 throttles by prefix. A prefix is unlimited
 * until the store responds with its throttling error, SlowDown, which cuts the rate to 70 %. The
 * rate then rises each second, until the limit is lifted.
 */

import { LRUCache } from "lru-cache";
import type { Clock } from "../../ports/clock.ts";

/** The minimum time between cuts, so that one burst of SlowDowns counts once. */
const CUT_EVERY_MS = 1000;
const CUT_FACTOR = 0.7;
/** Requests per second: about 1 % of S3's limit per prefix. Going lower would not help. */
const MIN_RATE = 50;
/** Each second without SlowDown adds 5 %, and at least two requests per second. */
const INCREASE_FACTOR = 0.05;
const MIN_INCREASE = 2;
/** The limit is lifted once the rate has grown to this multiple of `rateAfterCut`. */
const UNLIMITED_FACTOR = 4;
/** Beyond this many prefixes, the least recently used one is evicted. */
const MAX_PREFIXES = 1000;

interface PrefixState {
  /** Requests per second; infinite if unlimited. */
  rate: number;
  /** The rate just after the last cut. */
  rateAfterCut: number;
  lastCutMs: number;
  lastIncreaseMs: number;
  /** When the next request may be sent. */
  nextMs: number;
  /**
   * The number of requests since `windowStartMs`, used to estimate the rate when the first SlowDown
   * arrives.
   */
  windowRequests: number;
  windowStartMs: number;
}

export class AdaptiveRateLimiter {
  readonly #clock: Clock;
  readonly #prefixes = new LRUCache<string, PrefixState>({ max: MAX_PREFIXES });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waits until a request for this prefix may be sent. */
  async acquire(prefix: string, signal?: AbortSignal): Promise<void> {
    const state = this.#getState(prefix);
    const nowMs = this.#clock.ticksMs();
    if (nowMs - state.windowStartMs >= 1000) {
      state.windowRequests = 0;
      state.windowStartMs = nowMs;
    }
    state.windowRequests++;
    increaseRate(state, nowMs);
    // The prefix is not throttled.
    if (state.rate === Number.POSITIVE_INFINITY) return;
    const startMs = Math.max(nowMs, state.nextMs);
    state.nextMs = startMs + 1000 / state.rate;
    if (startMs > nowMs) await this.#clock.sleep(startMs - nowMs, signal);
  }

  slowDown(prefix: string): void {
    const state = this.#getState(prefix);
    const nowMs = this.#clock.ticksMs();
    if (nowMs - state.lastCutMs < CUT_EVERY_MS) return;
    // Prefer to overestimate: a high rate is soon cut again, but a low one would persist.
    const seconds = Math.max(0.01, (nowMs - state.windowStartMs) / 1000);
    const rate =
      state.rate === Number.POSITIVE_INFINITY ? state.windowRequests / seconds : state.rate;
    state.rate = Math.max(MIN_RATE, rate * CUT_FACTOR);
    state.rateAfterCut = state.rate;
    state.lastCutMs = nowMs;
    state.lastIncreaseMs = nowMs;
  }

  /** Returns requests per second; infinite if unlimited. */
  getRate(prefix: string): number {
    return this.#prefixes.peek(prefix)?.rate ?? Number.POSITIVE_INFINITY;
  }

  #getState(prefix: string): PrefixState {
    const state = this.#prefixes.get(prefix) ?? {
      rate: Number.POSITIVE_INFINITY,
      rateAfterCut: 0,
      lastCutMs: Number.NEGATIVE_INFINITY,
      lastIncreaseMs: 0,
      nextMs: 0,
      windowRequests: 0,
      windowStartMs: this.#clock.ticksMs(),
    };
    this.#prefixes.set(prefix, state);
    return state;
  }
}

function increaseRate(state: PrefixState, nowMs: number): void {
  if (state.rate === Number.POSITIVE_INFINITY) return;
  const seconds = (nowMs - state.lastIncreaseMs) / 1000;
  state.lastIncreaseMs = nowMs;
  state.rate += seconds * Math.max(MIN_INCREASE, state.rate * INCREASE_FACTOR);
  if (state.rate >= UNLIMITED_FACTOR * state.rateAfterCut) state.rate = Number.POSITIVE_INFINITY;
}
