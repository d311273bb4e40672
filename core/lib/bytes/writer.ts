/**
 * Writes binary values to a growable buffer. `take()` copies them out, and `reset()` reuses the
 * memory.
 */
import { copyBytes } from "./copy.ts";
import { writeVarint64 } from "./varint.ts";

const ENCODER = new TextEncoder();

const SHORT_TEXT_MAX = 64;

const EXACT_MAX = BigInt(Number.MAX_SAFE_INTEGER);

export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #view: DataView<ArrayBuffer>;
  #at = 0;

  constructor(capacity = 1024) {
    this.#bytes = new Uint8Array(capacity);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** Bytes written so far. */
  get size(): number {
    return this.#at;
  }

  u8(value: number): void {
    const at = this.#grow(1);
    this.#bytes[at] = value;
  }

  u16(value: number): void {
    const at = this.#grow(2);
    this.#view.setUint16(at, value);
  }

  /** Big-endian. */
  u32(value: number): void {
    const at = this.#grow(4);
    this.#view.setUint32(at, value);
  }

  /** Little-endian. */
  u32le(value: number): void {
    const at = this.#grow(4);
    this.#view.setUint32(at, value, true);
  }

  /** Big-endian; a negative value is written in two's complement. */
  u64(value: bigint): void {
    const at = this.#grow(8);
    this.#view.setBigUint64(at, BigInt.asUintN(64, value));
  }

  /** Writes an integer below 2^53 as 64 bits, big-endian. */
  size64(value: number): void {
    this.u32(Math.floor(value / 4294967296));
    this.u32(value >>> 0);
  }

  /** Writes an integer below 2^53 as LEB128. */
  uvarint(value: number): void {
    let at = this.#grow(10);
    const bytes = this.#bytes;
    while (value >= 0x80) {
      bytes[at++] = (value & 0x7f) | 0x80;
      value = value > 0x7fffffff ? Math.floor(value / 128) : value >>> 7;
    }
    bytes[at++] = value;
    this.#at = at;
  }

  /** LEB128 of 64 bits, unsigned; a negative value counts as its two's complement. */
  uvarint64(value: bigint): void {
    const all = BigInt.asUintN(64, value);
    if (all <= EXACT_MAX) {
      this.uvarint(Number(all));
      return;
    }
    const low = Number(all & 0xfffffffn);
    for (let shift = 0; shift < 28; shift += 7) this.u8(((low >> shift) & 0x7f) | 0x80);
    this.uvarint(Number(all >> 28n));
  }

  /** Zigzag LEB128 of 64 bits, signed. */
  varint64(value: bigint): void {
    const wide = BigInt.asIntN(64, value);
    this.uvarint64((wide << 1n) ^ (wide >> 63n));
  }

  /** Zigzag LEB128 of row `row` of a 64-bit column seen as 32-bit lanes, low lane first. */
  varint64From(lanes: Uint32Array, row: number): void {
    const at = this.#grow(10);
    this.#at = writeVarint64(this.#bytes, at, lanes[2 * row]! | 0, lanes[2 * row + 1]! | 0);
  }

  raw(bytes: Uint8Array): void {
    const at = this.#grow(bytes.length);
    this.#bytes.set(bytes, at);
  }

  /** Copies `source[start, end)`: for short pieces cheaper than a view and `raw`. */
  slice(source: Uint8Array, start: number, end: number): void {
    const size = end - start;
    let at = this.#grow(size);
    const bytes = this.#bytes;
    if (size > 96) {
      bytes.set(source.subarray(start, end), at);
      return;
    }
    while (start < end) bytes[at++] = source[start++]!;
  }

  /** Like `slice`, for callers that copy many ranges from one source. */
  copy(source: DataView, start: number, end: number): void {
    const at = this.#grow(end - start);
    copyBytes(source, start, end, this.#view, at);
  }

  /** Appends all or part of another writer's output. */
  append(other: ByteWriter, start = 0, end = other.#at): void {
    this.copy(other.#view, start, end);
  }

  zeros(count: number): void {
    const at = this.#grow(count);
    this.#bytes.fill(0, at, at + count);
  }

  /** Text as UTF-8, without a length. */
  text(text: string): void {
    const at = this.#grow(text.length * 3);
    // Fast path: short text is usually ASCII, which avoids the allocations of `encodeInto`.
    if (text.length <= SHORT_TEXT_MAX && this.#ascii(text, at)) return;
    const { written } = ENCODER.encodeInto(text, this.#bytes.subarray(at));
    this.#at = at + written;
  }

  /** Writes the text at `at`, or returns false if it is not ASCII. */
  #ascii(text: string, at: number): boolean {
    const bytes = this.#bytes;
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index);
      if (code >= 0x80) return false;
      bytes[at + index] = code;
    }
    this.#at = at + text.length;
    return true;
  }

  /** A uvarint length and the text as UTF-8. */
  string(text: string): void {
    // Fast path: short ASCII has its length in one byte.
    if (text.length <= SHORT_TEXT_MAX) {
      const at = this.#grow(1 + text.length);
      this.#bytes[at] = text.length;
      if (this.#ascii(text, at + 1)) return;
      this.#at = at;
    }
    const bytes = ENCODER.encode(text);
    this.uvarint(bytes.length);
    this.raw(bytes);
  }

  /** Writes a byte over one written before. */
  patch8(at: number, value: number): void {
    this.#bytes[at] = value;
  }

  /** Writes a big-endian u32 over four bytes written before. */
  patch32(at: number, value: number): void {
    this.#view.setUint32(at, value);
  }

  /** Returns a view of the output. The next write may invalidate it. */
  view(from = 0): Uint8Array<ArrayBuffer> {
    return this.#bytes.subarray(from, this.#at);
  }

  /** Returns a copy of the output. */
  take(): Uint8Array<ArrayBuffer> {
    return this.#bytes.slice(0, this.#at);
  }

  reset(): void {
    this.#at = 0;
  }

  #grow(size: number): number {
    const at = this.#at;
    const end = at + size;
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(end, this.#bytes.length * 2));
      larger.set(this.#bytes.subarray(0, at));
      this.#bytes = larger;
      this.#view = new DataView(larger.buffer);
    }
    this.#at = end;
    return at;
  }
}
