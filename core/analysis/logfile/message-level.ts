/** The level of an unwrapped line: a level field decides, then the code of a known format, then the first level word. */
import { LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import { fieldLevel, type LevelNames } from "./field-level.ts";
import { LEVEL_FORMATS, SYSLOG_HEADER } from "./formats.ts";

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
const FIELDS: LevelNames = { logLevelFields: FILE_LEVEL_FIELDS, logLevelFromJsonMaxDepth: 2 };

/** Beyond `LEVEL_WORDS`, a name counts only in a field, in capitals or in brackets. */
const NAMES: ReadonlyMap<string, string> = new Map([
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
const FIELD_VALUES: ReadonlyMap<string, string> = new Map([
  ...NAMES,
  ["alert", "critical"],
  ["verbose", "trace"],
]);
const WORD = new RegExp(String.raw`\b(?:${[...NAMES.keys()].join("|")})\b`, "gi");
const OPENING = ' \t\n\r[({"=,;|';
const CLOSING = ' \t\n\r[](){}:,!"=;|';
/** Level words are searched for in this many leading characters. */
const WORD_SEARCH_LENGTH = 512;

const ANY_TEXT_FORM = new RegExp(
  LEVEL_FORMATS.flatMap(({ pattern, isJson }) => (isJson ? [] : pattern.source)).join("|"),
);
/** `level` as one of the first two fields. Go's slog adds an offset to its own levels: `ERROR+2`. */
const LEADING_JSON =
  /^\{(?:"(?!level")[\w@]+": ?(?:"[^"\\]*"|[\d.]+), ?)?"level": ?"(\w+)(?:\+\d)?"/;
const LEADING_LOGFMT = /^(?:(?!level=)\w+=(?:[!#-~]+|"[^"\\]*") )?level=(\w+)(?:\+\d)?(?: |$)/;
const BEFORE_JSON = new RegExp(`^${SYSLOG_HEADER}(?=\\{)`);

/** Empty when the line has no level. */
export function messageLevel(message: string): string {
  return leadingLevel(message) ?? parsedLevel(message, wordLevel(message));
}

/** Like `messageLevel`, without the guess from words. */
export function declaredLevel(message: string): string {
  return leadingLevel(message) ?? parsedLevel(message, "");
}

/** Fast path: the first `level` field outranks everything after it, so the rest need not be read. */
function leadingLevel(message: string): string | undefined {
  const name = (message.charCodeAt(0) === 0x7b ? LEADING_JSON : LEADING_LOGFMT).exec(message)?.[1];
  return name === undefined ? undefined : levelByName(name);
}

function parsedLevel(message: string, fallback: string): string {
  // An element of a JSON array, one to a line, ends with a comma.
  const line = message.endsWith("},") ? message.slice(0, -1) : message;
  const text = line.endsWith("}") ? line.replace(BEFORE_JSON, "") : line;
  return fieldLevel(text.trim(), FIELDS, knownFormatLevel(text) ?? fallback, FIELD_VALUES);
}

/** The level that a name such as `WRN` stands for. */
export function levelByName(name: string): string | undefined {
  return FIELD_VALUES.get(name.toLowerCase());
}

function knownFormatLevel(message: string): string | undefined {
  const isObject = message.charCodeAt(0) === 0x7b;
  if (!isObject && !ANY_TEXT_FORM.test(message)) return undefined;
  for (const { pattern, level, isJson = false } of LEVEL_FORMATS) {
    const match = isJson === isObject ? pattern.exec(message) : null;
    if (match !== null) return level(match[1]!);
  }
  return undefined;
}

function wordLevel(message: string): string {
  const text = message.length > WORD_SEARCH_LENGTH ? message.slice(0, WORD_SEARCH_LENGTH) : message;
  WORD.lastIndex = 0;
  for (let match = WORD.exec(text); match !== null; match = WORD.exec(text)) {
    const word = match[0];
    const name = word.toLowerCase();
    const before = message[match.index - 1] ?? " ";
    const after = message[WORD.lastIndex] ?? " ";
    // `<warn>` and Celery's `ERROR/MainProcess`
    if (before === "<" && after === ">" && message[WORD.lastIndex + 1] === " ")
      return NAMES.get(name)!;
    if (after === "/" && word === word.toUpperCase() && message.endsWith(": ", match.index))
      return NAMES.get(name)!;
    if (!CLOSING.includes(after)) continue;
    const isAlone = OPENING.includes(before);
    if (isAlone && LEVEL_WORDS.has(name)) return NAMES.get(name)!;
    // `[crit]`, `[proxy:error]`, `SEVERE`, `:ERROR:`, `production.ERROR:`
    const isBracketed = after === "]" && "[:".includes(before);
    const isDelimited = isAlone || (after === ":" && ":.".includes(before));
    if (isBracketed || (isDelimited && word === word.toUpperCase())) return NAMES.get(name)!;
  }
  return "";
}
