/**
 * Detects duplicate entries in a head block. In-order rows are searched by timestamp. Only rows
 * from the first late one on are hashed (or all, if many share a timestamp), so one late push does
 * not hash every head.
 */
import { compareTimes, firstRowAfter } from "../../lib/bytes/timestamp-lanes.ts";
import { type Pairs, samePairs, sameTimeAndLine, type TimedLines } from "./entry-equality.ts";
import { hashEntry, NO_ROW, RowIndex } from "./row-index.ts";

/** Up to this many rows with one timestamp are compared directly; more are hashed. */
const TIES_MAX = 16;

interface HeadRows {
  readonly columns: TimedLines;
  pairsOf(row: number): Pairs;
}

export class DuplicateDetector {
  /** While undefined, all rows are in time order. */
  #index: RowIndex | undefined;
  /** The length of the sorted prefix that is not in the index. */
  #unindexed = 0;

  /** Whether rows that are kept must be added. */
  get isIndexing(): boolean {
    return this.#index !== undefined;
  }

  add(columns: TimedLines, row: number, pairs: Pairs): void {
    this.#index?.add(hashEntry(columns, row, pairs), row);
  }

  /**
   * Whether an earlier row is the same entry. `isLatest` means the row ties with the newest
   * timestamp.
   */
  has({ columns, pairsOf }: HeadRows, row: number, pairs: Pairs, isLatest: boolean): boolean {
    const { lanes } = columns;
    const same = (other: number) =>
      sameTimeAndLine(columns, row, other) && samePairs(pairs, pairsOf(other));
    // Fast path: rows of the latest time lie together at the end.
    const isAtEnd = isLatest && this.#index === undefined;
    const sorted = this.#index === undefined ? row : this.#unindexed;
    const after = isAtEnd ? row : firstRowAfter(lanes, sorted, row);
    let other = after - 1;
    for (; other >= 0 && after - other <= TIES_MAX; other--) {
      if (compareTimes(lanes, row, lanes, other) !== 0) break;
      if (same(other)) return true;
    }
    const areFew = after - other <= TIES_MAX;
    if (areFew && isAtEnd) return false;
    this.#index ??= new RowIndex();
    this.#unindexed = areFew ? sorted : 0;
    for (let earlier = this.#unindexed; earlier < sorted; earlier++)
      this.add(columns, earlier, pairsOf(earlier));
    return this.#index.find(hashEntry(columns, row, pairs), same) !== NO_ROW;
  }
}
