/** Divides a server's memory among its consumers, such as caches, pushes and queries. */

import type { Config } from "../../config/config.ts";
import type { Role } from "../../config/targets.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ProcessMemory } from "../../ports/process-memory.ts";
import { QueryMemory } from "../../query/engine/runtime/query-memory.ts";

/** The memory that the runtime and the compiled program need once they have warmed up. */
const RUNTIME_BYTES = 120 << 20;
/** The fraction of the remaining memory that may be reserved. The rest is room for garbage. */
const RESERVABLE_FRACTION = 0.6;
const MIN_CAPACITY_BYTES = 32 << 20;

/** Returns how much of a process's memory limit may be reserved. */
export function chooseBudgetBytes(limitBytes: number): number {
  const reservableBytes = Math.floor(RESERVABLE_FRACTION * (limitBytes - RUNTIME_BYTES));
  return Math.max(MIN_CAPACITY_BYTES, reservableBytes);
}

/** Patterns are not a holder, so their default must leave most of a small limit to the others. */
export function choosePatternBytes(config: Config, budgetBytes: number): number {
  const key = "pattern_ingester.max_memory";
  return config.isDefault(key) ? Math.min(config.bytes(key), budgetBytes / 4) : config.bytes(key);
}

/**
 * Divides the budget according to the roles. Each consumer (a "holder") may have a
 * maximum, and a guaranteed share that the others cannot take.
 */
export function createMemoryBudget(
  config: Config,
  roles: readonly Role[],
  capacity: number,
): MemoryBudget {
  const isIngester = roles.includes("ingester");
  const takesPushes = isIngester || roles.includes("distributor");
  const servesQueries = roles.some((role) => role !== "distributor");
  return new MemoryBudget(capacity, {
    cache: { guaranteedBytes: capacity / 16 },
    index_listings: { guaranteedBytes: capacity / 64, maxBytes: capacity / 16 },
    label_cache: { maxBytes: capacity / 16 },
    // A merge of segments holds its memory for minutes, in which an ingester must still serve queries.
    segment_builds: {
      maxBytes: Math.min(capacity / 3, isIngester ? Math.max(capacity / 5, 96 << 20) : Infinity),
    },
    // Even a dedicated compactor leaves room for its segment builds.
    compactor: { maxBytes: roles.length === 1 ? (2 * capacity) / 3 : capacity / 2 },
    live_segments: { maxBytes: capacity / 3 },
    pushes: { guaranteedBytes: takesPushes ? capacity / 8 : 0 },
    chunks: { guaranteedBytes: isIngester ? capacity / 8 : 0, maxBytes: (2 * capacity) / 3 },
    // A frontend waits for queriers, so it must leave memory to one in the same process.
    frontend: { maxBytes: roles.includes("querier") ? capacity / 2 : capacity },
    queries: {
      guaranteedBytes: servesQueries ? capacity / 8 : 0,
      maxBytes: config.bytes("querier.max_inflight_query_bytes") || capacity,
    },
  });
}

/**
 * The memory that an ordinary query is assumed to need, which sets how many run at once. In a
 * frontend, most of them only wait for queriers.
 */
const TYPICAL_QUERY_BYTES = { queries: 16 << 20, frontend: 1 << 20 };
const MIN_RUNNING_QUERIES = 4;

interface QueryMemoryInputs {
  readonly config: Config;
  readonly memory: MemoryBudget;
  readonly processMemory: ProcessMemory;
  readonly clock: Clock;
  readonly meter: Meter;
}

/**
 * Creates the admission control that limits how many queries run at once and how much memory they
 * reserve. `budgetShare` selects the querier's part of the budget ("queries") or the frontend's.
 */
export function createQueryMemory(
  { config, memory: budget, processMemory, clock, meter }: QueryMemoryInputs,
  budgetShare: "queries" | "frontend",
): QueryMemory {
  const fittingQueries = Math.floor(budget.capacityBytes / TYPICAL_QUERY_BYTES[budgetShare]);
  return new QueryMemory({
    pool: budget.holder(budgetShare),
    process: processMemory,
    clock,
    meter,
    waitMs: config.ms("querier.memory_wait"),
    maxRunning: Math.max(MIN_RUNNING_QUERIES, fittingQueries),
  });
}
