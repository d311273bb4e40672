/**
 * Keys that neither Loki 2.9 nor 3.7 knows, and files of other releases still have. They are read, and whoever sets
 * one is told what became of it: a file that worked for years holds no mistake.
 */
import { ignored, type Row } from "../row.ts";

const NO_RESULTS_CACHE = "cached results are invalidated without it";
const NO_PART = "lokits has no such component";

/** [path, the releases that had it, why nothing comes of it] */
const KEYS: readonly (readonly [string, string, string])[] = [
  ["usage_report", "2.5 to 2.6", "lokits sends no usage reports"],
  ["ingester.wal.recover", "2.0 to 2.2", "the WAL is replayed at every start"],
  ["chunk_store_config.min_chunk_age", "1.x to 2.0", "use ingester.chunk_idle_period"],
  ["query_range.results_cache.max_freshness", "1.x", NO_RESULTS_CACHE],
  ["ruler.storage.configdb", "2.0 to 2.6", "rules are in a folder or in a bucket"],
  ["ingester_client.pool_config.remotetimeout", "1.x to 2.2", "there is no other ingester"],
  ["querier.engine.enable_multi_variant_queries", "3.4 to 3.5", "set it in limits_config"],
  ["bloom_compactor", "3.0 to 3.1", NO_PART],
  ["ingester_rf1", "3.1 to 3.2", NO_PART],
  ["ingester_rf1_client", "3.1 to 3.2", NO_PART],
  ["block_builder", "3.3 to 3.5", NO_PART],
  ["block_scheduler", "3.3 to 3.5", NO_PART],
];

export const FORMER: readonly Row[] = KEYS.map(([path, only, why]) => ignored(path, why, { only }));
