/**
 * Caches the label name for each raw JSON or logfmt key, since deriving a name costs far more than
 * a lookup. Lines from one program usually repeat their key order, so each key also records its
 * successor, which predicts the next key.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { matchesAt } from "./find-bytes.ts";

export interface Key {
  /** The raw key from the line. */
  readonly bytes: Uint8Array;
  /** The ID of the label name. Use it only if `isNeeded` is true. */
  readonly id: number;
  /** Whether the query needs this key as a label. */
  readonly isNeeded: boolean;
  /** The key has an invalid escape or invalid UTF-8. */
  readonly isInvalid: boolean;
  /**
   * The table for the keys nested in this key's value, or undefined if the query needs none of
   * them.
   */
  readonly nestedKeys: KeyTable | undefined;
}

interface Slot {
  readonly key: Key;
  readonly hash: number;
  /** The next slot in the same hash bucket. */
  next: Slot | undefined;
  /** The key that followed this one last time. */
  successor: Slot | undefined;
}

/** The number of keys cached per budget. Further keys are parsed without caching. */
const MAX_KEYS = 16_384;

/** The number of keys that may still be cached. A table shares it with its nested tables. */
export interface KeyBudget {
  remaining: number;
}

export function newKeyBudget(): KeyBudget {
  return { remaining: MAX_KEYS };
}

/** A chained hash table from the raw bytes of a key to its Key. */
export class KeyTable {
  readonly #createKey: (bytes: Uint8Array) => Key;
  readonly #budget: KeyBudget;
  #buckets: (Slot | undefined)[] = new Array<Slot | undefined>(16).fill(undefined);
  #count = 0;
  /** The first key of the previous line. */
  #first: Slot | undefined;
  #previous: Slot | undefined;

  constructor(createKey: (bytes: Uint8Array) => Key, budget: KeyBudget) {
    this.#createKey = createKey;
    this.#budget = budget;
  }

  /** To be called before the first key of a line or an object. */
  restart(): void {
    this.#previous = undefined;
  }

  /**
   * Returns the predicted next key if it is at `start` and followed by `terminator` before `end`.
   * Most keys are found this way, without scanning for their end.
   */
  predict(text: Uint8Array, start: number, end: number, terminator: number): Key | undefined {
    const predicted = this.#previous === undefined ? this.#first : this.#previous.successor;
    if (predicted === undefined) return undefined;
    const { bytes } = predicted.key;
    if (start + bytes.length >= end || text[start + bytes.length] !== terminator) return undefined;
    for (let index = 0; index < bytes.length; index++) {
      if (text[start + index] !== bytes[index]) return undefined;
    }
    this.#previous = predicted;
    return predicted.key;
  }

  /** Returns the key for text[start, end), creating it if it is not cached. */
  find(text: Uint8Array, start: number, end: number): Key {
    const predicted = this.#previous === undefined ? this.#first : this.#previous.successor;
    if (predicted !== undefined && isKey(predicted.key, text, start, end)) {
      this.#previous = predicted;
      return predicted.key;
    }
    const hash = hashBytes(text, start, end);
    const slot = this.#findInBucket(hash, text, start, end) ?? this.#add(hash, text, start, end);
    if (this.#previous === undefined) this.#first = slot;
    else this.#previous.successor = slot;
    this.#previous = slot;
    return slot.key;
  }

  /** Returns the key for an array index. */
  findElement(index: number): Key {
    const digits = utf8(String(index));
    return this.find(digits, 0, digits.length);
  }

  #findInBucket(hash: number, text: Uint8Array, start: number, end: number): Slot | undefined {
    let slot = this.#buckets[hash & (this.#buckets.length - 1)];
    while (slot !== undefined && !(slot.hash === hash && isKey(slot.key, text, start, end))) {
      slot = slot.next;
    }
    return slot;
  }

  #add(hash: number, text: Uint8Array, start: number, end: number): Slot {
    const key = this.#createKey(text.slice(start, end));
    const slot: Slot = { key, hash, next: undefined, successor: undefined };
    if (this.#budget.remaining <= 0) return slot;
    this.#budget.remaining--;
    if (this.#count >= 2 * this.#buckets.length) this.#grow();
    this.#link(slot);
    this.#count++;
    return slot;
  }

  #link(slot: Slot): void {
    const bucket = slot.hash & (this.#buckets.length - 1);
    slot.next = this.#buckets[bucket];
    this.#buckets[bucket] = slot;
  }

  #grow(): void {
    const old = this.#buckets;
    this.#buckets = new Array<Slot | undefined>(4 * old.length).fill(undefined);
    for (const chain of old) {
      for (let slot = chain; slot !== undefined;) {
        const { next } = slot;
        this.#link(slot);
        slot = next;
      }
    }
  }
}

function isKey(key: Key, text: Uint8Array, start: number, end: number): boolean {
  return key.bytes.length === end - start && matchesAt(text, key.bytes, start);
}

/**
 * A variant of FNV-1a. The last step mixes the high bits into the low ones, which select the
 * bucket.
 */
function hashBytes(text: Uint8Array, start: number, end: number): number {
  let hash = end - start;
  for (let offset = start; offset < end; offset++)
    hash = Math.imul(hash ^ text[offset]!, 0x01000193);
  return hash ^ (hash >>> 15);
}
