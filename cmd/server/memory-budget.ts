/**
 * Divides a server's memory among its consumers, such as caches, pushes and queries, and adjusts
 * that budget to the memory that the process really uses.
 */

import { every, watchBufferPool, watchGarbage, watchLimit } from "../../adapters/runtime/bun/gc.ts";
import { scaleJitThresholds } from "../../adapters/runtime/bun/jit.ts";
import { ThreadPool } from "../../adapters/runtime/bun/thread-pool.ts";
import type { Config } from "../../core/config/config.ts";
import type { Role } from "../../core/config/targets.ts";
import { sharedLabelCache } from "../../core/ingest/codec/label-cache.ts";
import type { MemoryCache } from "../../core/lib/cache/cache.ts";
import { MemoryBudget } from "../../core/lib/concurrency/memory-budget.ts";
import { resetStreamNumbers } from "../../core/lib/labels/stream-numbers.ts";
import { anonymousMemory, memoryLimit } from "../platform/memory.ts";

/** The memory that the runtime and the compiled program need once they have warmed up. */
const RUNTIME_BYTES = 120 << 20;
/** The fraction of the remaining memory that may be reserved. The rest is room for garbage. */
const RESERVABLE_FRACTION = 0.6;
const MIN_CAPACITY_BYTES = 32 << 20;

/**
 * Derives the budget from the memory limit and the roles. Each consumer (a "holder") may have a
 * maximum, and a guaranteed share that the others cannot take.
 */
export function createMemoryBudget(
  config: Config,
  roles: readonly Role[],
  limitBytes: number,
): MemoryBudget {
  const reservableBytes = Math.floor(RESERVABLE_FRACTION * (limitBytes - RUNTIME_BYTES));
  const capacity = Math.max(MIN_CAPACITY_BYTES, reservableBytes);
  const isIngester = roles.includes("ingester");
  const takesPushes = isIngester || roles.includes("distributor");
  const servesQueries = roles.some((role) => role !== "distributor");
  return new MemoryBudget(capacity, {
    cache: { guaranteedBytes: capacity / 16 },
    index_listings: { guaranteedBytes: capacity / 64, maxBytes: capacity / 16 },
    label_cache: { maxBytes: capacity / 16 },
    segment_builds: { maxBytes: capacity / 3 },
    // Even a dedicated compactor leaves room for its segment builds.
    compactor: { maxBytes: roles.length === 1 ? (2 * capacity) / 3 : capacity / 2 },
    live_segments: { maxBytes: capacity / 3 },
    pushes: { guaranteedBytes: takesPushes ? capacity / 8 : 0 },
    chunks: { guaranteedBytes: isIngester ? capacity / 8 : 0, maxBytes: capacity / 2 },
    // A frontend waits for queriers, so it must leave memory to one in the same process.
    frontend: { maxBytes: roles.includes("querier") ? capacity / 2 : capacity },
    queries: {
      guaranteedBytes: servesQueries ? capacity / 8 : 0,
      maxBytes: config.bytes("querier.max_inflight_query_bytes") || capacity,
    },
  });
}

/** The live memory of an idle worker thread. */
const THREAD_BYTES = 24 << 20;
/** Memory kept free for allocations between garbage collections: a fraction, with a minimum. */
const HEADROOM_FRACTION = 1 / 8;
const MIN_HEADROOM_BYTES = 48 << 20;
/** The process is checked whenever this fraction of its limit has been newly reserved. */
const CHECK_FRACTION = 1 / 32;
const UPDATE_INTERVAL_MS = 500;

/**
 * Monitors memory use until the signal aborts. It collects garbage near the limit, and charges the
 * budget for memory that is in use but that no task has reserved.
 */
export function watchMemory(budget: MemoryBudget, signal: AbortSignal): void {
  const limitBytes = memoryLimit();
  const headroomBytes = Math.max(MIN_HEADROOM_BYTES, Math.floor(HEADROOM_FRACTION * limitBytes));
  const untracked = budget.holder("untracked").createReservation();
  const threads = budget.holder("threads").createReservation();
  // Reservations are estimates. If the budget has more room than the process, this holder takes the
  // difference, so that caches shrink and new work waits.
  const measureUntracked = () => {
    const freeBudgetBytes = budget.capacityBytes - (budget.usedBytes - untracked.usedBytes);
    const freeProcessBytes = limitBytes - headroomBytes - anonymousMemory();
    return Math.max(0, freeBudgetBytes - freeProcessBytes);
  };
  watchGarbage(signal);
  watchBufferPool(signal);
  scaleJitThresholds(signal);
  const checkLimit = watchLimit(signal, limitBytes, () => untracked.resize(measureUntracked()));
  let grownBytes = 0;
  budget.onGrowth = (bytes) => {
    grownBytes += bytes;
    if (grownBytes < CHECK_FRACTION * limitBytes) return;
    grownBytes = 0;
    checkLimit();
  };
  every(UPDATE_INTERVAL_MS, signal, () => {
    threads.resize(THREAD_BYTES * ThreadPool.runningThreads);
    // Between collections the figure may only fall, because growth may be garbage.
    if (untracked.usedBytes > 0)
      untracked.resize(Math.min(untracked.usedBytes, measureUntracked()));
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
