/**
 * Keys of Loki releases other than 2.9 and 3.7. They are accepted with a warning, so that older
 * files keep loading.
 */
import { ignored, type KeyDefinition } from "../key-definition.ts";

const NO_RESULTS_CACHE = "cached results are invalidated without it";
const NO_COMPONENT = "lokits has no such component";

/** Each entry has the path, the releases that had it, and why it has no effect. */
const KEYS: readonly (readonly [string, string, string])[] = [
  ["usage_report", "2.5 to 2.6", "lokits sends no usage reports"],
  ["ingester.wal.recover", "2.0 to 2.2", "the WAL is replayed at every start"],
  ["chunk_store_config.min_chunk_age", "1.x to 2.0", "use ingester.chunk_idle_period"],
  ["query_range.results_cache.max_freshness", "1.x", NO_RESULTS_CACHE],
  ["ruler.storage.configdb", "2.0 to 2.6", "rules are in a folder or in a bucket"],
  ["ingester_client.pool_config.remotetimeout", "1.x to 2.2", "there is no other ingester"],
  ["querier.engine.enable_multi_variant_queries", "3.4 to 3.5", "set it in limits_config"],
  ["bloom_compactor", "3.0 to 3.1", NO_COMPONENT],
  ["ingester_rf1", "3.1 to 3.2", NO_COMPONENT],
  ["ingester_rf1_client", "3.1 to 3.2", NO_COMPONENT],
  ["block_builder", "3.3 to 3.5", NO_COMPONENT],
  ["block_scheduler", "3.3 to 3.5", NO_COMPONENT],
];

export const OBSOLETE: readonly KeyDefinition[] = KEYS.map(([path, only, why]) =>
  ignored(path, why, { only }),
);
