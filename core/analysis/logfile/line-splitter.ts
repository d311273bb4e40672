/**
 * Line splitting for log files. `LineSplitter` cuts a byte stream into batches of whole lines,
 * reusing one buffer. `LineBounds` then finds the offsets of the lines ("rows") within a batch.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import { splitWindow, takeReadBuffer } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { ByteStream } from "../../ports/log-file.ts";

/** A longer line is split. All of it is searched, but a match across a split is missed. */
const MAX_LINE_BYTES = 64 << 20;
const NEWLINE = 10;

export class LineSplitter {
  /** The number of splits made in overlong lines. */
  forcedSplits = 0;
  readonly #stream: ByteStream;
  #buffer: Uint8Array;
  /**
   * The end of the last batch returned, where the next one starts. While a batch is being read, it
   * is provisional until `#recordRead` returns true.
   */
  #batchEnd = 0;
  /** The end of the bytes that have been read into the buffer. */
  #dataEnd = 0;
  /** Whether the stream has ended. Unread bytes may remain in the buffer. */
  isEof = false;

  constructor(stream: ByteStream, bufferBytes: number, fileBytes = 0) {
    this.#stream = stream;
    // A file larger than one buffer is read directly into WebAssembly memory if possible.
    const kernelBuffer = fileBytes > bufferBytes ? takeReadBuffer(bufferBytes) : undefined;
    this.#buffer = kernelBuffer ?? new Uint8Array(bufferBytes);
  }

  /**
   * Returns one or more lines, valid until the next call, or undefined at the end. The last line
   * lacks its newline only at the end of input or if it is overlong. It returns what is available
   * without waiting for a full buffer.
   */
  next(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (this.isEof) {
      const rest = this.#buffer.subarray(this.#batchEnd, this.#dataEnd);
      this.#batchEnd = this.#dataEnd;
      return rest.length === 0 ? undefined : rest;
    }
    this.#buffer.copyWithin(0, this.#batchEnd, this.#dataEnd);
    this.#dataEnd -= this.#batchEnd;
    this.#batchEnd = 0;
    return this.#readBatch();
  }

  /** Pushes back the end of the last batch, so that the next batch starts with it. */
  unread(bytes: number): void {
    this.#batchEnd -= bytes;
  }

  /** Reads until a newline arrives, the stream ends, or the line is too long to buffer. */
  #readBatch(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    for (;;) {
      const isBufferFull = this.#dataEnd === this.#buffer.length;
      if (isBufferFull) {
        if (this.#dataEnd >= MAX_LINE_BYTES) {
          this.forcedSplits++;
          return this.#cutAt(this.#dataEnd);
        }
        this.#buffer = growArray(this.#buffer);
      }
      const size = this.#stream.read(this.#buffer.subarray(this.#dataEnd));
      // Avoid `await` for synchronous file reads, where its overhead would be significant.
      if (typeof size !== "number") {
        return size.then((count) => {
          const isBatchReady = this.#recordRead(count);
          return isBatchReady ? this.#getBatch() : this.#readBatch();
        });
      }
      const isBatchReady = this.#recordRead(size);
      if (isBatchReady) return this.#getBatch();
    }
  }

  /** Accounts for newly read bytes, and returns whether they complete a batch. */
  #recordRead(size: number): boolean {
    const readStart = this.#dataEnd;
    this.#dataEnd += size;
    this.isEof = size === 0;
    if (this.isEof) {
      this.#batchEnd = this.#dataEnd;
      return true;
    }
    const lastNewline = this.#buffer.subarray(readStart, this.#dataEnd).lastIndexOf(NEWLINE);
    this.#batchEnd = readStart + lastNewline + 1;
    return lastNewline >= 0;
  }

  #getBatch(): Uint8Array | undefined {
    return this.#batchEnd === 0 ? undefined : this.#buffer.subarray(0, this.#batchEnd);
  }

  #cutAt(end: number): Uint8Array {
    this.#batchEnd = end;
    return this.#buffer.subarray(0, end);
  }
}

/** The start and end offsets of lines, excluding line endings. */
export class LineBounds {
  starts = new Uint32Array(1 << 12);
  ends = new Uint32Array(1 << 12);
  count = 0;

  /** Finds up to `limit` lines. */
  split(text: Uint8Array, limit = Number.POSITIVE_INFINITY): void {
    this.count = 0;
    const usesWasm = text.length >= MIN_WASM_BYTES && !Number.isFinite(limit);
    for (let offset = 0; offset < text.length && this.count < limit;) {
      const lines = usesWasm ? splitWindow(text, offset) : undefined;
      if (lines !== undefined) {
        this.addAll(lines);
        // Continue after the newline of the last line found.
        offset = text.indexOf(NEWLINE, this.ends[this.count - 1]) + 1;
        continue;
      }
      const newline = text.indexOf(NEWLINE, offset);
      const stop = newline < 0 ? text.length : newline;
      this.add(text, offset, stop);
      offset = stop + 1;
    }
  }

  /** Appends a line; `stop` is the offset of its newline. */
  add(text: Uint8Array, start: number, stop: number): void {
    this.#reserve(1);
    this.starts[this.count] = start;
    this.ends[this.count++] = stop > start && text[stop - 1] === RETURN ? stop - 1 : stop;
  }

  /** Keeps the lines with these ascending indexes. */
  keep(rows: Uint32Array): void {
    if (rows.length === this.count) return;
    for (let index = 0; index < rows.length; index++) {
      this.starts[index] = this.starts[rows[index]!]!;
      this.ends[index] = this.ends[rows[index]!]!;
    }
    this.count = rows.length;
  }

  addAll({ starts, ends, count }: Rows): void {
    this.#reserve(count);
    this.starts.set(starts.subarray(0, count), this.count);
    this.ends.set(ends.subarray(0, count), this.count);
    this.count += count;
  }

  /** Appends lines that were found in the part of the text that starts at `offset`. */
  addShifted({ starts, ends, count }: Rows, offset: number): void {
    this.#reserve(count);
    for (let row = 0; row < count; row++) {
      this.starts[this.count] = starts[row]! + offset;
      this.ends[this.count++] = ends[row]! + offset;
    }
  }

  #reserve(lines: number): void {
    while (this.count + lines > this.starts.length) {
      this.starts = growArray(this.starts);
      this.ends = growArray(this.ends);
    }
  }
}

/** The smallest text for which the WebAssembly splitter is worth its startup cost. */
const MIN_WASM_BYTES = 1 << 14;
const RETURN = 13;

/** The offsets of selected lines in a buffer. Other lines may lie between them. */
export interface Rows {
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly count: number;
}

/**
 * If there is more than one row per this many bytes, decoding the whole buffer once is cheaper than
 * decoding each row.
 */
const DENSE_BYTES = 1024;

/**
 * Returns a function that gives a row's text. The strings may be slices of one large string, so
 * copy any that are kept for long.
 */
export function rowTexts(text: Uint8Array, { starts, ends, count }: Rows): (row: number) => string {
  const all = count * DENSE_BYTES > text.length ? fromUtf8(text) : "";
  // If every byte decoded to one character, byte offsets are valid string offsets.
  return all.length === text.length
    ? (row) => all.slice(starts[row]!, ends[row]!)
    : (row) => fromUtf8(text, starts[row]!, ends[row]!);
}
