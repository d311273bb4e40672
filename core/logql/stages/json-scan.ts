/**
 * The lenient JSON scanner for `json` and `unpack`. It finds where values end and defines the error
 * texts, but does not validate what it skips.
 */

export const QUOTE = 0x22;
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;
export const OPEN_ARRAY = 0x5b;
export const CLOSE_ARRAY = 0x5d;
const BACKSLASH = 0x5c;

export const JSON_ERROR = "JSONParserErr";

/** The values of `__error_details__`. */
export const JSON_ERROR_DETAILS = {
  object: "Value looks like object, but can't find closing '}' symbol",
  array: "Value is array, but can't find closing ']' symbol",
  malformed: "Malformed JSON error",
  string: "Value is string, but can't find closing '\"' symbol",
  unknown: "Unknown value type",
  escape: "Encountered an invalid escape sequence in a string",
} as const;

/** The outcomes of parsing a line, by the numbers that the scanner reports and segments store. */
export const JSON_OUTCOMES = [
  ...(["object", "array", "string", "empty", "other"] as const).map((start) => ({
    start,
    error: undefined,
  })),
  ...(["object", "array", "malformed", "string", "unknown", "escape"] as const).map((name) => ({
    start: "object" as const,
    error: JSON_ERROR_DETAILS[name],
  })),
];

/** Returns the offset of the first non-whitespace byte. */
export function skipSpace(text: Uint8Array, offset: number, end: number): number {
  while (offset < end) {
    const byte = text[offset]!;
    if (byte > 0x20 || (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09)) break;
    offset++;
  }
  return offset;
}

/**
 * Returns the offset of the closing quote of the string whose content starts at `offset`. If the string
 * contains escapes, the offset is returned as its bitwise complement. Returns UNTERMINATED if there
 * is no closing quote.
 */
export function stringEnd(text: Uint8Array, offset: number, end: number): number {
  while (offset < end) {
    const byte = text[offset]!;
    if (byte === QUOTE) return offset;
    if (byte === BACKSLASH) return escapedEnd(text, offset, end);
    offset++;
  }
  return UNTERMINATED;
}

/**
 * Marks an unterminated string. It is not -1, because a negative result means that the string has
 * escapes.
 */
export const UNTERMINATED = 0x7fff_ffff;

/** Returns the offset of the closing quote from a result of `stringEnd`, with or without escapes. */
export function quoteOffset(stringEndResult: number): number {
  return stringEndResult < 0 ? ~stringEndResult : stringEndResult;
}

function escapedEnd(text: Uint8Array, offset: number, end: number): number {
  while (offset < end) {
    const byte = text[offset]!;
    if (byte === QUOTE) return ~offset;
    offset += byte === BACKSLASH ? 2 : 1;
  }
  return UNTERMINATED;
}

/**
 * Returns the end offset of the object or array that opens at `offset`, or -1 if it is unterminated.
 * Only brackets of the same kind are balanced.
 */
export function findContainerEnd(text: Uint8Array, offset: number, end: number): number {
  const open = text[offset]!;
  const close = open === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
  let depth = 0;
  while (offset < end) {
    const byte = text[offset]!;
    if (byte === QUOTE) {
      const closing = stringEnd(text, offset + 1, end);
      if (closing === UNTERMINATED) return -1;
      offset = closing < 0 ? ~closing : closing;
    } else if (byte === open) depth++;
    else if (byte === close && --depth === 0) return offset + 1;
    offset++;
  }
  return -1;
}

/** Returns the offset past a number, boolean or null. */
export function tokenEnd(text: Uint8Array, offset: number, end: number): number {
  while (offset < end) {
    const byte = text[offset]!;
    if (byte === COMMA || byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) break;
    if (byte <= 0x20 && (byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09)) break;
    offset++;
  }
  return offset;
}

export const TOKEN_UNKNOWN = 0;
export const TOKEN_VALUE = 1;
export const TOKEN_NULL = 2;

/**
 * Classifies the unquoted token in text[offset, end). TOKEN_VALUE means a boolean or a number. Numbers
 * are recognized by their first byte and not validated.
 */
export function tokenKind(text: Uint8Array, offset: number, end: number): number {
  const first = text[offset]!;
  // A number starts with a digit or a minus sign.
  if ((first >= 0x30 && first <= 0x39) || first === 0x2d) return TOKEN_VALUE;
  if (isWord(text, offset, end, TRUE) || isWord(text, offset, end, FALSE)) return TOKEN_VALUE;
  return isWord(text, offset, end, NULL) ? TOKEN_NULL : TOKEN_UNKNOWN;
}

const toCharCodes = (word: string) => Array.from(word, (char) => char.charCodeAt(0));
const TRUE = toCharCodes("true");
const FALSE = toCharCodes("false");
const NULL = toCharCodes("null");

function isWord(text: Uint8Array, offset: number, end: number, word: readonly number[]): boolean {
  if (end - offset !== word.length) return false;
  for (let index = 0; index < word.length; index++) {
    if (text[offset + index] !== word[index]) return false;
  }
  return true;
}
