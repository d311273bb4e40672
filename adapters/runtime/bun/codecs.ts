/**
 * The codecs with the runtime's native zstd. Most calls are synchronous, because blocks are too small
 * to be worth handing to a thread pool.
 */

import { promisify } from "node:util";
import * as zlib from "node:zlib";
import { createCodecs } from "../../../core/lib/compress/codecs.ts";
import {
  asUint8Array,
  createBoundedDecompressor,
  withLokiHeader,
} from "../../../core/lib/compress/deflate.ts";
import { readZstdFrames, type ZstdFrame, zstdDecode } from "../../../core/lib/compress/zstd.ts";
import { Corrupt } from "../../../core/model/errors.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../../core/ports/codecs.ts";

const IS_BUN = "Bun" in globalThis;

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

export const bunCodecs: Codecs = createCodecs({
  compress: (bytes, useHighLevel) => {
    if (bytes.length === 0) return bytes;
    const params = useHighLevel ? ZSTD_PARAMS_HIGH : ZSTD_PARAMS;
    // For the many tiny parts of an index segment, the default buffer costs more than the work.
    const chunkSize = Math.min(
      bytes.length + zlib.constants.Z_MIN_CHUNK,
      zlib.constants.Z_DEFAULT_CHUNK,
    );
    return asUint8Array(zlib.zstdCompressSync(bytes, { params, chunkSize }));
  },
  decompress: (bytes, maxBytes, sizeHint) => {
    // Bun returns partial output for a truncated frame without an error, so check the frames
    // first.
    const frames = readZstdFrames(bytes, maxBytes);
    // Deno would return only the first frame. Neither Loki nor lokits writes several.
    if (frames.length > 1) return zstdDecode(bytes, maxBytes);
    const isSized = IS_BUN && frames.length === 1 && declaresSmallSize(frames[0]!);
    return isSized ? decompressSizedZstdFrame(bytes) : decompressZstd(bytes, maxBytes, sizeHint);
  },
});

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
