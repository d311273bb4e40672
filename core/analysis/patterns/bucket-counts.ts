/** Counts the lines of one log pattern in ten-second buckets, over a sliding time window. */

export const BUCKET_MS = 10_000;

export class BucketCounts {
  /** The number of the first bucket: Unix time divided by the bucket width. */
  #firstBucket = 0;
  #bucketCount = 0;
  #counts = new Uint32Array(4);
  readonly #maxBuckets: number;

  constructor(maxBuckets: number) {
    this.#maxBuckets = maxBuckets;
  }

  get first(): number {
    return this.#firstBucket;
  }

  /** Number of the newest bucket. */
  get last(): number {
    return this.#firstBucket + this.#bucketCount - 1;
  }

  get bytes(): number {
    return this.#counts.byteLength;
  }

  /**
   * Counts one line in a bucket, moving the window if needed. A line older than the window is
   * ignored.
   */
  add(bucket: number): void {
    if (this.#bucketCount === 0) this.#firstBucket = bucket;
    else if (bucket < this.#firstBucket) {
      if (this.last - bucket >= this.#maxBuckets) return;
      this.#resize(bucket, this.#bucketCount + this.#firstBucket - bucket);
    }
    if (bucket - this.#firstBucket >= this.#bucketCount) {
      const first = Math.max(this.#firstBucket, bucket - this.#maxBuckets + 1);
      this.#resize(first, bucket - first + 1);
    }
    this.#counts[bucket - this.#firstBucket]!++;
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
    for (let index = 0; index < this.#bucketCount; index++) {
      const count = this.#counts[index]!;
      const timeMs = (this.#firstBucket + index) * BUCKET_MS;
      if (count === 0 || timeMs + BUCKET_MS <= startMs || timeMs > endMs) continue;
      const step = Math.floor(timeMs / stepMs) * stepMs;
      countsByStep.set(step, (countsByStep.get(step) ?? 0) + count);
      total += count;
    }
    return total;
  }

  /** Moves the window to `size` buckets from `first`, keeping the counts that overlap. */
  #resize(first: number, size: number): void {
    const shift = first - this.#firstBucket;
    // Extending the window backwards or beyond the capacity takes a new array. Otherwise the counts
    // move in place.
    if (shift < 0 || size > this.#counts.length) {
      const overlapStart = Math.max(0, Math.min(shift, this.#bucketCount));
      const overlapEnd = Math.min(this.#bucketCount, Math.max(0, shift + size));
      // A view would make the engine give the array a buffer of its own, which costs more.
      const overlap = this.#counts.slice(overlapStart, overlapEnd);
      const doubledCapacity = Math.min(this.#maxBuckets, 2 * this.#bucketCount);
      this.#counts = new Uint32Array(Math.max(size, doubledCapacity));
      this.#counts.set(overlap, Math.max(0, -shift));
    } else if (shift > 0) {
      this.#counts
        .copyWithin(0, shift, this.#bucketCount)
        .fill(0, Math.max(0, this.#bucketCount - shift));
    }
    this.#firstBucket = first;
    this.#bucketCount = size;
  }
}
