/**
 * The fast path for decoding a typical row: a 9-byte timestamp (any in this century), a 1- or
 * 2-byte length, the line, and no metadata. The header is read as three little-endian words:
 * `first` and `second` hold eight timestamp bytes, and `third` starts with the ninth, followed by
 * the length.
 */

/** Bytes of the three words. */
export const HEAD_SIZE = 12;
/** The metadata of a row that has none: size 1, count 0. */
export const EMPTY_TAIL = 0x0100;
/** The varint continuation bits of four bytes. */
const CONTINUATION_BITS = 0x80808080 | 0;

export function isFastPathRow(first: number, second: number, third: number): boolean {
  return (
    (first & second & CONTINUATION_BITS) === CONTINUATION_BITS &&
    (third & 0x80) === 0 &&
    (third & 0x808000) !== 0x808000
  );
}

/** The offset of the line in the row that starts at `at`. */
export function lineStart(at: number, third: number): number {
  return at + 10 - twoByteLengthMask(third);
}

export function lineSize(third: number): number {
  return ((third >> 8) & 0x7f) | ((third >> 9) & 0x3f80 & twoByteLengthMask(third));
}

/**
 * All ones if the length has a second byte. A branch would mispredict on lines around 128 bytes.
 */
function twoByteLengthMask(third: number): number {
  return (third << 16) >> 31;
}
