/**
 * Groups rows by their values in several dictionary-encoded columns, like SQL's GROUP BY. Each
 * distinct combination of values, called a tuple, gets a consecutive ID. The grouping is refined
 * one column at a time.
 *
 * Each row has an integer code for its value in each column. For example:
 *
 *     rows (the selected row numbers)     3  4  7  9
 *     codes of `level`                    5  2  5  5
 *     tuples after refining by `level`    0  1  0  0
 *     codes of `status`                   8  8  6  8
 *     tuples after refining by `status`   0  1  2  0
 */
import { type Codes, codeAt, type RowCodes } from "../../../../ports/chunk-index.ts";

/**
 * A column to group by. `codes` holds each row's dictionary code, and codes that the query treats
 * alike share an equivalence class.
 */
export interface Dimension extends Required<RowCodes> {
  /**
   * Maps each code to its class, from 0 to `size - 1`. Valid only for codes that the current rows
   * use.
   */
  readonly classes: Int32Array;
  readonly size: number;
}

/** Returns one flag per dictionary code, which is 1 if any of `rows` has that code. */
export function flagUsedCodes(
  { codes, firstRow = 0 }: RowCodes,
  codeCount: number,
  rows: Uint32Array,
): Uint8Array {
  const used = new Uint8Array(codeCount);
  for (let position = 0; position < rows.length; position++)
    used[codeAt(codes, rows[position]! - firstRow)] = 1;
  return used;
}

/** A native search for each code beats a loop over the rows, if the codes are this few. */
const MAX_SEARCHED_CODES = 48;
const MIN_ROWS_PER_SEARCH = 64;

/** Like `flagUsedCodes`, for rows that ascend between the bounds and a code for every row. */
export function flagCodesOfRuns(
  codes: Codes,
  codeCount: number,
  { rows, bounds }: { readonly rows: Uint32Array; readonly bounds: readonly number[] },
): Uint8Array {
  const searches = codeCount * (bounds.length - 1);
  if (codeCount > MAX_SEARCHED_CODES || rows.length < MIN_ROWS_PER_SEARCH * searches)
    return flagUsedCodes({ codes }, codeCount, rows);
  const used = new Uint8Array(codeCount);
  for (let run = 1; run < bounds.length; run++) {
    const count = bounds[run]! - bounds[run - 1]!;
    if (count === 0) continue;
    const range = codes.subarray(rows[bounds[run - 1]!], rows[bounds[run]! - 1]! + 1);
    if (range.length !== count) return flagUsedCodes({ codes }, codeCount, rows);
    for (let code = 0; code < codeCount; code++) used[code] ||= Number(range.includes(code));
  }
  return used;
}

/**
 * Puts used codes with equal `keys[code]` in the same class. A code with a negative key gets its
 * own class. The `keys` array is overwritten with the classes.
 */
export function makeDimension(
  { codes, firstRow = 0 }: RowCodes,
  used: Uint8Array,
  keys: Int32Array,
): Dimension {
  const classByKey: number[] = [];
  let size = 0;
  for (let code = 0; code < used.length; code++) {
    if (used[code] === 0) continue;
    const key = keys[code]!;
    if (key < 0) {
      keys[code] = size++;
    } else {
      classByKey[key] ??= size++;
      keys[code] = classByKey[key];
    }
  }
  return { codes, firstRow, classes: keys, size };
}

/** An array is used instead of a Map if it needs at most this many cells per row. */
const CELLS_PER_ROW = 8;

/**
 * Subdivides the `count` existing tuples by one more column, updating each row's ID in `tuples`.
 * Returns the new number of tuples.
 */
export function refineTuples(
  tuples: Int32Array,
  count: number,
  rows: Uint32Array,
  dimension: Dimension,
): number {
  const { codes, firstRow, classes, size } = dimension;
  if (size === 1 || count === rows.length) return count;
  if (count === 1) return numberClasses(tuples, rows, dimension);
  if (count * size <= CELLS_PER_ROW * rows.length) {
    // Each cell holds a new tuple's ID plus 1, so that 0 can mean a combination not yet seen.
    const table = new Int32Array(count * size);
    let newCount = 0;
    for (let position = 0; position < rows.length; position++) {
      const cell = tuples[position]! * size + classes[codeAt(codes, rows[position]! - firstRow)]!;
      if (table[cell] === 0) table[cell] = ++newCount;
      tuples[position] = table[cell]! - 1;
    }
    return newCount;
  }
  const table = new Map<number, number>();
  for (let position = 0; position < rows.length; position++) {
    const cell = tuples[position]! * size + classes[codeAt(codes, rows[position]! - firstRow)]!;
    let tuple = table.get(cell);
    if (tuple === undefined) {
      tuple = table.size;
      table.set(cell, tuple);
    }
    tuples[position] = tuple;
  }
  return table.size;
}

/** The first subdivision, and for many queries the only one. */
function numberClasses(
  tuples: Int32Array,
  rows: Uint32Array,
  { codes, firstRow, classes, size }: Dimension,
): number {
  const ids = new Int32Array(size).fill(-1);
  let count = 0;
  for (let position = 0; position < rows.length; position++) {
    const found = classes[codeAt(codes, rows[position]! - firstRow)]!;
    let id = ids[found]!;
    if (id < 0) id = ids[found] = count++;
    tuples[position] = id;
  }
  return count;
}

/** Returns the position of each tuple's first row. Tuples are numbered in that order. */
export function pickRepresentatives(tuples: Int32Array, count: number): Int32Array {
  const positions = new Int32Array(count);
  for (let tuple = 1; tuple < count; tuple++)
    positions[tuple] = tuples.indexOf(tuple, positions[tuple - 1]);
  return positions;
}
