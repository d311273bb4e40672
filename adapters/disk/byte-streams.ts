/**
 * Presents files and Node streams as a ByteStream, the interface through which log files are read:
 * each `read` fills the caller's buffer and returns the byte count, or 0 at the end.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { Readable } from "node:stream";
import type { ByteStream } from "../../core/ports/log-file.ts";

/**
 * Reads from an offset to the file's current size, ignoring later appends. Reads are synchronous,
 * which is several times faster for cached files.
 */
export function fileStream(path: string, offset = 0): ByteStream {
  return descriptorStream(openSync(path, "r"), { offset, closesDescriptor: true });
}

/** Like `fileStream`, for an open file descriptor. */
export function descriptorStream(
  file: number,
  { offset = 0, closesDescriptor = false }: { offset?: number; closesDescriptor?: boolean } = {},
): ByteStream {
  const { size } = fstatSync(file);
  // Files in /proc report a size of 0 despite having content, so such files are read until EOF.
  const end = size === 0 ? Number.POSITIVE_INFINITY : size;
  let position = offset;
  let isOpen = true;
  return {
    read(into) {
      const count = Math.min(into.length, end - position);
      if (count <= 0) return 0;
      const bytesRead = readSync(file, into, 0, count, position);
      position += bytesRead;
      return bytesRead;
    },
    close() {
      if (isOpen && closesDescriptor) closeSync(file);
      isOpen = false;
    },
  };
}

/** Wraps a Node stream. An error ends the stream and is recorded in `fault`. */
export class NodeByteStream implements ByteStream {
  fault: string | undefined;
  readonly #source: Readable;
  readonly #pieces: AsyncIterator<Uint8Array>;
  /** The unread remainder of the latest piece from the source. */
  #piece: Uint8Array = new Uint8Array(0);

  constructor(source: Readable) {
    this.#source = source;
    this.#pieces = source[Symbol.asyncIterator]();
  }

  async read(into: Uint8Array): Promise<number> {
    if (this.#piece.length === 0) {
      try {
        const { value, done } = await this.#pieces.next();
        if (done === true) return 0;
        this.#piece = value;
      } catch (error) {
        this.fault = error instanceof Error ? error.message : String(error);
        return 0;
      }
    }
    const size = Math.min(this.#piece.length, into.length);
    into.set(this.#piece.subarray(0, size));
    this.#piece = this.#piece.subarray(size);
    return size;
  }

  close(): void {
    this.#source.destroy();
  }
}
