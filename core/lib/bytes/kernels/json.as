// The JSON scanner. It reports the members whose keys the caller wants, and finds the error with which
// the `json` stage would fail. An error within a nested value makes the line IRREGULAR, because the
// stage may or may not enter that value. A function that finds an address returns `end` or more if
// there is none.
import { REJECT, findIndex, findKey, keyAction, keySize, predictKey, startKeys } from "./keys";
import { expectsUnwantedKey, matchSuccessor, previous, setPrevious } from "./keys";
import { byteAt, equalBytes, repeated } from "./lines";
import { ARRAY, ENTERS_ARRAY, ENTERS_OBJECT, IRREGULAR, IS_IRREGULAR, NULL, OBJECT } from "./members";
import { SCALAR, STRING, VALID, addMember, dropMembersFrom, hasWantedMembers } from "./members";
import { membersEnd, stringEnd, stringFlags } from "./members";

/** Outcomes, in the order of JSON_OUTCOMES in core/logql/stages/json-scan.ts. */
const ARRAY_LINE = 1;
const STRING_LINE = 2;
const EMPTY_LINE = 3;
const OTHER_LINE = 4;
const OBJECT_ERROR = 5;
const ARRAY_ERROR = 6;
const MALFORMED = 7;
const STRING_ERROR = 8;
const TOKEN_ERROR = 9;
const ESCAPE_ERROR = 10;

const JSON_FORMAT = 0;
const MAX_DEPTH = 32;

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const DASH = 0x2d;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const LETTER_E = 0x65;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** `null`, `true` and `fals` as little-endian words. */
const NULL_WORD = 0x6c6c756e;
const TRUE_WORD = 0x65757274;
const FALSE_WORD = 0x736c6166;

let checksArrays = false;

/** Returns the outcome. Unless `checksAllArrays`, only the end of an unwanted array is looked for. */
@inline
export function scanJson(start: i32, end: i32, caller: i32, checksAllArrays: bool): i32 {
  if (start == end) return EMPTY_LINE;
  const first = byteAt(start);
  if (first == OPEN_OBJECT) {
    startKeys(JSON_FORMAT);
    checksArrays = checksAllArrays;
    return max(VALID, -scanContainer(start, end, caller, 1));
  }
  if (first == OPEN_ARRAY) return ARRAY_LINE;
  if (first == QUOTE) return STRING_LINE;
  const content = skipSpaces(start, end);
  return content < end && byteAt(content) == OPEN_OBJECT ? IRREGULAR : OTHER_LINE;
}

/** Returns the end of an object or array, or a negated outcome. In scope 0, no key is wanted. */
function scanContainer(start: i32, end: i32, scope: i32, depth: i32): i32 {
  const closing = byteAt(start) + 2;
  let at = skipSpaces(start + 1, end);
  if (at >= end) return -MALFORMED;
  for (let index = 0; byteAt(at) != closing; index++) {
    let key = 0;
    if (closing == CLOSE_OBJECT) {
      if (byteAt(at++) != QUOTE) return -OBJECT_ERROR;
      if (scope != 0) {
        if (expectsUnwantedKey()) at = skipUnwantedMembers(at, end, scope);
        key = predictKey(scope, at, end);
      }
      if (key != 0) at += keySize(key);
      else {
        const keyEnd = stringEnd(at, end);
        if (keyEnd >= end) return -MALFORMED;
        if ((stringFlags & IS_IRREGULAR) != 0) return -ESCAPE_ERROR;
        if (scope != 0) key = findKey(scope, at, keyEnd, QUOTE);
        at = keyEnd;
      }
      if (byteAt(++at) != COLON) {
        at = skipSpaces(at, end);
        if (byteAt(at) != COLON) return -MALFORMED;
      }
      at = skipSpaces(at + 1, end);
      if (at >= end) return -MALFORMED;
    } else if (scope != 0) key = findIndex(scope, index);
    at = scanValue(at, end, key, depth);
    if (at < 0 || (hasWantedMembers() && depth == 1)) return at;
    if (byteAt(at) != COMMA) {
      at = skipSpaces(at, end);
      // The stage reports its array error here, even in an object.
      if (at >= end) return -ARRAY_ERROR;
      if (byteAt(at) == closing) break;
      if (byteAt(at) != COMMA) return -OBJECT_ERROR;
    }
    at = skipSpaces(at + 1, end);
    if (at >= end) return -ARRAY_ERROR;
  }
  return at + 1;
}

/**
 * Advances from the text of one key to that of a later one, as long as the members are expected,
 * unwanted and plain. It calls nothing, so that its variables stay in registers.
 */
function skipUnwantedMembers(start: i32, end: i32, scope: i32): i32 {
  let key = previous;
  let at = start;
  while (true) {
    const next = matchSuccessor(key, scope, at, end);
    if (next == 0 || keyAction(next) != 0) break;
    let stop = at + keySize(next) + 1;
    if (<i32>load<u16>(stop) == (COLON | (QUOTE << 8))) {
      let mask = 0;
      for (stop += 2; stop < end; stop += 16) {
        const bytes = v128.load(stop);
        mask = i8x16.bitmask(v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, BACKSLASH)));
        if (mask != 0) break;
      }
      stop += ctz(mask);
      if (byteAt(stop++) != QUOTE) break;
    } else if (byteAt(stop) == COLON && <u32>(byteAt(stop + 1) - 0x30) < 10) stop = numberEnd(stop + 1, end);
    else break;
    if (stop + 2 >= end || <i32>load<u16>(stop) != (COMMA | (QUOTE << 8))) break;
    at = stop + 2;
    key = next;
  }
  setPrevious(key);
  return at;
}

/** Returns the end of the value, or a negated outcome. */
@inline
function scanValue(start: i32, end: i32, key: i32, depth: i32): i32 {
  const action = key == 0 ? 0 : keyAction(key);
  if (action == REJECT) return -IRREGULAR;
  const first = byteAt(start);
  if (first == QUOTE) {
    const closing = stringEnd(start + 1, end);
    if (closing >= end) return -STRING_ERROR;
    return addMember(action, STRING, start + 1, closing | stringFlags) ? closing + 1 : -IRREGULAR;
  }
  if ((first | 0x20) == OPEN_OBJECT) return scanNested(start, end, key, action, depth);
  const word = load<i32>(start);
  const isNumber = <u32>(first - 0x30) < 10 || first == DASH;
  let stop = start + 4;
  if (isNumber) stop = min(numberEnd(start, end), end);
  else if (word == FALSE_WORD && byteAt(stop) == LETTER_E) stop++;
  else if (word != TRUE_WORD && word != NULL_WORD) return -TOKEN_ERROR;
  if (stop > end || (stop < end && !endsToken(byteAt(stop)))) return isNumber ? -IRREGULAR : -TOKEN_ERROR;
  const isNull = word == NULL_WORD;
  return addMember(action, isNull ? NULL : SCALAR, start, isNull ? start : stop) ? stop : -IRREGULAR;
}

/** A container is reported before its members. */
@inline
function scanNested(start: i32, end: i32, key: i32, action: i32, depth: i32): i32 {
  const isArray = byteAt(start) == OPEN_ARRAY;
  const member = membersEnd;
  if (depth == MAX_DEPTH || !addMember(action, isArray ? ARRAY : OBJECT, start, 0)) return -IRREGULAR;
  const isReported = membersEnd != member;
  const scope = (action & (isArray ? ENTERS_ARRAY : ENTERS_OBJECT)) == 0 ? 0 : key;
  const stop =
    isArray && scope == 0 && !checksArrays
      ? skipContainer(start, end, depth > 1)
      : scanContainer(start, end, scope, depth + 1);
  if (stop >= 0) {
    if (isReported) store<i32>(member, stop, 8);
    return stop;
  }
  if (depth > 1 || skipContainer(start, end, false) >= 0) return -IRREGULAR;
  // The stage looks for the end of a container first, so it reads nothing of a truncated one.
  dropMembersFrom(member);
  return isArray ? -ARRAY_ERROR : -OBJECT_ERROR;
}

/**
 * Returns the end of a container, or -1. As in the stage, only brackets of its own kind count. Those
 * of the other kind must be balanced if it `isNested`, since they move the end of an enclosing one.
 */
function skipContainer(start: i32, end: i32, isNested: bool): i32 {
  const opening = byteAt(start);
  let own = 1;
  let others = 0;
  for (let at = start + 1; at < end; at++) {
    const byte = byteAt(at);
    if (byte == QUOTE) at = stringEnd(at + 1, end);
    else if (byte == opening + 2) {
      if (--own == 0) return others == 0 ? at + 1 : -1;
    } else if (byte == opening) own++;
    else if (isNested && (byte | 0x20) == OPEN_OBJECT) others++;
    else if (isNested && (byte | 0x20) == CLOSE_OBJECT && --others < 0) break;
  }
  return -1;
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

@inline
function endsToken(byte: i32): bool {
  return byte == COMMA || byte == CLOSE_OBJECT || byte == CLOSE_ARRAY || isSpace(byte);
}

@inline
function isSpace(byte: i32): bool {
  // The mask has the bits of tab, newline, carriage return and space.
  return byte <= SPACE && ((<u64>0x100002600 >> byte) & 1) != 0;
}

@inline
export function skipSpaces(start: i32, end: i32): i32 {
  let at = start;
  while (byteAt(at) <= SPACE && at < end && isSpace(byteAt(at))) at++;
  return at;
}
