// SIMD kernels for the quotes of CSV. core/lib/bytes/csv-kernel.ts calls them. Offsets in the text
// count from TEXT, and two blocks of newlines follow the text.

/** For each set of 8 bytes to keep, the shuffle that moves them to the front. */
const SHUFFLES: i32 = 1024;
export const ENDS: i32 = 4096;
export const ENDS_MAX: i32 = 4096;
export const TEXT: i32 = ENDS + 4 * ENDS_MAX;

const NEWLINE: i8 = 0x0a;
const RETURN: i8 = 0x0d;
const QUOTE: i8 = 0x22;

for (let kept = 0; kept < 256; kept++) {
  let address = SHUFFLES + 8 * kept;
  for (let rest = kept; rest != 0; rest &= rest - 1) store<u8>(address++, ctz(rest));
}

@inline
function find(block: v128, byte: v128): i32 {
  return i8x16.bitmask(i8x16.eq(block, byte));
}

/** Sets each of 16 bits if the number of set bits up to and including it is odd. */
@inline
function runningParity(bits: i32): i32 {
  bits ^= bits << 1;
  bits ^= bits << 2;
  bits ^= bits << 4;
  return bits ^ (bits << 8);
}

/**
 * Writes the offsets of the newlines that end the records from `start` on, and returns their number.
 * Stops before a record with a quote that neither opens a cell, closes one nor is doubled within one.
 */
export function findEnds(start: i32, end: i32, separator: i32): i32 {
  const quote = i8x16.splat(QUOTE);
  const newline = i8x16.splat(NEWLINE);
  const carriageReturn = i8x16.splat(RETURN);
  const delimiter = i8x16.splat(<i8>separator);
  let count = 0;
  // What the last byte of the previous block was.
  let wasInside = 0;
  let wasBoundary = 1;
  let wasClosing = 0;
  for (let offset = start; offset < end && count <= ENDS_MAX - 16; offset += 16) {
    const block = v128.load(offset, TEXT);
    const quotes = find(block, quote);
    const newlines = find(block, newline);
    const boundaries = quotes | newlines | find(block, delimiter);
    const inside = runningParity(quotes) ^ -wasInside;
    const closing = quotes & ~inside;
    const badOpenings = quotes & inside & ~((boundaries << 1) | wasBoundary);
    const badClosings = ((closing << 1) | wasClosing) & ~(boundaries | find(block, carriageReturn));
    const faults = (badOpenings | badClosings) & 0xffff;
    for (let ends = newlines & ~inside & (faults - 1) & ~faults; ends != 0; ends &= ends - 1) {
      const found = offset + ctz(ends);
      if (found < end) store<i32>(count++ << 2, found, ENDS);
    }
    if (faults != 0) break;
    wasInside = (inside >> 15) & 1;
    wasBoundary = boundaries >> 15;
    wasClosing = closing >> 15;
  }
  return count;
}

/**
 * Copies the rest of a quoted cell from `start` to the address `to`, with one quote for each pair.
 * Returns the size of the copy, or -1 unless the cell is closed before a separator or at `end`. It
 * may write one block too many.
 */
export function unquote(start: i32, end: i32, separator: i32, to: i32): i32 {
  const quote = i8x16.splat(QUOTE);
  let address = to;
  let wasFirst = 0;
  for (let offset = start; offset <= end; offset += 16) {
    const block = v128.load(offset, TEXT);
    const quotes = find(block, quote);
    const firsts = quotes & (runningParity(quotes) ^ -wasFirst);
    const afterCell = ((firsts << 1) | wasFirst) & ~quotes & 0xffff;
    const kept = ~firsts & (afterCell - 1) & ~afterCell & 0xffff;
    v128.store(address, i8x16.swizzle(block, v128.load64_zero((kept & 0xff) << 3, SHUFFLES)));
    address += popcnt(kept & 0xff);
    const upper = v128.load64_zero(offset + 8, TEXT);
    v128.store(address, i8x16.swizzle(upper, v128.load64_zero((kept >> 8) << 3, SHUFFLES)));
    address += popcnt(kept >> 8);
    if (afterCell != 0) {
      const next = offset + ctz(afterCell);
      return next == end || (next < end && <i32>load<u8>(next, TEXT) == separator) ? address - to : -1;
    }
    wasFirst = firsts >> 15;
  }
  return -1;
}
