// Kernels that find the timestamp and the level near the start of a line. They decide only
// well-formed, common cases, and leave every other row to the TypeScript code.
import { ARGUMENT, byteAt, equalBytes, repeated, rowEnd, rowStart, setResult } from "./lines";

const UNDECIDED: i64 = -1;

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const DASH = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const COLON = 0x3a;
const AT_SIGN = 0x40;
const BACKSLASH = 0x5c;
const CARET = 0x5e;
const UNDERSCORE = 0x5f;
const OPEN_OBJECT = 0x7b;
const KEY_END = QUOTE | (COLON << 8);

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
