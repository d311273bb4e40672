// The memory layout that the kernels of extract.as share. A range is a pair of addresses. In place
// of its start, it may have one of two markers, which are also its dictionary code.
import { SCANNERS_END } from "./logfmt";
import { IRREGULAR } from "./members";

/** The row has no such value, or a filter has dropped it. */
export const ABSENT = 0;
/** The row is left to the TypeScript stages. */
export const UNDECIDED = 1;

export const MAX_ROWS = 4096;
export const MAX_COLUMNS = 64;
export const TEXT_BYTES = 1 << 19;
/** Vector loads and stores may run this far past the end of a region. */
const PADDING = 64;
/** Lines that are closer than this are copied together with the bytes between them. */
const MAX_GAP_BYTES: u32 = 256;

export const ARGUMENT = SCANNERS_END;
const ARGUMENT_BYTES = 1 << 16;
/** The bounds of each row's current line, and of the line that will replace it. */
export const STARTS = ARGUMENT + ARGUMENT_BYTES;
export const ENDS = STARTS + 4 * MAX_ROWS;
export const NEXT_STARTS = ENDS + 4 * MAX_ROWS;
export const NEXT_ENDS = NEXT_STARTS + 4 * MAX_ROWS;
/** A byte for each row: one of the markers, or the next numbers for the outcomes of the parser. */
export const OUTCOMES = NEXT_ENDS + 4 * MAX_ROWS;
/** The 16-bit codes of the values that were interned last. */
export const CODES = OUTCOMES + MAX_ROWS;
/** By code, the range of each distinct value. */
export const DISTINCT = CODES + 2 * MAX_ROWS + PADDING;
export const HASH_TABLE = DISTINCT + 8 * MAX_ROWS + PADDING;
/** A parser's scratch space for one line. */
export const STACK = HASH_TABLE + 8 * MAX_ROWS;
export const STACK_END = STACK + (1 << 16);
export const TEXT = STACK_END + PADDING;
/** Lines that were unescaped or decolorized. */
export const DERIVED = TEXT + TEXT_BYTES + PADDING;
export const DERIVED_END = DERIVED + 2 * TEXT_BYTES;
/** For each column, one range for each row. The padding spreads a row's cells over the CPU's cache. */
const CELLS = DERIVED_END + PADDING;
const COLUMN_BYTES = 8 * MAX_ROWS + PADDING;

let derivedEnd = DERIVED;

export function startWindow(): void {
  derivedEnd = DERIVED;
}

/**
 * Takes rows whose bounds are still offsets in the caller's text, and makes addresses of those that
 * lie together and fit, if they are copied to `address`. Returns the row after them.
 */
export function placeLines(first: i32, last: i32, address: i32): i32 {
  const from = lineStart(first);
  let end = from;
  for (let row = first; row < last; row++) {
    const start = lineStart(row);
    if (<u32>(start - end) > MAX_GAP_BYTES) return row;
    end = lineEnd(row);
    if (<u32>(end - from) > <u32>(TEXT + TEXT_BYTES - address)) return row;
    store<i32>(row << 2, start - from + address, STARTS);
    store<i32>(row << 2, end - from + address, ENDS);
  }
  return last;
}

/** Returns the address for a derived line of up to `size` bytes, or UNDECIDED if it may not fit. */
@inline
export function allocateLine(size: i32): i32 {
  return derivedEnd + size <= DERIVED_END ? derivedEnd : UNDECIDED;
}

@inline
export function commitLine(end: i32): void {
  derivedEnd = end;
}

@inline
export function lineStart(row: i32): i32 {
  return load<i32>(row << 2, STARTS);
}

@inline
export function lineEnd(row: i32): i32 {
  return load<i32>(row << 2, ENDS);
}

@inline
export function setOutcome(row: i32, outcome: i32): void {
  store<u8>(row, outcome == IRREGULAR ? min(lineStart(row), UNDECIDED) : UNDECIDED + 1 + outcome, OUTCOMES);
}

@inline
export function cellAddress(column: i32, row: i32): i32 {
  return CELLS + column * COLUMN_BYTES + (row << 3);
}

@inline
export function setCell(column: i32, row: i32, start: i32, end: i32): void {
  const cell = cellAddress(column, row);
  store<i32>(cell, start);
  store<i32>(cell, end, 4);
}

export function clearColumn(rows: i32, column: i32): void {
  memory.fill(cellAddress(column, 0), 0, rows << 3);
}

/** Returns the size of the UTF-8 sequence that starts with a non-ASCII byte, or 0 if it is invalid. */
export function sequenceSize(at: i32, end: i32): i32 {
  const lead = <i32>load<u8>(at);
  const size = lead < 0xc2 || lead > 0xf4 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (size == 0 || at + size > end) return 0;
  for (let index = 1; index < size; index++) if ((load<u8>(at + index) & 0xc0) != 0x80) return 0;
  const rune = decodeRune(at, size);
  if (size == 3 && (rune < 0x800 || (rune & 0xf800) == 0xd800)) return 0;
  return size == 4 && (rune < 0x10000 || rune > 0x10ffff) ? 0 : size;
}

export function decodeRune(at: i32, size: i32): i32 {
  let rune = <i32>load<u8>(at) & (0xff >> (size + 1));
  for (let index = 1; index < size; index++) rune = (rune << 6) | (<i32>load<u8>(at + index) & 0x3f);
  return rune;
}
