/**
 * Exponential-Golomb coding: a variable-length bit code in which small integers take few bits.
 * Index segments use it for the gaps in sorted lists of numbers. Values must be below 2^30.
 *
 * The parameter k, called the order, adapts the code to the typical size of the values. A value is
 * written as the binary number `value + 2^k`, most significant bit first. If that takes n bits, n -
 * k - 1 zeros precede it. For example, with order 1, 0 is `10`, 1 is `11` and 2 is `0100`.
 */
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";

const MAX_ORDER = 29;
const SAMPLES = 128;

/**
 * Samples the first `count` values to choose an order, and estimates their encoded size in bits.
 */
export function chooseOrder(values: Int32Array, count: number): { order: number; bits: number } {
  const step = Math.ceil(count / SAMPLES) | 0;
  let samples = 0;
  let totalBits = 0;
  for (let index = 0; index < count; index += step, samples++)
    totalBits += 32 - Math.clz32(values[index]!);
  const best = { order: 0, bits: 0 };
  if (count === 0) return best;
  // The best order is close to the average bit length of the values.
  const lowest = Math.max(0, ((totalBits / samples) | 0) - 1);
  for (let order = lowest; order <= Math.min(lowest + 2, MAX_ORDER); order++) {
    let bits = 0;
    for (let index = 0; index < count; index += step) {
      bits += encodedBits(values[index]! + (1 << order), order);
    }
    if (order === lowest || bits * step < best.bits) {
      best.order = order;
      best.bits = bits * step;
    }
  }
  return best;
}

/** Returns the size of `code`, which is `value + 2^order`, with its leading zeros. */
function encodedBits(code: number, order: number): number {
  const codeBits = 32 - Math.clz32(code);
  const zeros = codeBits - order - 1;
  return zeros + codeBits;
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
    let size = encodedBits(code, order);
    while (size > 16) {
      size -= 16;
      // Shift counts wrap at 32, so the leading zeros beyond that are written explicitly.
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
    if (this.#bits < 16) return;
    this.#bits -= 16;
    this.#out.u16(this.#buffer >> this.#bits);
  }
}

export class GolombReader {
  readonly #bytes: Uint8Array;
  #bit: number;

  constructor(bytes: Uint8Array, offset: number) {
    this.#bytes = bytes;
    this.#bit = 8 * offset;
  }

  /** Reads one value. Bits past the end read as zeros, so an overrun soon throws Corrupt. */
  read(order: number): number {
    const window = this.#peek(this.#bit);
    const zeros = Math.clz32(window);
    const codeBits = zeros + order + 1;
    if (codeBits > 31) throw new Corrupt("segment has an invalid Golomb code");
    const code = zeros + codeBits <= 32 ? window << zeros : this.#peek(this.#bit + zeros);
    this.#bit += zeros + codeBits;
    return (code >>> (32 - codeBits)) - (1 << order);
  }

  /** Returns the 32 bits that start at this bit position. */
  #peek(bit: number): number {
    const bytes = this.#bytes;
    const index = bit >> 3;
    const word =
      (bytes[index]! << 24) |
      (bytes[index + 1]! << 16) |
      (bytes[index + 2]! << 8) |
      bytes[index + 3]!;
    return (word << (bit & 7)) | (bytes[index + 4]! >> (8 - (bit & 7)));
  }
}
