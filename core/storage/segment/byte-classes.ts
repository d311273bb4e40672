/** The classes of bytes by which lines and search literals are tokenized. */

/** ASCII letters and every byte from 0x80. */
export const LETTER = 1;
/** A letter other than `a-f` and `A-F`. */
export const NON_HEX = 2;
export const DIGIT = 4;
export const ALPHANUMERIC = 8;
/** `.`, `-` and `_`. */
export const CONNECTOR = 16;
/** Hex letters next to such a byte are taken for part of an id: digits and `-`. */
export const HEX_NEIGHBOR = 32;
export const EQUALS = 64;
/** The first byte of an escape, of U+212A or of U+017F. */
export const SPECIAL = 128;
/** Letters, space and the punctuation that usually stands within one field of a line. */
export const TERM = 256;

export const SPACE = 0x20;

const MEMBERS: readonly [number, RegExp][] = [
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

export const CLASSES = Uint16Array.from({ length: 256 }, (_, byte) =>
  MEMBERS.reduce(
    (bits, [bit, members]) => (members.test(String.fromCharCode(byte)) ? bits | bit : bits),
    0,
  ),
);
