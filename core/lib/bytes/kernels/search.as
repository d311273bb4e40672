// Kernels that search for up to 16 needles at once. core/lib/bytes/needles.ts defines needles and
// encodes the tables that are read here.
//
// SIMD instructions find candidates by testing three bytes (probes) for 32 start positions at a time.
// Each candidate is then compared with all needles together, one byte per step.
import { ARGUMENT, byteAt, newlines, rowEnd, rowStart, setResult, setRow } from "./lines";
import { repeated, ROWS_MAX, trimReturn } from "./lines";

const NEEDLE_COUNT = ARGUMENT;
const PROBE_OFFSETS = ARGUMENT + 1;
const PROBE_VECTORS = ARGUMENT + 16;
const FINAL_POSITIONS = ARGUMENT + 128;
const ACCEPTED_BYTES = ARGUMENT + 256;

/** The end of the shortest match at the position that `find` returned last. */
let matchEnd = 0;

/** Sets each row's result to 1 if it contains a needle, and to 0 otherwise. */
export function searchRows(count: i32, shift: i32): void {
  const windowEnd = rowEnd(count - 1) + shift;
  let match = 0;
  for (let row = 0; row < count; row++) {
    const start = rowStart(row) + shift;
    const end = rowEnd(row) + shift;
    if (match < start) match = find(start, windowEnd);
    while (match < end && matchEnd > end) match = find(match + 1, windowEnd);
    setResult(row, i64(match < end));
  }
}

/** Writes the bounds of up to ROWS_MAX lines that contain a needle, and returns their number. */
export function searchLines(start: i32, end: i32, shift: i32): i32 {
  let count = 0;
  for (let match = find(start, end); match < end && count < ROWS_MAX; ) {
    const newline = findNewline(match, end);
    const lineEnd = trimReturn(match, newline);
    const isWithinLine = matchEnd <= lineEnd;
    if (isWithinLine) setRow(count++, findLineStart(start, match) - shift, lineEnd - shift);
    match = find(isWithinLine ? newline + 1 : match + 1, end);
  }
  return count;
}

/** Returns the start of the first match, or at least `end` if there is none. */
@inline
function find(start: i32, end: i32): i32 {
  return byteAt(NEEDLE_COUNT) == 1 ? findOne(start, end) : findAny(start, end);
}

/** For one needle, a probe compares the bits that all accepted bytes have in common. */
function findOne(start: i32, end: i32): i32 {
  const first = byteAt(PROBE_OFFSETS);
  const second = byteAt(PROBE_OFFSETS + 1);
  const third = byteAt(PROBE_OFFSETS + 2);
  const firstMask = probeVector(0);
  const firstBits = probeVector(1);
  const secondMask = probeVector(2);
  const secondBits = probeVector(3);
  const thirdMask = probeVector(4);
  const thirdBits = probeVector(5);
  for (let address = start; address < end; address += 32) {
    let low = hasBits(v128.load(address + first), firstMask, firstBits);
    let high = hasBits(v128.load(address + first, 16), firstMask, firstBits);
    low = v128.and(low, hasBits(v128.load(address + second), secondMask, secondBits));
    high = v128.and(high, hasBits(v128.load(address + second, 16), secondMask, secondBits));
    low = v128.and(low, hasBits(v128.load(address + third), thirdMask, thirdBits));
    high = v128.and(high, hasBits(v128.load(address + third, 16), thirdMask, thirdBits));
    if (!v128.any_true(v128.or(low, high))) continue;
    const match = verifyCandidates(address, low, high);
    if (match != 0) return match;
  }
  return end;
}

/** For several needles, a probe looks up which needles accept half a byte (a nibble). */
function findAny(start: i32, end: i32): i32 {
  const first = byteAt(PROBE_OFFSETS);
  const second = byteAt(PROBE_OFFSETS + 1);
  const third = byteAt(PROBE_OFFSETS + 2);
  const firstTable = probeVector(0);
  const secondTable = probeVector(1);
  const thirdTable = probeVector(2);
  const upperTable = probeVector(3);
  const nibbleMask = repeated(0x0f);
  for (let address = start; address < end; address += 32) {
    let low = lookUpByte(v128.load(address + first), firstTable, upperTable, nibbleMask);
    let high = lookUpByte(v128.load(address + first, 16), firstTable, upperTable, nibbleMask);
    low = v128.and(low, lookUpNibble(v128.load(address + second), secondTable, nibbleMask));
    high = v128.and(high, lookUpNibble(v128.load(address + second, 16), secondTable, nibbleMask));
    low = v128.and(low, lookUpNibble(v128.load(address + third), thirdTable, nibbleMask));
    high = v128.and(high, lookUpNibble(v128.load(address + third, 16), thirdTable, nibbleMask));
    if (!v128.any_true(v128.or(low, high))) continue;
    const match = verifyCandidates(address, low, high);
    if (match != 0) return match;
  }
  return end;
}

/** Returns the first match among the positions whose lane is not zero, or 0 if there is none. */
@inline
function verifyCandidates(address: i32, low: v128, high: v128): i32 {
  const rejected = zeroLanes(low) | (zeroLanes(high) << 16);
  for (let candidates = ~rejected; candidates != 0; candidates &= candidates - 1) {
    const start = address + ctz(candidates);
    // Bit n stays set while needle n agrees with the text.
    let needles = -1;
    for (let position = 0; needles != 0; position++) {
      needles &= <i32>load<u16>(2 * (256 * position + byteAt(start + position)), ACCEPTED_BYTES);
      if ((needles & <i32>load<u16>(2 * position, FINAL_POSITIONS)) == 0) continue;
      matchEnd = start + position + 1;
      return start;
    }
  }
  return 0;
}

@inline
function findNewline(start: i32, end: i32): i32 {
  for (let address = start; address < end; address += 16) {
    const mask = <i32>newlines(address);
    if (mask != 0) return min(address + ctz(mask), end);
  }
  return end;
}

@inline
function findLineStart(textStart: i32, position: i32): i32 {
  for (let address = position; address > textStart; address -= 16) {
    const mask = <i32>newlines(address - 16);
    if (mask != 0) return max(address - clz(mask << 16), textStart);
  }
  return textStart;
}

@inline
function probeVector(index: i32): v128 {
  return v128.load(PROBE_VECTORS + 16 * index);
}

@inline
function hasBits(bytes: v128, mask: v128, bits: v128): v128 {
  return i8x16.eq(v128.and(bytes, mask), bits);
}

@inline
function lookUpByte(bytes: v128, lowerTable: v128, upperTable: v128, nibbleMask: v128): v128 {
  const upper = lookUpNibble(i16x8.shr_u(bytes, 4), upperTable, nibbleMask);
  return v128.and(upper, lookUpNibble(bytes, lowerTable, nibbleMask));
}

@inline
function lookUpNibble(bytes: v128, table: v128, nibbleMask: v128): v128 {
  return i8x16.swizzle(table, v128.and(bytes, nibbleMask));
}

@inline
function zeroLanes(lanes: v128): i32 {
  return i8x16.bitmask(i8x16.eq(lanes, repeated(0)));
}
