// Kernels that filter a column of dictionary codes, 16 rows at a time.
import { ARGUMENT, RESULTS, TEXT, byteAt } from "./lines";

/**
 * Writes one bit per row to RESULTS, which is set if the row has `code`. The column is at TEXT, with
 * `codeBytes` (1, 2 or 4) per row. Bits after the last row are arbitrary.
 */
export function equalCodes(count: i32, codeBytes: i32, code: i32): void {
  for (let row = 0; row < count; row += 16) {
    const address = TEXT + row * codeBytes;
    let bits: i32;
    if (codeBytes == 1) bits = i8x16.bitmask(i8x16.eq(v128.load(address), i8x16.splat(<i8>code)));
    else if (codeBytes == 2) bits = compare16(address, code) | (compare16(address + 16, code) << 8);
    else bits = compare32(address, code) | (compare32(address + 32, code) << 8);
    store<u16>(row >> 3, bits, RESULTS);
  }
}

/**
 * Writes to RESULTS the 16-bit positions of the 16-bit codes at TEXT that are in a set, and returns
 * their number. ARGUMENT has a bitmap of the low seven bits of the set's codes, and then one of the
 * codes themselves.
 */
export function findCodes(count: i32): i32 {
  const filter = v128.load(ARGUMENT);
  const bitByIndex = i8x16(1, 2, 4, 8, 16, 32, 64, -128, 0, 0, 0, 0, 0, 0, 0, 0);
  const lowBits = i16x8.splat(0x7f);
  const fifteen = i8x16.splat(15);
  const seven = i8x16.splat(7);
  let found = 0;
  for (let first = 0; first < count; first += 16) {
    const left = v128.and(v128.load(first << 1, TEXT), lowBits);
    const low = i8x16.narrow_i16x8_u(left, v128.and(v128.load(first << 1, TEXT + 16), lowBits));
    const bytes = i8x16.swizzle(filter, v128.and(i16x8.shr_u(low, 3), fifteen));
    const bits = i8x16.swizzle(bitByIndex, v128.and(low, seven));
    for (let mask = i8x16.bitmask(i8x16.eq(v128.and(bytes, bits), bits)); mask != 0; mask &= mask - 1) {
      const position = first + ctz(mask);
      if (position >= count) break;
      const code = <i32>load<u16>(position << 1, TEXT);
      store<u16>(found << 1, position, RESULTS);
      found += (byteAt(ARGUMENT + 16 + (code >> 3)) >> (code & 7)) & 1;
    }
  }
  return found;
}

/** Compares eight 16-bit codes. */
@inline
function compare16(address: i32, code: i32): i32 {
  return i16x8.bitmask(i16x8.eq(v128.load(address), i16x8.splat(<i16>code)));
}

/** Compares eight 32-bit codes. */
@inline
function compare32(address: i32, code: i32): i32 {
  const low = i32x4.bitmask(i32x4.eq(v128.load(address), i32x4.splat(code)));
  const high = i32x4.bitmask(i32x4.eq(v128.load(address, 16), i32x4.splat(code)));
  return low | (high << 4);
}
