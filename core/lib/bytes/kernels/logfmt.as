// The logfmt scanner. It reports the pairs whose keys the caller wants: as a STRING, or as NULL if
// the value is empty.
import { KEYS_END, REJECT, findKey, keyAction, keySize, predictKey, startKeys } from "./keys";
import { expectsUnwantedKey, matchSuccessor, previous, setPrevious } from "./keys";
import { byteAt, equalBytes, repeated } from "./lines";
import { ID_SHIFT, IRREGULAR, IS_IRREGULAR, MAX_MEMBERS, MEMBER_BYTES, NULL, STRING } from "./members";
import { VALID, addMember, findByte, hasWantedMembers, membersEnd } from "./members";
import { stringEnd, stringFlags } from "./members";

/** The outcome for a line that may have more than well-formed pairs. */
const LOOSE = 1;
const LOGFMT_FORMAT = 1;
/** How often a line's bare words may be compared with its keys, for each of its bytes. */
const COMPARISONS_PER_BYTE = 16;

/** Parallel to the line's members: the start and end of the key, and its `hashLetters` or 0. */
const MEMBER_KEYS = KEYS_END;
export const SCANNERS_END = MEMBER_KEYS + MEMBER_BYTES * MAX_MEMBERS + 1024;

const ESC = 0x1b;
const SPACE = 0x20;
const QUOTE = 0x22;
const EQUALS = 0x3d;

/**
 * Returns the outcome. With `readsBareKeys`, a value is irregular if its key comes again without one,
 * since that empties the label where the last value wins.
 */
export function scanLogfmt(start: i32, end: i32, caller: i32, readsBareKeys: bool): i32 {
  // This spares the walk through a line of another format.
  if (findByte(start, end, EQUALS) >= end) return LOOSE;
  startKeys(LOGFMT_FORMAT);
  const firstMember = membersEnd;
  let budget = COMPARISONS_PER_BYTE * MEMBER_BYTES * (end - start);
  let outcome = VALID;
  for (let at = start; at < end && !hasWantedMembers(); ) {
    if (byteAt(at) <= SPACE) {
      at++;
      continue;
    }
    if (expectsUnwantedKey()) at = skipUnwantedPairs(at, end, caller);
    const keyStart = at;
    let key = predictKey(caller, at, end);
    const keyEnd = key == 0 ? tokenEnd(at, end) : at + keySize(key);
    at = keyEnd;
    if (at == end || byteAt(at) <= SPACE) {
      outcome = LOOSE;
      if (!readsBareKeys || membersEnd == firstMember) continue;
      budget -= membersEnd - firstMember;
      if (budget < 0 || !flagRepeatedKey(keyStart, keyEnd, caller, firstMember)) return IRREGULAR;
      continue;
    }
    let value = keyEnd + 1;
    let valueEnd = 0;
    if (keyEnd > keyStart && byteAt(keyEnd) == EQUALS) {
      if (value < end && byteAt(value) == QUOTE) {
        value++;
        at = stringEnd(value, end);
        if (at >= end) return LOOSE;
        valueEnd = at++ | stringFlags;
        if ((valueEnd & IS_IRREGULAR) != 0) outcome = LOOSE;
      } else {
        at = tokenEnd(value, end);
        // A search reads such a line without its colour codes, which only the stage can do.
        if (at == value && at < end && byteAt(at) == ESC) return IRREGULAR;
        if (at == end || byteAt(at) <= SPACE) valueEnd = at;
      }
    }
    if (valueEnd == 0) {
      // After a syntax error, the parser resumes at the next space.
      outcome = LOOSE;
      at = wordEnd(at, end);
      continue;
    }
    if (key == 0) key = findKey(caller, keyStart, keyEnd, EQUALS);
    const offset = membersEnd - firstMember;
    store<i32>(offset, keyStart, MEMBER_KEYS);
    store<i64>(offset, <i64>keyEnd, MEMBER_KEYS + 4);
    const action = keyAction(key);
    const type = value == valueEnd ? NULL : STRING;
    if (action == REJECT || !addMember(action, type, value, valueEnd)) return IRREGULAR;
  }
  return outcome;
}

/**
 * Advances from one word to a later one, as long as the pairs are expected, unwanted and unquoted. It
 * calls nothing, so that its variables stay in registers.
 */
function skipUnwantedPairs(start: i32, end: i32, caller: i32): i32 {
  let key = previous;
  let at = start;
  while (true) {
    const next = matchSuccessor(key, caller, at, end);
    if (next == 0 || keyAction(next) != 0) break;
    const stop = tokenEnd(at + keySize(next) + 1, end);
    if (stop + 1 >= end || byteAt(stop) != SPACE || byteAt(stop + 1) <= SPACE) break;
    at = stop + 1;
    key = next;
  }
  setPrevious(key);
  return at;
}

/**
 * Flags the members that have the name of a bare word. Most words never repeat, so only a likely one
 * enters the cache of keys. Returns false if the caller rejects that.
 */
function flagRepeatedKey(start: i32, end: i32, caller: i32, firstMember: i32): bool {
  const hash = hashLetters(start, end);
  for (let member = firstMember; member < membersEnd; member += MEMBER_BYTES) {
    const key = MEMBER_KEYS + member - firstMember;
    if (load<i32>(key, 8) == 0) store<i32>(key, hashLetters(load<i32>(key), load<i32>(key, 4)), 8);
    if (load<i32>(key, 8) != hash) continue;
    const action = keyAction(findKey(caller, start, end, EQUALS));
    if (action == REJECT) return false;
    if (action != 0 && action >> ID_SHIFT == load<i32>(member) >> ID_SHIFT)
      store<i32>(member, load<i32>(member, 8) | IS_IRREGULAR, 8);
  }
  return true;
}

/** Hashes the ASCII letters and digits, which are all that a label name keeps of a key. Never 0. */
function hashLetters(start: i32, end: i32): i32 {
  let hash = 0;
  for (let at = start; at < end; at++) {
    const byte = byteAt(at);
    if (<u32>((byte | 0x20) - 0x61) < 26 || <u32>(byte - 0x30) < 10) hash = 31 * hash + byte;
  }
  return (hash << 1) | 1;
}

/** Finds the next whitespace, quote or equals sign, or returns `end`. */
@inline
function tokenEnd(start: i32, end: i32): i32 {
  for (let at = start; at < end; at += 32) {
    const mask = findSyntax(v128.load(at)) | (findSyntax(v128.load(at, 16)) << 16);
    if (mask != 0) return min(at + ctz(mask), end);
  }
  return end;
}

@inline
function findSyntax(bytes: v128): i32 {
  const isSyntax = v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, EQUALS));
  return i8x16.bitmask(v128.or(isSyntax, i8x16.le_u(bytes, repeated(SPACE))));
}

@inline
function wordEnd(start: i32, end: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const mask = i8x16.bitmask(i8x16.le_u(v128.load(at), repeated(SPACE)));
    if (mask != 0) return at + ctz(mask);
  }
  return end;
}
