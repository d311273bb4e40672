/** Series on their way through a metric query: values at some of its steps. */

import { grown } from "../../../bytes/copy.ts";
import type { Pacer } from "../../../concurrency/pacer.ts";
import { printLabels } from "../../../labels/labels.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Budget } from "../../runtime/budget.ts";

export interface Series {
  readonly labels: Labels;
  /** Equal for equal labels. */
  readonly key: string;
  /** Indexes of steps, ascending; a step may come twice when `label_replace` made two series one. */
  readonly steps: Uint32Array;
  readonly values: Float64Array;
}

/** Several at a time, so that the rest of the process gets its turn between them. */
export type SeriesBatches = AsyncIterable<readonly Series[]>;

/** A batch ends at so many series, or points. Who takes it does that much work without a turn. */
const [BATCH_SERIES, BATCH_POINTS] = [256, 1 << 14];

/** The series of each item, made when its batch is wanted, with a turn before that. */
export async function* inBatches<T>(
  items: Iterable<T>,
  seriesOf: (item: T) => Series | Promise<Series>,
  pacer: Pacer,
): AsyncGenerator<readonly Series[]> {
  let batch: Series[] = [];
  let points = 0;
  for (const item of items) {
    if (batch.length === 0) await pacer.step();
    const made = seriesOf(item);
    const series = made instanceof Promise ? await made : made;
    points += series.steps.length;
    if (batch.push(series) < BATCH_SERIES && points < BATCH_POINTS) continue;
    yield batch;
    batch = [];
    points = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Series that are there already. */
export function batchesOf(all: Iterable<Series>, pacer: Pacer): AsyncGenerator<readonly Series[]> {
  return inBatches(all, (series) => series, pacer);
}

/** All series of the batches, which count as held from now on. */
export async function allSeries(batches: SeriesBatches, budget: Budget): Promise<Series[]> {
  const all: Series[] = [];
  for await (const batch of batches) {
    for (const series of batch) {
      budget.hold(seriesBytes(series));
      all.push(series);
    }
  }
  return all;
}

/** Points of a series as they are found. */
export class Points {
  #steps = new Uint32Array(16);
  #values = new Float64Array(16);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(step: number, value: number): void {
    if (this.#count === this.#steps.length) this.#grow();
    this.#steps[this.#count] = step;
    this.#values[this.#count++] = value;
  }

  /** What was added, as a series. Starts anew. */
  take(labels: Labels, key: string = printLabels(labels)): Series {
    const series = {
      labels,
      key,
      steps: this.#steps.slice(0, this.#count),
      values: this.#values.slice(0, this.#count),
    };
    this.#count = 0;
    return series;
  }

  #grow(): void {
    this.#steps = grown(this.#steps);
    this.#values = grown(this.#values);
  }
}

/** Roughly what a series takes in memory. */
export function seriesBytes({ key, steps }: Series): number {
  return 200 + 4 * key.length + 12 * steps.length;
}
