/**
 * Compresses and decompresses data in each encoding that a Loki chunk may have. Only zstd
 * depends on the runtime.
 */
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { type Codecs, ENCODINGS, type Encoding, type EncodingName } from "../../ports/codecs.ts";
import { createGzipStream, GZIP, RAW_DEFLATE } from "./deflate.ts";
import { type Lz4BlockId, lz4DecodeFrames, lz4EncodeFrame } from "./lz4.ts";
import { snappyFrame, snappyUnframe } from "./snappy-frame.ts";
import { zstdDecode } from "./zstd.ts";

/**
 * The codec of one encoding. It follows the `Codecs` contract on errors, limits and empty input.
 */
export interface Codec {
  /** `hard` requests a higher, slower compression level. */
  compress(bytes: Uint8Array, hard: boolean): Uint8Array | Promise<Uint8Array>;
  /**
   * The input is never empty. `maxBytes` limits the output size in bytes, and `sizeHint` estimates
   * it.
   */
  decompress(bytes: Uint8Array, maxBytes: number, sizeHint?: number): Uint8Array;
}

const BUILTIN_CODECS = {
  none: { compress: (bytes) => bytes, decompress: checkSize },
  gzip: GZIP,
  flate: RAW_DEFLATE,
  snappy: { compress: snappyFrame, decompress: snappyUnframe },
  // The arguments 4 to 7 are LZ4's codes for the maximum block size.
  "lz4-64k": lz4(4),
  "lz4-256k": lz4(5),
  "lz4-1M": lz4(6),
  lz4: lz4(7),
} satisfies Record<Exclude<EncodingName, "zstd">, Codec>;

/** These work on every runtime, but can only decode zstd. */
export const portableCodecs: Codecs = createCodecs({
  compress: () => {
    throw new Unavailable("zstd is written by the runtime's codec");
  },
  decompress: zstdDecode,
});

export function createCodecs(zstd: Codec): Codecs {
  const byNumber: Codec[] = [];
  for (const [name, codec] of Object.entries({ ...BUILTIN_CODECS, zstd })) {
    byNumber[ENCODINGS[name as EncodingName]] = codec;
  }
  const find = (encoding: Encoding): Codec => {
    const codec = byNumber[encoding];
    if (codec === undefined) throw new Corrupt(`chunk encoding ${encoding} is not known`);
    return codec;
  };
  return {
    compress: (encoding, bytes, { hard = false } = {}) => find(encoding).compress(bytes, hard),
    decompress: (encoding, bytes, { maxBytes, sizeHint }) => {
      const codec = find(encoding);
      // Some encodings write empty input as no bytes, which their decoders do not accept.
      return bytes.length === 0 ? bytes : codec.decompress(bytes, maxBytes, sizeHint);
    },
    gzip: createGzipStream,
  };
}

function lz4(blockId: Lz4BlockId): Codec {
  return { compress: (bytes) => lz4EncodeFrame(bytes, blockId), decompress: lz4DecodeFrames };
}

function checkSize(bytes: Uint8Array, maxSize: number): Uint8Array {
  if (bytes.length > maxSize) throw new Corrupt(`${bytes.length} bytes stored, limit ${maxSize}`);
  return bytes;
}
