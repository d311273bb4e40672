/**
 * Computes range aggregations, such as `count_over_time`, from the columns of the index, so that no
 * line has to be read. The index scan passes each batch of rows to a `ColumnAggregator`, after
 * column-pipeline.ts has worked out the series and value of every group of equivalent rows (a
 * tuple).
 *
 * The aggregator adds each row to the time bucket of its timestamp. These buckets, called panes,
 * lie between the edges of the query's windows (see ../range/panes.ts). For speed, counts, minima
 * and maxima are collected in one flat table of series by panes, and reach the series' accumulators
 * only at the end of the scan.
 */

import { growArray } from "../../../../lib/bytes/copy.ts";
import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import type { LabelSet } from "../../../../logql/stages/label-set.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import { msToNs, NS_PER_MS, nsToMs } from "../../../../model/time.ts";
import { type Codes, readCode } from "../../../../ports/chunk-index.ts";
import type { MetricConsumer } from "../../plan/physical.ts";
import type { SampleSink } from "../range/accumulator.ts";
import { type LeafRun, NO_ORIGIN } from "../range/leaf.ts";
import type { BatchResult, Sample } from "./column-pipeline.ts";
import { type CountedBatch, countValues } from "./top-values.ts";

/**
 * Rows to aggregate, with their pipeline results. `rows[i]` has the result `outcomes[tuples[i]]`,
 * which is a sample only if it is an object.
 */
export interface SampleBatch extends CountedBatch {
  /** The line lengths. Set for aggregations that count bytes. */
  readonly lengths: Codes | undefined;
}

/** Placeholders for the slot of a tuple that yields no sample, or that has not been seen yet. */
const NO_SAMPLE = -1;
const UNASSIGNED = -2;

/** Adds the samples of one pipeline to all range aggregations (leaves) that share it. */
export class ColumnAggregator {
  readonly #writers: readonly LeafWriter[];
  /** The leaf of a query with a ranking. */
  readonly #rankedLeaf: LeafRun | undefined;

  constructor(consumer: MetricConsumer, leaves: readonly LeafRun[]) {
    const isCount = consumer.aggregation.range.unwrap === undefined;
    this.#writers = consumer.leaves.map((index) => {
      const leaf = leaves[index]!;
      // Sums of unwrapped values stay out of the table, which would change how they are rounded.
      const usesTable = isCount ? leaf.isAdditive : leaf.extremeSign !== 0;
      return new LeafWriter(
        leaf,
        usesTable && FAST_PATHS.flatTable.isEnabled
          ? FAST_PATHS.flatTable.thresholds.maxCells / leaves.length
          : 0,
      );
    });
    this.#rankedLeaf = consumer.ranking && leaves[0];
  }

  /**
   * The milliseconds that an edge falls inside. The index has only millisecond precision, so it
   * cannot assign rows at those times to a pane.
   */
  get ambiguousMs(): number[] {
    return this.#writers.flatMap((writer) => writer.ambiguousMs);
  }

  /** Adds a batch to every range aggregation, and returns the number of samples. */
  add(batch: SampleBatch): number {
    let samples = 0;
    for (const writer of this.#writers) samples = Math.max(samples, writer.add(batch));
    if (this.#rankedLeaf === undefined) return samples;
    return samples + countValues(batch, this.#writers[0]!.edgesMs, this.#rankedLeaf);
  }

  finish(): void {
    for (const writer of this.#writers) writer.flush();
  }
}

/** Adds samples to one leaf. Its series get consecutive numbers, called slots. */
class LeafWriter {
  readonly ambiguousMs: number[] = [];
  readonly #leaf: LeafRun;
  /** The edges in Unix milliseconds, rounded up. */
  readonly edgesMs: Float64Array;
  readonly #slotBySeries = new Map<LabelSet, number>();
  readonly #accumulators: SampleSink[] = [];
  /** The number of slots for which the table has room. */
  readonly #maxTableSlots: number;
  /** The count or extreme so far, at `slot * edges.length + pane`. A cell without samples is 0. */
  #table = new Float64Array(0);

  constructor(leaf: LeafRun, maxCells: number) {
    const { edges, scale, baseTime } = leaf.panes;
    this.#leaf = leaf;
    this.#maxTableSlots = Math.floor(maxCells / edges.length);
    const baseMs = nsToMs(baseTime);
    const baseRemainderNs = Number(baseTime - msToNs(baseMs));
    const nsPerMs = Number(NS_PER_MS);
    const unitsPerMs = nsPerMs / scale.unit;
    // Whole milliseconds are split off first, so that every intermediate value is exact.
    this.edgesMs = edges.map(Math.floor).map((edge) => {
      const remainder = edge % unitsPerMs;
      const remainderNs = baseRemainderNs + remainder * scale.unit;
      const ms = baseMs + (edge - remainder) / unitsPerMs + Math.ceil(remainderNs / nsPerMs);
      if (remainderNs % nsPerMs !== 0) this.ambiguousMs.push(ms);
      return ms;
    });
  }

  /** Returns the number of samples between the first and the last edge. */
  add(batch: SampleBatch): number {
    const { rows, tuples, outcomes, excluded, lengths, timestamps } = batch;
    const { baseMs, offsets } = timestamps;
    const { isInWindow } = this.#leaf.panes;
    const { extremeSign } = this.#leaf;
    const isCount = this.#maxTableSlots > 0 && extremeSign === 0;
    const edges = this.edgesMs;
    const firstMs = edges[0]!;
    const lastMs = edges[edges.length - 1]!;
    const panesPerMs = (edges.length - 1) / (lastMs - firstMs);
    const slots = createSlots(outcomes);
    // Stop if no tuple yields a sample.
    if (!slots.includes(UNASSIGNED)) return 0;
    // With few tuples, a much simpler loop can count the rows before their series are looked up.
    const countsLines = isCount && lengths === undefined;
    if (
      countsLines &&
      FAST_PATHS.tupleCounts.thresholds.minRowsPerCell * slots.length * edges.length <=
        rows.length &&
      FAST_PATHS.tupleCounts.take()
    )
      return this.#addCounts(outcomes, countByTupleAndPane(batch, edges), slots);
    let samples = 0;
    let pane = 1;
    for (let position = 0; position < rows.length; position++) {
      const tuple = tuples[position]!;
      if (slots[tuple] === NO_SAMPLE || excluded[position] !== 0) continue;
      const row = rows[position]!;
      const ms = baseMs + offsets[row]!;
      if (ms <= firstMs || ms > lastMs) continue;
      samples++;
      if (ms > edges[pane]! || ms <= edges[pane - 1]!) pane = findPane(edges, ms, panesPerMs);
      if (isInWindow[pane] !== 1) continue;
      if (slots[tuple] === UNASSIGNED)
        slots[tuple] = this.#getSlot((outcomes[tuple] as Sample).series);
      const slot = slots[tuple]!;
      let value = 1;
      if (lengths !== undefined) value = lengths[row]!;
      else if (!isCount) value = readValue(outcomes[tuple] as Sample, row);
      if (slot >= this.#maxTableSlots || value === 0 || Number.isNaN(value)) {
        this.#accumulators[slot]!.add(pane, value, NO_ORIGIN, (outcomes[tuple] as Sample).digest);
        continue;
      }
      const cell = slot * edges.length + pane;
      const current = this.#table[cell]!;
      if (isCount) this.#table[cell] = current + value;
      else if (current === 0 || extremeSign * value > extremeSign * current)
        this.#table[cell] = value;
    }
    return samples;
  }

  /** Adds the result of `countByTupleAndPane`, and returns the number of samples. */
  #addCounts(outcomes: BatchResult["outcomes"], counts: Int32Array, slots: Int32Array): number {
    const { isInWindow } = this.#leaf.panes;
    const paneCount = this.edgesMs.length;
    let samples = 0;
    for (let tuple = 0; tuple < slots.length; tuple++) {
      if (slots[tuple] === NO_SAMPLE) continue;
      for (let pane = 1; pane < paneCount; pane++) {
        const count = counts[tuple * paneCount + pane]!;
        samples += count;
        if (count === 0 || isInWindow[pane] !== 1) continue;
        const slot = this.#getSlot((outcomes[tuple] as Sample).series);
        if (slot < this.#maxTableSlots) this.#table[slot * paneCount + pane]! += count;
        else this.#accumulators[slot]!.add(pane, count, NO_ORIGIN);
      }
    }
    return samples;
  }

  /** Adds the values in the table to the accumulators. */
  flush(): void {
    const table = this.#table;
    if (table.length > 0) FAST_PATHS.flatTable.uses++;
    const paneCount = this.edgesMs.length;
    for (let cell = 0; cell < table.length; cell++) {
      if (table[cell] === 0) continue;
      this.#accumulators[Math.floor(cell / paneCount)]!.add(
        cell % paneCount,
        table[cell]!,
        NO_ORIGIN,
      );
    }
  }

  #getSlot(series: LabelSet): number {
    const known = this.#slotBySeries.get(series);
    if (known !== undefined) return known;
    const slot = this.#accumulators.push(this.#leaf.accumulator(series)) - 1;
    const paneCount = this.edgesMs.length;
    // Grow the table if the new slot starts just past its end.
    if (slot < this.#maxTableSlots && slot * paneCount === this.#table.length)
      this.#table = growArray(
        this.#table,
        Math.min(2 * (slot + 1), this.#maxTableSlots) * paneCount,
      );
    this.#slotBySeries.set(series, slot);
    return slot;
  }
}

/** Guesses the pane by assuming evenly spaced edges, and searches only if the guess is wrong. */
function findPane(edges: Float64Array, ms: number, panesPerMs: number): number {
  // Half a millisecond is subtracted because a pane includes its end.
  const guess = 1 + (((ms - edges[0]! - 0.5) * panesPerMs) | 0);
  return ms > edges[guess - 1]! && ms <= edges[guess]!
    ? guess
    : lowerBound(edges, ms, 0, edges.length);
}

/** Returns the number of rows at `tuple * edges.length + pane`. */
function countByTupleAndPane(
  { rows, tuples, outcomes, excluded, timestamps }: SampleBatch,
  edges: Float64Array,
): Int32Array {
  const { baseMs, offsets } = timestamps;
  const firstMs = edges[0]!;
  const lastMs = edges[edges.length - 1]!;
  const panesPerMs = (edges.length - 1) / (lastMs - firstMs);
  const counts = new Int32Array(outcomes.length * edges.length);
  // Consecutive rows are mostly in the same pane.
  let pane = 0;
  let paneStart = 0;
  let paneEnd = 0;
  for (let position = 0; position < rows.length; position++) {
    if (excluded[position] !== 0) continue;
    const ms = baseMs + offsets[rows[position]!]!;
    if (ms > paneEnd || ms <= paneStart) {
      if (ms <= firstMs || ms > lastMs) continue;
      pane = findPane(edges, ms, panesPerMs);
      paneStart = edges[pane - 1]!;
      paneEnd = edges[pane]!;
    }
    counts[tuples[position]! * edges.length + pane]!++;
  }
  return counts;
}

function createSlots(outcomes: BatchResult["outcomes"]): Int32Array {
  const slots = new Int32Array(outcomes.length);
  for (let tuple = 0; tuple < slots.length; tuple++) {
    const outcome = outcomes[tuple];
    // A sample with a `labelColumn` is counted by `countValues` instead.
    const hasSeries = typeof outcome === "object" && outcome.labelColumn === undefined;
    slots[tuple] = hasSeries ? UNASSIGNED : NO_SAMPLE;
  }
  return slots;
}

/** Returns the number that `unwrap` finds in the row, or else the tuple's constant value. */
function readValue({ source, value }: Sample, row: number): number {
  return source === undefined ? value : source.numbers![readCode(source, row)]!;
}
