/**
 * A hash table from entries to row numbers, for deduplication. It is built only when rows arrive
 * late or many share a timestamp.
 */
import { hashPairs, type Pairs, type TimedLines } from "./entry-equality.ts";

export const NO_ROW = -1;

const SLOTS_MIN = 64;

/** Logarithm of the bytes of a line that its hash is made of. */
const SAMPLE_BITS = 5;

export class RowIndex {
  /** Row + 1 by hash; 0 is free. Collisions go to the next slot. */
  #slots = new Int32Array(SLOTS_MIN);
  #hashes = new Int32Array(SLOTS_MIN);
  #count = 0;

  add(hash: number, row: number): void {
    if (2 * (this.#count + 1) > this.#slots.length) this.#grow();
    this.#put(hash, row + 1);
    this.#count++;
  }

  /** A row of this hash that was added and passes `same`, or NO_ROW. */
  find(hash: number, same: (row: number) => boolean): number {
    const mask = this.#slots.length - 1;
    for (let slot = hash & mask; this.#slots[slot] !== 0; slot = (slot + 1) & mask) {
      const row = this.#slots[slot]! - 1;
      if (this.#hashes[slot] === hash && same(row)) return row;
    }
    return NO_ROW;
  }

  #put(hash: number, value: number): void {
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
    this.#slots[slot] = value;
    this.#hashes[slot] = hash;
  }

  #grow(): void {
    const slots = this.#slots;
    const hashes = this.#hashes;
    this.#slots = new Int32Array(2 * slots.length);
    this.#hashes = new Int32Array(2 * slots.length);
    for (let slot = 0; slot < slots.length; slot++) {
      if (slots[slot] !== 0) this.#put(hashes[slot]!, slots[slot]!);
    }
  }
}

/**
 * Hashes the timestamp, a sample of the line, and the metadata in any order. Equal strings must
 * have equal indexes in `pairs`.
 */
export function hashEntry(rows: TimedLines, row: number, { pairs, start, end }: Pairs): number {
  const { lanes, text, starts, ends } = rows;
  let hash = Math.imul(lanes[2 * row]!, 0x9e3779b1) ^ Math.imul(lanes[2 * row + 1]!, 0x85ebca77);
  const stop = ends[row]!;
  const size = stop - starts[row]!;
  // Sampling a long line is enough, because candidates are compared in full.
  const step = 1 + (size >>> SAMPLE_BITS);
  hash ^= size;
  for (let at = starts[row]!; at < stop; at += step) {
    hash = Math.imul(hash ^ text[at]!, 0x01000193);
  }
  hash ^= hashPairs(pairs, start, end);
  hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2ae3d);
  return hash ^ (hash >>> 13);
}
