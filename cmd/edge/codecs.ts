/** The compression codecs of the serverless worker. */
import { bunCodecs } from "../../adapters/runtime/bun/codecs.ts";
import type { Codecs, EncodingName } from "../../core/ports/codecs.ts";

/** Cloudflare's zlib rejects an output limit above 128 MiB, which is a worker's total memory. */
const MAX_DECOMPRESSED_BYTES = 128 << 20;

export const codecs: Codecs = {
  ...bunCodecs,
  decompress: (encoding, bytes, options) => {
    const maxBytes = Math.min(options.maxBytes, MAX_DECOMPRESSED_BYTES);
    return bunCodecs.decompress(encoding, bytes, { ...options, maxBytes });
  },
};

/**
 * The encoding of new chunks. It is gzip because zstdCompressSync in Cloudflare's runtime fails on
 * outputs over 64 kB.
 */
export const CHUNK_ENCODING: EncodingName = "gzip";
