/**
 * Gzip and raw deflate through the web compression streams. They are slow for small blocks, so
 * adapters use a synchronous zlib where the runtime has one.
 */

import { Corrupt, TooLarge } from "../../model/errors.ts";
import type { StreamingCompressor } from "../../ports/codecs.ts";
import { concatBytes } from "./concat.ts";

export type DeflateFormat = "gzip" | "deflate-raw";

/**
 * The header that Loki's gzip writer produces: Go's zero time, no level, unknown OS. Any header
 * would be readable. With this one, our output equals Loki's whenever the compressed data does.
 */
const GZIP_HEADER = Uint8Array.of(0x1f, 0x8b, 0x08, 0, 0, 0x09, 0x6e, 0x88, 0, 0xff);

/**
 * Input is written in small slices: a runtime may inflate a whole slice 1032-fold before the size
 * can be checked.
 */
const SLICE_SIZE = 16_384;

/** Overwrites the header of a gzip member with Loki's. */
export function withLokiHeader(member: Uint8Array): Uint8Array {
  member.set(GZIP_HEADER);
  return member;
}

export async function deflate(format: DeflateFormat, bytes: Uint8Array): Promise<Uint8Array> {
  const compressed = await runTransform(
    new CompressionStream(format),
    bytes,
    Number.POSITIVE_INFINITY,
  );
  return format === "gzip" ? withLokiHeader(compressed) : compressed;
}

/**
 * Builds one gzip member incrementally. Output is drained during writes, so the stream buffers
 * little.
 */
export function createStreamingGzip(): StreamingCompressor {
  const { readable, writable }: Transform = new CompressionStream("gzip");
  const writer = writable.getWriter();
  const compressed = readAll(readable, () => {});
  // The writer sees the same failure.
  compressed.catch(() => {});
  return {
    // Copy, because Node resolves a write before it has read the bytes.
    write: (piece) => writeSlices(writer, piece.slice()),
    finish: async () => {
      await writer.close();
      return withLokiHeader(await compressed);
    },
  };
}

/**
 * Throws Corrupt on damage, and as soon as the output exceeds the size limit. Raw deflate has no
 * checksum, and Deno returns partial output for truncated input, so only a chunk's own checksum
 * detects truncation there.
 */
export async function inflate(
  format: DeflateFormat,
  bytes: Uint8Array,
  maxSize: number,
): Promise<Uint8Array> {
  try {
    return await runTransform(new DecompressionStream(format), bytes, maxSize);
  } catch (error) {
    if (error instanceof Corrupt) throw error;
    throw new Corrupt(`${format} data of ${bytes.length} bytes is damaged`, { cause: error });
  }
}

/** Decompresses a gzip file that is too large for memory. Throws Corrupt on damage. */
export async function* gunzipStream(
  compressed: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const { readable, writable }: Transform = new DecompressionStream("gzip");
  const writer = writable.getWriter();
  const reader = readable.getReader();
  const feeding = (async () => {
    for await (const piece of compressed) await writeSlices(writer, piece);
    await writer.close();
  })();
  // The reader sees the same failure, or has stopped early.
  feeding.catch((error: unknown) => writer.abort(error).catch(() => {}));
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  } catch (error) {
    // Every runtime reports damage as a TypeError. Other errors come from fetching the input.
    if (!(error instanceof TypeError)) throw error;
    throw new Corrupt("gzip data is damaged", { cause: error });
  } finally {
    await reader.cancel().catch(() => {});
  }
}

type Transform = ReadableWritablePair<Uint8Array, BufferSource>;

async function runTransform(transform: Transform, bytes: Uint8Array, maxSize: number) {
  const feeding = feed(transform.writable.getWriter(), bytes);
  // The reader sees the same failure. This prevents an unhandled rejection.
  feeding.catch(() => {});
  const output = await readAll(transform.readable, (size) => {
    if (size > maxSize) throw new TooLarge(`${bytes.length} bytes hold over ${maxSize}`);
  });
  await feeding;
  return output;
}

/** `check` receives the size so far, and can cancel the stream by throwing. */
async function readAll(
  readable: ReadableStream<Uint8Array>,
  check: (size: number) => void,
): Promise<Uint8Array> {
  const reader = readable.getReader();
  const pieces: Uint8Array[] = [];
  let size = 0;
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return concatBytes(pieces, size);
    size += value.length;
    try {
      check(size);
    } catch (error) {
      await reader.cancel();
      throw error;
    }
    pieces.push(value);
  }
}

async function feed(writer: WritableStreamDefaultWriter<BufferSource>, bytes: Uint8Array) {
  await writeSlices(writer, bytes);
  await writer.close();
}

async function writeSlices(writer: WritableStreamDefaultWriter<BufferSource>, bytes: Uint8Array) {
  for (let offset = 0; offset < bytes.length; offset += SLICE_SIZE) {
    const slice = bytes.subarray(offset, offset + SLICE_SIZE) as Uint8Array<ArrayBuffer>;
    // Compression streams reject shared memory, so that is copied.
    await writer.write(bytes.buffer instanceof ArrayBuffer ? slice : new Uint8Array(slice));
  }
}
