/**
 * First sets: the characters that can come next at a point in a pattern, with all non-ASCII
 * characters counted as one. Branches with disjoint sets are decided by one character of lookahead.
 */
import type { Ranges } from "./ranges.ts";

export interface FirstSet {
  /** One bit per ASCII character. */
  readonly ascii: bigint;
  /** Whether any other character may be next. */
  readonly other: boolean;
}

export const EMPTY_FIRST_SET: FirstSet = { ascii: 0n, other: false };

export function firstSetFromRanges(ranges: Ranges): FirstSet {
  let ascii = 0n;
  let other = false;
  for (let index = 0; index < ranges.length; index += 2) {
    const low = ranges[index]!;
    const high = ranges[index + 1]!;
    if (high >= 128) other = true;
    if (low < 128) {
      const size = BigInt(Math.min(high, 127) - low + 1);
      ascii |= ((1n << size) - 1n) << BigInt(low);
    }
  }
  return { ascii, other };
}

export function union(a: FirstSet, b: FirstSet): FirstSet {
  return { ascii: a.ascii | b.ascii, other: a.other || b.other };
}

export function intersects(a: FirstSet, b: FirstSet): boolean {
  return (a.ascii & b.ascii) !== 0n || (a.other && b.other);
}
