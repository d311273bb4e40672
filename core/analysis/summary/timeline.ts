/**
 * A histogram of lines, errors and warnings over time. The time range is not known in advance, so
 * buckets start one second wide and are merged into wider ones whenever there would be too many.
 */
export interface TimelineCounts {
  readonly startMs: number;
  readonly stepMs: number;
  readonly lines: number[];
  readonly errors: number[];
  readonly warnings: number[];
}

type Bucket = { lines: number; errors: number; warnings: number };

const MAX_BUCKETS = 60;
/**
 * The bucket widths. Each divides the next, so buckets merge exactly. Beyond one day, the width
 * doubles.
 */
const STEP_SECONDS = [1, 5, 10, 30, 60, 300, 600, 1800, 3600, 10_800, 21_600, 43_200, 86_400];

export class Timeline {
  firstMs: number | undefined;
  lastMs: number | undefined;
  #stepMs = 1000;
  #buckets = new Map<number, Bucket>();
  #lastUsedBucket: { readonly startMs: number; readonly bucket: Bucket } | undefined;

  add(timeMs: number, level: string): void {
    this.firstMs = Math.min(this.firstMs ?? timeMs, timeMs);
    this.lastMs = Math.max(this.lastMs ?? timeMs, timeMs);
    while (this.lastMs - this.firstMs > MAX_BUCKETS * this.#stepMs) this.#widen();
    const bucket = this.#getOrCreateBucket(timeMs);
    bucket.lines++;
    if (level === "error") bucket.errors++;
    else if (level === "warn") bucket.warnings++;
  }

  counts(): TimelineCounts | undefined {
    if (this.firstMs === undefined || this.firstMs === this.lastMs) return undefined;
    const stepMs = this.#stepMs;
    const startMs = Math.floor(this.firstMs / stepMs) * stepMs;
    const length = Math.floor((this.lastMs! - startMs) / stepMs) + 1;
    const column = (name: keyof Bucket) =>
      Array.from({ length }, (_, index) => this.#getOrCreateBucket(startMs + index * stepMs)[name]);
    return {
      startMs,
      stepMs,
      lines: column("lines"),
      errors: column("errors"),
      warnings: column("warnings"),
    };
  }

  #getOrCreateBucket(timeMs: number): Bucket {
    const latest = this.#lastUsedBucket;
    if (latest !== undefined && timeMs >= latest.startMs && timeMs < latest.startMs + this.#stepMs)
      return latest.bucket;
    const index = Math.floor(timeMs / this.#stepMs);
    let bucket = this.#buckets.get(index);
    if (bucket === undefined)
      this.#buckets.set(index, (bucket = { lines: 0, errors: 0, warnings: 0 }));
    this.#lastUsedBucket = { startMs: index * this.#stepMs, bucket };
    return bucket;
  }

  #widen(): void {
    const oldBuckets = this.#buckets;
    const oldStepMs = this.#stepMs;
    this.#stepMs =
      STEP_SECONDS.map((seconds) => 1000 * seconds).find((ms) => ms > oldStepMs) ?? 2 * oldStepMs;
    this.#buckets = new Map();
    this.#lastUsedBucket = undefined;
    for (const [index, { lines, errors, warnings }] of oldBuckets) {
      const bucket = this.#getOrCreateBucket(index * oldStepMs);
      bucket.lines += lines;
      bucket.errors += errors;
      bucket.warnings += warnings;
    }
  }
}
