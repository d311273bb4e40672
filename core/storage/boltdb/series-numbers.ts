/**
 * Assigns consecutive numbers to the series of a file, by tenant and id, without allocating
 * strings. An id is a hash, so its first twenty characters are enough to identify it.
 */
import { growArray } from "../../lib/bytes/copy.ts";

/** The words of a key: one for the tenant, and five with four id characters each. */
const WORDS = 6;

export class SeriesNumbers {
  #count = 0;
  #keys = new Uint32Array(WORDS * 512);
  /** Open addressing: the number of a series plus one, 0 for a free slot. */
  #slots = new Uint32Array(1024);
  readonly #key = new Uint32Array(WORDS);

  get count(): number {
    return this.#count;
  }

  /**
   * Returns the number of the series whose id starts at `at`, assigning the next one if it is new.
   */
  intern(tenant: number, bytes: Uint8Array, at: number): number {
    const key = this.#key;
    key[0] = tenant;
    for (let word = 1; word < WORDS; word++, at += 4) {
      key[word] =
        (bytes[at]! << 21) | (bytes[at + 1]! << 14) | (bytes[at + 2]! << 7) | bytes[at + 3]!;
    }
    const slot = this.#findSlot(key, 0);
    const stored = this.#slots[slot]!;
    if (stored > 0) return stored - 1;
    const number = this.#count++;
    if (WORDS * this.#count > this.#keys.length) this.#keys = growArray(this.#keys);
    this.#keys.set(key, WORDS * number);
    this.#slots[slot] = number + 1;
    if (2 * this.#count > this.#slots.length) this.#rehash();
    return number;
  }

  getTenant(number: number): number {
    return this.#keys[WORDS * number]!;
  }

  /** Returns the slot that holds the key starting at `from`, or the free slot for it. */
  #findSlot(key: Uint32Array, from: number): number {
    const mask = this.#slots.length - 1;
    const hash = Math.imul(
      key[from + 1]! ^ Math.imul(key[from + 2]! + key[from]!, 0x9e3779b1),
      0x85ebca6b,
    );
    for (let slot = (hash ^ (hash >>> 15)) & mask; ; slot = (slot + 1) & mask) {
      const number = this.#slots[slot]! - 1;
      if (number < 0 || this.#hasKey(number, key, from)) return slot;
    }
  }

  #hasKey(number: number, key: Uint32Array, from: number): boolean {
    for (let word = 0; word < WORDS; word++) {
      if (this.#keys[WORDS * number + word] !== key[from + word]) return false;
    }
    return true;
  }

  #rehash(): void {
    this.#slots = new Uint32Array(2 * this.#slots.length);
    for (let number = 0; number < this.#count; number++) {
      this.#slots[this.#findSlot(this.#keys, WORDS * number)] = number + 1;
    }
  }
}
