/**
 * Computes Loki 3's `detected_level` metadata for pushed lines. The level comes from the first
 * source that has one: existing `detected_level` metadata, a level label, level metadata, the
 * OpenTelemetry severity number, or the line. Within a line, a JSON or logfmt level field wins over
 * a keyword such as "ERROR" in the text. With `discover_log_formats`, the line is read as in a log
 * file instead, which recognizes more formats than Loki does.
 */

import { createJsonLevelReader } from "../../analysis/logfile/json-level.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { fieldLevel, type LevelFieldSettings } from "../../lib/log-format/field-level.ts";
import { decodeLinePrefix, firstNonEmpty, lineEnd } from "../../lib/log-format/line-fields.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import type { Block } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import type { LabelMemo } from "../../model/push.ts";
import { addMetadata, addOnePairPerRow } from "./add-metadata.ts";

/** The metadata name of OpenTelemetry's numeric severity. */
const SEVERITY_NUMBER = "severity_number";
const SEVERITIES = ["trace", "debug", "info", "warn", "error", "fatal"];

/** Matches a delimited level keyword anywhere in a line. */
const LEVEL_KEYWORD = new RegExp(
  String.raw`(?:^|[\s[({"=])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[ \t\n[\](){}:,!"=])`,
  "i",
);

export type { LevelFieldSettings };

interface LevelSettings extends LevelFieldSettings {
  readonly discoverLogFormats?: boolean;
}

/** Returns the block with `detected_level` metadata added to every row. */
export function withLevels(
  block: Block,
  labels: Labels,
  settings: LevelSettings,
  memo?: LabelMemo,
): Steps<Block> {
  const fields = settings.logLevelFields;
  const detectInLine = settings.discoverLogFormats
    ? createFormatDetector(block, settings)
    : (row: number) => detectRowLevel(block, row, settings);
  const streamLevel = findStreamLevel(labels, fields, memo);
  // Fast path: most senders give no metadata.
  if (block.metadata === undefined) {
    const level = streamLevel === undefined ? undefined : normalizeLevel(streamLevel);
    return addOnePairPerRow(block, DETECTED_LEVEL, (row) => level ?? detectInLine(row));
  }
  return addMetadata(block, (row, lookup) => {
    const level =
      lookup(DETECTED_LEVEL) ??
      streamLevel ??
      firstNonEmpty(fields, (name) => lookup(name) ?? "") ??
      severityToLevel(lookup(SEVERITY_NUMBER)) ??
      detectInLine(row);
    return [[DETECTED_LEVEL, normalizeLevel(level)]];
  });
}

function findStreamLevel(labels: Labels, fields: readonly string[], memo?: LabelMemo) {
  if (memo?.levelFields === fields) return memo.level;
  const level = firstNonEmpty(fields, (name) => labelValue(labels, name));
  if (memo !== undefined) Object.assign(memo, { level, levelFields: fields });
  return level;
}

/** Returns a function that detects a row's level as in a log file. Configured fields come first. */
function createFormatDetector(block: Block, settings: LevelFieldSettings): (row: number) => string {
  if (!hasDefaultFields(settings)) {
    return (row) => {
      const line = decodeLinePrefix(block, row);
      return fieldLevel(line, settings, lineLevel(line));
    };
  }
  const readJsonLevel = createJsonLevelReader(block.text);
  return (row) =>
    readJsonLevel(block.starts[row]!, lineEnd(block, row)) ??
    lineLevel(decodeLinePrefix(block, row));
}

function hasDefaultFields({ logLevelFields, logLevelFromJsonMaxDepth }: LevelFieldSettings) {
  return (
    logLevelFromJsonMaxDepth === DEFAULT_LIMITS.logLevelFromJsonMaxDepth &&
    logLevelFields.every((name, index) => name === LEVEL_FIELDS[index])
  );
}

function detectRowLevel(block: Block, row: number, names: LevelFieldSettings): string {
  const fastLevel = detectLevelFast(block.text, block.starts[row]!, lineEnd(block, row));
  return fastLevel ?? detectLevel(decodeLinePrefix(block, row), names);
}

/**
 * Maps an OpenTelemetry severity number to a level: 1 to 4 is trace, 5 to 8 is debug, and so on.
 */
function severityToLevel(text: string | undefined): string | undefined {
  if (text === undefined || !/^\d{1,2}$/.test(text)) return undefined;
  const number = Number(text);
  return number === 0 ? "unknown" : SEVERITIES[Math.floor((number - 1) / 4)];
}

/** Returns the canonical level for a name, or the name itself if it is unknown. */
function normalizeLevel(name: string): string {
  return LEVEL_NAMES.get(name) ?? LEVEL_NAMES.get(name.toLowerCase()) ?? name;
}

/** Returns the level in a line's JSON or logfmt fields, else its first level keyword. */
export function detectLevel(line: string, names: LevelFieldSettings): string {
  const word = LEVEL_KEYWORD.exec(line)?.[1];
  const keywordLevel = word === undefined ? "unknown" : normalizeLevel(word);
  return fieldLevel(line, names, keywordLevel);
}

// The fast path of level detection: one pass over a line's bytes, without decoding or parsing. Most
// lines name one level or none. Any result equals that of `detectLevel`.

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
