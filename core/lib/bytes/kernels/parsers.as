// Kernels that split each line into a skeleton and values. A skeleton is what remains of a line
// without its values; core/query/engine/operators/text/skeletons.ts describes and reads it. Only
// well-formed lines are decided. A function that finds an address returns `end` or more if there is
// none.
import { byteAt, equalBytes, repeated } from "./lines";
import { ARGUMENT, FIRST_VALUES, HAS_ESCAPES, SKELETONS, UNDECIDED, VALUES } from "./window";
import { lineEnd, lineStart, parseHex, setRange, unescapeByte } from "./window";

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const DASH = 0x2d;
const COLON = 0x3a;
const EQUALS = 0x3d;
const QUESTION_MARK = 0x3f;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const LETTER_A = 0x61;
const LETTER_E = 0x65;
const LETTER_N = 0x6e;
const LETTER_S = 0x73;
const LETTER_U = 0x75;
const LETTER_V = 0x76;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** `null`, `true` and `fals` as little-endian words. */
const NULL_WORD = 0x6c6c756e;
const TRUE_WORD = 0x65757274;
const FALSE_WORD = 0x736c6166;
/** The kinds of the open containers are the bits of one word. */
const MAX_DEPTH = 31;

let skeletonEnd = SKELETONS;
let valuesEnd = VALUES;
/** HAS_ESCAPES if the string that `stringEnd` scanned last has any, and otherwise 0. */
let stringFlags = 0;

/** Without `entersArrays`, an array is one member whose elements are skipped. */
export function readJson(rows: i32, entersArrays: bool): void {
  startRows();
  for (let row = 0; row < rows; row++) {
    const start = lineStart(row);
    const skeleton = startRow(row);
    endRow(row, skeleton, start > UNDECIDED && scanJson(start, lineEnd(row), entersArrays));
  }
}

/** With `readsBareKeys`, a word without a value might overwrite the value of an earlier key. */
export function readLogfmt(rows: i32, readsBareKeys: bool): void {
  startRows();
  for (let row = 0; row < rows; row++) {
    const start = lineStart(row);
    const skeleton = startRow(row);
    endRow(row, skeleton, start > UNDECIDED && scanLogfmt(start, lineEnd(row), readsBareKeys));
  }
}

/**
 * The argument has three words for the leading literal and for the one after each capture: its
 * offset in the argument, its size, and whether the capture has a name.
 */
export function readPattern(rows: i32, captures: i32): void {
  startRows();
  for (let row = 0; row < rows; row++) {
    const start = lineStart(row);
    const skeleton = startRow(row);
    endRow(row, skeleton, start > UNDECIDED && scanPattern(start, lineEnd(row), captures));
  }
}

@inline
export function startRows(): void {
  skeletonEnd = SKELETONS;
  valuesEnd = VALUES;
}

@inline
export function startRow(row: i32): i32 {
  store<i32>(row << 2, valuesEnd, FIRST_VALUES);
  return skeletonEnd;
}

@inline
export function endRow(row: i32, skeleton: i32, isDecided: bool): void {
  if (isDecided) setRange(row, skeleton, skeletonEnd);
  else setRange(row, min(lineStart(row), UNDECIDED), 0);
}

@inline
export function addValue(start: i32, end: i32): void {
  store<i32>(valuesEnd, start);
  store<i32>(valuesEnd, end, 4);
  valuesEnd += 8;
}

@inline
export function addSkeletonByte(byte: i32): void {
  store<u8>(skeletonEnd++, byte);
}

@inline
function addSkeletonText(start: i32, end: i32): void {
  const shift = skeletonEnd - start;
  for (let at = start; at < end; at += 16) v128.store(at + shift, v128.load(at));
  skeletonEnd = end + shift;
}

function scanJson(start: i32, end: i32, entersArrays: bool): bool {
  if (start == end) return true;
  const first = byteAt(start);
  if (first != OPEN_OBJECT) {
    addSkeletonByte(first == QUOTE || first == OPEN_ARRAY ? first : QUESTION_MARK);
    const content = skipSpaces(start, end);
    return content == end || byteAt(content) != OPEN_OBJECT;
  }
  addSkeletonByte(OPEN_OBJECT);
  // The lowest bit is set within an array.
  let containers = 0;
  let depth = 1;
  let at = skipSpaces(start + 1, end);
  while (at < end) {
    const isInArray = (containers & 1) != 0;
    if (byteAt(at) == (isInArray ? CLOSE_ARRAY : CLOSE_OBJECT)) {
      addSkeletonByte(CLOSE_OBJECT);
      if (--depth == 0) return true;
      containers >>= 1;
      at++;
    } else {
      if (!isInArray) at = scanKey(at, end);
      if (at >= end) return false;
      const byte = byteAt(at);
      if (byte == QUOTE) {
        const closing = stringEnd(at + 1, end);
        addValue(at + 1, closing | stringFlags);
        addSkeletonByte(LETTER_S);
        at = closing + 1;
      } else if (byte == OPEN_OBJECT || (byte == OPEN_ARRAY && entersArrays)) {
        if (++depth > MAX_DEPTH) return false;
        addSkeletonByte(byte);
        containers = (containers << 1) | i32(byte == OPEN_ARRAY);
        at = skipSpaces(at + 1, end);
        continue;
      } else at = scanOtherValue(at, end);
    }
    at = skipSpaces(at, end);
    if (at >= end) return false;
    if (byteAt(at) == COMMA) at = skipSpaces(at + 1, end);
    else if (byteAt(at) != ((containers & 1) != 0 ? CLOSE_ARRAY : CLOSE_OBJECT)) return false;
  }
  return false;
}

/** Adds a key with its quotes to the skeleton, and finds the start of its value. */
@inline
function scanKey(start: i32, end: i32): i32 {
  if (byteAt(start) != QUOTE) return end;
  const closing = stringEnd(start + 1, end);
  const colon = skipSpaces(closing + 1, end);
  if (colon >= end || byteAt(colon) != COLON) return end;
  addSkeletonText(start, closing + 1);
  return skipSpaces(colon + 1, end);
}

/** Scans a number, a word or a whole array, and finds its end. */
@inline
function scanOtherValue(start: i32, end: i32): i32 {
  const first = byteAt(start);
  if (first == OPEN_ARRAY) {
    addSkeletonByte(LETTER_A);
    return arrayEnd(start, end);
  }
  const word = load<i32>(start);
  if (word == NULL_WORD) {
    addSkeletonByte(LETTER_N);
    return start + 4;
  }
  let valueEnd = start + 4;
  if (<u32>(first - 0x30) < 10 || first == DASH) valueEnd = numberEnd(start, end);
  else if (word == FALSE_WORD && byteAt(start + 4) == LETTER_E) valueEnd++;
  else if (word != TRUE_WORD) return end;
  addValue(start, valueEnd);
  addSkeletonByte(LETTER_V);
  return valueEnd;
}

/** Finds the first byte that is not one of `0-9 + - . e E`. */
@inline
function numberEnd(start: i32, end: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const isDigit = i8x16.le_u(i8x16.sub(bytes, repeated(0x30)), repeated(9));
    const isDashOrDot = i8x16.le_u(i8x16.sub(bytes, repeated(DASH)), repeated(1));
    const isExponent = equalBytes(v128.or(bytes, repeated(0x20)), LETTER_E);
    const isPart = v128.or(v128.or(isDigit, isDashOrDot), v128.or(isExponent, equalBytes(bytes, 0x2b)));
    const others = i8x16.bitmask(isPart) ^ 0xffff;
    if (others != 0) return at + ctz(others);
  }
  return end;
}

/** An array with unbalanced braces is unusual, because they move the end of the enclosing object. */
function arrayEnd(start: i32, end: i32): i32 {
  let arrays = 0;
  let objects = 0;
  for (let at = start; at < end && objects >= 0; at++) {
    const byte = byteAt(at);
    if (byte == QUOTE) at = stringEnd(at + 1, end);
    else if (byte == OPEN_OBJECT) objects++;
    else if (byte == CLOSE_OBJECT) objects--;
    else if (byte == OPEN_ARRAY) arrays++;
    else if (byte == CLOSE_ARRAY && --arrays == 0) return objects == 0 ? at + 1 : end;
  }
  return end;
}

@inline
function skipSpaces(start: i32, end: i32): i32 {
  let at = start;
  // The mask has the bits of tab, newline, carriage return and space.
  while (byteAt(at) <= SPACE && at < end && ((<u64>0x100002600 >> byteAt(at)) & 1) != 0) at++;
  return at;
}

/** Finds the quote that ends a string. There is none if an escape is invalid. */
@inline
function stringEnd(start: i32, end: i32): i32 {
  stringFlags = 0;
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const mask = i8x16.bitmask(v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, BACKSLASH)));
    if (mask == 0) continue;
    const found = at + ctz(mask);
    return byteAt(found) == QUOTE ? found : escapedStringEnd(found, end);
  }
  return end;
}

function escapedStringEnd(start: i32, end: i32): i32 {
  stringFlags = HAS_ESCAPES;
  for (let at = start; at < end; ) {
    const bytes = v128.load(at);
    const backslashes = i8x16.bitmask(equalBytes(bytes, BACKSLASH));
    const quotes = i8x16.bitmask(equalBytes(bytes, QUOTE));
    const escaped = (backslashes << 1) & 0xffff;
    const closing = quotes & ~escaped;
    // JSON within JSON has little but escaped quotes, which need no loop.
    if ((escaped & ~quotes & (closing - 1) & ~closing) == 0) {
      if (closing != 0) return at + ctz(closing);
      at += 16 - (backslashes >> 15);
    } else {
      at += ctz(backslashes);
      const size = escapeSize(at);
      if (size == 0) return end;
      at += size;
    }
  }
  return end;
}

/** Returns 0 for an invalid escape. */
function escapeSize(at: i32): i32 {
  if (byteAt(at + 1) != LETTER_U) return unescapeByte(byteAt(at + 1)) == 0 ? 0 : 2;
  const unit = parseHex(at + 2);
  if (unit < 0) return 0;
  if ((unit & 0xf800) != 0xd800) return 6;
  const hasSecond = unit < 0xdc00 && byteAt(at + 6) == BACKSLASH && byteAt(at + 7) == LETTER_U;
  return hasSecond && parseHex(at + 8) >> 10 == 0xdc00 >> 10 ? 12 : 0;
}

function scanLogfmt(start: i32, end: i32, readsBareKeys: bool): bool {
  const firstPair = skeletonEnd;
  let isLoose = false;
  let at = start;
  // This spares the walk through a line of another format.
  if (findByte(start, end, EQUALS) >= end) {
    isLoose = true;
    at = end;
  }
  while (at < end) {
    if (byteAt(at) <= SPACE) {
      at++;
      continue;
    }
    const key = at;
    const equals = tokenEnd(key, end);
    at = equals;
    if (equals == end || byteAt(equals) <= SPACE) {
      if (readsBareKeys && skeletonEnd > firstPair) return false;
      isLoose = true;
      continue;
    }
    if (equals > key && byteAt(equals) == EQUALS) {
      const value = equals + 1;
      if (value < end && byteAt(value) == QUOTE) {
        const closing = stringEnd(value + 1, end);
        if (closing >= end) return false;
        addPair(key, equals, value + 1, closing | stringFlags);
        at = closing + 1;
        continue;
      }
      at = tokenEnd(value, end);
      if (at == end || byteAt(at) <= SPACE) {
        addPair(key, equals, value, at);
        continue;
      }
    }
    // After a syntax error, the parser resumes at the next space.
    isLoose = true;
    while (at < end && byteAt(at) > SPACE) at++;
  }
  if (isLoose) addSkeletonByte(SPACE);
  return true;
}

@inline
function addPair(key: i32, keyEnd: i32, start: i32, end: i32): void {
  addSkeletonText(key, keyEnd);
  addSkeletonByte(start == end ? QUOTE : EQUALS);
  if (start != end) addValue(start, end);
}

/** Finds the next whitespace, quote or equals sign, or returns `end`. */
@inline
function tokenEnd(start: i32, end: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const isSyntax = v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, EQUALS));
    const mask = i8x16.bitmask(v128.or(isSyntax, i8x16.le_u(bytes, repeated(SPACE))));
    if (mask != 0) return min(at + ctz(mask), end);
  }
  return end;
}

@inline
function findByte(start: i32, end: i32, byte: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const mask = i8x16.bitmask(equalBytes(v128.load(at), byte));
    if (mask != 0) return at + ctz(mask);
  }
  return end;
}

/** The bytes that the search for literals may still compare in this line. */
let comparisonBudget = 0;

function scanPattern(start: i32, end: i32, captures: i32): bool {
  const firstValue = valuesEnd;
  const prefixSize = load<i32>(ARGUMENT, 4);
  comparisonBudget = 8 * (end - start) + prefixSize;
  let at = start + prefixSize;
  if (start < end && at <= end && isLiteralAt(start, ARGUMENT + load<i32>(ARGUMENT), prefixSize)) {
    for (let step = ARGUMENT + 12; step <= ARGUMENT + 12 * captures; step += 12) {
      const size = load<i32>(step, 4);
      const found = size == 0 ? end : findLiteral(at, end, ARGUMENT + load<i32>(step), size);
      if (load<i32>(step, 8) != 0) addValue(at, found);
      if (found == end) break;
      at = found + size;
    }
  }
  addSkeletonByte((valuesEnd - firstValue) >> 3);
  return comparisonBudget >= 0;
}

/** Returns `end` if there is none. */
@inline
function findLiteral(start: i32, end: i32, literal: i32, size: i32): i32 {
  const first = v128.load8_splat(literal);
  const last = v128.load8_splat(literal + size - 1);
  for (let at = start; at + size <= end; at += 16) {
    const hits = v128.and(i8x16.eq(v128.load(at), first), i8x16.eq(v128.load(at + size - 1), last));
    for (let mask = i8x16.bitmask(hits); mask != 0; mask &= mask - 1) {
      const hit = at + ctz(mask);
      if (hit + size > end || comparisonBudget < 0) return end;
      if (size <= 2 || isLiteralAt(hit, literal, size)) return hit;
    }
  }
  return end;
}

@inline
function isLiteralAt(at: i32, literal: i32, size: i32): bool {
  let same = 0;
  while (same < size && byteAt(at + same) == byteAt(literal + same)) same++;
  comparisonBudget -= same;
  return same == size;
}
