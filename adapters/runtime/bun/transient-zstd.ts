/**
 * Decompresses zstd frames into one reused buffer, for callers that keep only a small part of the
 * output. The garbage collector counts every new buffer, even one that is released at once, so a
 * query that picks a few rows from many blocks would otherwise cause several collections.
 *
 * No public API writes into a given buffer, so this uses the native handle of a zlib stream. If
 * anything is unexpected, the caller falls back to the public API, which also reports the errors.
 */

import * as zlib from "node:zlib";

/** Four times the default block size. A thread has at most one buffer of this size. */
const MAX_OUTPUT_BYTES = 1 << 20;
/** The output starts inside the buffer, because `release` never frees the buffer of such a view. */
const OUTPUT_OFFSET = 64;

interface NativeStream extends zlib.ZstdDecompress {
  readonly _handle?: {
    writeSync?(
      flush: number,
      input: Uint8Array,
      inputOffset: number,
      inputSize: number,
      output: Uint8Array,
      outputOffset: number,
      outputSize: number,
    ): void;
  };
  /** The numbers of output and input bytes that the last write left unused. */
  readonly _writeState?: Uint32Array;
}

let stream: NativeStream | undefined;
let buffer: Uint8Array | undefined;

/**
 * Decompresses one complete frame that declares `size` bytes. The next call overwrites the result.
 * Returns undefined if the frame is too large or damaged, or if the runtime lacks the handle.
 */
export function tryDecompressTransient(frame: Uint8Array, size: number): Uint8Array | undefined {
  if (size > MAX_OUTPUT_BYTES) return undefined;
  // An error destroys the stream at once, which is checked below. Its later event is not needed.
  stream ??= zlib.createZstdDecompress().on("error", () => {});
  const { _handle: handle, _writeState: unusedBytes } = stream;
  if (handle?.writeSync === undefined || unusedBytes === undefined) return undefined;
  buffer ??= new Uint8Array(OUTPUT_OFFSET + MAX_OUTPUT_BYTES);
  // A write that reports nothing must not pass for a success, or the previous output would leak.
  unusedBytes.fill(1);
  const flush = zlib.constants.ZSTD_e_continue;
  handle.writeSync(flush, frame, 0, frame.length, buffer, OUTPUT_OFFSET, size);
  if (!stream.destroyed && unusedBytes[0] === 0 && unusedBytes[1] === 0)
    return buffer.subarray(OUTPUT_OFFSET, OUTPUT_OFFSET + size);
  // The stream may have stopped within the frame, so it cannot take another.
  stream.destroy();
  stream = undefined;
  return undefined;
}
