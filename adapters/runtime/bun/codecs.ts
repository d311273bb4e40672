/**
 * Compression codecs backed by the runtime's native zlib and zstd. Most calls are synchronous,
 * because blocks are too small to be worth handing to a thread pool. They use `node:zlib`, which
 * works on Bun, Node and Deno; Bun's own gzip functions measured no faster.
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
/** Node before 22.15 has no zstd and falls back to the portable decoder. */
const HAS_ZSTD = typeof zlib.zstdDecompressSync === "function";

/**
 * The default zstd level. In benchmarks, Loki's level 3 gives 1.2 % smaller blocks but is over a
 * third slower.
 */
const ZSTD_LEVEL = 1;
const ZSTD_PARAMS = zstdParams(ZSTD_LEVEL);
/**
 * Stronger compression shrinks chunk blocks by about a tenth, and does not slow down reading. The
 * strategy is explicit because zstd picks its binary-tree searches for smaller blocks. Those save a
 * further 6 % at most, and can take more CPU time than ingesting the lines did.
 */
const ZSTD_PARAMS_HIGH = {
  ...zstdParams(11),
  [zlib.constants.ZSTD_c_strategy]: zlib.constants.ZSTD_lazy2,
};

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
      compress: (bytes) => withLokiHeader(asUint8Array(zlib.gzipSync(bytes))),
      decompress: (bytes, maxBytes, sizeHint) =>
        gunzip(bytes, maxBytes, sizeHint, bufferSizeFromTrailer(bytes, maxBytes)),
    },
    flate: {
      compress: (bytes) => asUint8Array(zlib.deflateRawSync(bytes)),
      decompress: createBoundedDecompressor("flate", zlib.inflateRawSync),
    },
    zstd: {
      compress: (bytes, useHighLevel) => {
        if (bytes.length === 0) return bytes;
        if (!HAS_ZSTD)
          throw new Unavailable("this runtime cannot write zstd: use Bun, Deno or Node 22.15");
        const params = useHighLevel ? ZSTD_PARAMS_HIGH : ZSTD_PARAMS;
        // For the many tiny parts of an index segment, the default buffer costs more than the work.
        const chunkSize = Math.min(
          bytes.length + zlib.constants.Z_MIN_CHUNK,
          zlib.constants.Z_DEFAULT_CHUNK,
        );
        return asUint8Array(zlib.zstdCompressSync(bytes, { params, chunkSize }));
      },
      decompress: (bytes, maxBytes, sizeHint) => {
        if (!HAS_ZSTD) return zstdDecode(bytes, maxBytes);
        // Bun returns partial output for a truncated frame without an error, so check the frames
        // first.
        const frames = readZstdFrames(bytes, maxBytes);
        const isSized = IS_BUN && frames.length === 1 && declaresSmallSize(frames[0]!);
        return isSized
          ? decompressSizedZstdFrame(bytes)
          : decompressZstd(bytes, maxBytes, sizeHint);
      },
    },
  },
  createGzipStream,
);

const gunzip = createBoundedDecompressor("gzip", zlib.gunzipSync);
const decompressZstd = createBoundedDecompressor("zstd", zlib.zstdDecompressSync);

/**
 * Whether the frame starts the input and declares a decompressed size of at most 4 MiB, which is
 * safe to allocate at once.
 */
function declaresSmallSize({ start, declaredSize = 0 }: ZstdFrame): boolean {
  return start === 0 && declaredSize > 0 && declaredSize <= 4 << 20;
}

/**
 * Decompresses a frame that declares its size. This is a third faster than streaming, and returns
 * an exactly sized buffer that the caller may release.
 */
function decompressSizedZstdFrame(bytes: Uint8Array): Uint8Array {
  try {
    return asUint8Array(Bun.zstdDecompressSync(bytes));
  } catch (cause) {
    throw new Corrupt(`zstd data of ${bytes.length} bytes is damaged`, { cause });
  }
}

/**
 * Compresses a block with Bun's own synchronous zstd call, which avoids setting up a stream.
 * Returns undefined for other runtimes, other encodings and empty input.
 */
function compressBlock(encoding: Encoding, bytes: Uint8Array): Uint8Array | undefined {
  if (!IS_BUN || encoding !== ENCODINGS.zstd || bytes.length === 0) return undefined;
  return asUint8Array(Bun.zstdCompressSync(bytes, { level: ZSTD_LEVEL }));
}

/**
 * Returns codecs that use Bun's own, cheaper zstd call where possible. Its output has no checksum,
 * so use them only for formats that store their own, as chunks and index segments do.
 */
export function withBlockCompression(codecs: Codecs): Codecs {
  return {
    ...codecs,
    compress: (encoding, bytes, options) => {
      const compressed = options?.hard ? undefined : compressBlock(encoding, bytes);
      return compressed ?? codecs.compress(encoding, bytes, options);
    },
  };
}

/**
 * Compresses a block on the runtime's thread pool, without a copy or a worker. Returns undefined
 * for an unsupported encoding. The caller must not modify `bytes` meanwhile. Bun's frames have no
 * checksum; the chunk stores one per block.
 */
export function compressAsync(
  encoding: Encoding,
  bytes: Uint8Array,
): Promise<Uint8Array> | undefined {
  switch (encoding) {
    case ENCODINGS.zstd:
      if (!HAS_ZSTD) return undefined;
      if (IS_BUN) return Bun.zstdCompress(bytes, { level: ZSTD_LEVEL }).then(asUint8Array);
      return promisify(zlib.zstdCompress)(bytes, { params: ZSTD_PARAMS }).then(asUint8Array);
    case ENCODINGS.gzip:
      return promisify(zlib.gzip)(bytes).then(asUint8Array).then(withLokiHeader);
    case ENCODINGS.flate:
      return promisify(zlib.deflateRaw)(bytes).then(asUint8Array);
    default:
      return undefined;
  }
}

/** Asynchronous, because large files would block the event loop. */
function createGzipStream(): StreamingCompressor {
  const gzip = zlib.createGzip({ chunkSize: 64 * 1024 });
  // Collect the output pieces and join them once, since a growing buffer would be copied
  // repeatedly.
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
  // The failure is reported through write() or finish().
  done.catch(() => {});
  return {
    write: (piece) =>
      new Promise((resolve, reject) => {
        gzip.write(piece, (error) => (error ? reject(error) : resolve()));
      }),
    finish: async () => {
      gzip.end();
      await done;
      return withLokiHeader(asUint8Array(concatBytes(pieces, size)));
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

/** Wraps a zlib function with a size limit, and converts its errors to TooLarge or Corrupt. */
function createBoundedDecompressor(name: string, decompress: Decompress): Decompressor {
  return (bytes, maxBytes, sizeHint, chunkSize = estimateBufferSize(bytes.length, sizeHint)) => {
    try {
      // zlib throws when the output exceeds maxOutputLength, and does not accept a limit of 0.
      return asUint8Array(decompress(bytes, { maxOutputLength: Math.max(1, maxBytes), chunkSize }));
    } catch (error) {
      const isTooLarge = error instanceof Error && "code" in error && error.code === TOO_LARGE;
      const what = `${name} data of ${bytes.length} bytes`;
      if (isTooLarge) throw new TooLarge(`${what} holds over ${maxBytes} bytes`, { cause: error });
      throw new Corrupt(`${what} is damaged`, { cause: error });
    }
  };
}

const TOO_LARGE = "ERR_BUFFER_TOO_LARGE";

/** Estimates a buffer that holds the whole output, which is 50 % faster than many small buffers. */
function estimateBufferSize(compressedSize: number, hint = 6 * compressedSize): number {
  return Math.min(Math.max(Math.ceil(1.25 * hint), 4096), 1 << 20);
}

/** Deflate's maximum expansion ratio. */
const MAX_DEFLATE_RATIO = 1032;
const MAX_DECLARED_SIZE = 64 << 20;

/**
 * Returns a buffer size from the gzip trailer, if plausible, so that the output is allocated only
 * once. It includes some slack, because zlib allocates again when a buffer is full.
 */
function bufferSizeFromTrailer(bytes: Uint8Array, maxBytes: number): number | undefined {
  // The smallest gzip file has 20 bytes. The last four hold the last member's decompressed size.
  if (bytes.length < 20) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const size = view.getUint32(bytes.length - 4, true);
  const isPlausible =
    size <= Math.min(maxBytes, MAX_DECLARED_SIZE, MAX_DEFLATE_RATIO * bytes.length);
  // Outputs of up to 64 KiB are left to the default estimate.
  return isPlausible && size > 1 << 16 ? size + 64 : undefined;
}

/**
 * Returns a plain Uint8Array view of the bytes, because Buffer overrides `slice` and `subarray`.
 */
function asUint8Array(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
