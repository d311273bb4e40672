// The memory layout that the kernels of extract.as share. A range is a pair of addresses. In place
// of its start, it may have one of two markers, which are also its dictionary code.

/** The row has no such value, or a filter has dropped it. */
export const ABSENT = 0;
/** The row is left to the TypeScript stages. */
export const UNDECIDED = 1;
/** Flags in the end of a range. */
export const HAS_ESCAPES = 1 << 30;
export const HAS_NON_ASCII = 1 << 29;
export const ADDRESS_MASK = HAS_NON_ASCII - 1;

export const MAX_ROWS = 4096;
export const TEXT_BYTES = 1 << 19;
/** Vector loads and stores may run this far past the end of a region. */
const PADDING = 64;

/** The memory before it belongs to lines.as. */
export const ARGUMENT = 4096;
const ARGUMENT_BYTES = 1 << 16;
/** The bounds of each row's current line, and of the line that will replace it. */
export const STARTS = ARGUMENT + ARGUMENT_BYTES;
export const ENDS = STARTS + 4 * MAX_ROWS;
export const NEXT_STARTS = ENDS + 4 * MAX_ROWS;
export const NEXT_ENDS = NEXT_STARTS + 4 * MAX_ROWS;
/** One range for each row: the output of a parser or of `selectValues`. */
export const RANGES = NEXT_ENDS + 4 * MAX_ROWS;
/** For each row, the address of its first range in VALUES. */
export const FIRST_VALUES = RANGES + 8 * MAX_ROWS;
/** The 16-bit codes of the rows' skeletons, and of the values that were interned last. */
export const SHAPES = FIRST_VALUES + 4 * MAX_ROWS;
export const CODES = SHAPES + 2 * MAX_ROWS;
/** By the code of a skeleton, the number of the value to select. */
export const SLOTS = CODES + 2 * MAX_ROWS;
/** By code, the range of each distinct value. */
export const DISTINCT = SLOTS + 4 * MAX_ROWS + PADDING;
export const HASH_TABLE = DISTINCT + 8 * MAX_ROWS + PADDING;
export const STACK = HASH_TABLE + 8 * MAX_ROWS;
export const STACK_END = STACK + (1 << 16);
export const TEXT = STACK_END + PADDING;
/** A skeleton is at most two bytes longer than its line. */
export const SKELETONS = TEXT + TEXT_BYTES + PADDING;
/** Lines that were unescaped or decolorized. */
export const DERIVED = SKELETONS + TEXT_BYTES + 2 * MAX_ROWS + PADDING;
export const DERIVED_END = DERIVED + 2 * TEXT_BYTES;
/** A value takes two bytes of text at least, and a pattern has at most 64. */
export const VALUES = DERIVED_END + PADDING;

let derivedEnd = DERIVED;

export function startWindow(): void {
  derivedEnd = DERIVED;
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
export function setRange(row: i32, start: i32, end: i32): void {
  store<i32>(row << 3, start, RANGES);
  store<i32>(row << 3, end, RANGES + 4);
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

/** Returns the value of four hexadecimal digits, or -1. */
export function parseHex(at: i32): i32 {
  let unit = 0;
  for (let index = 0; index < 4; index++) {
    const byte = <i32>load<u8>(at + index);
    if (<u32>(byte - 0x30) < 10) unit = 16 * unit + byte - 0x30;
    else if (<u32>((byte | 0x20) - 0x61) < 6) unit = 16 * unit + (byte | 0x20) - 0x57;
    else return -1;
  }
  return unit;
}

/** Returns the byte that a backslash and this one stand for in JSON, or 0. */
@inline
export function unescapeByte(byte: i32): i32 {
  if (byte == 0x22 || byte == 0x5c || byte == 0x2f) return byte;
  if (byte == 0x6e) return 0x0a;
  if (byte == 0x74) return 0x09;
  if (byte == 0x72) return 0x0d;
  return byte == 0x62 ? 0x08 : byte == 0x66 ? 0x0c : 0;
}
