/**
 * Substring search within a single line. It uses a naive scan, and switches to a linear-time
 * algorithm after too many partial matches. Whole blocks are searched with `searchBytes` instead.
 */
import { findLinear, MAX_WASTED_COMPARISONS } from "../../lib/bytes/linear-search.ts";

/** Offset of the first `needle` in [from, end), or -1. An empty needle is found at `from`. */
export function findBytes(text: Uint8Array, needle: Uint8Array, from: number, end: number): number {
  const size = needle.length;
  if (size === 0) return from;
  const first = needle[0]!;
  const last = end - size;
  let mismatchBudget = MAX_WASTED_COMPARISONS * (end - from);
  for (let offset = from; offset <= last; offset++) {
    if (text[offset] !== first) continue;
    let matched = 1;
    while (matched < size && text[offset + matched] === needle[matched]) matched++;
    if (matched === size) return offset;
    mismatchBudget -= matched;
    if (mismatchBudget < 0) return findLinear(text, needle, { from: offset, end });
  }
  return -1;
}

/** Whether `needle` occurs at `offset`. The caller must check the bounds. */
export function matchesAt(text: Uint8Array, needle: Uint8Array, offset: number): boolean {
  for (let index = 0; index < needle.length; index++) {
    if (text[offset + index] !== needle[index]) return false;
  }
  return true;
}

/** A lookup table that lowercases ASCII letters and leaves other bytes unchanged. */
export const ASCII_LOWERCASE = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte,
);

/** Like `findBytes`, ignoring ASCII case. The needle must be lower case. */
export function findBytesIgnoringCase(
  text: Uint8Array,
  needle: Uint8Array,
  from: number,
  end: number,
): number {
  const size = needle.length;
  if (size === 0) return from;
  const first = needle[0]!;
  const last = end - size;
  let mismatchBudget = MAX_WASTED_COMPARISONS * (end - from);
  for (let offset = from; offset <= last; offset++) {
    if (ASCII_LOWERCASE[text[offset]!] !== first) continue;
    let matched = 1;
    while (matched < size && ASCII_LOWERCASE[text[offset + matched]!] === needle[matched])
      matched++;
    if (matched === size) return offset;
    mismatchBudget -= matched;
    if (mismatchBudget < 0)
      return findLinear(text, needle, { from: offset, end, fold: ASCII_LOWERCASE });
  }
  return -1;
}
