/** Numbers rows by the distinct combinations of their codes in several columns. */
import type { Codes } from "../../../../ports/chunk-index.ts";

/** A column reduced to the differences that matter. */
export interface Dimension {
  readonly codes: Codes;
  /** By code, a class below `size`. Set for the codes of the rows at hand. */
  readonly classes: Int32Array;
  readonly size: number;
}

/** By code, 1 if one of `rows` has it. */
export function usedCodes(codes: Codes, codeCount: number, rows: Uint32Array): Uint8Array {
  const used = new Uint8Array(codeCount);
  for (let at = 0; at < rows.length; at++) used[codes[rows[at]!]!] = 1;
  return used;
}

/** Codes with equal keys share a class, unless the key is negative. Overwrites the keys. */
export function makeDimension(codes: Codes, used: Uint8Array, keys: Int32Array): Dimension {
  const classByKey: number[] = [];
  let size = 0;
  for (let code = 0; code < used.length; code++)
    if (used[code] === 1)
      keys[code] = keys[code]! < 0 ? size++ : (classByKey[keys[code]!] ??= size++);
  return { codes, classes: keys, size };
}

/** A direct table is used while it has at most this many cells per row. */
const CELLS_PER_ROW = 8;

/** Splits `count` tuples by one more dimension and renumbers them in place. Returns the new count. */
export function refineTuples(
  tuples: Int32Array,
  count: number,
  rows: Uint32Array,
  { codes, classes, size }: Dimension,
): number {
  if (size === 1) return count;
  if (count * size <= CELLS_PER_ROW * rows.length) {
    const table = new Int32Array(count * size);
    let next = 0;
    for (let at = 0; at < rows.length; at++) {
      const cell = tuples[at]! * size + classes[codes[rows[at]!]!]!;
      if (table[cell] === 0) table[cell] = ++next;
      tuples[at] = table[cell]! - 1;
    }
    return next;
  }
  const table = new Map<number, number>();
  for (let at = 0; at < rows.length; at++) {
    const cell = tuples[at]! * size + classes[codes[rows[at]!]!]!;
    let tuple = table.get(cell);
    if (tuple === undefined) table.set(cell, (tuple = table.size));
    tuples[at] = tuple;
  }
  return table.size;
}

/** For each tuple, the position of one row that has it. */
export function representatives(tuples: Int32Array, count: number): Int32Array {
  const positions = new Int32Array(count);
  for (let at = 0; at < tuples.length; at++) positions[tuples[at]!] = at;
  return positions;
}
