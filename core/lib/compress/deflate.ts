/** Gzip and raw deflate from `node:zlib`, with Loki's header, size limits and our errors. */
import { pipeline, Readable } from "node:stream";
import * as zlib from "node:zlib";
import { Corrupt, TooLarge } from "../../model/errors.ts";
import type { StreamingCompressor } from "../../ports/codecs.ts";
import { concatBytes } from "./concat.ts";

/**
 * The header that Loki's gzip writer produces: Go's zero time, no level, unknown OS. Any header
 * would be readable. With this one, our output equals Loki's whenever the compressed data does.
 */
const GZIP_HEADER = Uint8Array.of(0x1f, 0x8b, 0x08, 0, 0, 0x09, 0x6e, 0x88, 0, 0xff);

/** Overwrites the header of a gzip member with Loki's. */
export function withLokiHeader(member: Uint8Array): Uint8Array {
  member.set(GZIP_HEADER);
  return member;
}

const gunzip = createBoundedDecompressor("gzip", zlib.gunzipSync);

export const GZIP = {
  compress: (bytes: Uint8Array) => withLokiHeader(asUint8Array(zlib.gzipSync(bytes))),
  decompress: (bytes: Uint8Array, maxBytes: number, sizeHint?: number) =>
    gunzip(bytes, maxBytes, sizeHint, bufferSizeFromTrailer(bytes, maxBytes)),
};

export const RAW_DEFLATE = {
  compress: (bytes: Uint8Array) => asUint8Array(zlib.deflateRawSync(bytes)),
  decompress: createBoundedDecompressor("flate", zlib.inflateRawSync),
};

/** Decompresses a gzip file that is too large for memory. Throws Corrupt on damage. */
export async function* gunzipStream(
  compressed: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const input = Readable.from(compressed, { objectMode: false });
  try {
    // A failure of either stream also ends the iteration.
    for await (const piece of pipeline(input, zlib.createGunzip({ chunkSize: 64 << 10 }), () => {}))
      yield asUint8Array(piece);
  } catch (error) {
    // Errors without a code of zlib come from fetching the input.
    if (!String((error as { code?: unknown }).code).startsWith("Z_")) throw error;
    throw new Corrupt("gzip data is damaged", { cause: error });
  }
}

/** Asynchronous, because large files would block the event loop. */
export function createGzipStream(): StreamingCompressor {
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
  let hasHeader = false;
  const drain = () => {
    if (!hasHeader && size < GZIP_HEADER.length) return new Uint8Array(0);
    const output = asUint8Array(concatBytes(pieces.splice(0), size));
    size = 0;
    if (!hasHeader) withLokiHeader(output);
    hasHeader = true;
    return output;
  };
  return {
    drain,
    write: (piece) =>
      new Promise((resolve, reject) => {
        gzip.write(piece, (error) => (error ? reject(error) : resolve()));
      }),
    finish: async () => {
      gzip.end();
      await done;
      return drain();
    },
  };
}

type Decompress = (
  bytes: Uint8Array,
  options: { maxOutputLength: number; chunkSize: number },
) => Uint8Array;

type Decompressor = (
  bytes: Uint8Array,
  maxBytes: number,
  sizeHint?: number,
  chunkSize?: number,
) => Uint8Array;

/** Wraps a zlib function with a size limit, and converts its errors to TooLarge or Corrupt. */
export function createBoundedDecompressor(name: string, decompress: Decompress): Decompressor {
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
export function asUint8Array(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
