import { joinRecords } from "./records.ts";

/** What a querier needs to tell whether an ingester's stream may overlap stored chunks. */
export interface StreamOutline {
  /** The stream's position in the ingester's listing. */
  readonly position: number;
  /** The result of `hashLabels32`. */
  readonly hash32: number;
  /** The bounds of its lines, rounded up. */
  readonly minMs: number;
  readonly maxMs: number;
  readonly lineBytes: number;
}

const FIELDS = 5;
export const OUTLINE_BYTES = FIELDS * Float64Array.BYTES_PER_ELEMENT;

/** A query may have 100,000 outlines, so they are no objects. */
export class StreamOutlines {
  length = 0;
  #numbers = new Float64Array(0);

  /** Throws Corrupt. */
  static decode(messages: readonly Uint8Array[]): StreamOutlines {
    const outlines = new StreamOutlines();
    outlines.#numbers = new Float64Array(joinRecords(messages, OUTLINE_BYTES));
    outlines.length = outlines.#numbers.length / FIELDS;
    return outlines;
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#numbers.buffer, 0, OUTLINE_BYTES * this.length);
  }

  add({ position, hash32, minMs, maxMs, lineBytes }: StreamOutline): void {
    let offset = FIELDS * this.length++;
    if (offset === this.#numbers.length) {
      const longer = new Float64Array(2 * FIELDS * this.length);
      longer.set(this.#numbers);
      this.#numbers = longer;
    }
    this.#numbers[offset++] = position;
    this.#numbers[offset++] = hash32;
    this.#numbers[offset++] = minMs;
    this.#numbers[offset++] = maxMs;
    this.#numbers[offset] = lineBytes;
  }

  position(index: number): number {
    return this.#numbers[FIELDS * index]!;
  }

  hash32(index: number): number {
    return this.#numbers[FIELDS * index + 1]! | 0;
  }

  minMs(index: number): number {
    return this.#numbers[FIELDS * index + 2]!;
  }

  maxMs(index: number): number {
    return this.#numbers[FIELDS * index + 3]!;
  }

  lineBytes(index: number): number {
    return this.#numbers[FIELDS * index + 4]!;
  }
}
