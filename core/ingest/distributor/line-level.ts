/**
 * The fast path of level detection: one pass over a line's bytes, without decoding or parsing. Most
 * lines name one level or none. Any result equals that of `detectLevel`.
 */

import { scanRows, UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { lineEnd } from "../../lib/log-format/line-fields.ts";
import { LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import type { RowRange } from "../../model/row-range.ts";
import { FIXED_LEVELS } from "../codec/push-kernel.ts";

/** Bit flags that classify bytes. */
const LEFT_DELIMITER = 1;
const RIGHT_DELIMITER = 2;
const BEFORE_VALUE = 4;
const NAME_START = 8;
const WORD_CHAR = 16;
const BYTE_FLAGS = new Uint8Array(256);
function setByteFlags(flags: number, bytes: string): void {
  for (const byte of utf8(bytes)) BYTE_FLAGS[byte]! |= flags;
}
setByteFlags(LEFT_DELIMITER, ' \t\n\v\f\r[({"=');
setByteFlags(RIGHT_DELIMITER, ' \t\n[](){}:,!"=');
setByteFlags(BEFORE_VALUE, '"=');
for (let byte = 0; byte < 128; byte++)
  if (/\w/.test(String.fromCharCode(byte))) BYTE_FLAGS[byte]! |= WORD_CHAR;
for (const [first] of LEVEL_NAMES.keys()) setByteFlags(NAME_START, first! + first!.toUpperCase());
// A non-ASCII byte may belong to Unicode whitespace.
BYTE_FLAGS.fill(LEFT_DELIMITER, 128);

const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const LOWERCASE_BIT = 0x20;
const LEVEL_SPELLINGS = Array.from(LEVEL_NAMES, ([name, level]) => ({
  bytes: utf8(name),
  level,
  // Whether the name also counts as a keyword in free text, and not only as a field's value.
  isWord: LEVEL_WORDS.has(name),
}));
type LevelSpelling = (typeof LEVEL_SPELLINGS)[number];

/** The level names, indexed by the low five bits of each of their first two letters. */
const NAMES_BY_PREFIX: (LevelSpelling[] | undefined)[] = new Array(1024).fill(undefined);
for (const name of LEVEL_SPELLINGS) (NAMES_BY_PREFIX[prefixKey(name.bytes, 0)] ??= []).push(name);

/**
 * Returns the level of the line `text[start, end)`, or undefined if the line must be parsed. The
 * scan tracks the first level keyword (`keywordLevel`), and any level name that follows `=` or `"`
 * and so might be a field's value (`valueLevel`). Parsing is needed if they disagree.
 */
export function detectLevelFast(text: Uint8Array, start: number, end: number): string | undefined {
  let keywordLevel: string | undefined;
  let valueLevel: string | undefined;
  let previousFlags = LEFT_DELIMITER;
  for (let at = start; at + 1 < end; at++) {
    const byte = text[at]!;
    const flags = BYTE_FLAGS[byte]!;
    // A Unicode escape could spell a level name, so the line must be parsed.
    if (byte === BACKSLASH && text[at + 1] === LETTER_U) return undefined;
    // Multiplying tests both flags with one branch. With `&&` there would be two, which the CPU
    // predicts poorly.
    const mayBegin = (previousFlags & LEFT_DELIMITER) * (flags & NAME_START) !== 0;
    const name = mayBegin ? matchLevelName(text, at, end) : undefined;
    if (name !== undefined) {
      // Only decoding can tell whether the preceding non-ASCII character is whitespace.
      if (at > start && text[at - 1]! >= 128) return undefined;
      const after = at + name.bytes.length;
      if (name.isWord && (after === end || BYTE_FLAGS[text[after]!]! & RIGHT_DELIMITER))
        keywordLevel ??= name.level;
      if (previousFlags & BEFORE_VALUE) {
        valueLevel ??= name.level;
        if (valueLevel !== name.level) return undefined;
      }
    }
    previousFlags = flags;
  }
  keywordLevel ??= "unknown";
  return valueLevel === undefined || valueLevel === keywordLevel ? keywordLevel : undefined;
}

function prefixKey(text: Uint8Array, at: number): number {
  return ((text[at]! & 31) << 5) | (text[at + 1]! & 31);
}

/** Returns the level name that matches the whole word at `at`, ignoring case. */
function matchLevelName(text: Uint8Array, at: number, end: number): LevelSpelling | undefined {
  const names = NAMES_BY_PREFIX[prefixKey(text, at)];
  if (names === undefined) return undefined;
  for (const name of names) {
    const { bytes } = name;
    const after = at + bytes.length;
    if (after > end || (after < end && BYTE_FLAGS[text[after]!]! & WORD_CHAR)) continue;
    let matched = 0;
    while (matched < bytes.length && (text[at + matched]! | LOWERCASE_BIT) === bytes[matched])
      matched++;
    if (matched === bytes.length) return name;
  }
  return undefined;
}

export const KERNEL_ARGUMENT = encodeKernelArgument();
const MAX_SCANNED_ROWS = 1024;
/** The kernel's input. It is consumed before any other push can run. */
const scanned = {
  starts: new Uint32Array(MAX_SCANNED_ROWS),
  ends: new Uint32Array(MAX_SCANNED_ROWS),
  count: 0,
};

/**
 * Gives the results of `detectLevelFast` for the streams of a push. Most streams have a line or two,
 * so one call of the SIMD kernel covers the lines of many.
 */
export class PushLevelScanner {
  readonly #ranges: readonly RowRange[];
  /** For each range, what to add to a row's number in its batch to get that among all rows. */
  readonly #offsets: number[] = [];
  /** The results for the rows from `#firstRow` on: an index into `FIXED_LEVELS`, or UNDECIDED. */
  readonly #codes: number[] = [];
  #firstRow = 0;

  constructor(ranges: readonly RowRange[]) {
    this.#ranges = ranges;
    let rows = 0;
    for (const { first, end } of ranges) {
      this.#offsets.push(rows - first);
      rows += end - first;
    }
  }

  /** `row` is a row of the range's batch. It is fastest if rows are requested in order. */
  get(index: number, row: number): string | undefined {
    const position = this.#offsets[index]! + row;
    if (position < this.#firstRow || position >= this.#firstRow + this.#codes.length) {
      this.#firstRow = position;
      this.#scanFrom(index, row);
    }
    const code = this.#codes[position - this.#firstRow]!;
    if (code !== UNDECIDED) return FIXED_LEVELS[code];
    const { batch: block } = this.#ranges[index]!;
    return detectLevelFast(block.text, block.starts[row]!, lineEnd(block, row));
  }

  #scanFrom(firstIndex: number, firstRow: number): void {
    const { text } = this.#ranges[firstIndex]!.batch;
    this.#gatherLines(firstIndex, firstRow, text);
    const results = scanRows("keywordLevel", KERNEL_ARGUMENT, text, scanned);
    this.#codes.length = 0;
    for (let row = 0; row < scanned.count; row++) this.#codes.push(results?.[2 * row] ?? UNDECIDED);
  }

  /** Takes lines for as long as they follow each other in the text. */
  #gatherLines(firstIndex: number, firstRow: number, text: Uint8Array): void {
    const { starts, ends } = scanned;
    scanned.count = 0;
    for (let index = firstIndex; this.#ranges[index]?.batch.text === text; index++) {
      const { batch: block, first, end } = this.#ranges[index]!;
      for (let row = index === firstIndex ? firstRow : first; row < end; row++) {
        const { count } = scanned;
        const start = block.starts[row]!;
        if (count === MAX_SCANNED_ROWS || (count > 0 && start < ends[count - 1]!)) return;
        starts[count] = start;
        ends[count] = lineEnd(block, row);
        scanned.count++;
      }
    }
  }
}

/** core/lib/bytes/kernels/levels.as describes the layout. */
function encodeKernelArgument(): Uint8Array {
  const namesOffset = 48 + BYTE_FLAGS.length;
  const argument = new Uint8Array(namesOffset + 16 * (LEVEL_SPELLINGS.length + 1));
  argument.set(BYTE_FLAGS, 48);
  LEVEL_SPELLINGS.forEach(({ bytes, level, isWord }, index) => {
    const code = FIXED_LEVELS.indexOf(level);
    for (let letter = 0; letter < 3; letter++)
      argument[16 * letter + (bytes[letter]! & 15)]! |= 1 << (code & 7);
    argument.set([bytes.length, code, Number(isWord), ...bytes], namesOffset + 16 * index);
  });
  return argument;
}
