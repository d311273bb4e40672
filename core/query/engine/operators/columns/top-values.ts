/**
 * Speeds up queries such as `topk(10, sum by (user) (count_over_time(…)))` by counting the label's
 * values without creating a series for each. Only values that can affect the ranking become series,
 * and a `count` of the values needs just one.
 * Within each row group of the index, rows are counted by the integer code of their value. The
 * counts of different groups are then combined by the values' bytes.
 */

import { toDataView } from "../../../../lib/bytes/copy.ts";
import type { Interner } from "../../../../lib/bytes/interner.ts";
import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import { utf8 } from "../../../../lib/bytes/text.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { labelValue, printLabels } from "../../../../lib/labels/labels.ts";
import { Heap } from "../../../../lib/spill/heap.ts";
import { decodeText } from "../../../../logql/stages/decode-text.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import type { Labels } from "../../../../model/labels.ts";
import { type Column, codeAt, type Timestamps } from "../../../../ports/chunk-index.ts";
import type { Ranking } from "../../plan/physical.ts";
import { type LeafRun, NO_ORIGIN } from "../range/leaf.ts";
import type { ValueCounts } from "../range/value-counts.ts";
import type { BatchResult } from "./column-pipeline.ts";

/** The window of a query with one step has this pane, and perhaps more. */
const FIRST_PANE = 1;
/** The number of counts from which the threshold for candidates is estimated. */
const THRESHOLD_SAMPLES = 1024;
const VALUES_PER_STEP = 4096;
/** Sorting more would block the event loop. */
const MAX_SIMULATED_VALUES = 16_384;

/** Rows to count, with their pipeline results. */
export interface CountedBatch extends BatchResult {
  readonly rows: Uint32Array;
  /** `excluded[i]` is nonzero if `rows[i]` must be skipped. */
  readonly excluded: Uint8Array;
  readonly timestamps: Timestamps;
}

/** Counts the rows whose sample has a `labelColumn`, and returns their number. */
export function countValues(batch: CountedBatch, edgesMs: Float64Array, leaf: LeafRun): number {
  const columns = batch.outcomes.map((outcome) =>
    typeof outcome === "object" ? outcome.labelColumn : undefined,
  );
  let rangesByPane: Map<number, number[]> | undefined;
  let total = 0;
  for (const column of new Set(columns)) {
    if (column === undefined) continue;
    rangesByPane ??= splitByPane(batch, edgesMs);
    const usesColumn = Uint8Array.from(columns, (other) => Number(other === column));
    const counts = leaf.getValueCounts();
    const counter = new CodeCounter(column, counts.values);
    for (const [pane, ranges] of rangesByPane) {
      counter.count(batch, usesColumn, ranges);
      counts.add(pane, counter.takePairs());
    }
    total += counter.total;
  }
  return total;
}

/** Returns the ranges of positions in each pane, as pairs of start and end. */
function splitByPane({ rows, timestamps }: CountedBatch, edgesMs: Float64Array) {
  const { baseMs, offsets } = timestamps;
  const rangesByPane = new Map<number, number[]>();
  for (let start = 0, end = 0; start < rows.length; start = end) {
    const pane = lowerBound(edgesMs, baseMs + offsets[rows[start]!]!, 0, edgesMs.length);
    const low = (edgesMs[pane - 1] ?? -Infinity) - baseMs;
    end = skipRowsWithin(rows, start + 1, offsets, low, (edgesMs[pane] ?? Infinity) - baseMs);
    if (pane > 0 && pane < edgesMs.length)
      rangesByPane.getOrInsertComputed(pane, () => []).push(start, end);
  }
  return rangesByPane;
}

/** Returns the first position from `start` on whose row's time offset is not in (low, high]. */
function skipRowsWithin(
  rows: Uint32Array,
  start: number,
  offsets: Timestamps["offsets"],
  low: number,
  high: number,
): number {
  let position = start;
  for (; position < rows.length; position++) {
    const offset = offsets[rows[position]!]!;
    if (offset <= low || offset > high) break;
  }
  return position;
}

/** Counts rows by the dictionary code of a column, and translates the codes to the IDs of values. */
class CodeCounter {
  total = 0;
  readonly #column: Column;
  readonly #values: Interner;
  readonly #countByCode: Int32Array;
  /** The ID of a code's value plus 1, or 0 before it is looked up. */
  readonly #idByCode: Int32Array;
  /** The first of each pair is a code with a count, until `takePairs` replaces it. */
  readonly #pairs: Int32Array;
  #pairsEnd = 0;

  constructor(column: Column, values: Interner) {
    const size = column.offsets.length;
    const memory = new Int32Array(4 * size);
    this.#column = column;
    this.#values = values;
    this.#countByCode = memory.subarray(0, size);
    this.#idByCode = memory.subarray(size, 2 * size);
    this.#pairs = memory.subarray(2 * size);
  }

  /** Counts the rows in the ranges whose tuple's flag in `isCounted` is 1. */
  count({ rows, tuples, excluded }: CountedBatch, isCounted: Uint8Array, ranges: number[]): void {
    const { codes, firstRow = 0 } = this.#column;
    const counts = this.#countByCode;
    const pairs = this.#pairs;
    let pairsEnd = 0;
    for (let index = 0; index < ranges.length; index += 2) {
      for (let position = ranges[index]!, end = ranges[index + 1]!; position < end; position++) {
        if (excluded[position] !== 0 || isCounted[tuples[position]!] === 0) continue;
        const code = codeAt(codes, rows[position]! - firstRow);
        if (counts[code]!++ !== 0) continue;
        pairs[pairsEnd] = code;
        pairsEnd += 2;
      }
    }
    this.#pairsEnd = pairsEnd;
  }

  /** Returns pairs of ID and count, which are valid until the next `count`. */
  takePairs(): Int32Array {
    const { text, offsets } = this.#column;
    const view = toDataView(text);
    const counts = this.#countByCode;
    const ids = this.#idByCode;
    const pairs = this.#pairs.subarray(0, this.#pairsEnd);
    for (let index = 0; index < pairs.length; index += 2) {
      const code = pairs[index]!;
      if (ids[code] === 0)
        ids[code] = 1 + this.#values.intern(view, offsets[code]!, offsets[code + 1]!, 0);
      pairs[index] = ids[code]! - 1;
      pairs[index + 1] = counts[code]!;
      this.total += counts[code]!;
      counts[code] = 0;
    }
    return pairs;
  }
}

/**
 * Creates the series of the counted values that matter, and returns how many of the others a count
 * of values lacks. The leaf must already have all other samples.
 */
export async function createRankedSeries(leaf: LeafRun, ranking: Ranking, pacer: Pacer) {
  if (leaf.valueCounts === undefined) return 0;
  FAST_PATHS.topValues.uses++;
  return await new ValueSelector(leaf, leaf.valueCounts, ranking.label).run(ranking.limit, pacer);
}

class ValueSelector {
  readonly #leaf: LeafRun;
  readonly #label: string;
  readonly #values: Interner;
  /** By the ID of a value. A count is reset when it moves to the leaf. */
  readonly #counts: Float64Array;

  constructor(leaf: LeafRun, { values, totals }: ValueCounts, label: string) {
    this.#leaf = leaf;
    this.#label = label;
    this.#values = values;
    this.#counts = totals.subarray(0, values.count);
  }

  async run(limit: Ranking["limit"], pacer: Pacer): Promise<number> {
    const counts = this.#counts;
    // A value that was also found in text has only part of its count here, so it cannot be ranked.
    for (const labels of this.#leaf.listLabels()) {
      const bytes = utf8(labelValue(labels, this.#label));
      const id = this.#values.intern(toDataView(bytes), 0, bytes.length, 0);
      // A higher ID was added just now, so that value has no count here.
      if (id < counts.length) this.#moveToLeaf(id);
      const pause = pacer.step();
      if (pause !== undefined) await pause;
    }
    const isCandidate = this.#createTest(limit);
    let omitted = 0;
    for (let start = 0; start < counts.length; start += VALUES_PER_STEP) {
      omitted += this.#moveCandidates(start, isCandidate);
      await pacer.step();
    }
    return limit === "count" ? omitted : 0;
  }

  /** Returns the number of values with a count that were not moved. */
  #moveCandidates(start: number, isCandidate: (id: number) => boolean): number {
    const counts = this.#counts;
    const end = Math.min(counts.length, start + VALUES_PER_STEP);
    let omitted = 0;
    for (let id = start; id < end; id++) {
      if (counts[id] === 0) continue;
      if (isCandidate(id)) this.#moveToLeaf(id);
      else omitted++;
    }
    return omitted;
  }

  #createTest(limit: Ranking["limit"]): (id: number) => boolean {
    // A value with two IDs has a split count, and would be counted twice.
    if (this.#values.mayHaveDuplicates) return () => true;
    if (limit !== "count") {
      const isCandidate = this.#createCandidateTest(limit);
      const entered = this.#simulateHeap(limit, isCandidate);
      return entered === undefined ? isCandidate : (id) => entered.has(id);
    }
    // Without any series, the count would have no result.
    const first = this.#counts.findIndex((count) => count !== 0);
    return (id) => id === first;
  }

  /**
   * `topk` feeds series into a heap in label order, and every series that ever enters the heap can
   * affect how ties are broken. Once k values have reached some threshold, however, no later value
   * enters without exceeding it. Any threshold is therefore correct. The one that about
   * sqrt(k × n) of the n values reach leaves the fewest candidates.
   *
   * For example, take k = 2, the threshold 5, and the counts a=1 b=5 c=7 d=5 e=2 f=9. The second
   * value to reach 5 is c, so the candidates are a, b and c, and after them only f.
   */
  #createCandidateTest(limit: number): (id: number) => boolean {
    const counts = this.#counts;
    const valueCount = counts.length;
    if (valueCount <= limit) return () => true;
    const threshold = Math.max(1, estimateQuantile(counts, 1 - Math.sqrt(limit / valueCount)));
    // Holds the first `limit` values in label order that reach the threshold, with the last of them
    // on top.
    const firstToReach = new Heap<number>((a, b) => this.#compareValues(a, b) > 0);
    for (let id = 0; id < valueCount; id++) {
      if (counts[id]! < threshold) continue;
      if (firstToReach.size === limit && this.#compareValues(id, firstToReach.peek()!) < 0)
        firstToReach.pop();
      if (firstToReach.size < limit) firstToReach.push(id);
    }
    if (firstToReach.size < limit) return () => true;
    const lastId = firstToReach.peek()!;
    return (id) => counts[id]! > threshold || this.#compareValues(id, lastId) <= 0;
  }

  /** Returns the candidates that do enter the heap, which are about k × ln(n / k). */
  #simulateHeap(limit: number, isCandidate: (id: number) => boolean): Set<number> | undefined {
    const counts = this.#counts;
    const ids: number[] = [];
    for (let id = 0; id < counts.length && ids.length <= MAX_SIMULATED_VALUES; id++)
      if (counts[id] !== 0 && isCandidate(id)) ids.push(id);
    if (ids.length > MAX_SIMULATED_VALUES) return undefined;
    const largest = new Heap<number>((a, b) => a < b);
    const entered = new Set<number>();
    for (const id of ids.sort((a, b) => this.#compareValues(a, b))) {
      if (largest.size === limit && counts[id]! <= largest.peek()!) continue;
      if (largest.size === limit) largest.pop();
      largest.push(counts[id]!);
      entered.add(id);
    }
    return entered;
  }

  /** Compares bytes, which for UTF-8 is the order of labels. */
  #compareValues(a: number, b: number): number {
    const { bytes, offsets } = this.#values;
    const startA = offsets[a]!;
    const startB = offsets[b]!;
    const sizeA = offsets[a + 1]! - startA;
    const sizeB = offsets[b + 1]! - startB;
    for (let index = 0, end = Math.min(sizeA, sizeB); index < end; index++) {
      const order = bytes[startA + index]! - bytes[startB + index]!;
      if (order !== 0) return order;
    }
    return sizeA - sizeB;
  }

  #moveToLeaf(id: number): void {
    const count = this.#counts[id]!;
    if (count === 0) return;
    const { bytes, offsets } = this.#values;
    const labels: Labels = [[this.#label, decodeText(bytes, offsets[id]!, offsets[id + 1]!)]];
    this.#leaf.accumulator({ key: printLabels(labels), labels }).add(FIRST_PANE, count, NO_ORIGIN);
    this.#counts[id] = 0;
  }
}

/** Estimates a quantile below 1 from evenly spaced samples. */
function estimateQuantile(values: Float64Array, quantile: number): number {
  const samples = new Float64Array(Math.min(values.length, THRESHOLD_SAMPLES));
  for (let index = 0; index < samples.length; index++)
    samples[index] = values[Math.floor((index * values.length) / samples.length)]!;
  return samples.sort()[Math.floor(quantile * samples.length)]!;
}
