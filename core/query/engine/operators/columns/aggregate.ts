/**
 * Feeds range aggregations, such as `count_over_time`, with samples computed from index columns
 * instead of line text.
 *
 *  The pipeline has already run once per tuple, which is a group of rows with equivalent values.
 * `rows[i]` has the result `outcomes[tuples[i]]`, and only results that are objects are samples.
 *
 *  The start and end times of all windows, called edges, divide time into panes. This module adds
 * each sample to its pane. Panes are numbered from 1, so 0 means no pane.
 */

import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import { NS_PER_MS, nsToMsCeil } from "../../../../model/time.ts";
import type { Codes, Timestamps } from "../../../../ports/chunk-index.ts";
import type { MetricConsumer } from "../../plan/physical.ts";
import type { Accumulator } from "../range/accumulator.ts";
import { type LeafRun, NO_ORIGIN } from "../range/leaf.ts";
import type { BatchResult, Sample } from "./column-pipeline.ts";

export interface SampleBatch extends BatchResult {
  readonly rows: Uint32Array;
  /** `excluded[i]` is nonzero if `rows[i]` must be skipped. */
  readonly excluded: Uint8Array;
  readonly timestamps: Timestamps;
  /** The line lengths. Set for aggregations that count bytes. */
  readonly lengths: Codes | undefined;
}

/**
 * A range aggregation, with its pane boundaries in Unix milliseconds and its accumulators indexed
 * by `LabelSet.id`.
 */
interface AggregationTarget {
  readonly leaf: LeafRun;
  readonly edgesMs: Float64Array;
  readonly accumulators: (Accumulator | undefined)[];
}

/**
 * Plain counts are tallied in a tuple-by-pane table first, provided that the table has at most this
 * many cells per row.
 */
const CELLS_PER_ROW = 4;

/** Adds the samples of one pipeline to all range aggregations (leaves) that share it. */
export class ColumnAggregator {
  /**
   * The milliseconds that a pane boundary falls inside. The index has only millisecond precision,
   * so it cannot assign rows at those times to a pane.
   */
  readonly ambiguousMs: number[] = [];
  readonly #targets: readonly AggregationTarget[];
  #paneByRow = new Int32Array(0);

  constructor(consumer: MetricConsumer, leaves: readonly LeafRun[]) {
    this.#targets = consumer.leaves.map((index) => {
      const leaf = leaves[index]!;
      const { edges, scale, baseTime } = leaf.panes;
      const unit = BigInt(scale.unit);
      const edgesMs = edges.map((edge) =>
        this.#registerEdge(baseTime + BigInt(Math.floor(edge)) * unit),
      );
      return { leaf, edgesMs, accumulators: [] };
    });
  }

  /** Adds a batch to every range aggregation, and returns the number of samples. */
  add(batch: SampleBatch): number {
    const { rows, outcomes } = batch;
    if (this.#paneByRow.length < rows.length) this.#paneByRow = new Int32Array(2 * rows.length);
    const isSample = new Uint8Array(outcomes.length);
    let isCount = batch.lengths === undefined;
    outcomes.forEach((outcome, tuple) => {
      if (typeof outcome !== "object") return;
      isSample[tuple] = 1;
      isCount &&= outcome.value === 1 && outcome.source === undefined;
    });
    let samples = 0;
    for (const target of this.#targets) {
      const { first, last, count } = assignPanes(batch, isSample, target.edgesMs, this.#paneByRow);
      if (count === 0) continue;
      const paneCount = last - first + 1;
      samples = Math.max(samples, count);
      if (isCount && target.leaf.isAdditive && outcomes.length * paneCount <= CELLS_PER_ROW * count)
        addCounts(
          countByPane(batch, this.#paneByRow, first, paneCount),
          first,
          paneCount,
          batch,
          target,
        );
      else addRows(batch, this.#paneByRow, target);
    }
    return samples;
  }

  #registerEdge(time: bigint): number {
    const ms = nsToMsCeil(time);
    if (time % NS_PER_MS !== 0n) this.ambiguousMs.push(ms);
    return ms;
  }
}

/**
 * Sets `panes[i]` to the pane of `rows[i]`, or to 0 if the row has no sample or is outside all
 * panes. Returns the first and last pane used, and the sample count.
 */
function assignPanes(
  { rows, tuples, excluded, timestamps: { baseMs, offsets } }: SampleBatch,
  isSample: Uint8Array,
  edges: Float64Array,
  panes: Int32Array,
) {
  const used = { first: edges.length, last: 0, count: 0 };
  let pane = 1;
  for (let position = 0; position < rows.length; position++) {
    panes[position] = 0;
    if (isSample[tuples[position]!] === 0 || excluded[position] !== 0) continue;
    const ms = baseMs + offsets[rows[position]!]!;
    if (ms <= edges[0]! || ms > edges[edges.length - 1]!) continue;
    if (ms > edges[pane]!) pane++;
    if (ms <= edges[pane - 1]! || ms > edges[pane]!) pane = lowerBound(edges, ms, 0, edges.length);
    if (pane < used.first) used.first = pane;
    if (pane > used.last) used.last = pane;
    used.count++;
    panes[position] = pane;
  }
  return used;
}

/**
 * Counts the rows of each tuple and pane. The result is indexed by `tuple * paneCount + pane -
 * first`.
 */
function countByPane(
  { tuples, outcomes }: BatchResult,
  panes: Int32Array,
  first: number,
  paneCount: number,
) {
  const counts = new Int32Array(outcomes.length * paneCount);
  for (let position = 0; position < tuples.length; position++)
    if (panes[position] !== 0) counts[tuples[position]! * paneCount + panes[position]! - first]!++;
  return counts;
}

/** Adds each nonzero cell of the table from `countByPane` as a single sample. */
function addCounts(
  counts: Int32Array,
  first: number,
  paneCount: number,
  { outcomes }: BatchResult,
  target: AggregationTarget,
) {
  for (let tuple = 0, cell = 0; tuple < outcomes.length; tuple++) {
    for (let pane = first; pane < first + paneCount; pane++, cell++)
      if (counts[cell] !== 0) addSample(target, outcomes[tuple] as Sample, pane, counts[cell]!);
  }
}

/**
 * Adds one sample per row. Its value is the line's length, the unwrapped number or the tuple's
 * constant value.
 */
function addRows(
  { rows, tuples, outcomes, lengths }: SampleBatch,
  panes: Int32Array,
  target: AggregationTarget,
) {
  for (let position = 0; position < rows.length; position++) {
    if (panes[position] === 0) continue;
    const sample = outcomes[tuples[position]!] as Sample;
    const { source } = sample;
    const value = source ? source.numbers![source.codes[rows[position]!]!]! : sample.value;
    addSample(target, sample, panes[position]!, lengths ? lengths[rows[position]!]! : value);
  }
}

/**
 * Adds a value to a pane of the sample's series. A pane that no window covers is not `live` and is
 * skipped.
 */
function addSample(
  { leaf, accumulators }: AggregationTarget,
  { series }: Sample,
  pane: number,
  value: number,
) {
  if (leaf.panes.live[pane] !== 1) return;
  while (accumulators.length <= series.id) accumulators.push(undefined);
  (accumulators[series.id] ??= leaf.accumulator(series)).add(pane, value, NO_ORIGIN);
}
