/**
 * Builds the index segment settings of CLI commands and of servers. Index segments are the search
 * indexes that let queries skip data.
 */

import type { Config } from "../../core/config/config.ts";
import type { MemoryHolder } from "../../core/lib/concurrency/memory-budget.ts";
import type { SegmentSettings } from "../../core/storage/store/bucket.ts";
import { withMemoryBudget } from "../../core/storage/store/segments/budgeted-build.ts";
import { startSegmentBuild } from "../platform/background.ts";
import { memoryLimit } from "../platform/memory.ts";
import { runtime } from "../platform/runtime.ts";

const MAX_DEFAULT_CACHE_BYTES = 64 << 20;

export function createCliSegmentSettings(enabled = true): SegmentSettings {
  return { enabled, startBuild: startSegmentBuild };
}

/**
 * Returns the settings for one of a server's stores. The cache budget is divided evenly among the
 * stores.
 */
export function createServerSegmentSettings(
  config: Config,
  storeCount: number,
  buildMemory: MemoryHolder,
): SegmentSettings {
  const cacheBytes =
    config.bytes("storage_config.index_segment_cache_bytes") ||
    Math.min(MAX_DEFAULT_CACHE_BYTES, memoryLimit() / 12);
  return {
    enabled: config.bool("storage_config.index_segments"),
    cacheBytes: cacheBytes / storeCount,
    startBuild: withMemoryBudget(startSegmentBuild, buildMemory, runtime.clock),
    buildMemory,
    inBackground: true,
    marksDamage: true,
  };
}
