/** Tracks one query's memory, so that the query fails before the process runs out. */
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { LimitExceeded } from "../../../model/errors.ts";

export class Budget {
  readonly #limitBytes: number;
  /** The query's reservation in the shared pool, which is charged too. */
  readonly #reservation: MemoryReservation | undefined;
  #usedBytes = 0;

  /** The limit is in bytes; 0 means unlimited. */
  constructor(limitBytes: number, reservation?: MemoryReservation) {
    this.#limitBytes = limitBytes;
    this.#reservation = reservation;
  }

  /** The most that the query could hold if it ran alone. */
  get maxBytes(): number {
    return Math.min(this.#limitBytes || Infinity, this.#reservation?.limitBytes ?? Infinity);
  }

  /** How much more the query could hold if it ran alone. */
  get remainingBytes(): number {
    const withinLimit = (this.#limitBytes || Infinity) - this.#usedBytes;
    return Math.max(0, Math.min(withinLimit, this.#reservation?.remainingBytes ?? Infinity));
  }

  /**
   * Charges bytes to the query. Throws LimitExceeded past the query's limit, and MemoryExhausted if
   * the shared pool is full.
   */
  reserve(bytes: number): void {
    this.#usedBytes += bytes;
    if (this.#limitBytes > 0 && this.#usedBytes > this.#limitBytes) {
      throw new LimitExceeded(
        "max_query_memory_bytes",
        `the query holds too much in memory: ${this.#usedBytes} bytes wanted, max_query_memory_bytes allows ${this.#limitBytes}; consider a shorter time range, fewer series or a more specific stream selector`,
      );
    }
    this.#reservation?.reserve(bytes);
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
    this.#reservation?.release(bytes);
  }
}
