/** Adjusts the memory budget and the caches to the memory that the process really uses. */

import { every, watchBufferPool, watchGarbage, watchLimit } from "../../adapters/runtime/bun/gc.ts";
import { addSharedPoll } from "../../adapters/runtime/bun/shared-poll.ts";
import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import { sharedLabelCache } from "../../core/ingest/codec/label-cache.ts";
import type { MemoryCache } from "../../core/lib/cache/cache.ts";
import type { MemoryBudget } from "../../core/lib/concurrency/memory-budget.ts";
import { resetStreamNumbers, trimStreamNumbers } from "../../core/lib/labels/stream-numbers.ts";
import { anonymousMemory, memoryLimit } from "../platform/memory.ts";

/** The live memory of an idle worker thread. */
const THREAD_BYTES = 24 << 20;
/** Memory kept free for allocations between garbage collections: a fraction, with a minimum. */
const HEADROOM_FRACTION = 1 / 8;
const MIN_HEADROOM_BYTES = 48 << 20;
/** The process is checked whenever this fraction of its limit has been newly reserved. */
const CHECK_FRACTION = 1 / 32;

/**
 * Monitors memory use until the signal aborts. It collects garbage near the limit, and charges the
 * budget for memory that is in use but that no task has reserved.
 */
export function watchMemory(budget: MemoryBudget, signal: AbortSignal): void {
  const limitBytes = memoryLimit();
  const headroomBytes = Math.max(MIN_HEADROOM_BYTES, Math.floor(HEADROOM_FRACTION * limitBytes));
  const untracked = budget.holder("untracked").createReservation();
  const threads = budget.holder("threads").createReservation();
  const streamTable = budget.holder("label_cache").createReservation();
  // Reservations are estimates. If the budget has more room than the process, this holder takes the
  // difference, so that caches shrink and new work waits.
  const measureUntracked = () => {
    const freeBudgetBytes = budget.capacityBytes - (budget.usedBytes - untracked.usedBytes);
    const freeProcessBytes = limitBytes - headroomBytes - anonymousMemory();
    return Math.max(0, freeBudgetBytes - freeProcessBytes);
  };
  watchGarbage(signal);
  watchBufferPool(signal);
  const onCollected = () => untracked.resize(measureUntracked());
  const checkLimit = watchLimit(signal, limitBytes, onCollected, anonymousMemory);
  let grownBytes = 0;
  budget.onGrowth = (bytes) => {
    grownBytes += bytes;
    if (grownBytes < CHECK_FRACTION * limitBytes) return;
    grownBytes = 0;
    checkLimit(bytes);
  };
  addSharedPoll(signal, () => {
    threads.resize(THREAD_BYTES * ThreadPool.runningThreads);
    // Between collections the figure may only fall, because growth may be garbage.
    if (untracked.usedBytes > 0)
      untracked.resize(Math.min(untracked.usedBytes, measureUntracked()));
    streamTable.resize(trimStreamNumbers(streamTable.holder.maxBytes));
    budget.reclaim();
  });
  sharedLabelCache.reserveFrom(budget.holder("label_cache"));
}

const IDLE_PERIOD_MS = 5 * 60_000;

/** Keeps ended streams and replaced objects from accumulating in the caches. */
export function expireIdleEntries(cache: MemoryCache, signal: AbortSignal): void {
  every(IDLE_PERIOD_MS, signal, () => {
    cache.evictIdle();
    sharedLabelCache.evictUnused();
    resetStreamNumbers();
  });
}
