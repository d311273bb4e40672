/**
 * Splits a log line into tokens for pattern detection, at whitespace and punctuation. It also
 * hashes the line's "shape", which is what remains when all tokens but the keys are blanked out:
 * `took 15ms, user="ann lee"` has the shape `_ _, user="_"`.
 *
 * Only lines of the same shape share a pattern, which guarantees that a pattern matches its lines.
 * LogQL's `|>` filter ends a `<_>` wildcard at the first occurrence of the text that follows it.
 * That text starts with a separator which the token does not contain, so the wildcard covers
 * exactly the token.
 */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { matchesAt } from "../../logql/stages/find-bytes.ts";
import { LEVEL_WORDS } from "../../model/levels.ts";

/** The limit on tokens per line. The pattern of a longer line ends in a wildcard. */
const MAX_TOKENS = 64;

/** Byte classes; all other bytes are 0. */
const SEPARATOR = 1;
const DIGIT = 2;
const GREATER_THAN = 3;
const BYTE_CLASSES = new Uint8Array(256);
for (const byte of utf8(" \t\n\r\v\f=,:;\"'()[]{}|")) BYTE_CLASSES[byte] = SEPARATOR;
for (const byte of utf8("0123456789")) BYTE_CLASSES[byte] = DIGIT;
for (const byte of utf8(">")) BYTE_CLASSES[byte] = GREATER_THAN;

const MINUS = 0x2d;
const PLUS = 0x2b;
const DOT = 0x2e;
const NEWLINE = 0x0a;
const SPACE = 0x20;
const QUOTE = 0x22;
const SLASH = 0x2f;
const COLON = 0x3a;
const EQUALS = 0x3d;
const BACKSLASH = 0x5c;
/** The separators before an unquoted JSON value, `":` and `": `, packed one byte per character. */
const JSON_VALUE = (QUOTE << 8) | COLON;
const JSON_VALUE_SPACED = (JSON_VALUE << 8) | SPACE;
/** A multi-line entry is represented by its first line if that has at least this many tokens. */
const MIN_FIRST_LINE_TOKENS = 4;
/** FNV-1a, 32 bits. */
const FNV_BASIS = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
/** Stands for a token in the hash of a shape. No byte has this value. */
const TOKEN_MARKER = 0x100;
const PREFILTER_MASK = 0x3ff;
/** A token of at least this many bytes that contains a digit is an id. */
const MIN_ID_BYTES = 16;

/** Log levels, keyed by the hash of each spelling, such as `warn`, `Warn` and `WARN`. */
const LEVELS_BY_HASH = new Map<number, { readonly word: Uint8Array; readonly level: string }>();
for (const [lower, level] of LEVEL_WORDS) {
  const capital = lower[0]!.toUpperCase() + lower.slice(1);
  for (const text of [lower, capital, lower.toUpperCase()]) {
    const word = utf8(text);
    LEVELS_BY_HASH.set(hashBytes(word, 0, word.length), { word, level });
  }
}
/** A prefilter on the low bits of the hash, which quickly rules out most tokens. */
const MAYBE_LEVEL = new Uint8Array(PREFILTER_MASK + 1);
for (const hash of LEVELS_BY_HASH.keys()) MAYBE_LEVEL[hash & PREFILTER_MASK] = 1;

/** Hashes of the keys whose value is the message of the line. */
const MESSAGE_KEYS = new Set(
  [
    "msg",
    "message",
    "event",
    "err",
    "error",
    "reason",
    "text",
    "body",
    "log",
    "_entry",
    "MESSAGE",
  ].map((word) => {
    const bytes = utf8(word);
    return hashBytes(bytes, 0, bytes.length);
  }),
);

const MAYBE_MESSAGE_KEY = new Uint8Array(PREFILTER_MASK + 1);
for (const hash of MESSAGE_KEYS) MAYBE_MESSAGE_KEY[hash & PREFILTER_MASK] = 1;

/** A reusable tokenizer. Its results are valid until the next `read`. */
export class Tokens {
  count = 0;
  readonly starts = new Int32Array(MAX_TOKENS);
  readonly ends = new Int32Array(MAX_TOKENS);
  readonly hashes = new Int32Array(MAX_TOKENS);
  /** 1 for a token that is always variable: a number, an id or a time. */
  readonly masked = new Uint8Array(MAX_TOKENS);
  /**
   * 1 for a token that is left out when lines are compared: a key, or a value that says nothing
   * about the kind of line, like `ann` in `user=ann`.
   */
  readonly ignored = new Uint8Array(MAX_TOKENS);
  /** The hash of the separators and keys, in order. */
  shape = 0;
  /** True if the line continues after the last token that was read. */
  isTruncated = false;
  /** The log level named by the first level word in the line, if any. */
  level: string | undefined;

  read(text: Uint8Array, start: number, end: number): void {
    const { starts, ends, hashes, masked, ignored } = this;
    let count = 0;
    let shape = FNV_BASIS;
    /** The shape up to the end of the last token, used if the line is not read to its end. */
    let shapeAtLastToken = shape;
    this.level = undefined;
    /** The last four separators since the previous token, packed into one number. */
    let recentSeparators = 0;
    let offset = start;
    while (offset < end) {
      const byte = text[offset]!;
      if (BYTE_CLASSES[byte] === SEPARATOR) {
        // Ignore what follows a substantial first line; it is usually a stack trace.
        if (byte === NEWLINE && count >= MIN_FIRST_LINE_TOKENS && offset + 1 < end) break;
        shape = Math.imul(shape ^ byte, FNV_PRIME);
        recentSeparators = (recentSeparators << 8) | byte;
        offset++;
        continue;
      }
      if (count === MAX_TOKENS) break;
      shape = Math.imul(shape ^ TOKEN_MARKER, FNV_PRIME);
      const tokenStart = offset;
      let hash = FNV_BASIS;
      let digits = 0;
      let hasCapture = false;
      const isQuoted = (recentSeparators & 0xff) === QUOTE;
      // Up to this offset, separators belong to the token. A quoted value is thus one token, unless
      // it is the message.
      const quoteEnd =
        isQuoted && opensQuotedValue(recentSeparators) && !this.#isMessageKey(count - 1)
          ? endOfQuoted(text, tokenStart, end)
          : tokenStart;
      for (; offset < end; offset++) {
        const next = text[offset]!;
        const kind = BYTE_CLASSES[next]!;
        if (kind !== 0) {
          if (kind === DIGIT) digits++;
          else if (kind === GREATER_THAN) hasCapture = true;
          else if (offset >= quoteEnd) break;
        }
        hash = Math.imul(hash ^ next, FNV_PRIME);
      }
      starts[count] = tokenStart;
      ends[count] = offset;
      hashes[count] = hash;
      const isMasked =
        // An unquoted JSON value is a number, `null` or a boolean.
        (recentSeparators & 0xffff) === JSON_VALUE ||
        (recentSeparators & 0xffffff) === JSON_VALUE_SPACED ||
        (digits > 0 && isNumberOrId(text, tokenStart, { size: offset - tokenStart, digits })) ||
        (hasCapture && looksLikeCapture(text, tokenStart, offset));
      masked[count] = isMasked ? 1 : 0;
      const isKey =
        text[offset] === EQUALS || (text[offset] === QUOTE && text[offset + 1] === COLON);
      if (isKey && !isMasked) shape = Math.imul(shape ^ hash, FNV_PRIME);
      const isIgnored =
        isKey ||
        // The whole value of a key (`=ann`), or a single quoted word.
        (((recentSeparators & 0xff) === EQUALS || (isQuoted && text[offset] === QUOTE)) &&
          !this.#isMessageKey(count - 1)) ||
        isPathOrPlaceholder(text, tokenStart, offset);
      ignored[count++] = isIgnored ? 1 : 0;
      shapeAtLastToken = shape;
      recentSeparators = 0;
      if (digits === 0 && MAYBE_LEVEL[hash & PREFILTER_MASK] === 1 && this.level === undefined) {
        this.level = levelAt(text, { tokenStart, end: offset, hash });
      }
    }
    this.isTruncated = offset < end;
    this.count = count;
    this.shape = this.isTruncated ? shapeAtLastToken : shape;
  }

  #isMessageKey(index: number): boolean {
    if (index < 0) return false;
    const hash = this.hashes[index]!;
    return MAYBE_MESSAGE_KEY[hash & PREFILTER_MASK] === 1 && MESSAGE_KEYS.has(hash);
  }
}

/**
 * Whether the last separator, a quote, follows `=` or `:`, as in `key="`, `"key":"` and `"key": "`.
 */
function opensQuotedValue(recentSeparators: number): boolean {
  const before =
    ((recentSeparators >> 8) & 0xff) === SPACE ? recentSeparators >> 16 : recentSeparators >> 8;
  return (before & 0xff) === COLON || (before & 0xff) === EQUALS;
}

/**
 * Returns the offset of the closing quote, so that a value like `"São Paulo"` is one token. Returns
 * `tokenStart` if the value is unterminated or contains a backslash.
 */
function endOfQuoted(text: Uint8Array, tokenStart: number, end: number): number {
  for (let offset = tokenStart; offset < end; offset++) {
    if (text[offset] === QUOTE) return offset;
    // An escaped quote would end the wildcard too early.
    if (text[offset] === BACKSLASH) return tokenStart;
  }
  return tokenStart;
}

/** Matches a path, a source location (`main.go:12`) or a dash. */
function isPathOrPlaceholder(text: Uint8Array, tokenStart: number, end: number): boolean {
  const first = text[tokenStart]!;
  if (first === SLASH || (first === MINUS && end - tokenStart === 1)) return true;
  return text[end] === COLON && BYTE_CLASSES[text[end + 1]!] === DIGIT;
}

/**
 * Whether a token that contains digits is variable: it starts or ends with a number, is at least
 * half digits, or is long enough to be an ID.
 */
function isNumberOrId(
  text: Uint8Array,
  tokenStart: number,
  { size, digits }: { size: number; digits: number },
): boolean {
  const first = text[tokenStart]!;
  if (BYTE_CLASSES[first] === DIGIT) return true;
  const isSigned = first === MINUS || first === PLUS || first === DOT;
  if (isSigned && BYTE_CLASSES[text[tokenStart + 1]!] === DIGIT) return true;
  if (2 * digits >= size || size >= MIN_ID_BYTES) return true;
  // A name with a numeric suffix is variable: `user17` and `exec-4`, but not `HTTP/2`.
  let offset = tokenStart + size;
  while (BYTE_CLASSES[text[offset - 1]!] === DIGIT) offset--;
  return tokenStart + size - offset === digits && text[offset - 1] !== SLASH;
}

/**
 * Whether a token contains text like `<b>`. A pattern would read that as a capture, so the token
 * must become a wildcard.
 */
function looksLikeCapture(text: Uint8Array, tokenStart: number, end: number): boolean {
  return /<[a-zA-Z_][a-zA-Z0-9_]*>/.test(fromUtf8(text, tokenStart, end));
}

function levelAt(
  text: Uint8Array,
  { tokenStart, end, hash }: { tokenStart: number; end: number; hash: number },
): string | undefined {
  const candidate = LEVELS_BY_HASH.get(hash);
  if (candidate === undefined || candidate.word.length !== end - tokenStart) return undefined;
  return matchesAt(text, candidate.word, tokenStart) ? candidate.level : undefined;
}

function hashBytes(bytes: Uint8Array, tokenStart: number, end: number): number {
  let hash = FNV_BASIS;
  for (let offset = tokenStart; offset < end; offset++)
    hash = Math.imul(hash ^ bytes[offset]!, FNV_PRIME);
  return hash;
}
