/**
 * Tells whether a head has an entry already. Rows that came in order are searched by their time; only those from the first late
 * one on are hashed, or all where many share a time. So one late push does not have every head hashed.
 */
import { compareTimes, firstRowAfter } from "../bytes/lanes.ts";
import { hashEntry, NO_ROW, RowIndex } from "./row-index.ts";
import { type Pairs, samePairs, sameTimeAndLine, type TimedLines } from "./same-entry.ts";

/** So many rows of equal time are looked through; more are hashed. */
const TIES_MAX = 16;

interface HeadRows {
  readonly columns: TimedLines;
  pairsOf(row: number): Pairs;
}

export class Repeats {
  /** Without it all rows ascend. */
  #index: RowIndex | undefined;
  /** So many rows at the start ascend and are not in the index. */
  #unindexed = 0;

  /** Whether rows that are kept must be added. */
  get isIndexing(): boolean {
    return this.#index !== undefined;
  }

  add(columns: TimedLines, row: number, pairs: Pairs): void {
    this.#index?.add(hashEntry(columns, row, pairs), row);
  }

  /** Whether one of the rows before `row` is the same entry. `isLatest`: no row is later, and one is as late. */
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
    for (let each = this.#unindexed; each < sorted; each++) this.add(columns, each, pairsOf(each));
    return this.#index.find(hashEntry(columns, row, pairs), same) !== NO_ROW;
  }
}
