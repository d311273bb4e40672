/** A token bucket with a rate in bytes per second and a burst size in bytes. */
export class TokenBucket {
  #tokens: number;
  #updatedMs: number;

  /** A new bucket is full. */
  constructor(burst: number, nowMs: number) {
    this.#tokens = burst;
    this.#updatedMs = nowMs;
  }

  /**
   * Takes the tokens if available. A full bucket admits any size and goes into debt, because no retry
   * of a larger request could ever succeed. Limits are passed on each call, as they may be reloaded.
   */
  take(bytes: number, limits: { rate: number; burst: number }, nowMs: number): boolean {
    const elapsed = Math.max(0, nowMs - this.#updatedMs);
    this.#tokens = Math.min(limits.burst, this.#tokens + (elapsed * limits.rate) / 1000);
    this.#updatedMs = nowMs;
    // A rate or burst of 0 is meant to block a tenant.
    const isFull = this.#tokens === limits.burst && limits.burst > 0 && limits.rate > 0;
    if (bytes > this.#tokens && !isFull) return false;
    this.#tokens -= bytes;
    return true;
  }
}
