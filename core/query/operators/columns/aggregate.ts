/** Adds the samples of a column batch to range aggregations. */

import { lowerBound } from "../../../bytes/lower-bound.ts";
import type { LabelSet } from "../../../logql/stages/label-set.ts";
import { msCeilOf, NS_PER_MS } from "../../../model/time.ts";
import type { Codes, Timestamps } from "../../../ports/chunk-index.ts";
import type { MetricConsumer } from "../../plan/physical.ts";
import type { Accumulator } from "../range/accumulator.ts";
import { type LeafRun, NO_ORIGIN } from "../range/leaf.ts";
import type { BatchResult, Sample } from "./column-pipeline.ts";

export interface SampleBatch extends BatchResult {
  readonly rows: Uint32Array;
  /** By position, nonzero for a row that is not to be added. */
  readonly excluded: Uint8Array;
  readonly timestamps: Timestamps;
  /** Set when the sample of a row is its length. */
  readonly lengths: Codes | undefined;
}

/** Samples as parallel arrays. */
interface SampleColumns {
  count: number;
  readonly series: Int32Array;
  readonly offsets: Uint32Array;
  readonly values: Float64Array;
  readonly panes: Int32Array;
}

/** Sums are first taken in a table of series by pane, if that has at most so many cells per sample. */
const CELLS_PER_SAMPLE = 2;

export class ColumnAggregator {
  /** Milliseconds that contain a window's edge. The index cannot place their rows. */
  readonly ambiguousMs: number[] = [];
  readonly #leaves: readonly { readonly leaf: LeafRun; readonly edgesMs: Float64Array }[];
  /** The consumer's range: (afterMs, lastMs]. */
  readonly #afterMs: number;
  readonly #lastMs: number;
  #samples = allocate(0);

  constructor(consumer: MetricConsumer, leaves: readonly LeafRun[]) {
    this.#afterMs = this.#edgeMs(consumer.from - 1n);
    this.#lastMs = this.#edgeMs(consumer.through - 1n);
    this.#leaves = consumer.leaves.map((index) => {
      const leaf = leaves[index]!;
      const { edges, scale, baseTime } = leaf.panes;
      const unit = BigInt(scale.unit);
      const edgesMs = edges.map((edge) => this.#edgeMs(baseTime + BigInt(Math.floor(edge)) * unit));
      return { leaf, edgesMs };
    });
  }

  /** Returns the number of samples. */
  add(batch: SampleBatch): number {
    const { baseMs } = batch.timestamps;
    const numbers = new Map<LabelSet, number>();
    const sets: LabelSet[] = [];
    const seriesByTuple = new Int32Array(batch.outcomes.length).fill(-1);
    batch.outcomes.forEach((outcome, tuple) => {
      if (typeof outcome !== "object") return;
      let number = numbers.get(outcome.series);
      if (number === undefined)
        numbers.set(outcome.series, (number = sets.push(outcome.series) - 1));
      seriesByTuple[tuple] = number;
    });
    if (this.#samples.series.length < batch.rows.length)
      this.#samples = allocate(Math.ceil(1.25 * batch.rows.length));
    const samples = this.#samples;
    gather(batch, seriesByTuple, samples, this.#afterMs - baseMs, this.#lastMs - baseMs);
    if (samples.count === 0) return 0;
    for (const { leaf, edgesMs } of this.#leaves) {
      const { first, width } = assignPanes(samples, edgesMs, baseMs);
      const isDense = leaf.addsUp && sets.length * width <= CELLS_PER_SAMPLE * samples.count;
      addEach(isDense ? sumByPane(samples, sets.length, first, width) : samples, sets, leaf);
    }
    return samples.count;
  }

  #edgeMs(time: bigint): number {
    const ms = msCeilOf(time);
    if (time % NS_PER_MS !== 0n) this.ambiguousMs.push(ms);
    return ms;
  }
}

function allocate(size: number): SampleColumns {
  return {
    count: 0,
    series: new Int32Array(size),
    offsets: new Uint32Array(size),
    values: new Float64Array(size),
    panes: new Int32Array(size),
  };
}

function gather(
  { rows, tuples, outcomes, excluded, timestamps, lengths }: SampleBatch,
  seriesByTuple: Int32Array,
  out: SampleColumns,
  after: number,
  last: number,
): void {
  const { series, offsets, values } = out;
  const times = timestamps.offsets;
  let count = 0;
  for (let at = 0; at < rows.length; at++) {
    const row = rows[at]!;
    const tuple = tuples[at]!;
    const offset = times[row]!;
    if (seriesByTuple[tuple]! < 0 || excluded[at] !== 0 || offset <= after || offset > last)
      continue;
    const { value, source } = outcomes[tuple] as Sample;
    series[count] = seriesByTuple[tuple]!;
    offsets[count] = offset;
    if (lengths !== undefined) values[count++] = lengths[row]!;
    else values[count++] = source === undefined ? value : source.numbers![source.codes[row]!]!;
  }
  out.count = count;
}

/** Fills `panes`, and returns the range that they cover. */
function assignPanes(
  { count, offsets, panes }: SampleColumns,
  edges: Float64Array,
  baseMs: number,
) {
  let first = edges.length;
  let last = 0;
  let pane = 0;
  let lower = Infinity;
  let upper = -Infinity;
  for (let at = 0; at < count; at++) {
    const ms = baseMs + offsets[at]!;
    if (ms <= lower || ms > upper) {
      const isNext = at > 0 && ms > upper && pane + 1 < edges.length && ms <= edges[pane + 1]!;
      pane = isNext ? pane + 1 : lowerBound(edges, ms, 0, edges.length);
      lower = pane > 0 ? edges[pane - 1]! : -Infinity;
      upper = pane < edges.length ? edges[pane]! : Infinity;
      if (pane < first) first = pane;
      if (pane > last) last = pane;
    }
    panes[at] = pane;
  }
  return { first, width: last - first + 1 };
}

/** One sample for each series and pane that has any. */
function sumByPane(samples: SampleColumns, seriesCount: number, first: number, width: number) {
  const { count, series, panes, values } = samples;
  const sums = allocate(seriesCount * width);
  const { values: totals, offsets: isUsed } = sums;
  for (let at = 0; at < count; at++) {
    const cell = series[at]! * width + panes[at]! - first;
    totals[cell]! += values[at]!;
    isUsed[cell] = 1;
  }
  for (let cell = 0; cell < totals.length; cell++) {
    if (isUsed[cell] === 0) continue;
    sums.series[sums.count] = Math.floor(cell / width);
    sums.panes[sums.count] = first + (cell % width);
    totals[sums.count++] = totals[cell]!;
  }
  return sums;
}

function addEach(samples: SampleColumns, sets: readonly LabelSet[], leaf: LeafRun): void {
  const { count, series, panes, values } = samples;
  const { live } = leaf.panes;
  const accumulators = new Array<Accumulator | undefined>(sets.length).fill(undefined);
  for (let at = 0; at < count; at++) {
    if (live[panes[at]!] !== 1) continue;
    const accumulator = (accumulators[series[at]!] ??= leaf.accumulator(sets[series[at]!]!));
    accumulator.add(panes[at]!, values[at]!, NO_ORIGIN);
  }
}
