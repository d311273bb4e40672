/** Tracks one query's memory, so that the query fails before the process runs out. */
import type { MemoryReservation } from "../../../lib/concurrency/memory-pool.ts";
import { LimitExceeded } from "../../../model/errors.ts";

export class Budget {
  readonly #allowed: number;
  /** The query's reservation in the shared pool, which is charged too. */
  readonly #share: MemoryReservation | undefined;
  #held = 0;

  /** `allowed` bytes; 0 is no limit. */
  constructor(allowed: number, share?: MemoryReservation) {
    this.#allowed = allowed;
    this.#share = share;
  }

  /**
   * Throws LimitExceeded past the query's limit, and MemoryShort if the shared pool is exhausted.
   */
  hold(bytes: number): void {
    this.#held += bytes;
    if (this.#allowed > 0 && this.#held > this.#allowed) {
      throw new LimitExceeded(
        "max_query_memory_bytes",
        `the query holds too much in memory: ${this.#held} bytes wanted, max_query_memory_bytes allows ${this.#allowed}; consider a shorter time range, fewer series or a more specific stream selector`,
      );
    }
    this.#share?.hold(bytes);
  }

  release(bytes: number): void {
    this.#held -= bytes;
    this.#share?.release(bytes);
  }
}
