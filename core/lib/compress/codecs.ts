/**
 * Compresses and decompresses data in each encoding that a Loki chunk may have. `portableCodecs`
 * works on every runtime. The Bun and Node adapters use `createCodecs` to combine `BUILTIN_CODECS`
 * with their faster native codecs.
 */
import { Corrupt, Unavailable } from "../../model/errors.ts";
import {
  type Codecs,
  ENCODINGS,
  type Encoding,
  type EncodingName,
  type StreamingCompressor,
} from "../../ports/codecs.ts";
import { createStreamingGzip, deflate, inflate } from "./deflate.ts";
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
  decompress(
    bytes: Uint8Array,
    maxBytes: number,
    sizeHint?: number,
  ): Uint8Array | Promise<Uint8Array>;
}

/** The codecs that core implements itself on every runtime. */
export const BUILTIN_CODECS = {
  none: { compress: (bytes) => bytes, decompress: checkSize },
  snappy: { compress: snappyFrame, decompress: snappyUnframe },
  // The arguments 4 to 7 are LZ4's codes for the maximum block size.
  "lz4-64k": lz4(4),
  "lz4-256k": lz4(5),
  "lz4-1M": lz4(6),
  lz4: lz4(7),
} satisfies Partial<Record<EncodingName, Codec>>;

/** Needs only web streams. Gzip and deflate are asynchronous, and zstd can only be decoded. */
export const portableCodecs: Codecs = createCodecs(
  {
    ...BUILTIN_CODECS,
    gzip: webStream("gzip"),
    flate: webStream("deflate-raw"),
    zstd: {
      compress: () => {
        throw new Unavailable("zstd is written by the runtime's codec");
      },
      decompress: zstdDecode,
    },
  },
  createStreamingGzip,
);

/** Builds the Codecs port from a complete table and a streaming gzip compressor. */
export function createCodecs(
  table: Readonly<Record<EncodingName, Codec>>,
  gzip: () => StreamingCompressor,
): Codecs {
  const byNumber: Codec[] = [];
  for (const [name, codec] of Object.entries(table)) {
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
    gzip,
  };
}

function lz4(blockId: Lz4BlockId): Codec {
  return { compress: (bytes) => lz4EncodeFrame(bytes, blockId), decompress: lz4DecodeFrames };
}

function webStream(format: "gzip" | "deflate-raw"): Codec {
  return {
    compress: (bytes) => deflate(format, bytes),
    decompress: (bytes, maxSize) => inflate(format, bytes, maxSize),
  };
}

function checkSize(bytes: Uint8Array, maxSize: number): Uint8Array {
  if (bytes.length > maxSize) throw new Corrupt(`${bytes.length} bytes stored, limit ${maxSize}`);
  return bytes;
}
