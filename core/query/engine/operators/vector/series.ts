/**
 * Defines the series that the operators of a metric query consume and produce, with helpers to
 * build and stream them. A series is sparse: `values[i]` is its value at `steps[i]`, which is an
 * index into the query's evaluation times.
 */

import { growArray } from "../../../../lib/bytes/copy.ts";
import type { MemoryReservation } from "../../../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { printLabels } from "../../../../lib/labels/labels.ts";
import type { Labels } from "../../../../model/labels.ts";

export interface Series {
  readonly labels: Labels;
  /**
   * The labels as a string. It is not unique, since `label_replace` can give two series the same
   * labels.
   */
  readonly key: string;
  /**
   * Indexes of steps, strictly ascending. The exception is a leaf with hidden series, which only an
   * aggregation reads: it puts the points of many into one.
   */
  readonly steps: Uint32Array;
  readonly values: Float64Array;
}

/**
 * The input or output of an operator. Operators stream it where they can, and let the event loop
 * run between batches.
 */
export type SeriesBatches = AsyncIterable<readonly Series[]>;

export interface VectorContext {
  readonly stepCount: number;
  readonly budget: MemoryReservation;
  readonly pacer: Pacer;
}

const BATCH_SERIES = 256;
const BATCH_POINTS = 1 << 14;
/** Estimated heap sizes. A point is a step index and a value. */
export const SERIES_OVERHEAD_BYTES = 200;
export const POINT_BYTES = 12;

/** Lazily converts items to series and yields them in batches of bounded size. */
export async function* inBatches<T>(
  items: Iterable<T>,
  buildSeries: (item: T) => Series | Promise<Series>,
  pacer: Pacer,
): AsyncGenerator<readonly Series[]> {
  let batch: Series[] = [];
  let points = 0;
  for (const item of items) {
    if (batch.length === 0) await pacer.step();
    const built = buildSeries(item);
    const series = built instanceof Promise ? await built : built;
    points += series.steps.length;
    if (batch.push(series) < BATCH_SERIES && points < BATCH_POINTS) continue;
    yield batch;
    batch = [];
    points = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Replaces each series with any number of others. Those without points are dropped. */
export async function* mapSeries(
  input: SeriesBatches,
  map: (series: Series) => Series | Series[],
): SeriesBatches {
  for await (const batch of input) yield batch.flatMap(map).filter(({ steps }) => steps.length > 0);
}

/** Materializes the input and charges it to the budget. */
export async function collectSeries(
  input: SeriesBatches,
  budget: MemoryReservation,
): Promise<Series[]> {
  const all: Series[] = [];
  for await (const batch of input) {
    budget.reserve(batch.reduce((sum, series) => sum + seriesBytes(series), 0));
    all.push(...batch);
  }
  return all;
}

/** A reusable builder of series. */
export class Points {
  #steps = new Uint32Array(16);
  #values = new Float64Array(16);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(step: number, value: number): void {
    if (this.#count === this.#steps.length) {
      this.#steps = growArray(this.#steps);
      this.#values = growArray(this.#values);
    }
    this.#steps[this.#count] = step;
    this.#values[this.#count++] = value;
  }

  /** Returns the points as a series and resets the builder. */
  take(labels: Labels, key: string = printLabels(labels)): Series {
    const steps = this.#steps.slice(0, this.#count);
    const values = this.#values.slice(0, this.#count);
    this.#count = 0;
    return { labels, key, steps, values };
  }
}

/** Estimates the memory of a series in bytes. */
export function seriesBytes({ key, steps }: Series): number {
  return SERIES_OVERHEAD_BYTES + labelsBytes(key) + POINT_BYTES * steps.length;
}

/** Estimates the memory of a series' labels, whose UTF-16 text exists both in pairs and in `key`. */
export function labelsBytes(key: string): number {
  return 4 * key.length;
}
