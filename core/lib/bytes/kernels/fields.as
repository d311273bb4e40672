// Kernels that find JSON and logfmt fields, timestamps and levels. They decide only well-formed,
// common cases, and leave every other row to the TypeScript code.
import { ARGUMENT, byteAt, equalBytes, pair, repeated, rowEnd, rowStart, setResult } from "./lines";

const UNDECIDED: i64 = -1;
const ABSENT: i64 = 0;

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const DASH = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const COLON = 0x3a;
const EQUALS = 0x3d;
const AT_SIGN = 0x40;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const CARET = 0x5e;
const UNDERSCORE = 0x5f;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const KEY_END = QUOTE | (COLON << 8);

export function jsonField(count: i32, shift: i32): void {
  const wordEnd = findNameEnd();
  const word = findLastWord(wordEnd);
  for (let row = 0; row < count; row++) {
    const start = rowStart(row) + shift;
    const end = rowEnd(row) + shift;
    const found = word == wordEnd ? -1 : findOnly(start, end, word, wordEnd - word);
    let result = found == 0 ? ABSENT : UNDECIDED;
    if (found > 0 && <i32>load<u16>(found) == KEY_END) {
      const value = skipSpace(found + 2);
      const stop = valueEnd(value, end);
      if (stop < end) result = plainValue(value, stop, shift);
    }
    setResult(row, result == UNDECIDED ? findField(start, end, ARGUMENT, shift) : result);
  }
}

export function logfmtField(count: i32, shift: i32): void {
  const wordEnd = findNameEnd();
  const word = findLastWord(wordEnd);
  for (let row = 0; row < count; row++) {
    const start = rowStart(row) + shift;
    const end = rowEnd(row) + shift;
    const found = word == wordEnd ? -1 : findOnly(start, end, word, wordEnd - word);
    if (found == 0) setResult(row, ABSENT);
    else if (found > 0 && byteAt(found) == EQUALS) setResult(row, logfmtValue(found + 1, end, shift));
    else setResult(row, findLogfmtField(start, end, shift));
  }
}

export function jsonTime(count: i32, shift: i32): void {
  for (let row = 0; row < count; row++)
    setResult(row, findJsonTime(rowStart(row) + shift, rowEnd(row) + shift));
}

export function leadingTime(count: i32, shift: i32): void {
  for (let row = 0; row < count; row++)
    setResult(row, parseRfc3339(rowStart(row) + shift, rowEnd(row) + shift));
}

export function jsonLevel(count: i32, shift: i32): void {
  for (let row = 0; row < count; row++)
    setResult(row, findJsonLevel(rowStart(row) + shift, rowEnd(row) + shift));
}

/** Returns the end of the NUL-terminated label name at ARGUMENT. */
function findNameEnd(): i32 {
  let end = ARGUMENT;
  while (byteAt(end) != 0) end++;
  return end;
}

/** Returns the start of the name's last word, which is verbatim in any key without escapes. */
function findLastWord(nameEnd: i32): i32 {
  let start = nameEnd;
  while (start > ARGUMENT && byteAt(start - 1) != UNDERSCORE) start--;
  return start;
}

/** Walks the pairs of a logfmt line to the first value whose key has the name at ARGUMENT. */
function findLogfmtField(start: i32, end: i32, shift: i32): i64 {
  for (let key = start; key < end; ) {
    let stop = logfmtTokenEnd(key, end);
    if (stop > key && stop < end && byteAt(stop) == EQUALS) {
      const value = stop + 1;
      const rest = matchKey(key, stop, ARGUMENT);
      if (rest < 0) return UNDECIDED;
      if (rest > 0 && byteAt(rest) == 0) return logfmtValue(value, end, shift);
      stop = byteAt(value) == QUOTE ? stringEnd(value + 1, end) + 1 : logfmtTokenEnd(value, end);
    }
    if (stop < end && byteAt(stop) > SPACE) return UNDECIDED;
    key = stop + 1;
  }
  return ABSENT;
}

/** The bounds of a non-empty logfmt value without escapes, excluding its quotes. */
@inline
function logfmtValue(start: i32, end: i32, shift: i32): i64 {
  if (byteAt(start) == QUOTE) {
    const closing = quoteOrEscape(start + 1, end);
    const isPlain = closing > start + 1 && closing < end && byteAt(closing) == QUOTE;
    return isPlain ? pair(start + 1 - shift, closing - shift) : UNDECIDED;
  }
  const stop = logfmtTokenEnd(start, end);
  const isValid = stop > start && (stop == end || byteAt(stop) <= SPACE);
  return isValid ? pair(start - shift, stop - shift) : UNDECIDED;
}

/** Finds the next whitespace, quote or equals sign, or returns `end`. */
@inline
function logfmtTokenEnd(start: i32, end: i32): i32 {
  for (let address = start; address < end; address += 16) {
    const bytes = v128.load(address);
    const isSyntax = v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, EQUALS));
    const mask = i8x16.bitmask(v128.or(isSyntax, i8x16.le_u(bytes, repeated(SPACE))));
    if (mask != 0) return min(address + ctz(mask), end);
  }
  return end;
}

/** The end of the only occurrence of a word; 0 if there is none, -1 for several or a backslash. */
@inline
function findOnly(start: i32, end: i32, word: i32, size: i32): i32 {
  const half = size >> 1;
  const first = v128.load8_splat(word);
  const middle = v128.load8_splat(word + half);
  const last = v128.load8_splat(word + size - 1);
  let found = 0;
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    let hits = v128.and(i8x16.eq(bytes, first), i8x16.eq(v128.load(at + half), middle));
    hits = v128.and(hits, i8x16.eq(v128.load(at + size - 1), last));
    let mask = i8x16.bitmask(v128.or(hits, equalBytes(bytes, BACKSLASH)));
    for (; mask != 0; mask &= mask - 1) {
      const hit = at + ctz(mask);
      if (hit >= end) break;
      if (found != 0 || byteAt(hit) == BACKSLASH) return -1;
      // Three bytes suffice: if the only hit is another word, the line has no such label.
      found = hit + size;
    }
  }
  return found;
}

/** The bounds of a number, or of the content of a non-empty string without escapes. */
@inline
function plainValue(start: i32, end: i32, shift: i32): i64 {
  const first = byteAt(start);
  if (isDigit(first) || first == DASH) return pair(start - shift, end - shift);
  const isPlain = first == QUOTE && end > start + 2 && quoteOrEscape(start + 1, end) == end - 1;
  return isPlain ? pair(start + 1 - shift, end - 1 - shift) : UNDECIDED;
}

/** The first value in an object whose flattened name is the NUL-terminated text at `name`. */
function findField(start: i32, end: i32, name: i32, shift: i32): i64 {
  if (byteAt(start) != OPEN_OBJECT) return UNDECIDED;
  let at = start;
  do {
    const key = skipSpace(at + 1) + 1;
    const keyEnd = quoteOrEscape(key, end);
    const value = valueAfterKey(key, keyEnd, end);
    if (value >= end) return UNDECIDED;
    at = valueEnd(value, end);
    const rest = matchKey(key, keyEnd, name);
    if (at >= end || rest < 0) return UNDECIDED;
    if (rest > 0) {
      if (byteAt(rest) == 0) return plainValue(value, at, shift);
      if (byteAt(value) == OPEN_OBJECT && byteAt(rest) == UNDERSCORE) {
        const inner = findField(value, at, rest + 1, shift);
        if (inner != ABSENT) return inner;
      }
    }
  } while (byteAt(at) == COMMA);
  return byteAt(at) == CLOSE_OBJECT ? ABSENT : UNDECIDED;
}

/**
 * Returns the rest of the name if the sanitized key is a prefix of it, and otherwise 0. Returns -1
 * for a key that sanitizing may shorten.
 */
@inline
function matchKey(key: i32, keyEnd: i32, name: i32): i32 {
  if (key == keyEnd) return -1;
  for (let at = key; at < keyEnd; at++) {
    const byte = byteAt(at);
    if (<u32>(byte - 0x21) > 0x5d) return -1;
    if (byteAt(name + at - key) != (isWord(byte) ? byte : UNDERSCORE)) return 0;
  }
  return name + keyEnd - key;
}

/** The timestamp in the first field that the word table names, if no nested value precedes it. */
@inline
function findJsonTime(start: i32, end: i32): i64 {
  if (byteAt(start) != OPEN_OBJECT) return UNDECIDED;
  let at = start;
  do {
    const key = skipSpace(at + 1) + 1;
    const keyEnd = quoteOrEscape(key, end);
    const value = valueAfterKey(key, keyEnd, end);
    if (value >= end) return UNDECIDED;
    const isString = byteAt(value) == QUOTE;
    if (findWord(key, keyEnd) >= 0) return isString ? parseRfc3339(value + 1, end) : UNDECIDED;
    at = isString ? stringEnd(value + 1, end) + 1 : numberEnd(value, end);
  } while (at < end && byteAt(at) == COMMA);
  return UNDECIDED;
}

/** The Unix nanoseconds of a timestamp of this century that a quote or a space follows. */
@inline
function parseRfc3339(start: i32, end: i32): i64 {
  const minute = v128.load(start);
  if (minuteSeconds < 0 || v128.any_true(v128.xor(minute, v128.load(CACHED_MINUTE)))) {
    v128.store(CACHED_MINUTE, minute);
    minuteSeconds = parseMinute(start);
  }
  let second = twoDigits(start + 17);
  if (minuteSeconds < 0 || byteAt(start + 16) != COLON || second > 59) return UNDECIDED;
  let at = start + 19;
  let nanos = 0;
  if (byteAt(at) == DOT && isDigit(byteAt(at + 1))) {
    const limit = at + 10;
    for (at++; at < limit && isDigit(byteAt(at)); at++) nanos = 10 * nanos + byteAt(at) - ZERO;
    let places = limit - at;
    for (; places >= 3; places -= 3) nanos *= 1000;
    for (; places > 0; places--) nanos *= 10;
  }
  const zone = byteAt(at++);
  if (zone == PLUS || zone == DASH) {
    const hours = twoDigits(at);
    const minutes = twoDigits(at + 3);
    if (hours > 14 || byteAt(at + 2) != COLON || minutes > 59) return UNDECIDED;
    second += (zone == PLUS ? -60 : 60) * (60 * hours + minutes);
    at += 5;
  } else if (zone != 0x5a) return UNDECIDED;
  if (at >= end || (byteAt(at) != QUOTE && byteAt(at) != SPACE)) return UNDECIDED;
  return (minuteSeconds + second) * 1_000_000_000 + nanos;
}

/** The address of the last text that `parseMinute` read, and its result. */
const CACHED_MINUTE = 16;
let minuteSeconds = UNDECIDED;

/** The Unix seconds of `2024-05-14T09:30`. */
function parseMinute(at: i32): i64 {
  const year = twoDigits(at + 2);
  const month = twoDigits(at + 5);
  const day = twoDigits(at + 8);
  const hour = twoDigits(at + 11);
  const minute = twoDigits(at + 14);
  if (byteAt(at + 4) != DASH || byteAt(at + 7) != DASH) return UNDECIDED;
  if (byteAt(at + 10) != 0x54 || byteAt(at + 13) != COLON) return UNDECIDED;
  if (twoDigits(at) != 20 || year > 99 || month < 1 || month > 12) return UNDECIDED;
  const days = daysBefore(year, month) + day - 1;
  if (day < 1 || days >= daysBefore(year, month + 1) || hour > 23 || minute > 59) return UNDECIDED;
  return <i64>days * 86_400 + 3600 * hour + 60 * minute;
}

/** The days from 1970 to the start of a month (1 to 13) of the year 2000 + `year`. */
function daysBefore(year: i32, month: i32): i32 {
  const february = month <= 2 ? 0 : year % 4 == 0 ? 1 : 2;
  return 10_957 + 365 * year + (year + 3) / 4 + (367 * month - 362) / 12 - february;
}

/** `"level":` and `{"log":"` as little-endian words. */
const LEVEL_KEY: u64 = 0x3a226c6576656c22;
const DOCKER_START: u64 = 0x223a22676f6c227b;

/** The word table's code for `level`, if only simple fields precede it in a plain line. */
@inline
function findJsonLevel(start: i32, end: i32): i64 {
  if (byteAt(start) != OPEN_OBJECT || load<u64>(start) == DOCKER_START) return UNDECIDED;
  let at = start + 1;
  for (let fields = 0; load<u64>(at) != LEVEL_KEY; fields++) {
    if (fields == 24) return UNDECIDED;
    const key = ++at;
    while (at < end && (isWord(byteAt(at)) || byteAt(at) == AT_SIGN)) at++;
    const value = valueAfterKey(key, at, end);
    if (at == key || value >= end) return UNDECIDED;
    if (byteAt(value) == QUOTE) {
      at = quoteOrEscape(value + 1, end);
      if (byteAt(at++) != QUOTE) return UNDECIDED;
    } else at = numberEnd(value, end);
    if (at == value || byteAt(at) != COMMA) return UNDECIDED;
    at = skipSpace(at + 1);
  }
  const word = skipSpace(at + 8) + 1;
  const wordEnd = quoteOrEscape(word, end);
  if (wordEnd >= end || byteAt(word - 1) != QUOTE || byteAt(wordEnd) != QUOTE) return UNDECIDED;
  return mayHaveColours(start, word) ? UNDECIDED : findWord(word, wordEnd);
}

/** A colour starts with a control character or a caret. */
@inline
function mayHaveColours(start: i32, end: i32): bool {
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const isControl = i8x16.lt_u(bytes, repeated(SPACE));
    const mask = i8x16.bitmask(v128.or(isControl, equalBytes(bytes, CARET)));
    if (mask != 0) return at + ctz(mask) < end;
  }
  return false;
}

/** Looks up text in the word table, ignoring ASCII case. Returns its code, or -1. */
@inline
function findWord(start: i32, end: i32): i32 {
  const size = end - start;
  if (size > 30) return -1;
  const last = byteAt(ARGUMENT + size + 1);
  if (size < 8) {
    // Fast path: a short word that is already in lower case.
    const packed = load<u64>(start) & ((<u64>1 << (8 * size)) - 1);
    for (let entry = byteAt(ARGUMENT + size); entry < last; entry++) {
      const word = ARGUMENT + 32 * (entry + 1);
      if (load<u64>(word) == packed) return byteAt(word + 31);
    }
  }
  for (let entry = byteAt(ARGUMENT + size); entry < last; entry++) {
    const word = ARGUMENT + 32 * (entry + 1);
    let same = 0;
    while (same < size && lowerCase(byteAt(start + same)) == byteAt(word + same)) same++;
    if (same == size) return byteAt(word + 31);
  }
  return -1;
}

// The functions that find a position return `end` or more if there is none.

@inline
function valueAfterKey(key: i32, keyEnd: i32, end: i32): i32 {
  const isKey = byteAt(key - 1) == QUOTE && <i32>load<u16>(keyEnd) == KEY_END;
  return isKey ? skipSpace(keyEnd + 2) : end;
}

@inline
function valueEnd(start: i32, end: i32): i32 {
  const first = byteAt(start);
  if (first == QUOTE) return stringEnd(start + 1, end) + 1;
  if (first == OPEN_OBJECT || first == OPEN_ARRAY) return containerEnd(start, end);
  let at = start;
  for (; at < end; at++) {
    const byte = byteAt(at);
    if (byte == COMMA || byte == CLOSE_OBJECT || byte == CLOSE_ARRAY) break;
    if (byte <= SPACE) return end;
  }
  return at;
}

/** As in the `json` stage, only brackets of the opening kind count. */
function containerEnd(start: i32, end: i32): i32 {
  const open = byteAt(start);
  const close = open == OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
  let depth = 0;
  for (let at = start; at < end; at++) {
    const byte = byteAt(at);
    if (byte == QUOTE) at = stringEnd(at + 1, end);
    else if (byte == open) depth++;
    else if (byte == close && --depth == 0) return at + 1;
  }
  return end;
}

@inline
function stringEnd(start: i32, end: i32): i32 {
  let at = quoteOrEscape(start, end);
  while (at < end && byteAt(at) != QUOTE) at = quoteOrEscape(at + 2, end);
  return at;
}

@inline
function quoteOrEscape(start: i32, end: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const mask = i8x16.bitmask(v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, BACKSLASH)));
    if (mask != 0) return at + ctz(mask);
  }
  return end;
}

function numberEnd(start: i32, end: i32): i32 {
  let at = start;
  while (at < end && (isDigit(byteAt(at)) || byteAt(at) == DOT)) at++;
  return at;
}

/** Skips one space at most. */
@inline
function skipSpace(at: i32): i32 {
  return at + i32(byteAt(at) == SPACE);
}

/** Returns 100 unless there are two digits. */
@inline
function twoDigits(at: i32): i32 {
  const tens = byteAt(at);
  const ones = byteAt(at + 1);
  return isDigit(tens) && isDigit(ones) ? 10 * (tens - ZERO) + ones - ZERO : 100;
}

@inline
function isDigit(byte: i32): bool {
  return <u32>(byte - ZERO) < 10;
}

@inline
function isWord(byte: i32): bool {
  return <u32>((byte | 0x20) - 0x61) < 26 || isDigit(byte) || byte == UNDERSCORE;
}

@inline
function lowerCase(byte: i32): i32 {
  return <u32>(byte - 0x41) < 26 ? byte | 0x20 : byte;
}
