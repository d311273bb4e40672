/**
 * A list of integers for each row, packed into flat arrays. Parsed lines keep their terms and
 * field values this way, because a range of rows can then be copied without a search.
 *
 * For example, the lists [7, 3], [] and [5] have the items [7, 3, 5] and the ends [2, 2, 3].
 */

import type { Codes } from "../../ports/chunk-index.ts";
import { usedBits } from "./byte-planes.ts";

export interface RowLists {
  /** The lists of all rows, concatenated. */
  readonly items: Codes;
  /** The position in `items` just after the list of each row. */
  readonly ends: Int32Array;
}

/** Appends the rows [first, end) of one source to one builder. */
export type RowCopier = (first: number, end: number) => void;

/** Copies unsigned integers into the narrowest array that fits them. */
export function toCodes(values: Int32Array): Codes {
  const bits = usedBits(values);
  if (bits >>> 8 === 0) return new Uint8Array(values);
  return bits >>> 16 === 0 ? new Uint16Array(values) : new Uint32Array(values);
}
