/**
 * Detects the log level of a message whose CI or container prefix has been removed. In order of
 * precedence, it uses a JSON or logfmt level field, the level code of a known format, or a level
 * word in the text.
 */
import { isLetter } from "../../lib/bytes/ascii.ts";
import { encodeWordTable, scanRows } from "../../lib/bytes/scan-kernel.ts";
import { LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS, LEVELS } from "../../model/levels.ts";
import { fieldLevel, type LevelFieldSettings } from "./field-level.ts";
import { JSON_HEADER, LEVEL_FORMATS } from "./formats.ts";
import type { Rows } from "./line-splitter.ts";
import { findInJson } from "./time-fields.ts";

/** The names of the fields that may hold the level in a log file. */
export const FILE_LEVEL_FIELDS = [
  ...LEVEL_FIELDS,
  "levelname",
  "level_name",
  "LogLevel",
  "@level",
  "@l",
  "severityText",
  "log_level",
  "loglevel",
];
const FIELDS: LevelFieldSettings = {
  logLevelFields: FILE_LEVEL_FIELDS,
  logLevelFromJsonMaxDepth: 2,
};

/**
 * Maps level spellings to levels. Spellings that are not in `LEVEL_WORDS` are accepted only in a
 * field, in upper case or in brackets.
 */
const LEVELS_BY_WORD: ReadonlyMap<string, string> = new Map([
  ...LEVEL_NAMES,
  ["notice", "info"],
  ["severe", "error"],
  ["crit", "critical"],
  ["emerg", "fatal"],
  ["emergency", "fatal"],
  ["panic", "fatal"],
  ["ftl", "fatal"],
  ["debu", "debug"],
  ["dbug", "debug"],
  ["erro", "error"],
  ["eror", "error"],
  ["fata", "fatal"],
  ["dpanic", "critical"],
]);
/** `ALERT` and `VERBOSE` are too common in messages to count outside a field. */
const LEVELS_BY_FIELD_VALUE: ReadonlyMap<string, string> = new Map([
  ...LEVELS_BY_WORD,
  ["alert", "critical"],
  ["verbose", "trace"],
]);
const WORD = new RegExp(String.raw`\b(?:${[...LEVELS_BY_WORD.keys()].join("|")})\b`, "gi");
const LEFT_DELIMITERS = ' \t\n\r[({"=,;|';
const RIGHT_DELIMITERS = ' \t\n\r[](){}:,!"=;|';
/** Level words are searched for in this many leading characters. */
const WORD_SEARCH_LENGTH = 512;

const ANY_TEXT_FORMAT = new RegExp(
  LEVEL_FORMATS.flatMap(({ pattern, isJson }) => (isJson ? [] : pattern.source)).join("|"),
);
/**
 * Matches a `level` field, provided that no earlier field has a nested or escaped value. The level
 * may have an offset, like `ERROR+2` from Go's slog.
 */
const LEADING_JSON =
  /^\{(?:"(?!level")[\w@.]+": ?(?:"[^"\\]*"|[\w.]+), ?){0,24}"level": ?"(\w+)(?:\+\d)?"/;
const LEADING_LOGFMT = /^(?:(?!level=)\w+=(?:[!#-~]+|"[^"\\]*") )?level=(\w+)(?:\+\d)?(?: |$)/;
const BEFORE_JSON = new RegExp(`^${JSON_HEADER}(?=\\{)`);

/** Returns the message's level, or "" if it has none. */
export function messageLevel(message: string): string {
  return leadingLevel(message) ?? parsedLevel(message, guessLevelFromWords(message));
}

/** Like `messageLevel`, but does not guess the level from words in the text. */
export function declaredLevel(message: string): string {
  return leadingLevel(message) ?? parsedLevel(message, "");
}

/** Fast path: the first `level` field outranks everything after it, so the rest need not be read. */
function leadingLevel(message: string): string | undefined {
  const name = (message.charCodeAt(0) === 0x7b ? LEADING_JSON : LEADING_LOGFMT).exec(message)?.[1];
  return name === undefined ? undefined : levelByName(name);
}

/**
 * Level names of up to this length are packed into an integer, five bits per letter, so that a
 * lookup allocates no string.
 */
const PACKED_LETTERS = 6;
const PACKED_NAMES = new Map(
  [...LEVELS_BY_FIELD_VALUE]
    .filter(([name]) => name.length <= PACKED_LETTERS)
    .map(([name, level]) => [
      [...name].reduce((key, letter) => (key << 5) | (letter.charCodeAt(0) & 31), 0),
      level,
    ]),
);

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
    let at = start;
    while (at < start + PACKED_LETTERS && isLetter(text[at]!))
      key = (key << 5) | (text[at++]! & 31);
    level = text[at] === 0x22 ? PACKED_NAMES.get(key) : undefined;
    return true;
  };
  return (start, end) => (findInJson(text, start, end, readValue, isLevelName) ? level : undefined);
}

function isLevelName(text: Uint8Array, start: number, end: number): boolean {
  if (end - start !== 5) return false;
  for (let at = 0; at < 5; at++) if (text[start + at] !== "level".charCodeAt(at)) return false;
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
  return scanRows("jsonLevel", LEVEL_TABLE, text, rows);
}

function parsedLevel(message: string, fallback: string): string {
  // Strip the trailing comma of a JSON array that is printed one element per line.
  const line = message.endsWith("},") ? message.slice(0, -1) : message;
  const text = line.endsWith("}") ? line.replace(BEFORE_JSON, "") : line;
  return fieldLevel(text.trim(), FIELDS, knownFormatLevel(text) ?? fallback, LEVELS_BY_FIELD_VALUE);
}

/** The level that a name such as `WRN` stands for. */
export function levelByName(name: string): string | undefined {
  return LEVELS_BY_FIELD_VALUE.get(name.toLowerCase());
}

function knownFormatLevel(message: string): string | undefined {
  const isObject = message.charCodeAt(0) === 0x7b;
  if (!isObject && !ANY_TEXT_FORMAT.test(message)) return undefined;
  for (const { pattern, level, isJson = false } of LEVEL_FORMATS) {
    const match = isJson === isObject ? pattern.exec(message) : null;
    if (match !== null) return level(match[1]!);
  }
  return undefined;
}

/**
 * Guesses the level from words. Prefers the first one that is formatted as a level (upper case,
 * bracketed or in the line's header), and falls back to the first level word anywhere.
 */
function guessLevelFromWords(message: string): string {
  const text = message.length > WORD_SEARCH_LENGTH ? message.slice(0, WORD_SEARCH_LENGTH) : message;
  let firstLevel = "";
  WORD.lastIndex = 0;
  for (let match = WORD.exec(text); match !== null; match = WORD.exec(text)) {
    const word = match[0];
    const before = message.slice(0, match.index);
    const after = message.slice(WORD.lastIndex);
    if (!isDelimited(before, word, after)) continue;
    const level = LEVELS_BY_WORD.get(word.toLowerCase())!;
    const isCapitals = word === word.toUpperCase();
    if (/^\s*\{"/.test(message)) {
      if (isJsonLevel(before, isCapitals, after)) return level;
      if (level === "error" && before.endsWith('"') && /^": ?(?:"[^"]|\{")/.test(after))
        firstLevel = level;
      continue;
    }
    const isInUrl = before.endsWith("=") && /[?&][\w.[\]-]+=$/.test(before);
    const isZeroCount = !isCapitals && /^[ew]/.test(level) && /(?:^|\s)0 $/.test(before);
    if (isInUrl || isZeroCount) continue;
    const isTag = before.endsWith("[") && /^ *\]/.test(after);
    if (isTag || (isCapitals && after[0] !== "=")) return level;
    // In `[Debug Thread]` and `trace=1`, the word is a name and probably not the level.
    const isName = after[0] === "=" || before.lastIndexOf("[") > before.lastIndexOf("]");
    const isHeader = /^(?:[:\t>[]| *\|)/.test(after) || !/[a-z]{3}/.test(before);
    if (after[0] === "]" || (isHeader && !isName && firstLevel === "")) return level;
    firstLevel ||= level;
  }
  return firstLevel;
}

/**
 * Whether a level word in JSON counts: it must be a whole value, or be in the header of a log line
 * embedded in a string.
 */
function isJsonLevel(before: string, isCapitals: boolean, after: string): boolean {
  if (/^" ?:/.test(after)) return false;
  if (before.endsWith('"') && /^[":]/.test(after)) return true;
  const header = before.slice(before.lastIndexOf('"') + 1).replace(/\[[^\]]*\]/g, "");
  return (isCapitals || after[0] === "]") && !/[a-z]{3}/.test(header);
}

function isDelimited(textBefore: string, word: string, textAfter: string): boolean {
  const before = textBefore.at(-1) ?? " ";
  const after = textAfter[0] ?? " ";
  // Accept `<warn>` and Celery's `ERROR/MainProcess`.
  if (before === "<" && textAfter.startsWith("> ")) return true;
  if (after === "/") return word === word.toUpperCase() && textBefore.endsWith(": ");
  if (!RIGHT_DELIMITERS.includes(after)) return false;
  const isAlone = LEFT_DELIMITERS.includes(before);
  if (isAlone && LEVEL_WORDS.has(word.toLowerCase())) return true;
  // Accept `[crit]`, `[proxy:error]`, `SEVERE`, `:ERROR:` and `production.ERROR:`.
  if (after === "]" && "[:".includes(before)) return true;
  return (isAlone || (after === ":" && ":.".includes(before))) && word === word.toUpperCase();
}
