/**
 * Searches bytes with the runtime's vectorised `Buffer.indexOf`, which is about ten times faster
 * than the portable implementation.
 */
import type { ByteSearch } from "../../../core/ports/byte-search.ts";

export const bunSearch: ByteSearch = {
  latin1: (bytes) => Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length),
  indexOf: (text, needle, from) => {
    // For an empty needle, Buffer.indexOf reports a match even if `from` is past the end.
    // ByteSearch must return -1 in that case.
    if (needle.length === 0) return from <= text.length ? from : -1;
    // Buffer's method accepts any byte array as `this`, so no wrapper is allocated per block.
    return Buffer.prototype.indexOf.call(text, needle, from);
  },
};
