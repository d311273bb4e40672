/** Spaces the requests to each webhook, which several tenants may share. */

import type { Clock } from "../../ports/clock.ts";

export interface RateLimit {
  readonly intervalMs: number;
  /** How many requests may be sent at once after a pause. */
  readonly burst: number;
}

export class RateLimiter {
  readonly #clock: Clock;
  /** By URL, the tick time at which the full burst is available again. */
  readonly #idleAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when a request may be sent, or the signal aborts. */
  async acquire(url: string, { intervalMs, burst }: RateLimit, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.ticksMs();
    const idleAtMs = Math.max(nowMs, this.#idleAtMs.get(url) ?? 0);
    this.#idleAtMs.set(url, idleAtMs + intervalMs);
    const waitMs = idleAtMs - (burst - 1) * intervalMs - nowMs;
    if (waitMs > 0) await this.#clock.sleep(waitMs, signal);
  }
}
