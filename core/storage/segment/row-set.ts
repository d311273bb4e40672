/**
 * Operations on sets of row numbers. A RowSet is "all", "none" or a bitmap with one bit per row.
 * `union` and `intersect` never modify their arguments.
 *
 * Row r is bit `r & 31` of word `r >> 5`. The loops visit the set bits of a word: `word & -word`
 * isolates the lowest one, and `word &= word - 1` clears it.
 */
import type { RowSet } from "../../ports/chunk-index.ts";

const NO_ROW = 2 ** 30;

export function newBitmap(rows: number): Int32Array {
  return new Int32Array((rows + 31) >> 5);
}

/** Adds the rows [from, end). */
export function addRange(bitmap: Int32Array, from: number, end: number): void {
  for (let row = from; row < end;) {
    const count = Math.min(32 - (row & 31), end - row);
    // Set `count` bits from the row's position in its word. The shift by `row` wraps modulo 32.
    bitmap[row >> 5]! |= (-1 >>> (32 - count)) << row;
    row += count;
  }
}

/** Returns `a` itself if `b` adds nothing to it. */
export function union(a: RowSet, b: RowSet): RowSet {
  if (a === "all" || b === "none" || a === b) return a;
  if (b === "all" || a === "none") return b;
  const result = new Int32Array(a.length);
  let added = 0;
  for (let position = 0; position < a.length; position++) {
    result[position] = a[position]! | b[position]!;
    added |= b[position]! & ~a[position]!;
  }
  return added === 0 ? a : result;
}

export function intersect(a: RowSet, b: RowSet): RowSet {
  if (a === "none" || b === "all" || a === b) return a;
  if (b === "none" || a === "all") return b;
  const result = new Int32Array(a.length);
  let commonBits = 0;
  for (let position = 0; position < a.length; position++) {
    const word = a[position]! & b[position]!;
    result[position] = word;
    commonBits |= word;
  }
  return commonBits === 0 ? "none" : result;
}

export function complement(set: RowSet): RowSet {
  if (typeof set === "string") return set === "all" ? "none" : "all";
  return set.map((word) => ~word);
}

export function hasRow(set: RowSet, row: number): boolean {
  return typeof set === "string" ? set === "all" : (set[row >> 5]! & (1 << (row & 31))) !== 0;
}

/** Returns word `index` of the bitmap, with the bits of rows outside [first, end) cleared. */
function maskedWord(bitmap: Int32Array, index: number, first: number, end: number): number {
  let word = bitmap[index]!;
  if (index === first >> 5) word &= -1 << (first & 31);
  if (index === end >> 5) word &= ~(-1 << (end & 31));
  return word;
}

/** Returns the set's first row from `first` on, or a number beyond all rows if there is none. */
export function findNextRow(set: RowSet, first: number): number {
  if (typeof set === "string") return set === "all" ? first : NO_ROW;
  for (let index = first >> 5; index < set.length; index++) {
    const word = index === first >> 5 ? set[index]! & (-1 << (first & 31)) : set[index]!;
    if (word !== 0) return (index << 5) + 31 - Math.clz32(word & -word);
  }
  return NO_ROW;
}

/** Counts the set's rows in [first, end). */
export function countRows(set: RowSet, first: number, end: number): number {
  if (typeof set === "string") return set === "all" ? end - first : 0;
  let count = 0;
  for (let index = first >> 5; index << 5 < end; index++)
    for (let word = maskedWord(set, index, first, end); word !== 0; word &= word - 1) count++;
  return count;
}

/** Writes the set's rows in [first, end) to `out` from `position` on. Returns the next position. */
export function listRows(
  set: RowSet,
  first: number,
  end: number,
  out: Uint32Array | number[],
  position: number,
) {
  if (set === "all") for (let row = first; row < end; row++) out[position++] = row;
  if (typeof set === "string") return position;
  for (let index = first >> 5; index << 5 < end; index++) {
    for (let word = maskedWord(set, index, first, end); word !== 0; word &= word - 1)
      out[position++] = (index << 5) + 31 - Math.clz32(word & -word);
  }
  return position;
}
