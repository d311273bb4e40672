/**
 * Codecs with the runtime's own zlib and zstd, synchronous: a block is small, and what a thread
 * pool costs to reach is more than what it would save. `node:zlib` is what Bun, Node and Deno share
 * (Bun's own gzip calls were measured and are no faster), so this serves all three.
 */

import { promisify } from "node:util";
import * as zlib from "node:zlib";
import { BUILTIN_CODECS, type Codec, createCodecs } from "../../../core/lib/compress/codecs.ts";
import { concatBytes } from "../../../core/lib/compress/concat.ts";
import { withLokiHeader } from "../../../core/lib/compress/deflate.ts";
import { readZstdFrames, type ZstdFrame, zstdDecode } from "../../../core/lib/compress/zstd.ts";
import { Corrupt, TooLarge, Unavailable } from "../../../core/model/errors.ts";
import {
  type Codecs,
  ENCODINGS,
  type Encoding,
  type StreamingCompressor,
} from "../../../core/ports/codecs.ts";

const IS_BUN = "Bun" in globalThis;
/** Node before 22.15 has none: it reads by core's decoder. */
const HAS_ZSTD = typeof zlib.zstdDecompressSync === "function";

/** Of the benchmark's blocks Loki's level, 3, makes 1.2 % less and takes over a third longer. */
const LEVEL = 1;
/** Blocks of chunks lose 12 % by it at 30 MB/s; level 19 takes 17 % at 2 MB/s. */
const LEVEL_HARD = 12;
const ZSTD = zstdParams(LEVEL);
const ZSTD_HARD = zstdParams(LEVEL_HARD);

function zstdParams(level: number): Record<number, number> {
  return {
    [zlib.constants.ZSTD_c_compressionLevel]: level,
    [zlib.constants.ZSTD_c_checksumFlag]: 1,
  };
}

export const bunCodecs: Codecs = createCodecs(
  {
    ...BUILTIN_CODECS,
    gzip: {
      compress: (bytes) => withLokiHeader(plain(zlib.gzipSync(bytes))),
      decompress: (bytes, sizeMax, sizeHint) =>
        gunzip(bytes, sizeMax, sizeHint, sizeToldBy(bytes, sizeMax)),
    },
    flate: {
      compress: (bytes) => plain(zlib.deflateRawSync(bytes)),
      decompress: decompressor("flate", zlib.inflateRawSync),
    },
    zstd: {
      compress: (bytes, hard) => {
        if (bytes.length === 0) return bytes;
        if (!HAS_ZSTD)
          throw new Unavailable("this runtime writes no zstd: it takes Bun, Deno or Node 22.15");
        return plain(zlib.zstdCompressSync(bytes, { params: hard ? ZSTD_HARD : ZSTD }));
      },
      decompress: (bytes, sizeMax, sizeHint) => {
        if (!HAS_ZSTD) return zstdDecode(bytes, sizeMax);
        // Bun gives what there is of a frame that is cut short, without an error.
        const frames = readZstdFrames(bytes, sizeMax);
        const isSized = IS_BUN && frames.length === 1 && isBlock(frames[0]!);
        return isSized ? unzstdSized(bytes) : unzstd(bytes, sizeMax, sizeHint);
      },
    },
  },
  gzipPieces,
);

const gunzip = decompressor("gzip", zlib.gunzipSync);
const unzstd = decompressor("zstd", zlib.zstdDecompressSync);

/** Whether a frame says its size, and that is a block's: the decoder then takes so much and no more. */
function isBlock({ start, declared = 0 }: ZstdFrame): boolean {
  return start === 0 && declared > 0 && declared <= 4 << 20;
}

/** In one call, a third quicker than a stream, into a buffer of just that size, which its reader may release. */
function unzstdSized(bytes: Uint8Array): Uint8Array {
  try {
    return plain(Bun.zstdDecompressSync(bytes));
  } catch (cause) {
    throw new Corrupt(`zstd data of ${bytes.length} bytes is damaged`, { cause });
  }
}

/** The same bytes as `compressBeside`, on this thread. Bun's own call saves setting up a stream. */
export function compressBlock(encoding: Encoding, bytes: Uint8Array): Uint8Array | undefined {
  if (!IS_BUN || encoding !== ENCODINGS.zstd || bytes.length === 0) return undefined;
  return plain(Bun.zstdCompressSync(bytes, { level: LEVEL }));
}

/**
 * Compresses a block of a chunk on one of the runtime's own threads, which need neither a copy of it nor an engine of
 * their own. Undefined for an encoding that the runtime has not. The bytes must stay as they are meanwhile. Bun's frames
 * have no checksum: the chunk has one of each block.
 */
export function compressBeside(
  encoding: Encoding,
  bytes: Uint8Array,
): Promise<Uint8Array> | undefined {
  switch (encoding) {
    case ENCODINGS.zstd:
      if (!HAS_ZSTD) return undefined;
      if (IS_BUN) return Bun.zstdCompress(bytes, { level: LEVEL }).then(plain);
      return promisify(zlib.zstdCompress)(bytes, { params: ZSTD }).then(plain);
    case ENCODINGS.gzip:
      return promisify(zlib.gzip)(bytes).then(plain).then(withLokiHeader);
    case ENCODINGS.flate:
      return promisify(zlib.deflateRaw)(bytes).then(plain);
    default:
      return undefined;
  }
}

/** Not synchronous either: files are large, and other work goes on meanwhile. */
function gzipPieces(): StreamingCompressor {
  const gzip = zlib.createGzip({ chunkSize: 64 * 1024 });
  // Kept as they come: a buffer that grows would be copied over and over.
  const pieces: Uint8Array[] = [];
  let size = 0;
  const done = new Promise<void>((resolve, reject) => {
    gzip.on("data", (piece: Uint8Array) => {
      pieces.push(piece);
      size += piece.length;
    });
    gzip.on("end", resolve);
    gzip.on("error", reject);
  });
  // Whoever writes sees the same failure.
  done.catch(() => {});
  return {
    write: (piece) =>
      new Promise((resolve, reject) => {
        gzip.write(piece, (error) => (error ? reject(error) : resolve()));
      }),
    finish: async () => {
      gzip.end();
      await done;
      return withLokiHeader(plain(concatBytes(pieces, size)));
    },
  };
}

type Decompress = (
  bytes: Uint8Array,
  options: { maxOutputLength: number; chunkSize: number },
) => Uint8Array;

type Decompressor = (
  ...args: [...Parameters<Codec["decompress"]>, chunkSize?: number]
) => Uint8Array;

function decompressor(name: string, decompress: Decompress): Decompressor {
  return (bytes, sizeMax, sizeHint, chunkSize = bufferSize(bytes.length, sizeHint)) => {
    try {
      // zlib stops at maxOutputLength with an error; a limit of 0 it refuses to take.
      return plain(decompress(bytes, { maxOutputLength: Math.max(1, sizeMax), chunkSize }));
    } catch (error) {
      const over = error instanceof Error && "code" in error && error.code === TOO_LARGE;
      const what = `${name} data of ${bytes.length} bytes`;
      if (over) throw new TooLarge(`${what} holds over ${sizeMax} bytes`, { cause: error });
      throw new Corrupt(`${what} is damaged`, { cause: error });
    }
  };
}

const TOO_LARGE = "ERR_BUFFER_TOO_LARGE";

/** A buffer that takes the text in one go, most times: that is half again as fast as many small ones. */
function bufferSize(packed: number, hint = 6 * packed): number {
  return Math.min(Math.max(Math.ceil(1.25 * hint), 4096), 1 << 20);
}

/** Deflate never makes more of a byte. */
const INFLATED_MAX = 1032;
const TOLD_MAX = 64 << 20;

/**
 * A buffer for what a gzip member tells of its size in its last bytes, when that can be: an index file
 * then takes the memory of its text once, not twice and in pieces. Some bytes are to spare, for zlib
 * asks for more when a buffer is full.
 */
function sizeToldBy(bytes: Uint8Array, sizeMax: number): number | undefined {
  if (bytes.length < 20) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const size = view.getUint32(bytes.length - 4, true);
  const possible = size <= Math.min(sizeMax, TOLD_MAX, INFLATED_MAX * bytes.length);
  return possible && size > 1 << 16 ? size + 64 : undefined;
}

/** The same bytes without Buffer's own `slice` and `subarray`. */
function plain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
