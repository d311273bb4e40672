/** Byte search by the runtime's vectorised `Buffer.indexOf`: ten times the portable scan on a block. */
import type { ByteSearch } from "../../../core/ports/byte-search.ts";

export const bunSearch: ByteSearch = {
  latin1: (bytes) => Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length),
  indexOf: (text, needle, from) => {
    // Buffer finds an empty needle at its end however far `from` is; here it is found at `from` or not.
    if (needle.length === 0) return from <= text.length ? from : -1;
    // Buffer's method accepts any byte array as `this`, so no wrapper is allocated per block.
    return Buffer.prototype.indexOf.call(text, needle, from);
  },
};
