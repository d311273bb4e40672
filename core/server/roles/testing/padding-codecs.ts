/** The codecs of the simulations, which are cheap and never wait for a thread. */

import { concatBytes } from "../../../lib/compress/concat.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";

/**
 * Fake codecs that only add padding, so that the test can search stored bytes for a line's text.
 * Strong compression adds less padding, so that recompressing a chunk shrinks it.
 */
export const CODECS: Codecs = {
  compress: (encoding, bytes, options) =>
    encoding === ENCODINGS.none ? bytes : padded(bytes, options?.hard ? 1 : 64),
  decompress: (encoding, bytes) => (encoding === ENCODINGS.none ? bytes : bytes.slice(bytes[0])),
  gzip: () => {
    const pieces: Uint8Array[] = [];
    return {
      write: async (piece) => void pieces.push(piece.slice()),
      finish: async () =>
        padded(
          concatBytes(
            pieces,
            pieces.reduce((sum, { length }) => sum + length, 0),
          ),
          1,
        ),
    };
  },
};

/** Prepends `padding` bytes. The first holds their count, so that `decompress` can skip them. */
function padded(bytes: Uint8Array, padding: number): Uint8Array {
  const result = new Uint8Array(padding + bytes.length);
  result[0] = padding;
  result.set(bytes, padding);
  return result;
}
