/** Index segment settings of commands and servers. */
import type { Config } from "../../core/config/config.ts";
import type { SegmentSettings } from "../../core/storage/store/bucket.ts";
import { startSegmentBuild } from "../platform/background.ts";
import { memoryLimit } from "../platform/memory.ts";

const DEFAULT_CACHE_BYTES_MAX = 64 << 20;

export function commandSegments(enabled = true): SegmentSettings {
  return { enabled, startBuild: startSegmentBuild };
}

/** Divides the cache budget among `stores` buckets. */
export function serverSegments(config: Config, stores: number): SegmentSettings {
  const cacheBytes =
    config.bytes("storage_config.index_segment_cache_bytes") ||
    Math.min(DEFAULT_CACHE_BYTES_MAX, memoryLimit() / 12);
  return {
    enabled: config.bool("storage_config.index_segments"),
    cacheBytes: cacheBytes / stores,
    startBuild: startSegmentBuild,
    inBackground: true,
    marksDamage: true,
  };
}
