/** What all queries of a server may hold of its memory. */

import type { Config } from "../../../core/config/config.ts";
import { MemoryPool } from "../../../core/lib/concurrency/memory-pool.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { QueryMemory } from "../../../core/query/engine/runtime/query-memory.ts";
import { processMemory } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";

/**
 * Of what the process may use. Several large queries at once need up to three times of what they count, garbage
 * included, and lines that come in need theirs.
 */
const QUERY_PART = 1 / 6;

export function queryMemory(config: Config, meter: Meter): QueryMemory {
  const process = processMemory();
  const bytes = config.bytes("querier.max_inflight_query_bytes");
  const pool = new MemoryPool(bytes > 0 ? bytes : QUERY_PART * process.limit);
  const waitMs = config.ms("querier.memory_wait");
  return new QueryMemory({ pool, process, clock: runtime.clock, meter, waitMs });
}
