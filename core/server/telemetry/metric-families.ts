/**
 * Defines the server's metrics, using Loki's names where Loki has the same metric. The metrics
 * of a block share their type, and the series to export as zero from startup. Those are needed
 * because `rate()` of an absent counter returns no data rather than zero.
 */
import {
  defineFamilies,
  type FamilyDefinition,
  type FamilyInfo,
  type MetricLabels,
  NO_SERIES,
} from "./metric-family.ts";

/** One series without labels. */
const UNLABELLED: readonly MetricLabels[] = [{}];
const OUTCOMES = seriesPerValue("status", ["success", "failure"]);
const PUSH_LIMITS = seriesPerValue("limit", ["memory", "disk_full_threshold", "flush_backlog"]);
const RESULT_SOURCES = seriesPerValue("source", ["api", "ruler"]);
const FLUSH_REASONS = seriesPerValue("reason", ["idle", "max_age", "full", "synced", "forced"]);
const LEVELS = seriesPerValue("level", ["debug", "info", "warn", "error"]);

const SERVER: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_objstore_bucket_operations_total: "Operations on the object store.",
    loki_objstore_bucket_operation_failures_total: "Failed object store operations.",
    lokits_auth_failures_total: "Failed authentication attempts.",
    lokits_tls_handshake_failures_total: "TLS handshakes that failed, by OpenSSL's code.",
    lokits_metrics_series_dropped_total: "Series dropped by the per-metric limit.",
  }),
  ...defineFamilies("counter", UNLABELLED, {
    loki_panic_total: "Requests that hit an internal error.",
  }),
  ...defineFamilies("counter", LEVELS, {
    loki_log_messages_total: "Messages logged, by level.",
    loki_internal_log_messages_total: "Messages logged, by level.",
  }),
  ...defineFamilies("counter", PUSH_LIMITS, {
    lokits_pushes_refused_total: "Pushes rejected by in-flight, memory, disk or backlog limits.",
  }),
  ...defineFamilies("counter", [{ reason: "memory" }], {
    lokits_queries_refused_total: "Queries rejected for lack of memory.",
  }),
  ...defineFamilies("counter", RESULT_SOURCES, {
    lokits_incomplete_results_total:
      "Queries that could not read all their data, and so warned or failed.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    loki_inflight_requests: "Requests in flight.",
    loki_tcp_connections: "Connections with a request or a WebSocket on them.",
    loki_tcp_connections_limit: "Connection limit; 0 for unlimited.",
    loki_build_info: "Build information, in the labels.",
    lokits_inflight_pushes: "Pushes in flight.",
    lokits_inflight_push_bytes: "Memory held by in-flight pushes.",
    lokits_files_last_reload_successful: "Whether the last reload of TLS or auth files succeeded.",
    lokits_files_last_reload_success_timestamp_seconds:
      "Time of the last successful reload of TLS or auth files.",
    loki_runtime_config_last_reload_successful:
      "Whether the last reload of tenant overrides succeeded.",
    loki_overrides_defaults: "Limits of tenants without overrides.",
    loki_overrides: "Limits of a tenant that differ from the defaults.",
    loki_runtime_config_hash:
      "Hash of the overrides: 1 for the active version, 0 for earlier ones.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    loki_request_duration_seconds: "Time spent on HTTP and gRPC requests.",
    loki_memcache_request_duration_seconds: "Duration of requests to memcached.",
    loki_consul_request_duration_seconds: "Duration of requests to Consul.",
    loki_objstore_bucket_operation_duration_seconds: "Duration of object store operations.",
    loki_request_message_bytes: "Size of request bodies as received.",
    loki_response_message_bytes: "Size of response bodies as sent.",
  }),
];

const DISTRIBUTOR: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_distributor_bytes_received_total: "Bytes of lines received.",
    loki_distributor_structured_metadata_bytes_received_total:
      "Bytes of structured metadata received.",
    loki_distributor_lines_received_total: "Lines received.",
    loki_distributor_ingester_appends_total: "Pushes handed to an ingester.",
    loki_distributor_ingester_append_failures_total: "Failed pushes to ingesters.",
    lokits_pattern_lines_dropped_total: "Stored lines that reached no pattern ingester.",
    loki_rate_store_refresh_failures_total: "Failed stream rate requests.",
    lokits_accepted_lines_total: "Lines of pushes that were not rejected.",
    lokits_accepted_bytes_total: "Bytes of those lines and their metadata.",
    lokits_push_errors_total:
      "Pushes refused in whole or in part, by status and by the setting that the error names.",
    loki_discarded_samples_total: "Rejected lines.",
    loki_discarded_bytes_total: "Bytes of rejected lines.",
    loki_mutated_samples_total: "Lines truncated during ingestion.",
    loki_mutated_bytes_total: "Bytes truncated during ingestion.",
    lokits_repeated_batches_total: "Pushes recognized as repeats.",
  }),
  ...defineFamilies("counter", UNLABELLED, {
    loki_stream_sharding_count: "Times a stream was divided into shards.",
    loki_rate_store_expired_streams_total: "Streams expired from the rate store.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    loki_distributor_replication_factor: "Ingesters that each stream goes to.",
  }),
  ...defineFamilies("gauge", UNLABELLED, {
    loki_rate_store_streams: "Streams whose rate is known.",
    loki_rate_store_max_stream_shards: "Most shards of one stream.",
    loki_rate_store_max_stream_rate_bytes: "Rate of the fastest shard.",
    loki_rate_store_max_unique_stream_rate_bytes: "Rate of the fastest stream.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    loki_ingester_client_request_duration_seconds: "Duration of requests to ingesters.",
    loki_rate_store_refresh_duration_seconds: "Duration of stream rate refreshes.",
  }),
  ...defineFamilies("histogram", UNLABELLED, {
    loki_bytes_per_line: "Size of lines received.",
  }),
];

const INGESTER: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_ingester_streams_created_total: "Streams created.",
    loki_ingester_streams_removed_total: "Streams that left memory.",
    loki_ingester_chunks_stored_total: "Chunks stored.",
    loki_ingester_chunk_stored_bytes_total: "Bytes of chunks stored.",
  }),
  ...defineFamilies("counter", UNLABELLED, {
    loki_ingester_chunks_created_total: "Chunks created.",
    loki_ingester_wal_logged_bytes_total: "Bytes written to the WAL.",
    loki_ingester_wal_records_logged_total: "Records written to the WAL.",
    loki_ingester_wal_recovered_bytes_total: "Bytes read from the WAL.",
    loki_ingester_wal_recovered_chunks_total: "Chunks recovered from the WAL.",
    loki_ingester_wal_recovered_entries_total: "Lines recovered from the WAL.",
    loki_ingester_wal_recovered_streams_total: "Streams recovered from the WAL.",
    loki_ingester_wal_duplicate_entries_total:
      "Groups of lines in the WAL that the checkpoint had already.",
    loki_ingester_wal_disk_full_failures_total: "WAL writes that failed on a full disk.",
    loki_ingester_wal_corruptions_total: "Corruptions found in the WAL.",
    loki_ingester_checkpoint_creations_total: "Checkpoints begun.",
    loki_ingester_checkpoint_creations_failed_total: "Checkpoints that failed.",
  }),
  ...defineFamilies("counter", FLUSH_REASONS, {
    loki_ingester_chunks_flushed_total: "Chunks flushed, by reason.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    loki_ingester_memory_streams: "Streams in memory.",
    loki_ingester_memory_streams_labels_bytes: "Bytes of labels of streams in memory.",
    loki_ingester_memory_chunks: "Chunks in memory.",
  }),
  ...defineFamilies("gauge", UNLABELLED, {
    loki_ingester_wal_bytes_in_use: "Bytes that replay holds in memory.",
    loki_ingester_wal_replay_active: "Whether the WAL is being replayed.",
    loki_ingester_wal_replay_duration_seconds: "Time that the replay took.",
    loki_ingester_wal_replay_flushing: "Whether replay is flushing to free memory.",
    loki_ingester_shutdown_marker: "Whether the shutdown marker is set.",
    loki_ingester_limiter_enabled: "Whether tenant limits are enforced.",
    loki_ingester_flush_queue_length: "Streams that wait to be flushed.",
    cortex_ingester_flush_queue_length: "Streams that wait to be flushed.",
  }),
  ...defineFamilies("histogram", UNLABELLED, {
    loki_ingester_chunk_age_seconds: "Age of chunks at flush.",
    loki_ingester_chunk_size_bytes: "Size of chunks as stored.",
    loki_ingester_chunk_utilization: "How full chunks were, 1 for full.",
    loki_ingester_chunk_entries: "Lines per chunk.",
    loki_ingester_chunk_compression_ratio: "Ratio of uncompressed to stored size.",
    loki_ingester_chunk_bounds_hours: "Hours from first to last line of chunks.",
    loki_ingester_chunk_encode_time_seconds: "Duration of chunk encoding.",
    loki_ingester_blocks_per_chunk: "Blocks per chunk.",
    loki_ingester_samples_per_chunk: "Lines per chunk.",
    loki_ingester_checkpoint_duration_seconds: "Time to write a checkpoint.",
  }),
];

const QUERIES: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", UNLABELLED, {
    loki_logql_querystats_downloaded_chunk_total: "Chunks fetched from the store.",
    loki_logql_querystats_duplicates_total: "Duplicate lines removed.",
    loki_logql_querystats_ingester_sent_lines_total: "Lines from ingesters.",
    loki_querier_tail_bytes_total: "Bytes of lines sent to tails.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    cortex_query_scheduler_queue_length: "Requests in the query queue.",
  }),
  ...defineFamilies("gauge", UNLABELLED, {
    cortex_query_frontend_queries_in_progress: "Queries in progress.",
    loki_query_frontend_queries_in_progress: "Queries in progress.",
    loki_querier_worker_concurrency: "Queries that may run at once.",
    loki_querier_worker_inflight_queries: "Queries in progress.",
    loki_querier_tail_active: "Active live tails.",
    loki_querier_tail_active_streams: "Streams in active live tails.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    logql_query_duration_seconds: "Duration of queries.",
    loki_logql_querystats_latency_seconds: "Duration of queries.",
    loki_logql_querystats_bytes_processed_per_seconds: "Bytes processed per second.",
    cortex_frontend_query_range_duration_seconds: "Duration of queries.",
  }),
  ...defineFamilies("histogram", UNLABELLED, {
    loki_query_frontend_partitions: "Subqueries per query.",
    cortex_query_frontend_retries: "Retries per query.",
  }),
];

const PROCESS: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_memberlist_tcp_transport_packets_sent_total: "Packets of gossip sent.",
    loki_memberlist_tcp_transport_packets_sent_bytes_total: "Bytes of gossip packets.",
    loki_memberlist_tcp_transport_packets_received_total: "Packets of gossip received.",
    loki_memberlist_tcp_transport_packets_received_bytes_total: "Bytes of gossip packets.",
    loki_memberlist_tcp_transport_packets_received_errors_total: "Invalid gossip packets received.",
    process_cpu_seconds_total: "Processor time spent, in seconds.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    cortex_ring_members: "Ring members, by state.",
    cortex_ring_tokens_total: "Tokens of all ingesters.",
    cortex_ring_member_tokens_owned: "Tokens of each ingester.",
    cortex_ring_oldest_member_timestamp:
      "Oldest heartbeat by state, Unix seconds; 0 without members.",
    loki_memberlist_client_cluster_members_count: "Members of the gossip cluster.",
    loki_memberlist_client_cluster_node_health_score: "Local health score; 0 is healthy.",
    loki_memberlist_client_kv_store_count: "Keys in the gossip store.",
    process_resident_memory_bytes: "Memory of the process.",
    process_virtual_memory_bytes: "Address space of the process.",
    process_start_time_seconds: "When the process started, Unix seconds.",
    process_open_fds: "Open files and sockets.",
    process_max_fds: "Files and sockets that may be open.",
    go_memstats_heap_inuse_bytes: "Bytes of the heap that are used.",
    go_memstats_heap_sys_bytes: "Bytes of the heap.",
    go_goroutines: "Threads of the process.",
  }),
];

const STORAGE: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_tsdb_shipper_tables_upload_operation_total: "Uploads of index files.",
    loki_store_chunks_downloaded_total: "Chunks fetched from the store.",
    loki_chunk_store_stored_chunks_total: "Chunks written to the store.",
    loki_chunk_store_stored_chunk_bytes_total: "Bytes of chunks written to the store.",
    lokits_cache_hits_total: "In-process cache hits.",
    lokits_cache_misses_total: "In-process cache misses.",
    lokits_cache_evictions_total: "Entries evicted from the in-process cache.",
    lokits_ingester_chunks_stored_by_replicas_total:
      "Chunks whose lines another replica had stored, by `comparison`: `digest`, or `lines` if the stored chunks had to be read.",
    lokits_query_fast_paths_total:
      "Uses of a fast path of pushes or queries. The paths may differ between releases.",
    lokits_segment_lookups_total: "Chunks that queries looked up in index segments.",
    lokits_segment_written_bytes_total: "Bytes of index segments written.",
    lokits_segments_written_total: "Index segments written.",
    lokits_disk_cache_evictions_total: "Files evicted from the disk cache for space.",
    lokits_disk_cache_segment_reads_total: "Reads of index segments that asked the disk cache.",
  }),
  ...defineFamilies("counter", OUTCOMES, {
    loki_tsdb_shipper_tables_sync_operation_total: "Index sync operations.",
    loki_tsdb_build_index_attempts_total: "Times index files were built.",
    loki_tsdb_wal_truncation_attempts_total:
      "Index WAL truncations; lokits has no separate index WAL.",
  }),
  ...defineFamilies("counter", UNLABELLED, {
    loki_chunk_store_deduped_chunks_total: "Chunks that a replica had stored already.",
    lokits_segments_damaged_total: "Index segments found damaged.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    lokits_ingester_store_outage_seconds:
      "Duration of the current outage of the object store, or 0.",
    lokits_ingester_store_mismatch:
      "1 while the store is not the one that the data directory has recorded.",
    lokits_ingester_wal_loss:
      "1 while lines of a damaged WAL may be lost, until that is accepted or repaired.",
    lokits_ingester_spilled_bytes:
      "Estimated stored size of the due chunks that wait for the object store.",
    lokits_ingester_spill_files_bytes:
      "Size of the parts with recent lines, and of their indexes, in the WAL directory.",
    lokits_memory_budget_bytes: "Memory that all holders together may reserve.",
    lokits_memory_used_bytes: "Memory reserved by one holder of the memory budget.",
    lokits_cache_budget_bytes: "Limit of all regions of the in-process cache together.",
    lokits_cache_bytes: "Size of a region of the in-process cache.",
    lokits_retention_unconfirmed: "Retention changes that wait for confirmation.",
    lokits_segment_coverage_ratio:
      "Share of chunks with an index segment, in the days that the compactor maintains.",
    lokits_live_segments: "Parts with recent lines that have an index.",
    lokits_live_segment_lines: "Recent lines that the indexes of parts cover.",
    lokits_segment_pending_chunks: "Stored chunks that wait for their index segment.",
    lokits_disk_cache_bytes: "Size of the cached index files and index segments on disk.",
    lokits_index_open_bytes: "Decompressed size of open index files.",
  }),
  ...defineFamilies("gauge", UNLABELLED, {
    loki_tsdb_shipper_tables_download_operation_duration_seconds:
      "Duration of the last index sync.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    loki_index_request_duration_seconds: "Duration of index lookups.",
    loki_boltdb_shipper_request_duration_seconds: "Duration of index requests.",
    loki_s3_request_duration_seconds: "Duration of S3 request attempts.",
    loki_gcs_request_duration_seconds: "Duration of GCS request attempts.",
    loki_azure_blob_request_duration_seconds: "Duration of Azure request attempts.",
    loki_chunk_store_chunks_per_query: "Chunks returned per index lookup.",
    loki_chunk_store_index_lookups_per_query: "Index files read per lookup.",
    loki_chunk_store_index_entries_per_chunk: "Index tables that name a chunk.",
    loki_chunk_fetcher_fetched_size_bytes: "Size of chunks fetched from the store.",
  }),
];

const COMPACTOR: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_compactor_delete_requests_received_total: "Delete requests received.",
    loki_compactor_delete_requests_processed_total: "Delete requests carried out.",
    loki_compactor_deleted_lines: "Lines deleted by request.",
    loki_compactor_load_pending_requests_attempts_total: "Attempts to load delete requests.",
    loki_boltdb_shipper_retention_marker_count_total: "Chunks marked for deletion.",
    loki_boltdb_shipper_retention_marker_table_processed_total: "Tables processed by retention.",
  }),
  ...defineFamilies("counter", UNLABELLED, {
    lokits_compactor_duplicate_lines_total: "Copies of lines removed from overlapping chunks.",
  }),
  ...defineFamilies("counter", OUTCOMES, {
    loki_boltdb_shipper_compact_tables_operation_total: "Compactions of all tables.",
    loki_compactor_apply_retention_operation_total: "Times retention was applied to all tables.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    loki_compactor_pending_delete_requests_count: "Pending delete requests.",
    loki_compactor_oldest_pending_delete_request_age_seconds:
      "Age of the oldest pending delete request.",
    lokits_retention_oldest_kept_timestamp_seconds:
      "Oldest retained time of a tenant, Unix seconds.",
    loki_boltdb_shipper_retention_sweeper_marker_file_processing_current_time:
      "Timestamp of the marker file being processed.",
  }),
  ...defineFamilies("gauge", UNLABELLED, {
    loki_boltdb_shipper_compactor_running: "Whether this process compacts.",
    loki_boltdb_shipper_compact_tables_operation_duration_seconds:
      "Time that the last compaction of all tables took.",
    loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds:
      "When a compactor pass last ended without a failure, Unix seconds.",
    loki_boltdb_shipper_apply_retention_last_successful_run_timestamp_seconds:
      "When retention was last applied, Unix seconds; the name of Loki 2.9.",
    loki_compactor_apply_retention_last_successful_run_timestamp_seconds:
      "When retention was last applied, Unix seconds.",
    loki_compactor_apply_retention_operation_duration_seconds:
      "Time that retention last took over all tables.",
    loki_boltdb_shipper_retention_sweeper_marker_files_current: "Pending deletion marker files.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    loki_boltdb_shipper_retention_marker_table_processed_duration_seconds:
      "Duration of retention on one table.",
    loki_boltdb_shipper_retention_sweeper_chunk_deleted_duration_seconds:
      "Duration of chunk deletions.",
  }),
];

const RULER: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", NO_SERIES, {
    loki_prometheus_rule_evaluations_total: "Rule evaluations.",
    loki_prometheus_rule_evaluation_failures_total: "Failed rule evaluations.",
    loki_prometheus_rule_group_iterations_total:
      "Scheduled group evaluations, including missed ones.",
    loki_prometheus_rule_group_iterations_missed_total: "Missed group evaluations.",
    loki_prometheus_notifications_errors_total: "Alert delivery errors.",
    loki_prometheus_notifications_sent_total: "Alerts sent.",
    loki_prometheus_notifications_dropped_total: "Alerts dropped.",
    loki_ruler_wal_samples_appended_total: "Samples produced by recording rules.",
    loki_ruler_wal_prometheus_remote_storage_samples_total: "Samples sent by remote write.",
    loki_ruler_wal_prometheus_remote_storage_samples_failed_total:
      "Samples whose remote write failed permanently.",
    loki_ruler_wal_prometheus_remote_storage_samples_retried_total:
      "Samples whose remote write was retried.",
  }),
  ...defineFamilies("gauge", NO_SERIES, {
    cortex_prometheus_rule_group_rules: "Rules in a group.",
    loki_prometheus_rule_group_rules: "Rules in a group.",
    loki_prometheus_rule_group_interval_seconds: "Evaluation interval of a group.",
    loki_prometheus_rule_group_last_duration_seconds: "Duration of the last evaluation.",
    loki_prometheus_rule_group_last_evaluation_timestamp_seconds:
      "Time of the last evaluation, Unix seconds.",
    loki_prometheus_notifications_queue_length: "Queued alerts.",
    loki_prometheus_notifications_alertmanagers_discovered: "Alertmanagers discovered.",
    loki_ruler_config_last_reload_successful: "Whether a tenant's rules last loaded successfully.",
    loki_ruler_managers_total: "Tenants with active rules.",
    loki_ruler_wal_appender_ready: "Whether the remote write queue accepts samples.",
    loki_ruler_wal_disk_size: "Bytes in the remote write queue.",
    loki_ruler_wal_prometheus_remote_storage_queue_highest_sent_timestamp_seconds:
      "Timestamp of the newest sent sample.",
    loki_ruler_wal_prometheus_remote_storage_samples_pending: "Samples waiting for remote write.",
    loki_ruler_wal_prometheus_remote_storage_highest_timestamp_in_seconds:
      "Timestamp of the newest queued sample.",
  }),
  ...defineFamilies("histogram", NO_SERIES, {
    loki_prometheus_notifications_latency_seconds: "Duration of alert deliveries.",
  }),
];

/** These start at zero even where nothing records them, so that dashboards have data. */
const CLUSTER: readonly FamilyDefinition[] = [
  ...defineFamilies("counter", UNLABELLED, {
    loki_ingester_autoforget_unhealthy_ingesters_total:
      "Unhealthy ingesters removed from the ring.",
    loki_query_frontend_log_result_cache_hit_total:
      "Log result cache hits; see lokits_cache_hits_total.",
    loki_query_frontend_log_result_cache_miss_total:
      "Log result cache misses; see lokits_cache_misses_total.",
    loki_chunk_store_deduped_bytes_total: "Bytes of chunks that a replica had stored already.",
  }),
  ...defineFamilies("gauge", UNLABELLED, {
    loki_compactor_locked_table_successive_compaction_skips:
      "Compactions skipped because of a table lock; always 0.",
    cortex_query_frontend_connected_schedulers: "Connected query schedulers.",
    cortex_query_scheduler_connected_querier_clients: "Connections of queriers to the scheduler.",
    cortex_query_scheduler_connected_frontend_clients: "Frontends connected to the scheduler.",
    cortex_query_scheduler_running: "Whether a scheduler runs.",
  }),
  ...defineFamilies("histogram", UNLABELLED, {
    cortex_query_scheduler_queue_duration_seconds: "Time that queries waited for a querier.",
  }),
];

/** All metric definitions, grouped by their heading in the metrics reference. */
export const FAMILY_GROUPS = {
  Server: SERVER,
  Distributor: DISTRIBUTOR,
  Ingester: INGESTER,
  Queries: QUERIES,
  Storage: STORAGE,
  Compactor: COMPACTOR,
  Ruler: RULER,
  "Ring, gossip and process": PROCESS,
  "Other cluster metrics": CLUSTER,
};

/** All metric definitions, by metric name. */
export const FAMILIES: ReadonlyMap<string, FamilyInfo> = new Map(
  Object.values(FAMILY_GROUPS).flat(),
);

function seriesPerValue(label: string, values: readonly string[]): readonly MetricLabels[] {
  return values.map((value) => ({ [label]: value }));
}
