// Kernels that tokenize log lines for index segments. core/storage/segment/line-kernel.ts calls them
// and describes their output. It copies a window of text to TEXT, and the addresses at which its
// lines (rows) start and end to BOUNDS.
//
// Bytes are first classified into bitmaps, with one bit for each address, so that the end of a run
// of letters or digits is found without a loop over its bytes. A function that finds an address
// returns `end` if there is none.
import { scanJson } from "./json";
import { hashText, isSameText } from "./keys";
import { byteAt } from "./lines";
import { SCANNERS_END, scanLogfmt } from "./logfmt";
import { MAX_MEMBERS, membersEnd, startMembers } from "./members";

export const MAX_ROWS = 1024;
export const MAX_TEXT_BYTES = 1 << 16;
export const TEXT = SCANNERS_END;
/** Loads may run a little past the text. */
const TEXT_END = TEXT + MAX_TEXT_BYTES + 128;
export const BOUNDS = TEXT_END;

/** The bitmaps. The caller fills those that a kernel needs with `classify`. */
const BITMAP_BYTES = TEXT_END / 8;
export const TOKEN_BITS = BOUNDS + 8 * MAX_ROWS;
export const LETTER_BITS = TOKEN_BITS + BITMAP_BYTES;
export const NON_HEX_BITS = LETTER_BITS + BITMAP_BYTES;
export const DIGIT_BITS = NON_HEX_BITS + BITMAP_BYTES;
export const EQUALS_BITS = DIGIT_BITS + BITMAP_BYTES;
export const SPECIAL_BITS = EQUALS_BITS + BITMAP_BYTES;
/** A 64-bit load from a bitmap has at least this many valid bits once it is shifted. */
const BITS_PER_LOAD = 56;

/** A window produces less than four 32-bit words for each of its bytes. */
export const OUTPUT = SPECIAL_BITS + BITMAP_BYTES;

/** The string cache: a table with the latest entry for each hash, and the entries. */
const SLOT_BITS = 14;
const SLOTS = OUTPUT + 16 * MAX_TEXT_BYTES;
/** The permanent entry that stands for the hex marker. */
export const HEX_ENTRY = SLOTS + (4 << SLOT_BITS);
const ENTRIES = HEX_ENTRY + 4;
/** Past this size the cache is cleared. The memory has room for the entries of one more window. */
const MAX_ENTRIES_BYTES = 256 << 10;
/** An entry starts with the caller's ID. These are the offsets of its other members. */
const ENTRY_SIZE = 4;
const ENTRY_TEXT = 8;
const UNRESOLVED = -1;

const SPACE = 0x20;
const DASH = 0x2d;
const ZERO = 0x30;
const EQUALS = 0x3d;

let outputEnd = OUTPUT;
let entriesEnd = ENTRIES;
/** Whether the current row has the hex marker, which is output only once. */
let hasHexMarker = false;

/**
 * Marks the bytes of a set in a bitmap. The set is 17 bytes at `byteSet`. Bit h of its byte l stands
 * for the ASCII code `16 * h + l`, and its last byte is 0xff if all other bytes belong to it too.
 */
export function classify(byteSet: i32, bitmap: i32, end: i32): void {
  const rowsByLowNibble = v128.load(byteSet);
  const nonAscii = v128.load8_splat(byteSet + 16);
  const bitByHighNibble = i8x16(1, 2, 4, 8, 16, 32, 64, -128, 0, 0, 0, 0, 0, 0, 0, 0);
  const nibble = i8x16.splat(15);
  for (let address = TEXT; address < end; address += 16) {
    const bytes = v128.load(address);
    const rows = i8x16.swizzle(rowsByLowNibble, v128.and(bytes, nibble));
    const bit = i8x16.swizzle(bitByHighNibble, v128.and(i16x8.shr_u(bytes, 4), nibble));
    const isAsciiMember = i8x16.eq(v128.and(rows, bit), bit);
    // Only the top bit of each lane counts, and that of `bytes` is set for non-ASCII bytes.
    const isMember = v128.bitselect(nonAscii, isAsciiMember, bytes);
    store<u16>(bitmap + (address >> 3), i8x16.bitmask(isMember));
  }
}

/** Outputs three lists for each row: its terms, its JSON fields and its logfmt fields. */
export function tokenizeRows(rows: i32, jsonCaller: i32, logfmtCaller: i32): void {
  if (entriesEnd - ENTRIES > MAX_ENTRIES_BYTES) clearCache();
  outputEnd = OUTPUT;
  for (let row = 0; row < rows; row++) {
    const start = load<i32>(8 * row, BOUNDS);
    const end = load<i32>(8 * row, BOUNDS + 4);
    const terms = beginList();
    outputTerms(start, end);
    endList(terms, i32(nextSet(SPECIAL_BITS, start, end) < end));
    const json = beginMembers();
    endMembers(json, scanJson(start, end, jsonCaller, false));
    const logfmt = beginMembers();
    endMembers(logfmt, scanLogfmt(start, end, logfmtCaller, true));
  }
}

/** Outputs the list of each row's ID keys, like `findRowKeysPortably` in id-keys.ts. */
export function hashIds(rows: i32, gram: i32, stride: i32): void {
  outputEnd = OUTPUT;
  for (let row = 0; row < rows; row++) {
    const end = load<i32>(8 * row, BOUNDS + 4);
    const keys = beginList();
    let start = nextLongToken(load<i32>(8 * row, BOUNDS), end);
    while (start < end) {
      const tokenEnd = nextClear(TOKEN_BITS, start, end);
      if (nextSet(DIGIT_BITS, start, tokenEnd) < tokenEnd) {
        for (let address = start + stride - 1; address + gram <= tokenEnd; address += stride)
          output(hashGram(address, gram));
      }
      start = nextLongToken(tokenEnd, end);
    }
    endList(keys, 0);
  }
}

/** Finds the next run of eight token bytes. Shorter tokens have no key in any scheme. */
@inline
function nextLongToken(start: i32, end: i32): i32 {
  for (let address = start; address < end; address += BITS_PER_LOAD - 8) {
    let bits = load<u64>(address >> 3, TOKEN_BITS) >> (address & 7);
    bits &= bits >> 1;
    bits &= bits >> 2;
    bits &= bits >> 4;
    if (bits != 0) return min(address + <i32>ctz(bits), end);
  }
  return end;
}

/** This and `mix` are the stored hash functions of hash.ts. */
@inline
function hashGram(start: i32, size: i32): i32 {
  const first = load<i32>(start) | 0x20202020;
  const last = load<i32>(start + size - 4) | 0x20202020;
  return mix(mix(mix(mix(size, first), 0), last), 0);
}

@inline
function mix(hash: i32, word: i32): i32 {
  const product = (hash ^ word) * <i32>0x9e3779b1;
  return product ^ (product >>> 15);
}

// Terms, by the rules of `findTerms` in terms.ts and `addTerm` in term-index-builder.ts.

function outputTerms(lineStart: i32, lineEnd: i32): void {
  hasHexMarker = false;
  let position = lineStart;
  while (position < lineEnd) {
    // Runs without a non-hex letter are skipped together, since they yield only the hex marker.
    const letter = nextSet(NON_HEX_BITS, position, lineEnd);
    let start = letter < lineEnd ? tokenStart(position, letter) : lineEnd;
    outputHexMarkerIfAnyLetter(position, start);
    if (start == lineEnd) return;
    position = nextClear(TOKEN_BITS, letter, lineEnd);
    let equals = nextSet(EQUALS_BITS, start, position);
    while (equals < position) {
      let key = equals;
      while (key > start && byteAt(key - 1) != SPACE && byteAt(key - 1) != EQUALS) key--;
      if (key > start && byteAt(key - 1) == SPACE) {
        outputTerm(start, equals, lineStart, lineEnd);
        start = key;
      }
      equals = nextSet(EQUALS_BITS, equals + 1, position);
    }
    outputTerm(start, position, lineStart, lineEnd);
  }
}

function outputTerm(start: i32, end: i32, lineStart: i32, lineEnd: i32): void {
  if (nextSet(NON_HEX_BITS, start, end) == end) {
    outputHexMarkerIfAnyLetter(start, end);
    return;
  }
  const keptStart = start > lineStart ? skipHexWord(start, 1) : start;
  const keptEnd = end < lineEnd ? skipHexWord(end - 1, -1) + 1 : end;
  if (!hasHexMarker && keptEnd - keptStart < end - start) outputHexMarker();
  output(findEntry(keptStart, keptEnd - keptStart) >> 2);
}

@inline
function outputHexMarkerIfAnyLetter(start: i32, end: i32): void {
  if (!hasHexMarker && nextSet(LETTER_BITS, start, end) < end) outputHexMarker();
}

@inline
function outputHexMarker(): void {
  hasHexMarker = true;
  output(HEX_ENTRY >> 2);
}

@inline
function skipHexWord(edge: i32, step: i32): i32 {
  let address = edge;
  while (isHexLetter(byteAt(address))) address += step;
  if (address == edge || isSet(LETTER_BITS, address)) return edge;
  const neighbor = byteAt(edge - step);
  return isDigit(neighbor) || neighbor == DASH ? address : edge;
}

// The string cache.

export function clearCache(): void {
  memory.fill(SLOTS, 0, 4 << SLOT_BITS);
  entriesEnd = ENTRIES;
}

/** Returns the address of an entry for the text. After a collision, a text gets another entry. */
function findEntry(start: i32, size: i32): i32 {
  const slot = SLOTS + 4 * <i32>(hashText(start, size, 0) >> (64 - SLOT_BITS));
  const cached = load<i32>(slot);
  const isCandidate = cached != 0 && load<i32>(cached, ENTRY_SIZE) == size;
  if (isCandidate && isSameText(cached + ENTRY_TEXT, start, size)) return cached;
  const entry = entriesEnd;
  store<i32>(entry, UNRESOLVED);
  store<i32>(entry, size, ENTRY_SIZE);
  copyVectors(entry + ENTRY_TEXT, start, size);
  entriesEnd += ENTRY_TEXT + ((size + 3) & ~3);
  store<i32>(slot, entry);
  return entry;
}

/** May write up to 15 bytes too many. */
@inline
function copyVectors(target: i32, source: i32, size: i32): void {
  for (let offset = 0; offset < size; offset += 16)
    v128.store(target + offset, v128.load(source + offset));
}

// The output. Addresses of lists and entries are written as indexes of 32-bit words.

@inline
function output(word: i32): void {
  store<i32>(outputEnd, word);
  outputEnd += 4;
}

/** Leaves room for the header of a list, and returns its address. */
@inline
function beginList(): i32 {
  outputEnd += 8;
  return outputEnd - 8;
}

@inline
function endList(list: i32, tag: i32): void {
  store<i32>(list, outputEnd >> 2);
  store<i32>(list, tag, 4);
}

@inline
function beginMembers(): i32 {
  const list = beginList();
  startMembers(outputEnd, MAX_MEMBERS + 1);
  return list;
}

@inline
function endMembers(list: i32, outcome: i32): void {
  outputEnd = membersEnd;
  endList(list, outcome);
}

// Bitmaps and bytes.

@inline
function nextSet(bitmap: i32, start: i32, end: i32): i32 {
  for (let address = start; address < end; address += BITS_PER_LOAD) {
    const bits = load<u64>(bitmap + (address >> 3)) >> (address & 7);
    if (bits != 0) return min(address + <i32>ctz(bits), end);
  }
  return end;
}

@inline
function nextClear(bitmap: i32, start: i32, end: i32): i32 {
  for (let address = start; address < end; address += BITS_PER_LOAD) {
    const bits = ~load<u64>(bitmap + (address >> 3)) >> (address & 7);
    if (bits != 0) return min(address + <i32>ctz(bits), end);
  }
  return end;
}

/** Returns the start of the run of token bytes that contains `inside`, but at least `limit`. */
@inline
function tokenStart(limit: i32, inside: i32): i32 {
  for (let address = inside; address >= limit; address -= BITS_PER_LOAD) {
    // The shift makes the bit of `address` the highest.
    const bits = ~load<u64>((address >> 3) - 7, TOKEN_BITS) << (7 - (address & 7));
    if (bits != 0) return max(address - <i32>clz(bits) + 1, limit);
  }
  return limit;
}

@inline
function isSet(bitmap: i32, address: i32): bool {
  return ((byteAt(bitmap + (address >> 3)) >> (address & 7)) & 1) != 0;
}

@inline
function isDigit(byte: i32): bool {
  return <u32>(byte - ZERO) < 10;
}

@inline
function isHexLetter(byte: i32): bool {
  return <u32>((byte | 0x20) - 0x61) < 6;
}
