/**
 * Reads binary values sequentially. Every read is bounds-checked and throws Corrupt, so decoders
 * need no checks of their own.
 */
import { Corrupt } from "../../model/errors.ts";
import { toDataView } from "./copy.ts";

/** 2^53, the first integer that a double cannot distinguish from its neighbours. */
const FIRST_UNSAFE_INTEGER = 9_007_199_254_740_992;

/** Scratch space, so that a varint allocates one BigInt instead of three per byte. */
const SCRATCH = new BigInt64Array(1);
const SCRATCH_LANES = new Uint32Array(SCRATCH.buffer);

export class ByteCursor {
  readonly bytes: Uint8Array;
  /** Offset of the next byte. */
  offset: number;
  readonly end: number;
  #cachedView: DataView | undefined;

  constructor(bytes: Uint8Array, offset = 0, end = bytes.length) {
    this.bytes = bytes;
    this.offset = offset;
    this.end = end;
  }

  /** Created on first use, because it costs more than all the reads of most cursors. */
  get #view(): DataView {
    this.#cachedView ??= toDataView(this.bytes);
    return this.#cachedView;
  }

  /** The number of unread bytes. */
  get remaining(): number {
    return this.end - this.offset;
  }

  u8(): number {
    if (this.offset >= this.end) throw this.#truncatedError(1);
    return this.bytes[this.offset++]!;
  }

  /** Reads a big-endian unsigned 32-bit integer. */
  u32(): number {
    const offset = this.#skip(4);
    const { bytes } = this;
    const high = (bytes[offset]! << 24) | (bytes[offset + 1]! << 16);
    return (high | (bytes[offset + 2]! << 8) | bytes[offset + 3]!) >>> 0;
  }

  /** Reads a little-endian unsigned 32-bit integer. */
  u32le(): number {
    const offset = this.#skip(4);
    return this.#view.getUint32(offset, true);
  }

  /** Reads a big-endian unsigned 64-bit integer. */
  u64(): bigint {
    const offset = this.#skip(8);
    return this.#view.getBigUint64(offset);
  }

  /** Reads a big-endian signed 64-bit integer. */
  i64(): bigint {
    const offset = this.#skip(8);
    return this.#view.getBigInt64(offset);
  }

  /** Reads a big-endian 64-bit length or offset. Throws Corrupt if it is not a safe integer. */
  size64(): number {
    const start = this.offset;
    // Most sizes fit in the low half, and need no BigInt.
    if (this.remaining >= 8 && this.u32() === 0) return this.u32();
    this.offset = start;
    const value = this.u64();
    if (value > BigInt(Number.MAX_SAFE_INTEGER))
      throw new Corrupt(`size is ${value} at ${this.offset}`);
    return Number(value);
  }

  /** Reads an unsigned LEB128 varint. Throws Corrupt if it is 2^53 or more. */
  uvarint(): number {
    // Fast path: one byte or two.
    if (this.offset + 1 < this.end) {
      const first = this.bytes[this.offset]!;
      const second = first < 0x80 ? 0 : this.bytes[this.offset + 1]!;
      if (second < 0x80) {
        // `first >> 7` is 1 if the varint has a second byte.
        this.offset += 1 + (first >> 7);
        return (first & 0x7f) | (second << 7);
      }
    }
    let value = 0;
    let scale = 1;
    for (let index = 0; index < 10; index++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (index < 4) return value | 0;
        if (value >= FIRST_UNSAFE_INTEGER)
          throw new Corrupt(`varint is ${value} at ${this.offset}`);
        return value;
      }
      scale *= 128;
    }
    throw new Corrupt(`varint longer than 10 bytes at ${this.offset}`);
  }

  /** Reads an unsigned 64-bit LEB128 varint. */
  uvarint64(): bigint {
    // Accumulate five bytes at a time in a number, because each BigInt is an allocation.
    let low = 0;
    let high = 0;
    for (let index = 0, unit = 1; index < 10; index++, unit = index === 5 ? 1 : 128 * unit) {
      const byte = this.u8();
      if (index < 5) low += (byte & 0x7f) * unit;
      else high += (byte & 0x7f) * unit;
      if (byte >= 0x80) continue;
      // `low` holds 35 bits, so only 29 bits of `high` fit into 64.
      return high === 0 ? BigInt(low) : (BigInt(high % 2 ** 29) << 35n) | BigInt(low);
    }
    throw new Corrupt(`varint longer than 10 bytes at ${this.offset}`);
  }

  /** Reads a signed, zigzag-encoded 64-bit varint. */
  varint64(): bigint {
    this.varint64Into(SCRATCH_LANES, 0);
    return SCRATCH[0]!;
  }

  /**
   * Decodes a 64-bit zigzag varint into two 32-bit halves (lanes): the low half at `lanes[2 * row]`
   * and the high half after it. A BigInt per row would cost forty times as much.
   */
  varint64Into(lanes: Uint32Array, row: number): void {
    const bytes = this.bytes;
    let offset = this.offset;
    let low = 0;
    let high = 0;
    let shift = 0;
    for (;;) {
      if (offset >= this.end) throw this.#truncatedError(1);
      const byte = bytes[offset++]!;
      const bits = byte & 0x7f;
      if (shift < 28) {
        low |= bits << shift;
      } else if (shift === 28) {
        // The fifth byte has four bits of the low half and three of the high half.
        low |= bits << 28;
        high = bits >>> 4;
      } else {
        high |= bits << (shift - 32);
      }
      if (byte < 0x80) break;
      shift += 7;
      if (shift > 63) throw new Corrupt(`varint longer than 10 bytes at ${offset}`);
    }
    this.offset = offset;
    // Zigzag: (n >>> 1) ^ -(n & 1), across both lanes.
    const mask = -(low & 1);
    lanes[2 * row] = ((low >>> 1) | (high << 31)) ^ mask;
    lanes[2 * row + 1] = (high >>> 1) ^ mask;
  }

  /** A view of the next `size` bytes. */
  take(size: number): Uint8Array {
    const offset = this.#skip(size);
    return this.bytes.subarray(offset, offset + size);
  }

  skip(size: number): void {
    this.#skip(size);
  }

  /** The next `size` bytes as text. */
  text(size: number): string {
    return DECODER.decode(this.take(size));
  }

  /** Reads a string prefixed with its uvarint length. */
  string(): string {
    return this.text(this.uvarint());
  }

  /** Advances the cursor and returns its previous offset. The negated check also rejects NaN. */
  #skip(size: number): number {
    const offset = this.offset;
    if (!(size >= 0 && size <= this.end - offset)) throw this.#truncatedError(size);
    // A size may be held as a double. Once an offset is, every read of every cursor is slower.
    this.offset = (offset + size) >>> 0;
    return offset;
  }

  #truncatedError(size: number): Corrupt {
    return new Corrupt(`${size} bytes wanted at ${this.offset}, ${this.remaining} left`);
  }
}

const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
