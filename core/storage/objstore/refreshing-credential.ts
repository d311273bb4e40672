/**
 * Caches an expiring credential. It is fetched on first use, shared by all callers and refreshed
 * before expiry. A slow or failing token service fails no request while the cached value is valid.
 */

import { createExpiryClock } from "../../lib/concurrency/expiry-clock.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";

/** A newly issued credential, which is valid for `lifeMs`. */
export interface Issued<T> {
  readonly value: T;
  readonly lifeMs: number;
}

const RENEW_BEFORE_MS = 5 * 60_000;
/** The interval between renewal attempts. */
const RETRY_MS = 5000;
/**
 * How long the caller that starts a renewal waits for it. Some waiting is needed because an edge
 * worker cancels background work when its request ends.
 */
const RENEWAL_WAIT_MS = 1000;
/** A renewal that takes this long is abandoned. */
const ABANDON_MS = 2 * 60_000;
/** Expire early, to allow for the request's transit time. */
const EXPIRY_MARGIN_MS = 10_000;

export class RefreshingCredential<T> {
  readonly #clock: Clock;
  readonly #readExpiryMs: () => number;
  readonly #issue: () => Promise<Issued<T>>;
  #cached: { readonly value: T; readonly endMs: number; renewMs: number } | undefined;
  #renewal: Promise<T> | undefined;
  #renewalStartMs = 0;

  constructor(clock: Clock, issue: () => Promise<Issued<T>>) {
    this.#clock = clock;
    this.#readExpiryMs = createExpiryClock(clock);
    this.#issue = issue;
  }

  async get(): Promise<T> {
    const nowMs = this.#readExpiryMs();
    const cached = this.#cached;
    if (cached === undefined || nowMs >= cached.endMs) return await this.#renew();
    if (nowMs < cached.renewMs) return cached.value;
    cached.renewMs = nowMs + RETRY_MS;
    // A persistent failure reaches callers when the cached credential expires.
    await waitAtMost(
      { clock: this.#clock, ms: RENEWAL_WAIT_MS },
      this.#renew().catch(() => {}),
    );
    return (this.#cached ?? cached).value;
  }

  /** Discards a credential that the service has rejected. */
  expired(value: T): void {
    if (this.#cached?.value === value) this.#cached = undefined;
  }

  #renew(): Promise<T> {
    const nowMs = this.#readExpiryMs();
    if (this.#renewal !== undefined && nowMs - this.#renewalStartMs < ABANDON_MS)
      return this.#renewal;
    this.#renewalStartMs = nowMs;
    this.#renewal = this.#fetch().finally(() => {
      this.#renewal = undefined;
    });
    return this.#renewal;
  }

  async #fetch(): Promise<T> {
    const startMs = this.#readExpiryMs();
    const { value, lifeMs } = await this.#issue();
    // The fractions keep the fixed margins from using up the life of a short-lived credential.
    this.#cached = {
      value,
      endMs: startMs + Math.max(lifeMs - EXPIRY_MARGIN_MS, 0.9 * lifeMs),
      renewMs: startMs + Math.max(lifeMs - RENEW_BEFORE_MS, lifeMs / 2),
    };
    return value;
  }
}
