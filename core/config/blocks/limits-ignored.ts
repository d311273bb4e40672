/** The keys of `limits_config` that have no effect here, and why. */
import type { KeyDefinition } from "../key-definition.ts";

/** The bloom filter keys of all Loki releases. */
export const BLOOMS = [
  ...["gateway_enable_filtering", "gateway_shard_size", "gateway_cache_key_interval"],
  ...["gateway_blocks_downloading_parallelism", "compactor_enable_compaction"],
  ...["compactor_shard_size", "compactor_max_block_size", "compactor_max_bloom_size"],
  ...["build_max_builders", "build_task_max_retries", "build_builder_response_timeout"],
  ...["creation_enabled", "planning_strategy", "split_series_keyspace_by"],
  ...["task_target_series_chunk_size", "ngram_length", "ngram_skip", "false_positive_rate"],
  ...["block_encoding", "prefetch_blocks", "max_block_size", "max_bloom_size"],
];

const ONE_QUEUE = "samples are queued on disk and sent in order";
const NO_SHARDS = "tsdb_max_bytes_per_shard determines the number of shards";
const NO_SPLITTING = "lokits does not split these queries";
const NO_PATTERN_STORE = "patterns are found when they are asked for, and not stored";
const WHOLE_LINES = "patterns are detected in the whole line, also in JSON";
const NO_ENGINE_2 = "lokits has one engine";

/** Key prefixes of components that lokits does not have. */
const MISSING_COMPONENTS = [["bloom_", "lokits builds no blooms"]] as const;

/** Keys that nothing reads, and why. Setting one gives a warning, never an error. */
const WITHOUT_EFFECT: Readonly<Record<string, string>> = {
  ruler_remote_write_queue_capacity: ONE_QUEUE,
  ruler_remote_write_queue_min_shards: ONE_QUEUE,
  ruler_remote_write_queue_max_shards: ONE_QUEUE,
  ruler_enable_wal_replay: ONE_QUEUE,
  enforce_metric_name: "logs have no metric name",
  policy_override_limits: "limits are those of a tenant, whatever the policy of a stream",
  cardinality_limit: "it is a limit of Loki's indexes before tsdb; see max_query_series",
  allow_deletes: "replaced by deletion_mode",
  engine_results_cache_time_bucket_interval: NO_ENGINE_2,
  tsdb_sharding_strategy: NO_SHARDS,
  tsdb_precompute_chunks: NO_SHARDS,
  max_query_capacity: "all queriers answer every tenant",
  split_recent_metadata_queries_by_interval: NO_SPLITTING,
  recent_metadata_query_window: NO_SPLITTING,
  split_instant_metric_queries_by_interval: NO_SPLITTING,
  split_ingester_queries_by_interval: NO_SPLITTING,
  index_gateway_max_capacity: "use index_gateway_shard_size",
  use_owned_stream_count: "all streams in memory count",
  ingestion_partitions_tenant_shard_size: "lokits writes to no Kafka",
  metric_aggregation_enabled: NO_PATTERN_STORE,
  pattern_persistence_enabled: NO_PATTERN_STORE,
  pattern_persistence_granularity: NO_PATTERN_STORE,
  pattern_rate_threshold: NO_PATTERN_STORE,
  pattern_ingester_tokenizable_json_fields_default: WHOLE_LINES,
  pattern_ingester_tokenizable_json_fields_append: WHOLE_LINES,
  pattern_ingester_tokenizable_json_fields_delete: WHOLE_LINES,
  s3_sse_type: "encryption is set for the whole store, in storage_config",
  s3_sse_kms_key_id: "encryption is set for the whole store, in storage_config",
  s3_sse_kms_encryption_context: "encryption is set for the whole store, in storage_config",
  max_scan_task_parallelism: NO_ENGINE_2,
  debug_engine_tasks: NO_ENGINE_2,
  debug_engine_streams: NO_ENGINE_2,
};

/** Adds the reason to the definition's note if the key has no effect. */
export function withIgnoredReason(definition: KeyDefinition): KeyDefinition {
  const [key, type, initial, flag, note] = definition;
  const reason =
    MISSING_COMPONENTS.find(([prefix]) => key.startsWith(prefix))?.[1] ?? WITHOUT_EFFECT[key];
  return reason === undefined
    ? definition
    : [key, type, initial, flag, { ...note, ignored: reason }];
}
