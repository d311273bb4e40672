/**
 * A list of integers for each row, packed into flat arrays. Parsed lines keep their terms and
 * field values this way, because a range of rows can then be copied without a search.
 *
 * For example, the lists [7, 3], [] and [5] have the items [7, 3, 5] and the counts [2, 0, 1].
 */

import type { Codes } from "../../ports/chunk-index.ts";
import { usedBits } from "./byte-planes.ts";

/** Only every so many rows have a stored offset, which would otherwise take four bytes a row. */
const ROWS_PER_OFFSET = 32;

export interface RowLists {
  /** The lists of all rows, concatenated. */
  readonly items: Codes;
  /** The length of each row's list. */
  readonly counts: Codes;
  /** `offsets[i]` is the position in `items` of the list of row `i * ROWS_PER_OFFSET`. */
  readonly offsets: Uint32Array;
}

/** Appends the rows [first, end) of one source to one builder. */
export type RowCopier = (first: number, end: number) => void;

/** Copies unsigned integers into the narrowest array that fits them. */
export function toCodes(values: Int32Array): Codes {
  const bits = usedBits(values);
  if (bits >>> 8 === 0) return new Uint8Array(values);
  return bits >>> 16 === 0 ? new Uint16Array(values) : new Uint32Array(values);
}

/** `rowEnds[r]` is the position in `items` just after the list of row r. */
export function packRowLists(items: Codes, rowEnds: Int32Array): RowLists {
  const counts = new Int32Array(rowEnds.length);
  const offsets = new Uint32Array(Math.ceil(rowEnds.length / ROWS_PER_OFFSET));
  let start = 0;
  for (let row = 0; row < rowEnds.length; row++) {
    if (row % ROWS_PER_OFFSET === 0) offsets[row / ROWS_PER_OFFSET] = start;
    counts[row] = rowEnds[row]! - start;
    start = rowEnds[row]!;
  }
  return { items, counts: toCodes(counts), offsets };
}

/** Returns the position in `items` at which a row's list starts. */
export function listStart({ counts, offsets }: RowLists, row: number): number {
  const storedRow = row - (row % ROWS_PER_OFFSET);
  let start = offsets[storedRow / ROWS_PER_OFFSET]!;
  for (let earlier = storedRow; earlier < row; earlier++) start += counts[earlier]!;
  return start;
}
