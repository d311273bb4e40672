// Finds the level keyword of pushed lines, as `detectLevelFast` does in
// core/ingest/distributor/line-level.ts, which also encodes the argument:
//
//   48 bytes   for each of a name's first three letters, the names (as bits) by its low four bits
//   256 bytes  the flags of each byte
//   16 bytes   for each name: its length, its level's code, whether it is a keyword, and its letters
import { ARGUMENT, byteAt, equalBytes, repeated, rowEnd, rowStart, setResult } from "./lines";

const FLAGS = ARGUMENT + 48;
const NAMES = FLAGS + 256;
const LEFT_DELIMITER = 1;
const RIGHT_DELIMITER = 2;
const BEFORE_VALUE = 4;
const WORD_CHAR = 16;
const UNDECIDED: i64 = -1;

/** Produces the code of each line's level, or 0 if it names none. */
export function keywordLevel(count: i32, shift: i32): void {
  for (let row = 0; row < count; row++)
    setResult(row, findLevel(rowStart(row) + shift, rowEnd(row) + shift));
}

@inline
export function findLevel(start: i32, end: i32): i64 {
  let keyword = 0;
  let value = 0;
  for (let block = start; block + 1 < end; block += 16) {
    for (let mask = findCandidates(block); mask != 0; mask &= mask - 1) {
      const at = block + ctz(mask);
      if (at + 1 >= end) break;
      // A Unicode escape could spell a level name.
      if (byteAt(at) == 0x5c && byteAt(at + 1) == 0x75) return UNDECIDED;
      const before = at == start ? LEFT_DELIMITER : flagsAt(at - 1);
      const name = before & LEFT_DELIMITER ? matchName(at, end) : 0;
      if (name == 0) continue;
      if (at > start && byteAt(at - 1) >= 128) return UNDECIDED;
      const after = at + byteAt(name);
      const code = byteAt(name + 1);
      const isDelimited = after == end || (flagsAt(after) & RIGHT_DELIMITER) != 0;
      if (keyword == 0 && byteAt(name + 2) != 0 && isDelimited) keyword = code;
      if ((before & BEFORE_VALUE) == 0) continue;
      if (value != 0 && value != code) return UNDECIDED;
      value = code;
    }
  }
  return value == 0 || value == keyword ? keyword : UNDECIDED;
}

/** Returns a bit for each of 16 positions at which a name or a Unicode escape may begin. */
@inline
function findCandidates(at: i32): i32 {
  const first = v128.load(at);
  const second = v128.load(at + 1);
  let names = v128.and(namesByLetter(first, 0), namesByLetter(second, 16));
  names = v128.and(names, namesByLetter(v128.load(at + 2), 32));
  const isLetter = i8x16.gt_s(first, repeated(0x40));
  const isName = v128.andnot(isLetter, equalBytes(names, 0));
  return i8x16.bitmask(v128.or(isName, v128.and(equalBytes(first, 0x5c), equalBytes(second, 0x75))));
}

@inline
function namesByLetter(bytes: v128, table: i32): v128 {
  return i8x16.swizzle(v128.load(ARGUMENT + table), v128.and(bytes, repeated(15)));
}

/** Returns the entry of the name that matches the whole word at `at` in any case, or 0. */
function matchName(at: i32, end: i32): i32 {
  const word = v128.or(v128.load(at), repeated(0x20));
  for (let name = NAMES; byteAt(name) != 0; name += 16) {
    const size = byteAt(name);
    if (ctz(~i8x16.bitmask(i8x16.eq(word, v128.load(name + 3)))) < size) continue;
    const after = at + size;
    if (after == end || (after < end && (flagsAt(after) & WORD_CHAR) == 0)) return name;
  }
  return 0;
}

@inline
function flagsAt(at: i32): i32 {
  return byteAt(FLAGS + byteAt(at));
}
