/** Applies `max_query_memory_bytes` to the state and the result of one query. */
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { LimitExceeded } from "../../../model/errors.ts";

/** Returns a part of `memory` that throws LimitExceeded past the limit; 0 means unlimited. */
export function createBudget(limitBytes: number, memory: MemoryReservation): MemoryReservation {
  const createError = (wantedBytes: number) =>
    new LimitExceeded(
      "max_query_memory_bytes",
      `the query holds too much in memory: ${wantedBytes} bytes wanted, max_query_memory_bytes allows ${limitBytes}; consider a shorter time range, fewer series or a more specific stream selector`,
    );
  return memory.child({ maxBytes: limitBytes > 0 ? limitBytes : Infinity, createError });
}
