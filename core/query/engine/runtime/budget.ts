/** The memory that one query holds, counted where it grows, so that a query ends before the process does. */
import type { MemoryReservation } from "../../../lib/concurrency/memory-pool.ts";
import { LimitExceeded } from "../../../model/errors.ts";

export class Budget {
  readonly #allowed: number;
  /** Where it counts as well, of what all queries may hold. */
  readonly #share: MemoryReservation | undefined;
  #held = 0;

  /** `allowed` bytes; 0 is no limit. */
  constructor(allowed: number, share?: MemoryReservation) {
    this.#allowed = allowed;
    this.#share = share;
  }

  /** Throws LimitExceeded when `bytes` more are too many, and MemoryShort when others leave no room for them. */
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
