// Turns a protobuf push into the rows of the write-ahead log (core/storage/wal/entries.ts) in one
// pass, which also checks the limits and adds the levels. core/ingest/codec/push-kernel.ts calls it.
//
// The kernel never changes or rejects a line. It gives up on a push that needs either, or that has an
// unusual layout, and the general decoder then starts over.
import { findLevel } from "./levels";
import { byteAt, equalBytes, repeated, STARTS } from "./lines";
export { ARGUMENT } from "./lines";

/** Returns the code of the level in a stream's labels, NO_LEVEL, or GIVE_UP. */
@external("env", "beginStream")
declare function beginStream(labelsStart: i32, labelsEnd: i32): i32;
/** Returns the code of a row's level, or GIVE_UP. The first `pairs` of CANDIDATES may state it. */
@external("env", "askLevel")
declare function askLevel(lineStart: i32, lineEnd: i32, pairs: i32): i32;

const GIVE_UP = -1;
const NO_LEVEL = -2;
/** The values of `mode`. With ASK_LEVELS, the kernel does not look for keywords itself. */
const OMIT_LEVELS = 0;
const GIVEN_LEVELS = 1;
const ASK_LEVELS = 3;

const MESSAGE_MAX = 4 << 20;
export const ROWS_MAX = 1 << 15;
const STREAMS_MAX = 1 << 13;
/** With the level, the number of pairs still takes one byte. */
const PAIRS_MAX = 126;
export const NAMES_MAX = 63;
const COLUMN = 4 * (ROWS_MAX + 1);

/** For each code, 32 bytes with the size and the text of a level. The first eight never change. */
export const VALUES = STARTS;
/** The metadata names that may state a level: the size and up to 15 bytes of each, then a size of 0. */
export const NAMES = VALUES + 32 * 256;
/** Four offsets for each pair with such a name: the start and end of its name and of its value. */
export const CANDIDATES = NAMES + 16 * (NAMES_MAX + 1);
/** Three numbers for each stream: the start and end of its field, and the end of its rows. */
export const STREAMS = CANDIDATES + 16 * PAIRS_MAX;
/** The code of each row's level. With GIVEN_LEVELS, the caller fills it. */
export const LEVELS = STREAMS + 12 * STREAMS_MAX;
const TIMES = LEVELS + ROWS_MAX;
const LINE_STARTS = TIMES + 8 * ROWS_MAX;
const LINE_ENDS = LINE_STARTS + COLUMN;
/** These four hold running totals, which begin with 0. core/model/block.ts describes them. */
const OFFSETS = LINE_ENDS + COLUMN;
const PAIR_STARTS = OFFSETS + COLUMN;
const CHUNK_BYTES = PAIR_STARTS + COLUMN;
const SENT_BYTES = CHUNK_BYTES + COLUMN;
/** The size of the rows, the size with their columns, and whether a stream's times fail to increase. */
export const SUMMARY = SENT_BYTES + COLUMN;
export const MESSAGE = (SUMMARY + 12 + 15) & ~15;
/** The rows, and then their columns. A row takes at most 96 bytes more than its entry. */
export const OUTPUT = MESSAGE + MESSAGE_MAX + 64;

/** What a pair adds to the size of a chunk, as in core/storage/wal/runs.ts. */
const PAIR_BYTES = 8;
const MIN_DISTINCT_VALUE_BYTES = 16;

let cursor = 0;
let output = 0;
let rows = 0;
let mode = 0;
let oldest: i64 = 0;
let newest: i64 = 0;
let maxLineBytes = 0;
let maxPairs = 0;
let maxMetadataBytes = 0;
let maxInspectedBytes = 0;

export function setLimits(from: i64, to: i64, lineBytes: i32, pairs: i32, metadataBytes: i32): void {
  oldest = from;
  newest = to;
  maxLineBytes = lineBytes;
  maxPairs = min(pairs, PAIRS_MAX);
  maxMetadataBytes = metadataBytes;
}

/** Returns the number of rows, or GIVE_UP. */
export function encode(size: i32, levelMode: i32, inspectedBytes: i32): i32 {
  const end = MESSAGE + size;
  cursor = MESSAGE;
  output = OUTPUT;
  rows = 0;
  mode = levelMode;
  maxInspectedBytes = inspectedBytes;
  store<i32>(SUMMARY + 8, 0);
  for (let stream = STREAMS; cursor < end; ) {
    const start = cursor;
    // Loki names the format of the original push in a second field, which nothing here reads.
    if (byteAt(cursor) == 0x12) {
      cursor = enter(0x12, end);
      if (cursor < 0) return GIVE_UP;
      continue;
    }
    const streamEnd = enter(0x0a, end);
    if (streamEnd < 0 || stream == LEVELS || !encodeStream(streamEnd)) return GIVE_UP;
    store<i32>(stream, start - MESSAGE);
    store<i32>(stream, streamEnd - MESSAGE, 4);
    store<i32>(stream, rows, 8);
    stream += 12;
  }
  store<i32>(SUMMARY, output - OUTPUT);
  output = (output + 7) & ~7;
  put(TIMES, 8 * rows);
  for (let column = LINE_STARTS; column < SUMMARY; column += COLUMN) put(column, 4 * (rows + 1));
  put(LEVELS, rows);
  store<i32>(SUMMARY + 4, output - OUTPUT);
  return rows;
}

function encodeStream(end: i32): bool {
  const labelsEnd = enter(0x0a, end);
  if (labelsEnd < 0) return false;
  const level = beginStream(cursor - MESSAGE, labelsEnd - MESSAGE);
  if (level == GIVE_UP) return false;
  const first = rows;
  for (cursor = labelsEnd; cursor < end && byteAt(cursor) == 0x12; rows++) {
    const entryEnd = enter(0x12, end);
    if (entryEnd < 0 || rows == ROWS_MAX || !encodeEntry(entryEnd, level)) return false;
    const time = TIMES + 8 * rows;
    if (rows > first && load<i64>(time) <= load<i64>(time - 8)) store<i32>(SUMMARY + 8, 1);
  }
  // The stream's hash follows from its labels.
  if (cursor < end && byteAt(cursor) == 0x18) {
    const last = min(cursor + 10, end - 1);
    do cursor++;
    while (cursor < last && byteAt(cursor) >= 0x80);
    if (byteAt(cursor++) >= 0x80) return false;
  }
  return cursor == end && rows > first;
}

function encodeEntry(end: i32, streamLevel: i32): bool {
  const timeEnd = enter(0x0a, end);
  if (timeEnd < 0) return false;
  const seconds = readNumber(0x08, timeEnd);
  const nanos = readNumber(0x10, timeEnd);
  if (cursor != timeEnd || <u64>seconds > 9_000_000_000 || <u64>nanos >= 1_000_000_000) return false;
  const time = seconds * 1_000_000_000 + nanos;
  const lineEnd = cursor < end && byteAt(cursor) == 0x12 ? enter(0x12, end) : cursor;
  const lineStart = cursor;
  const lineBytes = lineEnd - lineStart;
  if (lineEnd < 0 || lineBytes > maxLineBytes || time < oldest || time > newest) return false;

  const row = 4 * rows;
  store<i64>(2 * row, time, TIMES);
  putVarint(time << 1);
  putText(lineStart, lineBytes);
  store<i32>(row, output - lineBytes - OUTPUT, LINE_STARTS);
  store<i32>(row, output - OUTPUT, LINE_ENDS);
  const countAddress = output++;
  let sentPairs = 0;
  let sentBytes = 0;
  let pairs = 0;
  let chunkBytes = lineBytes;
  let candidates = 0;
  let level = NO_LEVEL;
  for (cursor = lineEnd; cursor < end; ) {
    const pairEnd = enter(0x1a, end);
    const nameEnd = pairEnd < 0 ? GIVE_UP : enter(0x0a, pairEnd);
    const name = cursor;
    if (nameEnd < 0 || !isPlainName(name, nameEnd)) return false;
    cursor = nameEnd;
    if (cursor < pairEnd && enter(0x12, pairEnd) != pairEnd) return false;
    const value = cursor;
    const valueBytes = pairEnd - value;
    cursor = pairEnd;
    // Queries treat an empty value as absent.
    if (valueBytes == 0) continue;
    if (++sentPairs > maxPairs || !isAscii(value, pairEnd)) return false;
    sentBytes += nameEnd - name + valueBytes;
    const known = mode == OMIT_LEVELS ? 0 : findName(name, nameEnd - name);
    if (known != 0) {
      if (known == NAMES && candidates == 0) level = findFixedLevel(value, valueBytes);
      const candidate = CANDIDATES + 16 * candidates++;
      v128.store(candidate, i32x4.sub(i32x4(name, nameEnd, value, pairEnd), i32x4.splat(MESSAGE)));
      // The first name is `detected_level`, which is added again below.
      if (known == NAMES) continue;
    }
    putText(name, nameEnd - name);
    putText(value, valueBytes);
    pairs++;
    chunkBytes += measurePair(valueBytes);
  }
  if (sentBytes > maxMetadataBytes) return false;

  if (mode != OMIT_LEVELS) {
    if (mode == GIVEN_LEVELS) level = byteAt(LEVELS + rows);
    else if (candidates == 0) level = streamLevel;
    if (level < 0 && candidates == 0 && mode != ASK_LEVELS)
      level = <i32>findLevel(lineStart, lineStart + min(lineBytes, maxInspectedBytes));
    if (level < 0) level = askLevel(lineStart - MESSAGE, lineEnd - MESSAGE, candidates);
    if (level < 0) return false;
    store<u8>(rows, level, LEVELS);
    const value = VALUES + 32 * level;
    putText(NAMES + 1, byteAt(NAMES));
    putText(value + 1, byteAt(value));
    pairs++;
    chunkBytes += measurePair(byteAt(value));
  }
  store<u8>(countAddress, pairs);
  store<i32>(row + 4, output - OUTPUT, OFFSETS);
  addToTotal(PAIR_STARTS + row, pairs);
  addToTotal(CHUNK_BYTES + row, chunkBytes);
  addToTotal(SENT_BYTES + row, sentBytes);
  return true;
}

@inline
function addToTotal(address: i32, amount: i32): void {
  store<i32>(address, load<i32>(address) + amount, 4);
}

@inline
function measurePair(valueBytes: i32): i32 {
  return PAIR_BYTES + (valueBytes < MIN_DISTINCT_VALUE_BYTES ? 0 : valueBytes);
}

/** Moves to the content of a field with this tag, and returns its end. Returns -1 for anything else. */
function enter(tag: i32, end: i32): i32 {
  if (cursor >= end || byteAt(cursor) != tag) return GIVE_UP;
  const size = readNumber(tag, end);
  return size < 0 || size > <i64>(end - cursor) ? GIVE_UP : cursor + <i32>size;
}

/** Reads a varint of up to five bytes after this tag. Returns 0 for another tag, and -1 if it is invalid. */
@inline
function readNumber(tag: i32, end: i32): i64 {
  if (cursor >= end || byteAt(cursor) != tag) return 0;
  let at = cursor + 1;
  let value: i64 = 0;
  for (let shift: i64 = 0; shift < 35 && at < end; shift += 7) {
    const byte = byteAt(at++);
    value |= <i64>(byte & 0x7f) << shift;
    if (byte >= 0x80) continue;
    cursor = at;
    return value;
  }
  return -1;
}

/** Whether `metadataName` keeps the name: it has letters, digits but for the first, and single underscores. */
function isPlainName(start: i32, end: i32): bool {
  if (start == end || end - start > 256 || <u32>(byteAt(start) - 0x30) < 10) return false;
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const isLetter = i8x16.lt_u(i8x16.sub(v128.or(bytes, repeated(0x20)), repeated(0x61)), repeated(26));
    const isDigit = i8x16.lt_u(i8x16.sub(bytes, repeated(0x30)), repeated(10));
    // The byte before a name is its size, which at worst makes the kernel give up.
    const isSingle = v128.andnot(equalBytes(bytes, 0x5f), equalBytes(v128.load(at - 1), 0x5f));
    const valid = ctz(~i8x16.bitmask(v128.or(v128.or(isLetter, isDigit), isSingle)));
    if (valid < min(16, end - at)) return false;
  }
  return true;
}

/** Other text may be invalid UTF-8, which the general decoder replaces. */
function isAscii(start: i32, end: i32): bool {
  for (let at = start; at < end; at += 16)
    if (ctz(i8x16.bitmask(v128.load(at))) < min(16, end - at)) return false;
  return true;
}

/** Returns the entry of NAMES that has this size and the same first 15 bytes, or 0. */
function findName(start: i32, size: i32): i32 {
  for (let name = NAMES; byteAt(name) != 0; name += 16) if (matches(name, start, size)) return name;
  return 0;
}

function findFixedLevel(start: i32, size: i32): i32 {
  for (let code = 0; code < 8; code++) if (matches(VALUES + 32 * code, start, size)) return code;
  return NO_LEVEL;
}

@inline
function matches(entry: i32, start: i32, size: i32): bool {
  if (byteAt(entry) != min(size, 255)) return false;
  return ctz(~i8x16.bitmask(i8x16.eq(v128.load(entry + 1), v128.load(start)))) >= min(size, 15);
}

@inline
function putVarint(value: u64): void {
  let at = output;
  for (; value >= 0x80; value >>= 7) store<u8>(at++, <u8>(value | 0x80));
  store<u8>(at, <u8>value);
  output = at + 1;
}

function putText(start: i32, size: i32): void {
  putVarint(<u64>size);
  put(start, size);
}

/** It may write 15 bytes too many, which whatever comes next overwrites. */
@inline
function put(start: i32, size: i32): void {
  const target = output;
  for (let done = 0; done < size; done += 16) v128.store(target + done, v128.load(start + done));
  output = target + size;
}

/**
 * Computes `hashRows` of core/storage/segment/digests.ts for the rows at OUTPUT, whose times follow at
 * `timesOffset`. The hashes replace those times.
 */
export function hashRows(count: i32, timesOffset: i32): void {
  cursor = OUTPUT;
  for (let hash = OUTPUT + timesOffset; count > 0; count--, hash += 8) {
    while (byteAt(cursor++) >= 0x80);
    const line = cursor;
    const lineBytes = takeSize();
    cursor += lineBytes;
    let low = load<u32>(hash);
    let high = load<u32>(hash, 4);
    for (let pairs = byteAt(cursor++); pairs > 0; pairs--) {
      const pair = mixText(mixText(0x1_0000_0001));
      low += <u32>pair;
      high += <u32>(pair >> 32);
    }
    const end = cursor;
    cursor = line;
    store<u64>(hash, mixText((<u64>high << 32) | low));
    cursor = end;
  }
}

@inline
function takeSize(): i32 {
  let size = 0;
  for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
    byte = byteAt(cursor++);
    size |= (byte & 0x7f) << shift;
  }
  return size;
}

/** Mixes the text at the cursor into a hash, and passes it. */
function mixText(hash: u64): u64 {
  const size = takeSize();
  const end = cursor + size;
  let first = <u32>hash * 0x85ebca77;
  let second = <u32>(hash >> 32);
  let word = <u32>size;
  for (let at = cursor; ; at += 4) {
    first = (first ^ word) * 0x9e3779b1;
    first ^= first >> 15;
    second = (second ^ first) * 0x85ebca77;
    second ^= second >> 13;
    if (at >= end) break;
    word = load<u32>(at);
    if (at + 4 > end) word &= (1 << (8 * (end - at))) - 1;
  }
  for (let round = 0; round < 2; round++) {
    first = (first ^ second) * 0xc2b2ae3d;
    first ^= first >> 16;
    second = (second ^ first) * 0x27d4eb2f;
    second ^= second >> 15;
  }
  cursor = end;
  return (<u64>second << 32) | first;
}
