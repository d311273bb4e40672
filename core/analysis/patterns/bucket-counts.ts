/** Line counts in ten-second buckets over a sliding window. */

export const BUCKET_MS = 10_000;

export class BucketCounts {
  /** The number of the first bucket: Unix time divided by the bucket width. */
  #first = 0;
  #size = 0;
  #counts = new Uint32Array(4);
  readonly #bucketsMax: number;

  constructor(bucketsMax: number) {
    this.#bucketsMax = bucketsMax;
  }

  get first(): number {
    return this.#first;
  }

  /** Number of the newest bucket. */
  get last(): number {
    return this.#first + this.#size - 1;
  }

  get bytes(): number {
    return this.#counts.byteLength;
  }

  /** A line older than the window is not counted. */
  add(bucket: number): void {
    if (this.#size === 0) this.#first = bucket;
    else if (bucket < this.#first) {
      if (this.last - bucket >= this.#bucketsMax) return;
      this.#resize(bucket, this.#size + this.#first - bucket);
    }
    if (bucket - this.#first >= this.#size) {
      const first = Math.max(this.#first, bucket - this.#bucketsMax + 1);
      this.#resize(first, bucket - first + 1);
    }
    this.#counts[bucket - this.#first]!++;
  }

  /** Adds the counts in a time range to `into`, by step, and returns their total. */
  sum(
    { startMs, endMs, stepMs }: { startMs: number; endMs: number; stepMs: number },
    into: Map<number, number>,
  ): number {
    let total = 0;
    for (let index = 0; index < this.#size; index++) {
      const count = this.#counts[index]!;
      const timeMs = (this.#first + index) * BUCKET_MS;
      if (count === 0 || timeMs + BUCKET_MS <= startMs || timeMs > endMs) continue;
      const step = Math.floor(timeMs / stepMs) * stepMs;
      into.set(step, (into.get(step) ?? 0) + count);
      total += count;
    }
    return total;
  }

  /** Moves the window to `size` buckets from `first`, keeping the counts that overlap. */
  #resize(first: number, size: number): void {
    const shift = first - this.#first;
    if (shift < 0 || size > this.#counts.length) {
      const overlap = this.#counts.subarray(
        Math.max(0, Math.min(shift, this.#size)),
        Math.min(this.#size, Math.max(0, shift + size)),
      );
      this.#counts = new Uint32Array(Math.max(size, Math.min(this.#bucketsMax, 2 * this.#size)));
      this.#counts.set(overlap, Math.max(0, -shift));
    } else if (shift > 0) {
      this.#counts.copyWithin(0, shift, this.#size).fill(0, Math.max(0, this.#size - shift));
    }
    this.#first = first;
    this.#size = size;
  }
}
