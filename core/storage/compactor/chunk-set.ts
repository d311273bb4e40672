/**
 * A set of chunk IDs, compact enough to cover a whole store. An ID takes eight bytes: the chunk's
 * checksum and half of its stream's fingerprint. A false match is therefore possible, but rare. Add
 * all chunks before the first lookup, which sorts them.
 */

import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { type MemoryDeps, reserveForTask } from "./task-memory.ts";

type ChunkIdentity = Pick<ChunkName, "fingerprint" | "checksum">;

export class ChunkSet {
  readonly #memory: MemoryReservation;
  readonly #deps: MemoryDeps;
  #ids = new BigUint64Array(0);
  #count = 0;
  #isSorted = true;

  constructor(memory: MemoryReservation, deps: MemoryDeps) {
    this.#deps = deps;
    this.#memory = memory;
  }

  /** Throws Unavailable if the set outgrows the compactor's memory. */
  async addAll(chunks: readonly ChunkIdentity[]): Promise<void> {
    const newCount = this.#count + chunks.length;
    if (newCount > this.#ids.length) await this.#grow(2 * newCount);
    for (const chunk of chunks) this.#ids[this.#count++] = toId(chunk);
    this.#isSorted = false;
  }

  has(chunk: ChunkIdentity): boolean {
    if (!this.#isSorted) this.#ids.subarray(0, this.#count).sort();
    this.#isSorted = true;
    const id = toId(chunk);
    for (let low = 0, high = this.#count; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.#ids[middle] === id) return true;
      if (this.#ids[middle]! < id) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  async #grow(capacity: number): Promise<void> {
    const addedBytes = (capacity - this.#ids.length) * BigUint64Array.BYTES_PER_ELEMENT;
    await reserveForTask(this.#memory, addedBytes, "the list of the store's chunks", this.#deps);
    const larger = new BigUint64Array(capacity);
    larger.set(this.#ids);
    this.#ids = larger;
  }
}

function toId({ fingerprint, checksum }: ChunkIdentity): bigint {
  return (BigInt.asUintN(32, fingerprint) << 32n) | BigInt(checksum);
}
