/** Codecs of a worker: the platform's own zlib where that has zstd, else what core brings along. */
import * as zlib from "node:zlib";
import { bunCodecs } from "../../adapters/runtime/bun/codecs.ts";
import { portableCodecs } from "../../core/lib/compress/codecs.ts";
import type { Codecs, EncodingName } from "../../core/ports/codecs.ts";

const hasZstd = typeof zlib.zstdDecompressSync === "function";
const all = hasZstd ? bunCodecs : portableCodecs;

/** Cloudflare's zlib refuses to be allowed more, which is all the memory that there is. */
const UNPACKED_MAX = 128 << 20;

export const codecs: Codecs = {
  ...all,
  decompress: (encoding, bytes, options) => {
    const sizeMax = Math.min(options.sizeMax, UNPACKED_MAX);
    return all.decompress(encoding, bytes, { ...options, sizeMax });
  },
};

/** Of chunks: workerd's zstdCompressSync ends with "Unexpected end of file" where more than 64 kB come out. */
export const ENCODING: EncodingName = "gzip";
