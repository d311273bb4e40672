/** A token bucket with a rate in bytes per second and a burst size in bytes. */
export class TokenBucket {
  #tokens: number;
  #updatedMs: number;

  /** A new bucket is full. */
  constructor(burst: number, nowMs: number) {
    this.#tokens = burst;
    this.#updatedMs = nowMs;
  }

  /** Takes the tokens if available. Limits are passed on each call because they may be reloaded. */
  take(bytes: number, limits: { rate: number; burst: number }, nowMs: number): boolean {
    const elapsed = Math.max(0, nowMs - this.#updatedMs);
    this.#tokens = Math.min(limits.burst, this.#tokens + (elapsed * limits.rate) / 1000);
    this.#updatedMs = nowMs;
    if (bytes > this.#tokens) return false;
    this.#tokens -= bytes;
    return true;
  }
}
