/** Exponential Golomb codes of integers below 2^30, most significant bit first. */
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";

const MAX_ORDER = 29;
const SAMPLES = 128;

/** A good order for the first `count` values, and the bits they then take, from a sample. */
export function chooseOrder(values: Int32Array, count: number): { order: number; bits: number } {
  const step = Math.ceil(count / SAMPLES) | 0;
  let samples = 0;
  let widths = 0;
  for (let at = 0; at < count; at += step, samples++) widths += 32 - Math.clz32(values[at]!);
  const best = { order: 0, bits: 0 };
  if (count === 0) return best;
  const lowest = Math.max(0, ((widths / samples) | 0) - 1);
  for (let order = lowest; order <= Math.min(lowest + 2, MAX_ORDER); order++) {
    let bits = 0;
    for (let at = 0; at < count; at += step) {
      bits += 63 - 2 * Math.clz32(values[at]! + (1 << order)) - order;
    }
    if (order === lowest || bits * step < best.bits) {
      best.order = order;
      best.bits = bits * step;
    }
  }
  return best;
}

export class GolombWriter {
  readonly #out: ByteWriter;
  #buffer = 0;
  #bits = 0;

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  write(value: number, order: number): void {
    const code = value + (1 << order);
    let size = 63 - 2 * Math.clz32(code) - order;
    while (size > 16) {
      size -= 16;
      this.#put(size > 31 ? 0 : (code >>> size) & 0xffff, 16);
    }
    this.#put(code & ((1 << size) - 1), size);
  }

  /** Pads the last byte with zeros. */
  finish(): void {
    const rest = this.#buffer << (16 - this.#bits);
    if (this.#bits > 0) this.#out.u8(rest >> 8);
    if (this.#bits > 8) this.#out.u8(rest);
  }

  #put(value: number, size: number): void {
    this.#buffer = (this.#buffer << size) | value;
    this.#bits += size;
    if (this.#bits >= 16) this.#out.u16(this.#buffer >> (this.#bits -= 16));
  }
}

export class GolombReader {
  readonly #bytes: Uint8Array;
  #bit: number;

  constructor(bytes: Uint8Array, offset: number) {
    this.#bytes = bytes;
    this.#bit = 8 * offset;
  }

  /** Bits past the end read as zeros, which soon make an invalid code. */
  read(order: number): number {
    const window = this.#peek(this.#bit);
    const zeros = Math.clz32(window);
    const width = zeros + order + 1;
    if (width > 31) throw new Corrupt("segment has an invalid Golomb code");
    const code = zeros + width <= 32 ? window << zeros : this.#peek(this.#bit + zeros);
    this.#bit += zeros + width;
    return (code >>> (32 - width)) - (1 << order);
  }

  #peek(bit: number): number {
    const bytes = this.#bytes;
    const at = bit >> 3;
    const word =
      (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
    return (word << (bit & 7)) | (bytes[at + 4]! >> (8 - (bit & 7)));
  }
}
