/** Connects the queries of a querier and of a frontend to the memory budget of the process. */

import type { Config } from "../../../core/config/config.ts";
import type { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { QueryMemory } from "../../../core/query/engine/runtime/query-memory.ts";
import { processMemory } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";

/**
 * The memory that an ordinary query is assumed to need, which sets how many run at once. In a
 * frontend, most of them only wait for queriers.
 */
const TYPICAL_QUERY_BYTES = { queries: 16 << 20, frontend: 1 << 20 };
const MIN_RUNNING_QUERIES = 4;

/**
 * Creates the admission control that limits how many queries run at once and how much memory they
 * reserve. `budgetShare` selects the querier's part of the budget ("queries") or the frontend's.
 */
export function createQueryMemory(
  config: Config,
  budget: MemoryBudget,
  meter: Meter,
  budgetShare: "queries" | "frontend" = "queries",
): QueryMemory {
  const fittingQueries = Math.floor(budget.capacityBytes / TYPICAL_QUERY_BYTES[budgetShare]);
  return new QueryMemory({
    pool: budget.holder(budgetShare),
    process: processMemory(),
    clock: runtime.clock,
    meter,
    waitMs: config.ms("querier.memory_wait"),
    maxRunning: Math.max(MIN_RUNNING_QUERIES, fittingQueries),
  });
}
