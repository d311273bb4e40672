/** Finds the rows of a block that duplicate an earlier row. */
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import {
  getRowPairs,
  type Pairs,
  samePairs,
  sameTimeAndLine,
  type TimedLines,
} from "./entry-equality.ts";
import { hashEntry, NO_ROW, RowIndex } from "./row-index.ts";
import { identityOrder } from "./sort.ts";

/** Up to this many rows with one timestamp are compared pairwise; more are hashed. */
const TIES_MAX = 16;

/**
 * Returns the order without duplicates and each duplicate's original row, or undefined if there are
 * none.
 */
export function withoutDuplicates(
  block: Block,
  order: Uint32Array | undefined,
): { kept: Uint32Array; duplicateOf: Int32Array } | undefined {
  const entries = new EntryComparer(block);
  const { lanes } = entries;
  let kept: Uint32Array | undefined;
  let duplicateOf: Int32Array | undefined;
  let count = 0;
  let index: RowIndex | undefined;
  /** The position in `kept` of the first row with the current timestamp. */
  let tie = 0;
  let before = -1;
  for (let at = 0; at < block.rows; at++) {
    const row = order === undefined ? at : order[at]!;
    const tied =
      before >= 0 &&
      lanes[2 * row] === lanes[2 * before] &&
      lanes[2 * row + 1] === lanes[2 * before + 1];
    before = row;
    if (!tied) {
      tie = count;
      index = undefined;
    } else {
      if (index === undefined && count - tie > TIES_MAX) {
        index = new RowIndex();
        for (let other = tie; other < count; other++) {
          const known = rowAt(kept ?? order, other);
          index.add(entries.hash(known), known);
        }
      }
      const tied = { rows: kept ?? order, start: tie, end: count };
      const original =
        index === undefined ? findByScan(entries, row, tied) : findByHash(entries, row, index);
      if (original !== NO_ROW) {
        duplicateOf ??= new Int32Array(block.rows).fill(NO_ROW);
        duplicateOf[row] = original;
        kept ??= order?.slice() ?? identityOrder(block.rows);
        continue;
      }
      index?.add(entries.hash(row), row);
    }
    if (kept !== undefined) kept[count] = row;
    count++;
  }
  return kept && duplicateOf && { kept: kept.subarray(0, count), duplicateOf };
}

function findByScan(
  entries: EntryComparer,
  row: number,
  tied: { rows: Uint32Array | undefined; start: number; end: number },
): number {
  for (let at = tied.start; at < tied.end; at++) {
    const other = rowAt(tied.rows, at);
    if (entries.same(row, other)) return other;
  }
  return NO_ROW;
}

function findByHash(entries: EntryComparer, row: number, index: RowIndex): number {
  return index.find(entries.hash(row), (other) => entries.same(row, other));
}

/** Compares and hashes the rows of a block. */
class EntryComparer {
  readonly lanes: Uint32Array;
  readonly #columns: TimedLines;
  readonly #metadata: MetadataColumn | undefined;
  /** The pairs with one number for each text; made when the first hash is wanted. */
  #canonicalPairs: Uint32Array | undefined;

  constructor(block: Block) {
    this.lanes = toLanes(block.times);
    const { text, starts, ends, metadata } = block;
    this.#columns = { lanes: this.lanes, text, starts, ends };
    this.#metadata = metadata;
  }

  same(a: number, b: number): boolean {
    if (!sameTimeAndLine(this.#columns, a, b)) return false;
    return samePairs(getRowPairs(this.#metadata, a), getRowPairs(this.#metadata, b));
  }

  hash(row: number): number {
    const pairs = getRowPairs(this.#metadata, row);
    if (pairs.start === pairs.end) return hashEntry(this.#columns, row, pairs);
    this.#canonicalPairs ??= canonicalizePairs(pairs);
    return hashEntry(this.#columns, row, { ...pairs, pairs: this.#canonicalPairs });
  }
}

/** Gives equal strings one index, since concatenated symbol tables contain repeats. */
function canonicalizePairs({ symbols, pairs }: Pairs): Uint32Array {
  const numbers = new Map([["", symbols.length]]);
  const ofSymbols = Uint32Array.from(symbols, (text, index) => {
    const number = numbers.get(text);
    if (number === undefined) numbers.set(text, index);
    return number ?? index;
  });
  return pairs.map((index) => ofSymbols[index] ?? symbols.length);
}

function rowAt(order: Uint32Array | undefined, at: number): number {
  return order === undefined ? at : order[at]!;
}
