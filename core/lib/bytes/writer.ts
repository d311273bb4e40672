/**
 * Writes binary values to a growable buffer. `take()` copies them out, and `reset()` reuses the
 * memory.
 */
import { copyBytes } from "./copy.ts";
import { writeVarint64 } from "./varint.ts";

const ENCODER = new TextEncoder();

const MAX_SHORT_TEXT = 64;
/** The longest string with a length of one byte. */
const MAX_SHORT_STRING = 127;

const MAX_EXACT = BigInt(Number.MAX_SAFE_INTEGER);

export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #lazyView: DataView<ArrayBuffer> | undefined;
  #offset = 0;

  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity);
  }

  /** Created on demand, because a view costs a small writer more than its bytes do. */
  get #view(): DataView<ArrayBuffer> {
    this.#lazyView ??= new DataView(this.#bytes.buffer);
    return this.#lazyView;
  }

  /** Bytes written so far. */
  get size(): number {
    return this.#offset;
  }

  /** The size of the buffer. */
  get capacity(): number {
    return this.#bytes.length;
  }

  u8(value: number): void {
    const offset = this.#reserve(1);
    this.#bytes[offset] = value;
  }

  u16(value: number): void {
    const offset = this.#reserve(2);
    this.#view.setUint16(offset, value);
  }

  /** Writes a big-endian 32-bit integer. */
  u32(value: number): void {
    const offset = this.#reserve(4);
    // A value above 2^31 is a double, for which Bun would call into the runtime from then on.
    this.#view.setInt32(offset, value | 0);
  }

  /** Writes a little-endian 32-bit integer. */
  u32le(value: number): void {
    const offset = this.#reserve(4);
    this.#view.setInt32(offset, value | 0, true);
  }

  /** Writes a big-endian 64-bit integer, in two's complement if it is negative. */
  u64(value: bigint): void {
    const offset = this.#reserve(8);
    this.#view.setBigUint64(offset, value);
  }

  /** Writes an integer below 2^53 as 64 bits, big-endian. */
  size64(value: number): void {
    this.u32(Math.floor(value / 4294967296));
    this.u32(value >>> 0);
  }

  /** Writes an integer below 2^53 as LEB128. */
  uvarint(value: number): void {
    // Reserve the maximum size of a varint. The offset is set to the real end below.
    let offset = this.#reserve(10);
    const bytes = this.#bytes;
    while (value >= 0x80) {
      bytes[offset++] = (value & 0x7f) | 0x80;
      value = value > 0x7fffffff ? Math.floor(value / 128) : value >>> 7;
    }
    bytes[offset++] = value;
    this.#offset = offset;
  }

  /**
   * Writes an unsigned 64-bit LEB128 varint. A negative value is written as its two's complement.
   */
  uvarint64(value: bigint): void {
    const unsigned = BigInt.asUintN(64, value);
    if (unsigned <= MAX_EXACT) {
      this.uvarint(Number(unsigned));
      return;
    }
    // Once the low 28 bits are written as four bytes, the rest fits a number exactly.
    const low = Number(unsigned & 0xfffffffn);
    for (let shift = 0; shift < 28; shift += 7) this.u8(((low >> shift) & 0x7f) | 0x80);
    this.uvarint(Number(unsigned >> 28n));
  }

  /** Writes a signed, zigzag-encoded 64-bit varint. */
  varint64(value: bigint): void {
    const signed = BigInt.asIntN(64, value);
    this.uvarint64((signed << 1n) ^ (signed >> 63n));
  }

  /** Like `varint64`, for one row of a 64-bit column viewed as 32-bit halves, low half first. */
  varint64From(lanes: Uint32Array, row: number): void {
    const offset = this.#reserve(10);
    this.#offset = writeVarint64(this.#bytes, offset, lanes[2 * row]! | 0, lanes[2 * row + 1]! | 0);
  }

  raw(bytes: Uint8Array): void {
    const offset = this.#reserve(bytes.length);
    this.#bytes.set(bytes, offset);
  }

  /**
   * Appends `source[start, end)`. For short ranges this is faster than passing a subarray to `raw`.
   */
  slice(source: Uint8Array, start: number, end: number): void {
    const size = end - start;
    let offset = this.#reserve(size);
    const bytes = this.#bytes;
    if (size > 96) {
      bytes.set(source.subarray(start, end), offset);
      return;
    }
    while (start < end) bytes[offset++] = source[start++]!;
  }

  /** Like `slice`, for callers that copy many ranges from one source. */
  copy(source: DataView, start: number, end: number): void {
    const offset = this.#reserve(end - start);
    copyBytes(source, start, end, this.#view, offset);
  }

  /** Appends all or part of another writer's output. */
  append(other: ByteWriter, start = 0, end = other.#offset): void {
    this.copy(other.#view, start, end);
  }

  zeros(count: number): void {
    const offset = this.#reserve(count);
    this.#bytes.fill(0, offset, offset + count);
  }

  /** Writes the text as UTF-8, without a length prefix. */
  text(text: string): void {
    // A UTF-16 unit takes at most three bytes.
    const offset = this.#reserve(text.length * 3);
    // Fast path: short text is usually ASCII, which avoids the allocations of `encodeInto`.
    if (text.length <= MAX_SHORT_TEXT && this.#tryWriteAscii(text, offset)) return;
    const { written } = ENCODER.encodeInto(text, this.#bytes.subarray(offset));
    this.#offset = offset + written;
  }

  /** Writes the text at `offset`, or returns false if it is not ASCII. */
  #tryWriteAscii(text: string, offset: number): boolean {
    const bytes = this.#bytes;
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index);
      if (code >= 0x80) return false;
      bytes[offset + index] = code;
    }
    this.#offset = offset + text.length;
    return true;
  }

  /** Writes a uvarint length followed by the text as UTF-8. */
  string(text: string): void {
    // Fast path: short ASCII has its length in one byte.
    if (text.length <= MAX_SHORT_STRING) {
      const offset = this.#reserve(1 + text.length);
      this.#bytes[offset] = text.length;
      if (this.#tryWriteAscii(text, offset + 1)) return;
      this.#offset = offset;
    }
    const bytes = ENCODER.encode(text);
    this.uvarint(bytes.length);
    this.raw(bytes);
  }

  /** Writes a big-endian u32 over four bytes written before. */
  patch32(offset: number, value: number): void {
    this.#view.setInt32(offset, value | 0);
  }

  /** Returns a view of the output. The next write may invalidate it. */
  view(from = 0): Uint8Array<ArrayBuffer> {
    return this.#bytes.subarray(from, this.#offset);
  }

  /** Returns a copy of the output. */
  take(): Uint8Array<ArrayBuffer> {
    return this.#bytes.slice(0, this.#offset);
  }

  /** Discards the output from an offset on. */
  truncate(size: number): void {
    this.#offset = size;
  }

  reset(): void {
    this.#offset = 0;
  }

  /**
   * Advances past `size` bytes and returns their offset. It may replace the buffer, so call it
   * before reading `#bytes` or `#view`.
   */
  #reserve(size: number): number {
    const offset = this.#offset;
    const end = offset + size;
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(end, this.#bytes.length * 2));
      larger.set(this.#bytes);
      this.#bytes = larger;
      this.#lazyView = undefined;
    }
    this.#offset = end >>> 0;
    return offset;
  }
}
