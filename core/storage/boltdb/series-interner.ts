/**
 * Numbers the streams of a BoltDB index file consecutively, by tenant and series ID. The ID recurs
 * in every entry of a stream, so the lookup works on bytes and allocates no string. An ID is a
 * hash, so its first twenty characters are enough to identify it.
 */
import { growArray } from "../../lib/bytes/copy.ts";

/**
 * A lookup key has six 32-bit words: the tenant's number, then five words that each pack four
 * characters of the series ID.
 */
const KEY_WORDS = 6;

export class SeriesInterner {
  #count = 0;
  #keys = new Uint32Array(KEY_WORDS * 512);
  /**
   * A hash table with open addressing. A slot holds a series number plus one, or 0 if it is free.
   */
  #slots = new Uint32Array(1024);
  readonly #key = new Uint32Array(KEY_WORDS);

  get count(): number {
    return this.#count;
  }

  /**
   * Returns the number of the series whose ID starts at `bytes[position]`. A new series gets the next
   * free number.
   */
  intern(tenant: number, bytes: Uint8Array, position: number): number {
    const key = this.#key;
    key[0] = tenant;
    for (let word = 1; word < KEY_WORDS; word++, position += 4) {
      // The characters are ASCII, so each takes seven bits.
      key[word] =
        (bytes[position]! << 21) |
        (bytes[position + 1]! << 14) |
        (bytes[position + 2]! << 7) |
        bytes[position + 3]!;
    }
    const slot = this.#findSlot(key, 0);
    const stored = this.#slots[slot]!;
    if (stored > 0) return stored - 1;
    const number = this.#count++;
    if (KEY_WORDS * this.#count > this.#keys.length) this.#keys = growArray(this.#keys);
    this.#keys.set(key, KEY_WORDS * number);
    this.#slots[slot] = number + 1;
    if (2 * this.#count > this.#slots.length) this.#rehash();
    return number;
  }

  getTenant(number: number): number {
    return this.#keys[KEY_WORDS * number]!;
  }

  /** Returns the slot that holds the key starting at `keyOffset`, or the free slot for it. */
  #findSlot(key: Uint32Array, keyOffset: number): number {
    const mask = this.#slots.length - 1;
    const hash = Math.imul(
      key[keyOffset + 1]! ^ Math.imul(key[keyOffset + 2]! + key[keyOffset]!, 0x9e3779b1),
      0x85ebca6b,
    );
    for (let slot = (hash ^ (hash >>> 15)) & mask; ; slot = (slot + 1) & mask) {
      const number = this.#slots[slot]! - 1;
      if (number < 0 || this.#hasKey(number, key, keyOffset)) return slot;
    }
  }

  #hasKey(number: number, key: Uint32Array, keyOffset: number): boolean {
    for (let word = 0; word < KEY_WORDS; word++) {
      if (this.#keys[KEY_WORDS * number + word] !== key[keyOffset + word]) return false;
    }
    return true;
  }

  #rehash(): void {
    this.#slots = new Uint32Array(2 * this.#slots.length);
    for (let number = 0; number < this.#count; number++) {
      this.#slots[this.#findSlot(this.#keys, KEY_WORDS * number)] = number + 1;
    }
  }
}
