/**
 * A substring search over bytes that works on every runtime. A typed array's `indexOf` is very
 * fast, so the search scans for the needle's rarest byte and compares the whole needle at each hit.
 */
import type { ByteSearch } from "../../ports/byte-search.ts";
import { findLinear, MAX_WASTED_COMPARISONS } from "./linear-search.ts";

export const portableSearch: ByteSearch = { indexOf };

function indexOf(text: Uint8Array, needle: Uint8Array, from: number): number {
  const size = needle.length;
  if (size === 0) return from <= text.length ? from : -1;
  const pivot = findRarestByte(needle);
  const byte = needle[pivot]!;
  const last = text.length - size + pivot;
  // Once partial matches have used up this budget, the search switches to the linear-time one.
  let budget = MAX_WASTED_COMPARISONS * (text.length - from);
  for (let offset = text.indexOf(byte, from + pivot); offset !== -1 && offset <= last; ) {
    const start = offset - pivot;
    const matched = matchedBytes(text, needle, start);
    if (matched === size) return start;
    budget -= matched;
    if (budget < 0) return findLinear(text, needle, { from: start, end: text.length });
    offset = text.indexOf(byte, offset + 1);
  }
  return -1;
}

/** Returns the length of the needle's prefix that matches at the offset. */
function matchedBytes(text: Uint8Array, needle: Uint8Array, offset: number): number {
  let index = 0;
  while (index < needle.length && text[offset + index] === needle[index]) index++;
  return index;
}

/** Bytes ordered from most to least frequent in log lines. Unlisted bytes count as the rarest. */
const BYTES_BY_FREQUENCY = 'e0ta1i2o3n5s4r/-6:"7.8l9=dcbhump, fg_yvTkwxSAECIjRqMz{}OPNDLGU[]()';
/** How rare each byte is in log lines, from 0 for the most frequent to 255. */
export const FREQUENCY_RANK = Uint8Array.from({ length: 256 }, (_, byte) => {
  const rank = BYTES_BY_FREQUENCY.indexOf(String.fromCharCode(byte));
  return rank < 0 ? 255 : rank;
});

function findRarestByte(needle: Uint8Array): number {
  let best = 0;
  for (let index = 1; index < needle.length; index++) {
    if (FREQUENCY_RANK[needle[index]!]! > FREQUENCY_RANK[needle[best]!]!) best = index;
  }
  return best;
}
