/** Speeds up log level detection by reading the `level` field straight from a JSON line's bytes. */

import { isLetter } from "../../lib/bytes/ascii.ts";
import { encodeWordTable, scanRows } from "../../lib/bytes/scan-kernel.ts";
import { LEVELS_BY_FIELD_VALUE } from "../../lib/log-format/message-level.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { LEVELS } from "../../model/levels.ts";
import type { Rows } from "./line-splitter.ts";
import { findInJson } from "./time-fields.ts";

/**
 * Level names of up to this length are packed into an integer, five bits per letter, so that a
 * lookup allocates no string.
 */
const PACKED_LETTERS = 6;
const BITS_PER_LETTER = 5;
/** The low bits of an ASCII letter are its position in the alphabet, in either case. */
const LETTER_MASK = 0b11111;
const QUOTE = 0x22;
const LEVEL_FIELD = "level";

const LEVELS_BY_PACKED_NAME = new Map<number, string>();
for (const [name, level] of LEVELS_BY_FIELD_VALUE) {
  if (name.length > PACKED_LETTERS) continue;
  let key = 0;
  for (const letter of name) key = appendLetter(key, letter.charCodeAt(0));
  LEVELS_BY_PACKED_NAME.set(key, level);
}

function appendLetter(key: number, letter: number): number {
  return (key << BITS_PER_LETTER) | (letter & LETTER_MASK);
}

/**
 * Returns a fast reader for the `level` field of JSON lines that works on raw bytes. The reader
 * returns undefined if the field is missing or is not a short, known name.
 */
export function createJsonLevelReader(
  text: Uint8Array,
): (start: number, end: number) => string | undefined {
  let level: string | undefined;
  const readValue = (_: Uint8Array, start: number) => {
    let key = 0;
    let offset = start;
    while (offset < start + PACKED_LETTERS && isLetter(text[offset]!))
      key = appendLetter(key, text[offset++]!);
    level = text[offset] === QUOTE ? LEVELS_BY_PACKED_NAME.get(key) : undefined;
    return true;
  };
  return (start, end) => (findInJson(text, start, end, readValue, isLevelName) ? level : undefined);
}

function isLevelName(text: Uint8Array, start: number, end: number): boolean {
  if (end - start !== LEVEL_FIELD.length) return false;
  for (let offset = 0; offset < LEVEL_FIELD.length; offset++)
    if (text[start + offset] !== LEVEL_FIELD.charCodeAt(offset)) return false;
  return true;
}

const LEVEL_TABLE = encodeWordTable(
  [...LEVELS_BY_FIELD_VALUE].map(([name, level]) => [name, 1 + LEVELS.indexOf(level)]),
);

/**
 * Fast path: reads the `level` field of many JSON lines in WebAssembly. Element `2 * row` of the
 * result is the level's 1-based index in `LEVELS`, or `UNDECIDED` if the line needs `messageLevel`.
 */
export function scanJsonLevels(text: Uint8Array, rows: Rows): Int32Array | undefined {
  return FAST_PATHS.levelKernel.take() ? scanRows("jsonLevel", LEVEL_TABLE, text, rows) : undefined;
}
