/** Locates the bytes of the timestamp field in a JSON or logfmt line. */

/** The names of timestamp fields, in lower case. */
export const TIME_FIELDS: ReadonlySet<string> = new Set([
  "time",
  "ts",
  "timestamp",
  "@timestamp",
  "@t",
  "t",
  "datetime",
  "date",
  "_time",
  "asctime",
  "eventtime",
  "event_time",
  "__realtime_timestamp",
  "_source_realtime_timestamp",
  "time_local",
  "time_iso8601",
  "timemillis",
  "timeunixnano",
  "timegenerated",
  "requestreceivedtimestamp",
]);
const NAMES_BY_LENGTH: string[][] = [];
for (const name of TIME_FIELDS) (NAMES_BY_LENGTH[name.length] ??= []).push(name);

/**
 * Tries to parse a field's value, and returns whether it is a timestamp. The name is not enough to
 * tell, since a field called `time` may hold a duration.
 */
export type TryParseTimestamp = (text: Uint8Array, start: number, end: number) => boolean;

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const EQUALS = 0x3d;
const BACKSLASH = 0x5c;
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
  let offset = skipSpace(text, start, end);
  if (text[offset] !== OPEN_BRACE) return false;
  for (offset++; offset < end; offset++) {
    offset = skipSpace(text, offset, end);
    if (text[offset] !== QUOTE) return false;
    const keyEnd = findClosingQuote(text, offset, end);
    const isSelected = isName(text, offset + 1, keyEnd);
    offset = skipSpace(text, keyEnd + 1, end);
    if (text[offset] !== COLON) return false;
    offset = skipSpace(text, offset + 1, end);
    const isString = text[offset] === QUOTE;
    if (isSelected && isString && accept(text, offset + 1, end)) return true;
    const valueEnd = isString
      ? findClosingQuote(text, offset, end) + 1
      : skipJsonValue(text, offset, end);
    if (isSelected && !isString && accept(text, offset, valueEnd)) return true;
    offset = skipSpace(text, valueEnd, end);
    if (text[offset] !== COMMA) return false;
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
  for (let offset = start; offset < end;) {
    const keyStart = offset;
    while (
      offset < end &&
      text[offset]! > SPACE &&
      text[offset] !== EQUALS &&
      text[offset] !== QUOTE
    )
      offset++;
    const isPair = text[offset] === EQUALS && offset > keyStart;
    if (!isPair && keyStart === start) return false;
    const isTime = isPair && isTimeName(text, keyStart, offset);
    const valueStart = isPair ? offset + 1 : offset;
    const isQuoted = text[valueStart] === QUOTE;
    offset = isQuoted ? findClosingQuote(text, valueStart, end) + 1 : valueStart;
    while (offset < end && text[offset]! > SPACE) offset++;
    const quote = isQuoted ? 1 : 0;
    if (isTime && accept(text, valueStart + quote, offset - quote)) return true;
    offset = skipSpace(text, offset, end);
  }
  return false;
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
    let offset = start;
    while (offset < end && lowerCase(text[offset]!) === name.charCodeAt(offset - start)) offset++;
    if (offset === end) return true;
  }
  return false;
}

function lowerCase(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte;
}

/** Returns the offset of the quote that closes the one at `offset`, or `end` if there is none. */
function findClosingQuote(text: Uint8Array, offset: number, end: number): number {
  let close = offset + 1;
  while (close < end && text[close] !== QUOTE) close += text[close] === BACKSLASH ? 2 : 1;
  return Math.min(close, end);
}

function skipSpace(text: Uint8Array, start: number, end: number): number {
  let offset = start;
  while (offset < end && text[offset]! <= SPACE) offset++;
  return offset;
}

/** Returns the end of a JSON string, nested value or bare word. */
function skipJsonValue(text: Uint8Array, start: number, end: number): number {
  let depth = 0;
  for (let offset = start; offset < end; offset++) {
    const byte = text[offset]!;
    if (byte === QUOTE) {
      offset = findClosingQuote(text, offset, end);
      if (depth === 0) return offset + 1;
    } else if (byte === OPEN_BRACE || byte === OPEN_LIST) {
      depth++;
    } else if (byte === CLOSE_BRACE || byte === CLOSE_LIST) {
      if (depth === 0) return offset;
      if (--depth === 0) return offset + 1;
    } else if (depth === 0 && (byte === COMMA || byte <= SPACE)) {
      return offset;
    }
  }
  return end;
}
