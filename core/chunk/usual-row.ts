/**
 * The usual row of a block: nine bytes of time, as in all of this century, one or two of length, the line, and no metadata.
 * It is read as three little-endian words, without a loop.
 *
 *     | time, 4 bytes | time, 4 bytes | time | length | length or line | line |
 *       first           second          third
 */

/** Bytes of the three words. */
export const HEAD_SIZE = 12;
/** Behind a line: a size of one and a count of none. */
export const EMPTY_TAIL = 0x0100;
/** Four bytes that each say that the number goes on. */
const GOING = 0x80808080 | 0;

export function isUsual(first: number, second: number, third: number): boolean {
  return (
    (first & second & GOING) === GOING && (third & 0x80) === 0 && (third & 0x808000) !== 0x808000
  );
}

/** Where the line begins of a row that begins at `at`. */
export function lineStart(at: number, third: number): number {
  return at + 10 - wideOf(third);
}

export function lineSize(third: number): number {
  return ((third >> 8) & 0x7f) | ((third >> 9) & 0x3f80 & wideOf(third));
}

/** All ones where the length has a second byte: lines on both sides of 128 bytes would make a branch slow. */
function wideOf(third: number): number {
  return (third << 16) >> 31;
}
