/** A worker uses the platform's zlib if it supports zstd, and the portable codecs otherwise. */
import * as zlib from "node:zlib";
import { bunCodecs } from "../../adapters/runtime/bun/codecs.ts";
import { portableCodecs } from "../../core/lib/compress/codecs.ts";
import type { Codecs, EncodingName } from "../../core/ports/codecs.ts";

const hasZstd = typeof zlib.zstdDecompressSync === "function";
const baseCodecs = hasZstd ? bunCodecs : portableCodecs;

/** Cloudflare's zlib rejects a higher limit, since this is all the memory of a worker. */
const DECOMPRESSED_BYTES_MAX = 128 << 20;

export const codecs: Codecs = {
  ...baseCodecs,
  decompress: (encoding, bytes, options) => {
    const sizeMax = Math.min(options.sizeMax, DECOMPRESSED_BYTES_MAX);
    return baseCodecs.decompress(encoding, bytes, { ...options, sizeMax });
  },
};

/** Chunks use gzip because workerd's zstdCompressSync fails on outputs over 64 kB. */
export const ENCODING: EncodingName = "gzip";
