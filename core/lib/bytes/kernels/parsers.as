// Kernels that parse each line of the window into an outcome and cells: one range for each column.
import { scanJson, skipSpaces } from "./json";
import { byteAt } from "./lines";
import { scanLogfmt } from "./logfmt";
import { ARRAY, ID_SHIFT, IRREGULAR, IS_IRREGULAR, MAX_MEMBERS, MEMBER_BYTES, VALID } from "./members";
import { findEscapes, membersEnd, startMembers } from "./members";
import { ABSENT, ARGUMENT, MAX_COLUMNS, STACK, UNDECIDED } from "./window";
import { cellAddress, lineEnd, lineStart, setCell, setOutcome } from "./window";

/** The options of `readFields`, which core/lib/bytes/extract-kernel.ts describes. */
const IS_LOGFMT = 1;
const SKIPS_INDENT = 2;
const CHECKS_ARRAYS = 4;
const KEEPS_LAST = 8;
const KEEPS_NO_REPEAT = 16;

/** The low bits of a key's ID are its column. Unless `wanted` is 0, so many values end a line. */
export function readFields(rows: i32, caller: i32, options: i32, wanted: i32): void {
  for (let row = 0; row < rows; row++) {
    const start = lineStart(row);
    let outcome = IRREGULAR;
    for (let limit = wanted; start > UNDECIDED; limit = 0) {
      const end = lineEnd(row);
      startMembers(STACK, limit == 0 ? MAX_MEMBERS + 1 : limit);
      if (options & IS_LOGFMT) outcome = scanLogfmt(start, end, caller, (options & KEEPS_LAST) != 0);
      else {
        const first = options & SKIPS_INDENT ? skipSpaces(start, end) : start;
        outcome = scanJson(first, end, caller, (options & CHECKS_ARRAYS) != 0);
      }
      // A repeated key may have ended the scan before a wanted one.
      if (outcome == IRREGULAR || !fillCells(row, options) || limit == 0) break;
    }
    setOutcome(row, outcome);
  }
}

/** Returns whether a column had several values. */
@inline
function fillCells(row: i32, options: i32): bool {
  let hasRepeat = false;
  for (let member = STACK; member < membersEnd; member += MEMBER_BYTES) {
    const column = (load<i32>(member) >> ID_SHIFT) & (MAX_COLUMNS - 1);
    const start = load<i32>(member, 4);
    let end = load<i32>(member, 8);
    if (load<i32>(cellAddress(column, row)) != ABSENT) {
      hasRepeat = true;
      if (options & KEEPS_NO_REPEAT) end |= IS_IRREGULAR;
      else if (!(options & KEEPS_LAST)) continue;
    }
    // As the value of a path, an array is unescaped and an object is not.
    if (byteAt(member) == ARRAY) end |= findEscapes(start, load<i32>(member, 8));
    setCell(column, row, end & IS_IRREGULAR ? UNDECIDED : start, end);
  }
  return hasRepeat;
}

/**
 * The argument has three words for the leading literal and for the one after each capture: its
 * offset in the argument, its size, and whether the capture has a name.
 */
export function readPattern(rows: i32, captures: i32): void {
  for (let row = 0; row < rows; row++) {
    const start = lineStart(row);
    setOutcome(row, start > UNDECIDED && scanPattern(row, start, lineEnd(row), captures) ? VALID : IRREGULAR);
  }
}

/** The bytes that the search for literals may still compare in this line. */
let comparisonBudget = 0;

function scanPattern(row: i32, start: i32, end: i32, captures: i32): bool {
  let column = 0;
  const prefixSize = load<i32>(ARGUMENT, 4);
  comparisonBudget = 8 * (end - start) + prefixSize;
  let at = start + prefixSize;
  if (start < end && at <= end && isLiteralAt(start, ARGUMENT + load<i32>(ARGUMENT), prefixSize)) {
    for (let step = ARGUMENT + 12; step <= ARGUMENT + 12 * captures; step += 12) {
      const size = load<i32>(step, 4);
      const found = size == 0 ? end : findLiteral(at, end, ARGUMENT + load<i32>(step), size);
      if (load<i32>(step, 8) != 0) setCell(column++, row, at, found);
      if (found == end) break;
      at = found + size;
    }
  }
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
