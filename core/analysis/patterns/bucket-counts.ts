/** Counts the lines of one log pattern in ten-second buckets, over a sliding time window. */

export const BUCKET_MS = 10_000;

/** An entry is a bucket's number times this, plus its count, which stops just below. */
const COUNT_LIMIT = 2 ** 23;
/** A number, and the spare room of its array. */
const ENTRY_BYTES = 10;

export class BucketCounts {
  /** Ascending. Most patterns of a stream are rare, so empty buckets have no entry. */
  readonly #entries: number[] = [];
  readonly #maxBuckets: number;
  /** The numbers of the window's first and newest bucket: Unix time divided by the bucket width. */
  first = Number.POSITIVE_INFINITY;
  last = Number.NEGATIVE_INFINITY;

  constructor(maxBuckets: number) {
    this.#maxBuckets = maxBuckets;
  }

  get bytes(): number {
    return ENTRY_BYTES * this.#entries.length;
  }

  /**
   * Counts one line in a bucket, moving the window if needed. A line older than the window is
   * ignored.
   */
  add(bucket: number): void {
    const entries = this.#entries;
    if (this.last - bucket >= this.#maxBuckets) return;
    this.last = Math.max(this.last, bucket);
    this.first = Math.max(Math.min(this.first, bucket), this.last - this.#maxBuckets + 1);
    const base = bucket * COUNT_LIMIT;
    let end = entries.length;
    while (end > 0 && entries[end - 1]! >= base + COUNT_LIMIT) end--;
    if (end > 0 && entries[end - 1]! > base)
      entries[end - 1] = Math.min(entries[end - 1]! + 1, base + COUNT_LIMIT - 1);
    else if (end === entries.length) entries.push(base + 1);
    else entries.splice(end, 0, base + 1);
    while (entries[0]! < this.first * COUNT_LIMIT) entries.shift();
  }

  /**
   * Adds the counts of the buckets that overlap [startMs, endMs] to `countsByStep`, which is keyed
   * by the start time of each step. Returns their total.
   */
  sum(
    { startMs, endMs, stepMs }: { startMs: number; endMs: number; stepMs: number },
    countsByStep: Map<number, number>,
  ): number {
    let total = 0;
    for (const entry of this.#entries) {
      const bucket = Math.floor(entry / COUNT_LIMIT);
      const count = entry - bucket * COUNT_LIMIT;
      const timeMs = bucket * BUCKET_MS;
      if (timeMs + BUCKET_MS <= startMs || timeMs > endMs) continue;
      const step = Math.floor(timeMs / stepMs) * stepMs;
      countsByStep.set(step, (countsByStep.get(step) ?? 0) + count);
      total += count;
    }
    return total;
  }
}
