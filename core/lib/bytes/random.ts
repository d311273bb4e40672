/**
 * A seeded random generator: Chris Doty-Humphrey's sfc32. A seed gives the same sequence on every
 * runtime.
 */
import type { Random as RandomPort } from "../../ports/clock.ts";

export class Random implements RandomPort {
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  constructor(seed: number) {
    // The state starts as the seed's low and high 32 bits and a constant. The first outputs are
    // discarded to mix it.
    this.#a = seed | 0;
    this.#b = Math.floor(seed / 2 ** 32) | 0;
    this.#c = 0x9e3779b9 | 0;
    for (let round = 0; round < 15; round++) this.#next();
  }

  /** Returns an integer in [low, high). */
  int(low: number, high: number): number {
    return low + Math.floor(this.fraction() * (high - low));
  }

  bytes(size: number): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(size);
    for (let index = 0; index < size; index++) bytes[index] = this.#next() >>> 24;
    return bytes;
  }

  /** A number in [0, 1). */
  fraction(): number {
    return this.#next() / 2 ** 32;
  }

  /** Returns true with the given probability. */
  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  /** Returns the items in a random order. */
  shuffle<T>(items: readonly T[]): T[] {
    const shuffled: T[] = [];
    for (const item of items) shuffled.splice(this.int(0, shuffled.length + 1), 0, item);
    return shuffled;
  }

  /** The list must not be empty. */
  pick<T>(list: readonly T[]): T {
    return list[this.int(0, list.length)]!;
  }

  #next(): number {
    const sum = (this.#a + this.#b + this.#counter++) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0;
    return sum >>> 0;
  }
}
