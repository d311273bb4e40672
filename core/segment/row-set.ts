/** Set operations on rows. `union` and `intersect` never modify their arguments. */
import type { RowSet } from "../ports/chunk-index.ts";

export function newBitmap(rows: number): Int32Array {
  return new Int32Array((rows + 31) >> 5);
}

/** Adds the rows [from, end). */
export function addRange(bitmap: Int32Array, from: number, end: number): void {
  for (let row = from; row < end; ) {
    const count = Math.min(32 - (row & 31), end - row);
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
  for (let at = 0; at < a.length; at++) {
    result[at] = a[at]! | b[at]!;
    added |= b[at]! & ~a[at]!;
  }
  return added === 0 ? a : result;
}

export function intersect(a: RowSet, b: RowSet): RowSet {
  if (a === "none" || b === "all" || a === b) return a;
  if (b === "none" || a === "all") return b;
  const result = new Int32Array(a.length);
  let any = 0;
  for (let at = 0; at < a.length; at++) any |= result[at] = a[at]! & b[at]!;
  return any === 0 ? "none" : result;
}
