/** Substring search over bytes, with the vectorised `Buffer.indexOf` that every runtime has. */
import { Buffer } from "node:buffer";
import { findLinear } from "./linear-search.ts";

/** On Node, the search for a longer needle can take quadratic time. */
const MAX_NATIVE_NEEDLE_BYTES = 250;

/** Offset of the first `needle` at or after `from`, or -1. An empty needle is found at `from`. */
export function searchBytes(text: Uint8Array, needle: Uint8Array, from: number): number {
  // For an empty needle, Buffer.indexOf reports a match even if `from` is past the end.
  if (needle.length === 0) return from <= text.length ? from : -1;
  if (needle.length > MAX_NATIVE_NEEDLE_BYTES)
    return findLinear(text, needle, { from, end: text.length });
  // Buffer's methods accept any byte array as `this`, so no wrapper is allocated per block.
  return Buffer.prototype.indexOf.call(text, needle, from);
}

/** Decodes each byte as the character with that code. */
export function decodeLatin1(bytes: Uint8Array): string {
  return Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length);
}

/** Bytes ordered from most to least frequent in log lines. Unlisted bytes count as the rarest. */
const BYTES_BY_FREQUENCY = 'e0ta1i2o3n5s4r/-6:"7.8l9=dcbhump, fg_yvTkwxSAECIjRqMz{}OPNDLGU[]()';
/** How rare each byte is in log lines, from 0 for the most frequent to 255. */
export const FREQUENCY_RANK = Uint8Array.from({ length: 256 }, (_, byte) => {
  const rank = BYTES_BY_FREQUENCY.indexOf(String.fromCharCode(byte));
  return rank < 0 ? 255 : rank;
});
