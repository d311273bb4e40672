/**
 * Speeds up queries such as `topk(10, sum by (user) (count_over_time(…)))` by counting the label's
 * values without creating a series for each. Only values that can affect the ranking become series.
 * Within each row group of the index, rows are counted by the integer code of their value. The
 * counts of different groups are then combined by the values' bytes.
 */
import { growArray, toDataView } from "../../../../lib/bytes/copy.ts";
import { utf8 } from "../../../../lib/bytes/text.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { labelValue, printLabels } from "../../../../lib/labels/labels.ts";
import { decodeText } from "../../../../logql/stages/decode-text.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import type { Labels } from "../../../../model/labels.ts";
import { type Column, codeAt } from "../../../../ports/chunk-index.ts";
import { Interner } from "../../../../storage/segment/interner.ts";
import type { Ranking } from "../../plan/physical.ts";
import { Heap } from "../heap.ts";
import { type LeafRun, NO_ORIGIN } from "../range/leaf.ts";
import type { BatchResult } from "./column-pipeline.ts";

/** A query with one step has one pane. */
const ONLY_PANE = 1;
/** The memory of a count and of the interner's tables, for each value that they have room for. */
const BYTES_PER_VALUE = 24;
/** The number of counts from which the threshold for candidates is estimated. */
const THRESHOLD_SAMPLES = 1024;
const VALUES_PER_STEP = 4096;

/** Rows to count, with their pipeline results. */
export interface CountedBatch extends BatchResult {
  readonly rows: Uint32Array;
  /** `excluded[i]` is nonzero if `rows[i]` must be skipped. */
  readonly excluded: Uint8Array;
}

export class TopValueCounter {
  readonly #leaf: LeafRun;
  readonly #ranking: Ranking;
  readonly #values = new Interner();
  /** By the ID of a value. A count is reset when it moves to the leaf. */
  #counts = new Float64Array(0);
  #reservedBytes = 0;

  constructor(leaf: LeafRun, ranking: Ranking) {
    this.#leaf = leaf;
    this.#ranking = ranking;
  }

  /**
   * Counts the rows whose sample has a `labelColumn`, and returns their number. All rows that are
   * not excluded must lie in the query's window.
   */
  add(batch: CountedBatch): number {
    const columns = batch.outcomes.map((outcome) =>
      typeof outcome === "object" ? outcome.labelColumn : undefined,
    );
    let total = 0;
    for (const column of new Set(columns)) {
      if (column === undefined) continue;
      const usesColumn = Uint8Array.from(columns, (other) => Number(other === column));
      total += this.#addCounts(column, countCodes(batch, usesColumn, column));
    }
    const bytes = this.#values.bytes.length + BYTES_PER_VALUE * this.#values.hashes.length;
    this.#leaf.reserve(bytes - this.#reservedBytes);
    this.#reservedBytes = bytes;
    return total;
  }

  /** Moves the counts that matter to the leaf, which must already have all other samples. */
  async finish(pacer: Pacer): Promise<void> {
    const valueCount = this.#values.count;
    if (valueCount === 0) return;
    FAST_PATHS.topValues.uses++;
    // A value that was also found in text has only part of its count here, so it cannot be ranked.
    for (const labels of this.#leaf.listLabels()) {
      const bytes = utf8(labelValue(labels, this.#ranking.label));
      const id = this.#values.intern(toDataView(bytes), 0, bytes.length, 0);
      // A higher ID was added just now, so that value has no count here.
      if (id < valueCount) this.#moveToLeaf(id);
      const pause = pacer.step();
      if (pause !== undefined) await pause;
    }
    const isCandidate = this.#createCandidateTest(valueCount);
    for (let id = 0; id < valueCount; id++) {
      if (isCandidate(id)) this.#moveToLeaf(id);
      if (id % VALUES_PER_STEP === 0) await pacer.step();
    }
  }

  #addCounts({ text, offsets }: Column, countByCode: Int32Array): number {
    const view = toDataView(text);
    let total = 0;
    for (let code = 0; code < countByCode.length; code++) {
      const count = countByCode[code]!;
      if (count === 0) continue;
      const id = this.#values.intern(view, offsets[code]!, offsets[code + 1]!, 0);
      if (id === this.#counts.length)
        this.#counts = growArray(this.#counts, this.#values.hashes.length);
      this.#counts[id]! += count;
      total += count;
    }
    return total;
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
  #createCandidateTest(valueCount: number): (id: number) => boolean {
    const { limit } = this.#ranking;
    const counts = this.#counts.subarray(0, valueCount);
    // A value with two IDs has a split count and cannot be ranked, so all values are then
    // candidates.
    if (valueCount <= limit || this.#values.mayHaveDuplicates) return () => true;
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

  /** Compares bytes, which for UTF-8 is the order of labels. */
  #compareValues(a: number, b: number): number {
    const values = this.#values;
    const { bytes, offsets } = values;
    const commonSize = Math.min(values.size(a), values.size(b));
    for (let index = 0; index < commonSize; index++) {
      const order = bytes[offsets[a]! + index]! - bytes[offsets[b]! + index]!;
      if (order !== 0) return order;
    }
    return values.size(a) - values.size(b);
  }

  #moveToLeaf(id: number): void {
    const count = this.#counts[id]!;
    if (count === 0) return;
    const { bytes, offsets } = this.#values;
    const labels: Labels = [
      [this.#ranking.label, decodeText(bytes, offsets[id]!, offsets[id + 1]!)],
    ];
    this.#leaf.accumulator({ key: printLabels(labels), labels }).add(ONLY_PANE, count, NO_ORIGIN);
    this.#counts[id] = 0;
  }
}

/** Counts by dictionary code the rows of the tuples whose flag in `isCounted` is 1. */
function countCodes(
  { rows, tuples, excluded }: CountedBatch,
  isCounted: Uint8Array,
  { codes, firstRow = 0, offsets }: Column,
): Int32Array {
  const counts = new Int32Array(offsets.length);
  for (let position = 0; position < rows.length; position++) {
    if (excluded[position] !== 0) continue;
    counts[codeAt(codes, rows[position]! - firstRow)]! += isCounted[tuples[position]!]!;
  }
  return counts;
}

/** Estimates a quantile below 1 from evenly spaced samples. */
function estimateQuantile(values: Float64Array, quantile: number): number {
  const samples = new Float64Array(Math.min(values.length, THRESHOLD_SAMPLES));
  for (let index = 0; index < samples.length; index++)
    samples[index] = values[Math.floor((index * values.length) / samples.length)]!;
  return samples.sort()[Math.floor(quantile * samples.length)]!;
}
