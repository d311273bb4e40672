/** Locates the bytes of the timestamp field in a JSON, logfmt or CSV line. */

/** The names of timestamp fields, in lower case. */
export const TIME_FIELDS: ReadonlySet<string> = new Set([
  ...["time", "ts", "timestamp", "@timestamp", "@t", "t", "datetime", "date", "_time"],
  ...["asctime", "eventtime", "event_time", "__realtime_timestamp", "_source_realtime_timestamp"],
  "time_local",
  "time_iso8601",
  "timemillis",
  "timeunixnano",
]);
const NAMES_BY_LENGTH: string[][] = [];
for (const name of TIME_FIELDS) (NAMES_BY_LENGTH[name.length] ??= []).push(name);

/**
 * Tries to parse a field's value, and returns whether it is a timestamp. The name is not enough to
 * tell, since a field called `time` may hold a duration.
 */
export type TryParseTimestamp = (text: Uint8Array, start: number, end: number) => boolean;

type Range = readonly [start: number, end: number];

const [TAB, QUOTE, COMMA, COLON, SEMICOLON, EQUALS, BACKSLASH] = [
  0x09, 0x22, 0x2c, 0x3a, 0x3b, 0x3d, 0x5c,
] as const;
const SPACE = 0x20;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const OPEN_LIST = 0x5b;
const CLOSE_LIST = 0x5d;

/**
 * Passes the value of each top-level field that `isName` selects to `accept`, until `accept`
 * returns true. For a string value, the range runs from its first character to the end of the line,
 * which saves searching for the closing quote.
 */
export function findInJson(
  text: Uint8Array,
  start: number,
  end: number,
  accept: TryParseTimestamp,
  isName = isTimeName,
): boolean {
  let at = skipSpace(text, start, end);
  if (text[at] !== OPEN_BRACE) return false;
  for (at++; at < end; at++) {
    at = skipSpace(text, at, end);
    if (text[at] !== QUOTE) return false;
    const keyEnd = quoteEnd(text, at, end);
    const isSelected = isName(text, at + 1, keyEnd);
    at = skipSpace(text, keyEnd + 1, end);
    if (text[at] !== COLON) return false;
    at = skipSpace(text, at + 1, end);
    const isString = text[at] === QUOTE;
    if (isSelected && isString && accept(text, at + 1, end)) return true;
    const valueEnd = isString ? quoteEnd(text, at, end) + 1 : skipJsonValue(text, at, end);
    if (isSelected && !isString && accept(text, at, valueEnd)) return true;
    at = skipSpace(text, valueEnd, end);
    if (text[at] !== COMMA) return false;
  }
  return false;
}

/** Whether a log begins with a JSON object that spans lines, as `jq` prints it. */
export function isIndentedJson(candidate: Uint8Array): boolean {
  return /^\{\r?\n[ \t]+"/.test(String.fromCharCode(...candidate.subarray(0, 16)));
}

/** Like `findInJson`, for `key=value` pairs. The line must start with one. */
export function findInLogfmt(
  text: Uint8Array,
  start: number,
  end: number,
  accept: TryParseTimestamp,
): boolean {
  for (let at = start; at < end; ) {
    const keyStart = at;
    while (at < end && text[at]! > SPACE && text[at] !== EQUALS && text[at] !== QUOTE) at++;
    const isPair = text[at] === EQUALS && at > keyStart;
    if (!isPair && keyStart === start) return false;
    const isTime = isPair && isTimeName(text, keyStart, at);
    const valueStart = isPair ? at + 1 : at;
    const isQuoted = text[valueStart] === QUOTE;
    at = isQuoted ? quoteEnd(text, valueStart, end) + 1 : valueStart;
    while (at < end && text[at]! > SPACE) at++;
    const quote = isQuoted ? 1 : 0;
    if (isTime && accept(text, valueStart + quote, at - quote)) return true;
    at = skipSpace(text, at, end);
  }
  return false;
}

export interface CsvColumn {
  readonly column: number;
  /** The delimiter byte: a comma, semicolon or tab. */
  readonly mark: number;
}

/** Finds the timestamp column in a CSV header. Returns undefined if there is none. */
export function findCsvTimeColumn(
  text: Uint8Array,
  start: number,
  end: number,
): CsvColumn | undefined {
  for (const mark of [COMMA, SEMICOLON, TAB]) {
    const candidate = { column: 0, mark };
    for (; ; candidate.column++) {
      const range = findCsvCell(text, start, end, candidate);
      if (range === undefined) break;
      const isOnlyColumn = candidate.column === 0 && range[1] >= end - 1;
      if (!isOnlyColumn && isTimeName(text, ...range)) return candidate;
    }
  }
  return undefined;
}

/** Returns the range of a cell, without its quotes. */
export function findCsvCell(
  text: Uint8Array,
  start: number,
  end: number,
  { column, mark }: CsvColumn,
): Range | undefined {
  let at = start;
  for (let index = 0; at <= end; index++) {
    const isQuoted = text[at] === QUOTE && at < end;
    const from = at;
    if (isQuoted) at = quoteEnd(text, at, end) + 1;
    while (at < end && text[at] !== mark) at++;
    if (index === column) return isQuoted ? [from + 1, at - 1] : [from, at];
    at++;
  }
  return undefined;
}

/**
 * Whether a key is in `TIME_FIELDS`, ignoring case. Compares bytes to avoid allocating a string per
 * key.
 */
function isTimeName(text: Uint8Array, start: number, end: number): boolean {
  const names = NAMES_BY_LENGTH[end - start];
  if (names === undefined) return false;
  for (let index = 0; index < names.length; index++) {
    const name = names[index]!;
    let at = start;
    while (at < end && lowerCase(text[at]!) === name.charCodeAt(at - start)) at++;
    if (at === end) return true;
  }
  return false;
}

function lowerCase(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte;
}

/** Returns the offset of the quote that closes the one at `at`, or `end` if there is none. */
function quoteEnd(text: Uint8Array, at: number, end: number): number {
  let close = at + 1;
  while (close < end && text[close] !== QUOTE) close += text[close] === BACKSLASH ? 2 : 1;
  return Math.min(close, end);
}

function skipSpace(text: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && text[at]! <= SPACE) at++;
  return at;
}

/** Returns the end of a JSON string, nested value or bare word. */
function skipJsonValue(text: Uint8Array, start: number, end: number): number {
  let depth = 0;
  for (let at = start; at < end; at++) {
    const byte = text[at]!;
    if (byte === QUOTE) {
      at = quoteEnd(text, at, end);
      if (depth === 0) return at + 1;
    } else if (byte === OPEN_BRACE || byte === OPEN_LIST) {
      depth++;
    } else if (byte === CLOSE_BRACE || byte === CLOSE_LIST) {
      if (depth === 0) return at;
      if (--depth === 0) return at + 1;
    } else if (depth === 0 && (byte === COMMA || byte <= SPACE)) {
      return at;
    }
  }
  return end;
}
