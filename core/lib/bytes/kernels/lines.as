// The memory layout and helpers that the kernels of scan.as share, and line splitting. The caller
// copies a window of text to TEXT, the bounds of its lines (rows) to STARTS and ENDS, and whatever
// else a kernel needs to ARGUMENT. `shift` is the address of a byte minus its offset in the caller's
// text.

export const ROWS_MAX = 4096;
export const TEXT_MAX = 1 << 16;
/** Sixteen copies of each ASCII byte. */
const REPEATED = 1024;
for (let byte = 0; byte < 128; byte++) v128.store(REPEATED + 16 * byte, i8x16.splat(<i8>byte));
export const ARGUMENT = REPEATED + 16 * 128;
export const STARTS = ARGUMENT + 20 * 1024;
export const ENDS = STARTS + 4 * ROWS_MAX;
/** Two 32-bit words for each row. */
export const RESULTS = ENDS + 4 * ROWS_MAX;
/** Loads may run a little past the text, where the memory has room for them. */
export const TEXT = RESULTS + 8 * ROWS_MAX;
/** A file can be read straight to this address, which saves the copy to TEXT. */
export const READ_BUFFER = TEXT + TEXT_MAX;
export const READ_BUFFER_BYTES = 2 << 20;

const NEWLINE = 0x0a;
const RETURN = 0x0d;

/** Writes the bounds of the lines that end with a newline before `end`, and returns their number. */
export function splitLines(start: i32, end: i32, shift: i32): i32 {
  let count = 0;
  for (let at = start; at < end; at += 64) {
    let mask = newlines(at) | (newlines(at + 16) << 16);
    mask |= (newlines(at + 32) << 32) | (newlines(at + 48) << 48);
    for (; mask != 0; mask &= mask - 1) {
      const stop = at + <i32>ctz(mask);
      if (stop >= end || count == ROWS_MAX) return count;
      setRow(count++, start - shift, trimReturn(start, stop) - shift);
      start = stop + 1;
    }
  }
  return count;
}

@inline
export function newlines(at: i32): u64 {
  return <u64>i8x16.bitmask(equalBytes(v128.load(at), NEWLINE));
}

@inline
export function equalBytes(bytes: v128, byte: i32): v128 {
  return i8x16.eq(bytes, repeated(byte));
}

/** One load, where a vector constant may take several instructions. */
@inline
export function repeated(byte: i32): v128 {
  return v128.load(REPEATED + 16 * byte);
}

@inline
export function byteAt(at: i32): i32 {
  return <i32>load<u8>(at);
}

@inline
export function rowStart(row: i32): i32 {
  return load<i32>(row << 2, STARTS);
}

@inline
export function rowEnd(row: i32): i32 {
  return load<i32>(row << 2, ENDS);
}

@inline
export function setResult(row: i32, result: i64): void {
  store<i64>(row << 3, result, RESULTS);
}

@inline
export function setRow(row: i32, start: i32, end: i32): void {
  store<i32>(row << 2, start, STARTS);
  store<i32>(row << 2, end, ENDS);
}

/** Returns the end of a line without its carriage return. */
@inline
export function trimReturn(start: i32, end: i32): i32 {
  return end - i32(end > start && byteAt(end - 1) == RETURN);
}
