// The kernel that finds the groups of a regular expression by backtracking. It runs the bytecode of
// core/lib/regex/bytecode.ts, which describes the instructions. A line is left undecided if it takes
// more steps than a multiple of its length, or if the match meets invalid UTF-8.
import { byteAt, repeated } from "./lines";
import { IRREGULAR, VALID } from "./members";
import { ARGUMENT, STACK, STACK_END, UNDECIDED } from "./window";
import { decodeRune, lineEnd, lineStart, sequenceSize, setCell, setOutcome } from "./window";

const MATCH = 0;
const BYTE = 1;
const RUNE = 2;
const SPLIT = 3;
const ASSERT = 4;
const SAVE = 5;
const GREEDY = 6;
const LAZY = 7;

/** The offsets of an instruction's operands. All offsets in the bytecode count from ARGUMENT. */
const NEXT = ARGUMENT + 4;
const OPERAND = ARGUMENT + 8;
const HINT_SET = ARGUMENT + 12;
/** A loop remembers the addresses from which it has been tried in the current line. */
const TRIED_FROM = ARGUMENT + 16;
const TRIED_THROUGH = ARGUMENT + 20;
const RANGE_COUNT = ARGUMENT + 16;
const RANGES = ARGUMENT + 20;

const BEGIN_LINE = 1;
const END_LINE = 2;
const BEGIN_TEXT = 4;
const END_TEXT = 8;
const WORD_BOUNDARY = 16;

/** The stack starts with the bounds of up to 64 groups. A frame has an instruction and two words. */
const FRAMES = STACK + 8 * 64;
const FRAME_BYTES = 12;
const STEPS_PER_BYTE = 8;
const STEPS_PER_LINE = 1024;

const NO_MATCH = 0;
const FOUND = 1;
const GAVE_UP = 2;
/** The results of `memberSize` that are not a size. */
const NOT_A_MEMBER = 0;
const INVALID = -1;

export function readRegexp(rows: i32, entry: i32, groups: i32): void {
  for (let row = 0; row < rows; row++) {
    const start = lineStart(row);
    // A group that does not take part in the match is empty.
    for (let slot = 0; slot < 2 * groups; slot++) store<i32>(slot << 2, start, STACK);
    const result = start > UNDECIDED ? match(entry, start, lineEnd(row), row) : GAVE_UP;
    const found = result == FOUND ? groups : 0;
    for (let group = 0; group < found; group++)
      setCell(group, row, load<i32>(group << 3, STACK), load<i32>(group << 3, STACK + 4));
    setOutcome(row, result == GAVE_UP ? IRREGULAR : VALID);
  }
}

function match(entry: i32, start: i32, end: i32, row: i32): i32 {
  let pc = entry;
  let at = start;
  let top = FRAMES;
  let steps = STEPS_PER_LINE + STEPS_PER_BYTE * (end - start);
  // The lines ascend, and this keeps apart the addresses of an empty line and its neighbours.
  const tag = row;
  while (--steps > 0 && top < STACK_END) {
    const operand = load<i32>(pc, OPERAND);
    let isAlive = true;
    switch (load<i32>(pc, ARGUMENT)) {
      case MATCH:
        return FOUND;
      case BYTE:
        isAlive = at < end && byteAt(at++) == operand;
        break;
      case RUNE: {
        const size = memberSize(operand, at, end);
        if (size == INVALID) return GAVE_UP;
        isAlive = size != NOT_A_MEMBER;
        at += size;
        break;
      }
      case SPLIT:
        top = push(top, pc, at, 0);
        break;
      case ASSERT:
        isAlive = holds(operand, start, at, end);
        break;
      case SAVE:
        top = push(top, pc, load<i32>(operand << 2, STACK), 0);
        store<i32>(operand << 2, at, STACK);
        break;
      case GREEDY: {
        isAlive = !wasTried(pc, at + tag);
        if (!isAlive) break;
        const from = at;
        for (at = skipAscii(operand, at, end); at < end && byteAt(at) >= 0x80; steps--) {
          const size = memberSize(operand, at, end);
          if (size == INVALID) return GAVE_UP;
          if (size == NOT_A_MEMBER) break;
          at = skipAscii(operand, at + size, end);
        }
        steps -= (at - from) >> 4;
        setTried(pc, from + tag, at + tag);
        if (at > from && load<i32>(pc, HINT_SET) != 0) top = push(top, pc, at, from);
        break;
      }
      case LAZY: {
        isAlive = !wasTried(pc, at + tag);
        if (!isAlive) break;
        const from = at;
        at = skipAscii(load<i32>(pc, HINT_SET), at, end);
        steps -= (at - from) >> 4;
        top = push(top, pc, at, from);
        break;
      }
      default:
        isAlive = false;
    }
    if (isAlive) {
      pc = load<i32>(pc, NEXT);
      continue;
    }
    // Resume the most recent alternative.
    for (;;) {
      if (top == FRAMES) return NO_MATCH;
      top -= FRAME_BYTES;
      pc = load<i32>(top);
      at = load<i32>(top, 4);
      const op = load<i32>(pc, ARGUMENT);
      if (op == SAVE) {
        store<i32>(load<i32>(pc, OPERAND) << 2, at, STACK);
        continue;
      }
      if (op == SPLIT) {
        pc = load<i32>(pc, OPERAND);
        break;
      }
      const from = load<i32>(top, 8);
      const tried = at;
      if (op == GREEDY) {
        at = findLastStart(load<i32>(pc, HINT_SET), from, at);
        steps -= (tried - at) >> 4;
        if (at < from) continue;
      } else {
        const size = memberSize(load<i32>(pc, OPERAND), at, end);
        if (size == INVALID) return GAVE_UP;
        if (size == NOT_A_MEMBER) {
          setTried(pc, from + tag, at + tag);
          continue;
        }
        at = skipAscii(load<i32>(pc, HINT_SET), at + size, end);
        steps -= (at - tried) >> 4;
      }
      top = push(top, pc, at, from);
      pc = load<i32>(pc, NEXT);
      break;
    }
  }
  return GAVE_UP;
}

@inline
function push(top: i32, pc: i32, first: i32, second: i32): i32 {
  store<i32>(top, pc);
  store<i32>(top, first, 4);
  store<i32>(top, second, 8);
  return top + FRAME_BYTES;
}

/** A loop that starts within an earlier run can reach only positions that have failed. */
@inline
function wasTried(pc: i32, position: i32): bool {
  return position >= load<i32>(pc, TRIED_FROM) && position <= load<i32>(pc, TRIED_THROUGH);
}

@inline
function setTried(pc: i32, from: i32, through: i32): void {
  store<i32>(pc, from, TRIED_FROM);
  store<i32>(pc, through, TRIED_THROUGH);
}

/** Returns the size of the character at an address if the set has it. */
@inline
function memberSize(set: i32, at: i32, end: i32): i32 {
  if (at >= end) return NOT_A_MEMBER;
  const byte = byteAt(at);
  if (byte < 0x80) return (<i32>load<u8>(set + (byte & 15), ARGUMENT) >> (byte >> 4)) & 1;
  return load<i32>(set, RANGE_COUNT) == 0 ? NOT_A_MEMBER : nonAsciiMemberSize(set, at, end);
}

function nonAsciiMemberSize(set: i32, at: i32, end: i32): i32 {
  const size = sequenceSize(at, end);
  if (size == 0) return INVALID;
  const rune = decodeRune(at, size);
  let low = 0;
  let high = load<i32>(set, RANGE_COUNT);
  while (low < high) {
    const middle = (low + high) >> 1;
    if (rune < load<i32>(set + 8 * middle, RANGES)) high = middle;
    else if (rune > load<i32>(set + 8 * middle, RANGES + 4)) low = middle + 1;
    else return size;
  }
  return NOT_A_MEMBER;
}

/** Returns a bit for each of the bytes that is not an ASCII member of the set. */
@inline
function findOthers(set: i32, bytes: v128): i32 {
  const nibble = repeated(15);
  const rows = i8x16.swizzle(v128.load(set, ARGUMENT), v128.and(bytes, nibble));
  // The bytecode starts with the bit of each high nibble.
  const bit = i8x16.swizzle(v128.load(ARGUMENT), v128.and(i16x8.shr_u(bytes, 4), nibble));
  return i8x16.bitmask(i8x16.eq(v128.and(rows, bit), repeated(0)));
}

@inline
function skipAscii(set: i32, start: i32, end: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const others = findOthers(set, v128.load(at));
    if (others != 0) return min(at + ctz(others), end);
  }
  return end;
}

/**
 * Finds the last character before `end` that is not ASCII or is in the set. Returns less than
 * `start` if there is none.
 */
@inline
function findLastStart(set: i32, start: i32, end: i32): i32 {
  for (let at = end; at > start; at -= 16) {
    const bytes = v128.load(at - 16);
    const leads = i8x16.bitmask(v128.and(bytes, i8x16.add(bytes, bytes)));
    const mask = (findOthers(set, bytes) ^ 0xffff) | leads;
    if (mask != 0) return at + 15 - clz(mask);
  }
  return start - 1;
}

function holds(condition: i32, start: i32, at: i32, end: i32): bool {
  if (condition == BEGIN_TEXT) return at == start;
  if (condition == END_TEXT) return at == end;
  if (condition == BEGIN_LINE) return at == start || byteAt(at - 1) == 0x0a;
  if (condition == END_LINE) return at == end || byteAt(at) == 0x0a;
  const isBoundary = (at > start && isWord(byteAt(at - 1))) != (at < end && isWord(byteAt(at)));
  return isBoundary == (condition == WORD_BOUNDARY);
}

@inline
function isWord(byte: i32): bool {
  return <u32>((byte | 0x20) - 0x61) < 26 || <u32>(byte - 0x30) < 10 || byte == 0x5f;
}
