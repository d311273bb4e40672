/** Declares the settings of `chunk_store_config`, which configures the caches of stored chunks. */
import { ignoreAll, type KeyDefinition, setting, under } from "../key-definition.ts";
import { cache } from "./cache.ts";

const ONE_CACHE_TIER =
  "chunks are cached in one tier of memcached, and in memory by storage_config.chunk_cache_bytes";

export const CHUNK_STORE: readonly KeyDefinition[] = [
  ...under("chunk_cache_config", cache("store.chunks-cache.", ONE_CACHE_TIER)),
  ...under("write_dedupe_cache_config", cache("store.index-cache-write.", ONE_CACHE_TIER)),
  setting("cache_lookups_older_than", "span", {
    default: "0s",
    flag: "store.cache-lookups-older-than",
    ignored: ONE_CACHE_TIER,
  }),
  setting("max_look_back_period", "span", {
    default: "0s",
    flag: "store.max-look-back-period",
    description: "Older form of `limits_config.max_query_lookback`",
    removedInLoki3: true,
    deprecated: "use limits_config.max_query_lookback",
  }),
  ...under(
    "chunk_cache_config_l2",
    ignoreAll(ONE_CACHE_TIER, cache("store.chunks-cache-l2.", ONE_CACHE_TIER)),
  ),
  setting("skip_query_writeback_cache_older_than", "duration", {
    default: "0s",
    flag: "store.skip-query-writeback-older-than",
    ignored: ONE_CACHE_TIER,
    addedInLoki3: true,
  }),
  setting("l2_chunk_cache_handoff", "duration", {
    default: "0s",
    flag: "store.chunks-cache-l2.handoff",
    ignored: ONE_CACHE_TIER,
    addedInLoki3: true,
  }),
];
