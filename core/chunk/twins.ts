/** Finds the rows of a block that are the same entry as an earlier one (same-entry.ts). */
import { lanesOf } from "../bytes/lanes.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import { hashEntry, NO_ROW, RowIndex } from "./row-index.ts";
import { type Pairs, pairsOf, samePairs, sameTimeAndLine, type TimedLines } from "./same-entry.ts";
import { ascending } from "./sort.ts";

/** Rows of equal time that are compared each with each; more are looked up. */
const TIES_MAX = 16;

/** The order without rows that repeat an earlier one, and by row which that is; undefined when there are none. */
export function withoutDuplicates(
  block: Block,
  order: Uint32Array | undefined,
): { kept: Uint32Array; twins: Int32Array } | undefined {
  const entries = new Entries(block);
  const { lanes } = entries;
  let kept: Uint32Array | undefined;
  let twins: Int32Array | undefined;
  let count = 0;
  let index: RowIndex | undefined;
  /** Where in what is kept the rows of the current time start. */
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
      const twin =
        index === undefined ? twinAmong(entries, row, tied) : twinIn(entries, row, index);
      if (twin !== NO_ROW) {
        twins ??= new Int32Array(block.rows).fill(NO_ROW);
        twins[row] = twin;
        kept ??= order?.slice() ?? ascending(block.rows);
        continue;
      }
      index?.add(entries.hash(row), row);
    }
    if (kept !== undefined) kept[count] = row;
    count++;
  }
  return kept && twins && { kept: kept.subarray(0, count), twins };
}

function twinAmong(
  entries: Entries,
  row: number,
  tied: { rows: Uint32Array | undefined; start: number; end: number },
): number {
  for (let at = tied.start; at < tied.end; at++) {
    const other = rowAt(tied.rows, at);
    if (entries.same(row, other)) return other;
  }
  return NO_ROW;
}

function twinIn(entries: Entries, row: number, index: RowIndex): number {
  return index.find(entries.hash(row), (other) => entries.same(row, other));
}

/** The rows of a block that are held against each other. */
class Entries {
  readonly lanes: Uint32Array;
  readonly #columns: TimedLines;
  readonly #metadata: MetadataColumn | undefined;
  /** The pairs with one number for each text; made when the first hash is wanted. */
  #numbered: Uint32Array | undefined;

  constructor(block: Block) {
    this.lanes = lanesOf(block.times);
    const { text, starts, ends, metadata } = block;
    this.#columns = { lanes: this.lanes, text, starts, ends };
    this.#metadata = metadata;
  }

  same(a: number, b: number): boolean {
    if (!sameTimeAndLine(this.#columns, a, b)) return false;
    return samePairs(pairsOf(this.#metadata, a), pairsOf(this.#metadata, b));
  }

  hash(row: number): number {
    const pairs = pairsOf(this.#metadata, row);
    if (pairs.start === pairs.end) return hashEntry(this.#columns, row, pairs);
    this.#numbered ??= numbered(pairs);
    return hashEntry(this.#columns, row, { ...pairs, pairs: this.#numbered });
  }
}

/** Tables of several blocks have the same text in several places. */
function numbered({ symbols, pairs }: Pairs): Uint32Array {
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
