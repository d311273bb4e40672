/**
 * A credential that expires. It is fetched on first use, once for all callers, and renewed before it ends. A slow or
 * failing token service fails no request while the held credential is valid.
 */
import type { Clock } from "../../ports/clock.ts";

export interface Issued<T> {
  readonly value: T;
  readonly lifeMs: number;
}

const RENEW_BEFORE_MS = 5 * 60_000;
/** Between two attempts at renewal. */
const RETRY_MS = 5000;
/** How long the caller that starts a renewal waits for it. In an edge worker it would end with that request. */
const WAIT_MS = 1000;
/** A renewal that has taken this long is lost. */
const LOST_MS = 2 * 60_000;
/** For the request's way to the service. */
const MARGIN_MS = 10_000;

export class Renewed<T> {
  readonly #clock: Clock;
  readonly #issue: () => Promise<Issued<T>>;
  #held: { readonly value: T; readonly endMs: number; renewMs: number } | undefined;
  #renewal: Promise<T> | undefined;
  #renewalMs = 0;

  constructor(clock: Clock, issue: () => Promise<Issued<T>>) {
    this.#clock = clock;
    this.#issue = issue;
  }

  async get(): Promise<T> {
    const nowMs = this.#clock.nowMs();
    const held = this.#held;
    if (held === undefined || nowMs >= held.endMs) return await this.#renew();
    if (nowMs < held.renewMs) return held.value;
    held.renewMs = nowMs + RETRY_MS;
    const waited = new AbortController();
    // A failure that lasts reaches the callers when the held credential ends.
    await Promise.race([this.#renew().catch(() => {}), this.#clock.sleep(WAIT_MS, waited.signal)]);
    waited.abort();
    return (this.#held ?? held).value;
  }

  /** The service no longer accepts this one. */
  expired(value: T): void {
    if (this.#held?.value === value) this.#held = undefined;
  }

  #renew(): Promise<T> {
    const nowMs = this.#clock.nowMs();
    if (this.#renewal !== undefined && nowMs - this.#renewalMs < LOST_MS) return this.#renewal;
    this.#renewalMs = nowMs;
    this.#renewal = this.#fetch().finally(() => {
      this.#renewal = undefined;
    });
    return this.#renewal;
  }

  async #fetch(): Promise<T> {
    const startMs = this.#clock.nowMs();
    const { value, lifeMs } = await this.#issue();
    this.#held = {
      value,
      endMs: startMs + Math.max(lifeMs - MARGIN_MS, 0.9 * lifeMs),
      renewMs: startMs + Math.max(lifeMs - RENEW_BEFORE_MS, lifeMs / 2),
    };
    return value;
  }
}
