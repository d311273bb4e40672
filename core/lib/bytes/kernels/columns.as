// Kernels that filter a column of dictionary codes, 16 rows at a time.
import { RESULTS, TEXT } from "./lines";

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
