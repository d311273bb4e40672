import { Corrupt } from "../../model/errors.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import type { ScratchBuffer } from "./scratch.ts";

/** Bytes that are in memory, or partly on the local disk. */
export type ReadableBytes = Uint8Array | ScratchBuffer;

const PIECE_BYTES = 256 << 10;
const MAX_VARINT_BYTES = 10;

/** Reads bytes through one reused buffer. Each read invalidates the result of the previous one. */
export class ByteWindow {
  readonly source: ReadableBytes;
  #buffer = new Uint8Array(0);
  #cursor: ByteCursor;
  /** The offset in the source at which the cursor's bytes start. */
  #base = 0;

  constructor(source: ReadableBytes) {
    this.source = source;
    this.#cursor = new ByteCursor(source instanceof Uint8Array ? source : this.#buffer);
  }

  /** The offset in the source that the cursor has reached. */
  get position(): number {
    return this.#base + this.#cursor.offset;
  }

  /** Returns a cursor at `offset` with at least `size` bytes to read, or all that remain. */
  seek(offset: number, size: number): ByteCursor {
    if (offset < this.#base || offset + size > this.#base + this.#cursor.end)
      this.#load(offset, size);
    this.#cursor.offset = offset - this.#base;
    return this.#cursor;
  }

  /** Returns the varint at `offset`. `position` is then its end. */
  uvarintAt(offset: number): number {
    return this.seek(offset, MAX_VARINT_BYTES).uvarint();
  }

  /** Yields a range in pieces. */
  *pieces(start = 0, end = this.source.length): Generator<Uint8Array> {
    for (let offset = start; offset < end; offset += PIECE_BYTES) {
      const size = Math.min(PIECE_BYTES, end - offset);
      yield this.seek(offset, size).take(size);
    }
  }

  #load(offset: number, size: number): void {
    const { source } = this;
    if (offset > source.length) throw new Corrupt(`offset ${offset} of ${source.length} bytes`);
    if (source instanceof Uint8Array) return;
    const { pageBytes } = source;
    const start = offset - (offset % pageBytes);
    const end = Math.min(source.length, Math.ceil((offset + size) / pageBytes) * pageBytes);
    if (start >= this.#base && end <= this.#base + this.#cursor.end) return;
    if (end - start > this.#buffer.length) this.#buffer = new Uint8Array(end - start);
    // If the read fails, the window must not seem to hold its previous bytes.
    this.#cursor = new ByteCursor(this.#buffer, 0, 0);
    source.read(this.#buffer.subarray(0, end - start), start);
    this.#cursor = new ByteCursor(this.#buffer, 0, end - start);
    this.#base = start;
  }
}
