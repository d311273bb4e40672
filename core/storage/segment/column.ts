/**
 * Encodes and decodes a column of an index segment. A column holds one field's value for each log
 * line (row), so that a query can filter or group by the field without parsing lines.
 *
 * Each distinct value is stored once, in a dictionary, and rows hold small integer codes. For
 * example, the rows "info", "warn", "info" become the dictionary "info", "warn" and the codes
 * FIRST_VALUE, FIRST_VALUE + 1, FIRST_VALUE. The code ABSENT marks a row without the field, and
 * UNKNOWN one whose value was not worth storing.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { findRowsWithCode } from "../../lib/bytes/scan-kernel.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { matchesAt } from "../../logql/stages/find-bytes.ts";
import { Corrupt } from "../../model/errors.ts";
import {
  type Codes,
  type Column,
  FIRST_VALUE,
  type RowSet,
  UNKNOWN,
} from "../../ports/chunk-index.ts";
import { joinPlanes, PLANES, splitPlanes, sumPlanes } from "./byte-planes.ts";
import { newBitmap } from "./row-set.ts";

/** A column that is ready to be encoded. */
export interface ColumnData {
  /** The rows that are not ABSENT, ascending, and their codes. */
  readonly rows: Int32Array;
  readonly codes: Int32Array;
  /**
   * Values that occur only once come last in the dictionary, in row order, starting at this code.
   * Their rows all store the marker NEXT_VALUE, which compresses well. For example, if this is 300,
   * the rows with the marker decode to 300, 301, 302 and so on.
   *
   * It is 0 if the column does not use the marker.
   */
  readonly firstSingle: number;
  /** The dictionary's values, concatenated. */
  readonly text: Uint8Array;
  /**
   * The value with code c takes `sizes[c + 1]` bytes of `text`, so the running sums of this array
   * are `Column.offsets`.
   */
  readonly sizes: Int32Array;
  /** See `Column.hasExactPresence`. */
  readonly hasExactPresence: boolean;
}

/**
 * The code that stands for the next value that occurs only once (see `ColumnData.firstSingle`). It
 * can equal FIRST_VALUE because a column that uses this marker puts a placeholder in that
 * dictionary slot. In other columns the code is an ordinary value.
 */
export const NEXT_VALUE = FIRST_VALUE;

/**
 * A column is stored sparsely, with explicit row numbers, if less than this fraction of its row
 * range has values.
 */
const SPARSE_SHARE = 1 / 8;

/** The positions of the parts of an encoded column. Part 0 is the header. */
const TEXT_PART = 1;
const SIZES_PART = 2;
const CODES_PART = SIZES_PART + PLANES;
const ROW_GAPS_PART = CODES_PART + PLANES;

/**
 * Returns the column as a list of byte arrays (parts): a header, the dictionary text, the value
 * sizes, the codes and, if the column is sparse, the gaps between its rows. Each integer array
 * takes four parts, one per byte position (see byte-planes.ts).
 */
export function encodeColumn(column: ColumnData): Uint8Array[] {
  const { rows, codes, firstSingle, text, sizes, hasExactPresence } = column;
  const firstRow = rows[0]!;
  const rowRangeSize = rows[rows.length - 1]! - firstRow + 1;
  const header = new ByteWriter(32);
  header.uvarint(firstRow);
  header.uvarint(firstSingle);
  header.uvarint(hasExactPresence ? 1 : 0);
  const parts = [header.take(), text, ...splitPlanes(sizes)];
  if (rows.length < SPARSE_SHARE * rowRangeSize) {
    const gaps = rows.map((row, index) => (index === 0 ? 0 : row - rows[index - 1]!));
    return [...parts, ...splitPlanes(codes), ...splitPlanes(gaps)];
  }
  return [...parts, ...splitPlanes(toDenseCodes(rows, codes, rowRangeSize))];
}

function toDenseCodes(rows: Int32Array, codes: Int32Array, rowRangeSize: number): Int32Array {
  const dense = new Int32Array(rowRangeSize);
  for (let index = 0; index < rows.length; index++) dense[rows[index]! - rows[0]!] = codes[index]!;
  return dense;
}

/**
 * Decodes a column. The result covers only the range from the first to the last row with a value,
 * since a field often occurs only in the lines of one service.
 */
export function decodeColumn(parts: readonly Uint8Array[], rowCount: number): Column {
  const header = new ByteCursor(parts[0]!);
  const firstRow = header.uvarint() | 0;
  const firstSingle = header.uvarint() | 0;
  // Older segments end the header here.
  const hasExactPresence = header.remaining > 0 && header.uvarint() === 1;
  const text = parts[TEXT_PART]!;
  const offsets = sumPlanes(parts, SIZES_PART);
  if (offsets.at(-1) !== text.length) throw new Corrupt("column values do not fill their text");
  const stored = joinPlanes(parts, CODES_PART);
  // A column without row gaps is dense.
  const isDense = parts.length === ROW_GAPS_PART;
  const rowOffsets = isDense ? undefined : sumPlanes(parts, ROW_GAPS_PART, stored.length);
  const size = rowOffsets === undefined ? stored.length : rowOffsets.at(-1)! + 1;
  if (firstRow + size > rowCount) throw new Corrupt("column has more rows than its group");
  let codes = stored;
  // The markers may stand for codes that are too large for the stored array.
  if (!isDense || offsets.length - 1 > 256 ** stored.BYTES_PER_ELEMENT) {
    codes = allocateCodes(size, offsets.length - 1);
    if (rowOffsets === undefined) codes.set(stored);
    else
      for (let index = 0; index < stored.length; index++)
        codes[rowOffsets[index]!] = stored[index]!;
  }
  if (firstSingle > 0) expandNextValueMarkers(codes, firstSingle);
  return { codes, firstRow, text, offsets, hasExactPresence };
}

function allocateCodes(rows: number, codeCount: number): Codes {
  if (codeCount <= 1 << 8) return new Uint8Array(rows);
  return codeCount <= 1 << 16 ? new Uint16Array(rows) : new Uint32Array(rows);
}

function expandNextValueMarkers(codes: Codes, next: number): void {
  for (let row = 0; row < codes.length; row++) if (codes[row] === NEXT_VALUE) codes[row] = next++;
}

/** Creates a column in which every row is UNKNOWN. */
export function unknownColumn(rows: number): Column {
  return {
    codes: new Uint8Array(rows).fill(UNKNOWN),
    text: new Uint8Array(0),
    offsets: new Uint32Array(FIRST_VALUE + 1),
  };
}

/** Returns the column with a code for every row of its group. */
export function expandColumn(column: Column, rowCount: number): Column {
  if (column.codes.length === rowCount) return column;
  const codes = allocateCodes(rowCount, column.offsets.length - 1);
  codes.set(column.codes, column.firstRow);
  return { ...column, codes, firstRow: 0 };
}

/** The rows known to have this value. The column must have a code for every row. */
export function rowsWithValue({ codes, text, offsets }: Column, value: Uint8Array): RowSet {
  const matches = new Uint8Array(offsets.length);
  for (let code = FIRST_VALUE; code + 1 < offsets.length; code++) {
    const start = offsets[code]!;
    if (offsets[code + 1]! - start === value.length && matchesAt(text, value, start))
      matches[code] = 1;
  }
  return rowsWithCodes(codes, matches);
}

/** The rows whose code has a 1 in `matches`. */
export function rowsWithCodes(codes: Codes, matches: Uint8Array): RowSet {
  const firstCode = matches.indexOf(1);
  if (firstCode < 0) return "none";
  // Different raw spellings can decode to the same value, which then has several codes.
  const hasSeveralCodes = matches.includes(1, firstCode + 1);
  const kernelResult = hasSeveralCodes ? undefined : findRowsWithCode(codes, firstCode);
  if (kernelResult !== undefined) return kernelResult;
  const bitmap = newBitmap(codes.length);
  // The shift count wraps modulo 32, which selects the row's bit within its word.
  for (let row = 0; row < codes.length; row++) bitmap[row >> 5]! |= matches[codes[row]!]! << row;
  return bitmap;
}
