// Kernels that work on one column of cells: they give each value a dictionary code, or make it the
// row's line.
import { byteAt, equalBytes } from "./lines";
import { ADDRESS_MASK, HAS_NON_ASCII, parseHex, unescapeByte } from "./members";
import { ABSENT, CODES, DISTINCT, ENDS, HASH_TABLE, NEXT_ENDS, NEXT_STARTS, OUTCOMES } from "./window";
import { STACK, STARTS, UNDECIDED, allocateLine, cellAddress, commitLine, decodeRune } from "./window";
import { lineEnd, lineStart, sequenceSize } from "./window";

/** Past this many collisions a value gets another code, which keeps the time linear. */
const MAX_PROBES = 32;
const MULTIPLIER: u64 = 0x9e3779b97f4a7c15;
/** By code, the `packText` of a short value, or 0. */
const WORDS = STACK;

const BELL = 0x07;
const ESCAPE = 0x1b;
const SEMICOLON = 0x3b;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;

/** Writes to CODES each cell's marker, or else the next code if it is empty, or the one after that. */
export function markPresence(rows: i32, column: i32): void {
  for (let row = 0; row < rows; row++) {
    const start = load<i32>(cellAddress(column, row));
    const hasText = load<i32>(cellAddress(column, row), 4) != start;
    store<u16>(row << 1, start <= UNDECIDED ? start : UNDECIDED + 1 + i32(hasText), CODES);
  }
}

/** Writes the code of each cell to CODES, and returns the number of codes. */
export function internCells(rows: i32, column: i32): i32 {
  const bits = 34 - clz(max(rows - 1, 1));
  memory.fill(HASH_TABLE, 0, 2 << bits);
  let count = UNDECIDED + 1;
  let code = ABSENT;
  for (let row = 0; row < rows; row++) {
    const start = load<i32>(cellAddress(column, row));
    const flaggedEnd = load<i32>(cellAddress(column, row), 4);
    const size = (flaggedEnd & ADDRESS_MASK) - start;
    if (start <= UNDECIDED) code = start;
    else if (size < 8 || code <= UNDECIDED || !hasText(code, start, flaggedEnd)) {
      const word = size < 8 ? packText(start, size, flaggedEnd) : 0;
      let slot = <i32>((size < 8 ? word * MULTIPLIER : hashText(start, size)) >> (64 - bits));
      for (let probe = 0; probe <= MAX_PROBES; probe++) {
        code = <i32>load<u16>(slot << 1, HASH_TABLE);
        if (code == 0 || probe == MAX_PROBES) {
          code = count++;
          store<u64>(code << 3, word, WORDS);
          store<u16>(slot << 1, code, HASH_TABLE);
          store<i32>(code << 3, start, DISTINCT);
          store<i32>(code << 3, flaggedEnd | (isAscii(start, size) ? 0 : HAS_NON_ASCII), DISTINCT + 4);
          break;
        }
        if (size < 8 ? load<u64>(code << 3, WORDS) == word : hasText(code, start, flaggedEnd)) break;
        slot = (slot + 1) & ((1 << bits) - 1);
      }
    }
    store<u16>(row << 1, code, CODES);
  }
  return count;
}

/** Replaces each of the CODES by its entry in a table, which the caller has written to HASH_TABLE. */
export function translateCodes(rows: i32): void {
  for (let row = 0; row < rows; row++)
    store<u16>(row << 1, load<u16>(<i32>load<u16>(row << 1, CODES) << 1, HASH_TABLE), CODES);
}

/** The flag counts too, because an unquoted logfmt value may have the bytes of an escape. */
@inline
function hasText(code: i32, start: i32, flaggedEnd: i32): bool {
  const other = load<i32>(code << 3, DISTINCT);
  const otherEnd = load<i32>(code << 3, DISTINCT + 4) & ~HAS_NON_ASCII;
  if (otherEnd - other != flaggedEnd - start) return false;
  const size = (flaggedEnd & ADDRESS_MASK) - start;
  for (let offset = 0; offset < size; offset += 16) {
    const equal = i8x16.bitmask(i8x16.eq(v128.load(start + offset), v128.load(other + offset)));
    if (equal != 0xffff) return offset + ctz(~equal) >= size;
  }
  return true;
}

/** Identifies a value of up to 7 bytes by one word, whose top byte has its size and flags. Never 0. */
@inline
function packText(start: i32, size: i32, flaggedEnd: i32): u64 {
  const tag = ((flaggedEnd & ~ADDRESS_MASK) >> 24) | 8 | size;
  return (load<u64>(start) & ((<u64>1 << (8 * size)) - 1)) | (<u64>tag << 56);
}

/** The text has 8 bytes or more. */
@inline
function hashText(start: i32, size: i32): u64 {
  let hash = <u64>size;
  for (let offset = 0; offset < size - 8; offset += 8)
    hash = rotl<u64>((hash ^ load<u64>(start + offset)) * MULTIPLIER, 29);
  return (hash ^ load<u64>(start + size - 8)) * MULTIPLIER;
}

@inline
function isAscii(start: i32, size: i32): bool {
  for (let offset = 0; offset < size; offset += 16) {
    const mask = i8x16.bitmask(v128.load(start + offset));
    if (mask != 0) return offset + ctz(mask) >= size;
  }
  return true;
}

/** Whether decoding leaves the text as it is: it has no invalid UTF-8, and no U+FFFD. */
function isCleanText(start: i32, end: i32): bool {
  for (let at = start; at < end; ) {
    const mask = i8x16.bitmask(v128.load(at));
    at += mask == 0 ? 16 : ctz(mask);
    if (mask == 0 || at >= end) continue;
    const size = sequenceSize(at, end);
    if (size == 0 || decodeRune(at, size) == 0xfffd) return false;
    at += size;
  }
  return true;
}

/**
 * Makes the unescaped cell of each row its next line. A row without one gets an empty line, unless it
 * `keepsLine`. The copies lie in row order.
 */
export function deriveLines(rows: i32, column: i32, keepsLine: bool): void {
  for (let row = 0; row < rows; row++) {
    let start = load<i32>(cellAddress(column, row));
    let flaggedEnd = load<i32>(cellAddress(column, row), 4);
    if (byteAt(OUTCOMES + row) <= UNDECIDED) start = byteAt(OUTCOMES + row);
    else if (start == ABSENT) {
      start = lineStart(row);
      flaggedEnd = keepsLine ? lineEnd(row) : start;
    }
    const end = flaggedEnd & ADDRESS_MASK;
    let line = start <= UNDECIDED ? start : allocateLine(end - start);
    if (line > UNDECIDED) {
      const stop = flaggedEnd == end ? copyText(start, end, line) : unescape(start, end, line);
      store<i32>(row << 2, stop, NEXT_ENDS);
      if (isCleanText(line, stop)) commitLine(stop);
      else line = UNDECIDED;
    }
    store<i32>(row << 2, line, NEXT_STARTS);
  }
}

export function useDerivedLines(rows: i32): void {
  for (let row = 0; row < rows; row++) {
    // A filter may have dropped the row since its next line was derived.
    if (lineStart(row) == ABSENT) continue;
    store<i32>(row << 2, load<i32>(row << 2, NEXT_STARTS), STARTS);
    store<i32>(row << 2, load<i32>(row << 2, NEXT_ENDS), ENDS);
  }
}

/** Returns the end of the copy. */
@inline
function copyText(start: i32, end: i32, target: i32): i32 {
  for (let at = start; at < end; at += 16) v128.store(target + at - start, v128.load(at));
  return target + end - start;
}

/** The escapes are valid. Returns the end of the output. */
function unescape(start: i32, end: i32, target: i32): i32 {
  let out = target;
  let at = start;
  while (at < end) {
    const bytes = v128.load(at);
    v128.store(out, bytes);
    const plain = ctz(i8x16.bitmask(equalBytes(bytes, BACKSLASH)) | 0x10000);
    at += plain;
    out += plain;
    if (plain == 16 || at >= end) continue;
    if (byteAt(at + 1) != LETTER_U) {
      store<u8>(out++, unescapeByte(byteAt(at + 1)));
      at += 2;
      continue;
    }
    let rune = parseHex(at + 2);
    at += 6;
    if ((rune & 0xf800) == 0xd800) {
      rune = 0x10000 + ((rune & 0x3ff) << 10) + (parseHex(at + 2) & 0x3ff);
      at += 6;
    }
    out = encodeRune(rune, out);
  }
  return out - (at - end);
}

function encodeRune(rune: i32, target: i32): i32 {
  const size = rune < 0x80 ? 1 : rune < 0x800 ? 2 : rune < 0x10000 ? 3 : 4;
  store<u8>(target, size == 1 ? rune : (0xf00 >> size) | (rune >> (6 * (size - 1))));
  for (let index = 1; index < size; index++)
    store<u8>(target + index, 0x80 | ((rune >> (6 * (size - 1 - index))) & 0x3f));
  return target + size;
}

/** Removes terminal escape sequences from each line, like core/logql/stages/decolorize.ts. */
export function decolorize(rows: i32): void {
  for (let row = 0; row < rows; row++) {
    let at = lineStart(row);
    if (at <= UNDECIDED) continue;
    const end = lineEnd(row);
    let out = isCleanText(at, end) ? allocateLine(end - at) : UNDECIDED;
    store<i32>(row << 2, out, STARTS);
    if (out == UNDECIDED) continue;
    while (at < end) {
      const bytes = v128.load(at);
      v128.store(out, bytes);
      const isIntroducer = v128.or(equalBytes(bytes, ESCAPE), i8x16.eq(bytes, i8x16.splat(<i8>0xc2)));
      const plain = min(ctz(i8x16.bitmask(isIntroducer) | 0x10000), end - at);
      at += plain;
      out += plain;
      if (plain == 16 || at == end) continue;
      const next = colourEnd(at, end);
      if (next < 0) store<u8>(out++, byteAt(at++));
      else at = next;
    }
    store<i32>(row << 2, out, ENDS);
    commitLine(out);
  }
}

/** Returns the end of the sequence that starts with ESC or U+009B, or -1 if there is none. */
function colourEnd(start: i32, end: i32): i32 {
  let body = start + 1;
  if (byteAt(start) != ESCAPE && byteAt(body++) != 0x9b) return -1;
  // The masks have the bits of `[]()#;?`, and below of `0-9 A-P R Z c f-n t q r y = > < ~`.
  while (body < end && isInMask(byteAt(body), 0x8800030800000000, 0x28000000)) body++;
  let at = body;
  while (at < end && isInMask(byteAt(at), 0x0bff000000000000, 0x07fffffe07fffffe)) at++;
  if (at < end && byteAt(at) == BELL) return at + 1;
  at = skipDigits(body, end);
  let digitsEnd = at;
  while (digitsEnd > body && at < end && byteAt(at) == SEMICOLON) {
    const next = skipDigits(at + 1, end);
    if (next > at + 1) digitsEnd = next;
    at = next;
  }
  if (at < end && isInMask(byteAt(at), 0x73ff000000000000, 0x42167fc80405fffe)) return at + 1;
  return digitsEnd > body ? digitsEnd : -1;
}

@inline
function isInMask(byte: i32, low: u64, high: u64): bool {
  return byte < 0x80 && (((byte < 0x40 ? low : high) >> (byte & 63)) & 1) != 0;
}

@inline
function skipDigits(start: i32, end: i32): i32 {
  let at = start;
  while (at < end && at < start + 4 && <u32>(byteAt(at) - 0x30) < 10) at++;
  return at;
}
