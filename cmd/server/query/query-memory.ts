/** The memory budget shared by all queries of a server. */

import type { Config } from "../../../core/config/config.ts";
import { MemoryPool } from "../../../core/lib/concurrency/memory-pool.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { QueryMemory } from "../../../core/query/engine/runtime/query-memory.ts";
import { processMemory } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";

/**
 * The default share of the memory limit. It is small because large queries can use three times the
 * bytes that they reserve, counting garbage, and because ingestion needs memory too.
 */
const QUERY_MEMORY_SHARE = 1 / 6;

export function createQueryMemory(config: Config, meter: Meter): QueryMemory {
  const process = processMemory();
  const bytes = config.bytes("querier.max_inflight_query_bytes");
  const pool = new MemoryPool(bytes > 0 ? bytes : QUERY_MEMORY_SHARE * process.limit);
  const waitMs = config.ms("querier.memory_wait");
  return new QueryMemory({ pool, process, clock: runtime.clock, meter, waitMs });
}
