/**
 * Bit flags that classify bytes. The full-text index (index segments) uses them to split log lines
 * and search strings in the same way: into terms, which are words and phrases, and IDs, which are
 * tokens with digits. A byte may have several flags; test one with `CLASSES[byte] & FLAG`.
 */

/** ASCII letters and every byte from 0x80. */
export const LETTER = 1;
/** A letter other than `a-f` and `A-F`. */
export const NON_HEX = 2;
export const DIGIT = 4;
export const ALPHANUMERIC = 8;
/** `.`, `-` and `_`. */
export const CONNECTOR = 16;
/**
 * Digits and `-`. Hex letters next to one of these are treated as part of an ID rather than a word.
 */
export const HEX_NEIGHBOR = 32;
export const EQUALS = 64;
/**
 * A backslash, or the first UTF-8 byte of the Kelvin sign (U+212A) or the long s (U+017F). Those
 * two characters match ASCII "k" and "s" in a case-insensitive search.
 */
export const SPECIAL = 128;
/**
 * Bytes that can be part of an indexed term: letters, space, and punctuation that is common within
 * one field of a line.
 */
export const TERM = 256;

export const SPACE = 0x20;

const CLASS_PATTERNS: readonly [number, RegExp][] = [
  [LETTER, /[A-Za-z\x80-\xff]/],
  [NON_HEX, /[G-Zg-z\x80-\xff]/],
  [DIGIT, /\d/],
  [ALPHANUMERIC, /[A-Za-z\d]/],
  [CONNECTOR, /[._-]/],
  [HEX_NEIGHBOR, /[\d-]/],
  [TERM, /[A-Za-z\x80-\xff "':._/@<>[\]]/],
  [EQUALS, /=/],
  [SPECIAL, /[\\\xe2\xc5]/],
];

/** The class flags of each byte value. */
export const CLASSES = Uint16Array.from({ length: 256 }, (_, byte) =>
  CLASS_PATTERNS.reduce(
    (bits, [bit, pattern]) => (pattern.test(String.fromCharCode(byte)) ? bits | bit : bits),
    0,
  ),
);
