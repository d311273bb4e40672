/**
 * Represents sets of code points as flat arrays of inclusive ranges. For example, [0x30, 0x39,
 * 0x41, 0x5a] is `[0-9A-Z]`.
 */

/** Alternating low and high bounds. Unless stated otherwise, the ranges are sorted and merged. */
export type Ranges = number[];

export const MAX_RUNE = 0x10ffff;

/** Sorts the ranges and joins those that overlap or touch. */
export function cleanRanges(ranges: Ranges): Ranges {
  const pairs: [number, number][] = [];
  for (let index = 0; index < ranges.length; index += 2) {
    pairs.push([ranges[index]!, ranges[index + 1]!]);
  }
  pairs.sort((a, b) => a[0] - b[0] || b[1] - a[1]);
  const out: Ranges = [];
  for (const [low, high] of pairs) {
    const last = out.length - 1;
    if (last > 0 && low <= out[last]! + 1) out[last] = Math.max(out[last]!, high);
    else out.push(low, high);
  }
  return out;
}

/** Returns the complement of sorted, merged ranges. */
export function negateRanges(ranges: Ranges): Ranges {
  const out: Ranges = [];
  let next = 0;
  for (let index = 0; index < ranges.length; index += 2) {
    if (ranges[index]! > next) out.push(next, ranges[index]! - 1);
    next = ranges[index + 1]! + 1;
  }
  if (next <= MAX_RUNE) out.push(next, MAX_RUNE);
  return out;
}

/** Whether any range contains the code point. The ranges need not be sorted. */
export function hasRune(ranges: Ranges, rune: number): boolean {
  for (let index = 0; index < ranges.length; index += 2) {
    if (rune >= ranges[index]! && rune <= ranges[index + 1]!) return true;
  }
  return false;
}

/** Appends in a loop, because spreading a large array would exceed the limit on call arguments. */
export function appendRanges(ranges: Ranges, added: readonly number[]): void {
  for (const bound of added) ranges.push(bound);
}
