/** Exponential backoff for retry loops. Each caller decides what to retry and adds its own jitter. */

export interface Backoff {
  readonly minMs: number;
  /** The maximum delay. By default there is none. */
  readonly maxMs?: number;
}

/** Keeps the power of two finite: 0 times Infinity would be NaN. */
const MAX_DOUBLINGS = 40;

/** Returns the delay after this many consecutive failures: `minMs` after the first, then doubling. */
export function backoffMs({ minMs, maxMs = Infinity }: Backoff, failures: number): number {
  return Math.min(maxMs, minMs * 2 ** Math.min(failures - 1, MAX_DOUBLINGS));
}
