/**
 * Defines the metrics that Loki's dashboards and alerts use. Series in `initial` are exported from
 * startup, because the rate of an absent counter is not zero.
 */
import { PLACEHOLDER_METRICS } from "./metric-families-placeholders.ts";
import { STORE_METRICS } from "./metric-families-store.ts";
import {
  type FamilyDefinition,
  type FamilyInfo,
  seriesPerValue,
  UNLABELLED,
} from "./metric-family.ts";

const LEVELS = seriesPerValue("level", ["debug", "info", "warn", "error"]);

const SERVER: readonly FamilyDefinition[] = [
  ["loki_request_duration_seconds", "histogram", "Time spent on HTTP and gRPC requests."],
  ["loki_memcache_request_duration_seconds", "histogram", "Time of requests to memcached."],
  ["loki_consul_request_duration_seconds", "histogram", "Time of requests to Consul."],
  ["loki_objstore_bucket_operations_total", "counter", "Operations on the object store."],
  ["loki_objstore_bucket_operation_failures_total", "counter", "Operations that failed."],
  ["loki_objstore_bucket_operation_duration_seconds", "histogram", "Time of operations."],
  ["loki_inflight_requests", "gauge", "Requests under way."],
  ["loki_request_message_bytes", "histogram", "Size of requests' bodies as they came."],
  ["loki_response_message_bytes", "histogram", "Size of answers' bodies as they went."],
  ["loki_tcp_connections", "gauge", "Connections with a request or a WebSocket on them."],
  [
    "loki_tcp_connections_limit",
    "gauge",
    "Connections that may be open at once, 0 for any number.",
  ],
  ["loki_build_info", "gauge", "What this program was built from."],
  ["loki_panic_total", "counter", "Requests that met a mistake of this program.", UNLABELLED],
  ["loki_log_messages_total", "counter", "Lines of this program's own log.", LEVELS],
  ["loki_internal_log_messages_total", "counter", "Lines of this program's own log.", LEVELS],
  ["lokits_inflight_pushes", "gauge", "Pushes under way."],
  ["lokits_inflight_push_bytes", "gauge", "Bytes that pushes under way hold."],
  ["lokits_pushes_refused_total", "counter", "Pushes refused since too much was under way."],
  ["lokits_queries_refused_total", "counter", "Queries refused since others held the memory."],
  ["lokits_auth_failures_total", "counter", "Sign-ins that were refused."],
  [
    "lokits_tls_handshake_failures_total",
    "counter",
    "TLS handshakes that failed, by OpenSSL's code.",
  ],
  [
    "lokits_files_last_reload_successful",
    "gauge",
    "Whether these files were of use when they changed last.",
  ],
  [
    "lokits_files_last_reload_success_timestamp_seconds",
    "gauge",
    "When these files were put to use last.",
  ],
  [
    "loki_runtime_config_last_reload_successful",
    "gauge",
    "Whether the overrides of tenants were of use when they were read last.",
  ],
  ["loki_overrides_defaults", "gauge", "Limits of tenants without overrides."],
  ["loki_overrides", "gauge", "Limits of a tenant that differ from the defaults."],
  ["loki_runtime_config_hash", "gauge", "The overrides that hold, 1, and those before them, 0."],
  ["lokits_metrics_series_dropped_total", "counter", "Series beyond what one metric may have."],
];

const DISTRIBUTOR: readonly FamilyDefinition[] = [
  ["loki_distributor_bytes_received_total", "counter", "Bytes of lines received."],
  [
    "loki_distributor_structured_metadata_bytes_received_total",
    "counter",
    "Bytes of structured metadata received.",
  ],
  ["loki_distributor_lines_received_total", "counter", "Lines received."],
  ["loki_distributor_ingester_appends_total", "counter", "Pushes handed to an ingester."],
  ["loki_distributor_ingester_append_failures_total", "counter", "Pushes that an ingester failed."],
  [
    "loki_ingester_client_request_duration_seconds",
    "histogram",
    "Time that the distributor waited for its ingester.",
  ],
  ["loki_distributor_replication_factor", "gauge", "Ingesters that each stream goes to."],
  [
    "lokits_pattern_lines_dropped_total",
    "counter",
    "Stored lines that reached no pattern ingester.",
  ],
  ["loki_stream_sharding_count", "counter", "Times a stream was divided into shards.", UNLABELLED],
  ["loki_rate_store_streams", "gauge", "Streams whose rate is known.", UNLABELLED],
  ["loki_rate_store_max_stream_shards", "gauge", "Most shards of one stream.", UNLABELLED],
  ["loki_rate_store_max_stream_rate_bytes", "gauge", "Rate of the fastest shard.", UNLABELLED],
  [
    "loki_rate_store_max_unique_stream_rate_bytes",
    "gauge",
    "Rate of the fastest stream.",
    UNLABELLED,
  ],
  ["loki_rate_store_expired_streams_total", "counter", "Streams that stopped.", UNLABELLED],
  ["loki_rate_store_refresh_failures_total", "counter", "Ingesters that told no rates."],
  ["loki_rate_store_refresh_duration_seconds", "histogram", "Time to ask for the rates."],
  ["loki_discarded_samples_total", "counter", "Lines that were refused."],
  ["loki_discarded_bytes_total", "counter", "Bytes of lines that were refused."],
  ["loki_mutated_samples_total", "counter", "Lines that were changed on their way in."],
  ["loki_mutated_bytes_total", "counter", "Bytes that were cut off lines on their way in."],
  ["loki_bytes_per_line", "histogram", "Size of lines received.", UNLABELLED],
];

const INGESTER: readonly FamilyDefinition[] = [
  ["loki_ingester_memory_streams", "gauge", "Streams in memory."],
  ["loki_ingester_memory_streams_labels_bytes", "gauge", "Bytes of labels of streams in memory."],
  ["loki_ingester_memory_chunks", "gauge", "Chunks in memory."],
  ["loki_ingester_streams_created_total", "counter", "Streams begun."],
  ["loki_ingester_streams_removed_total", "counter", "Streams that left memory."],
  ["loki_ingester_chunks_created_total", "counter", "Chunks begun.", UNLABELLED],
  [
    "loki_ingester_chunks_flushed_total",
    "counter",
    "Chunks put into the store, by why they went.",
    seriesPerValue("reason", ["idle", "max_age", "full", "synced", "forced"]),
  ],
  ["loki_ingester_chunks_stored_total", "counter", "Chunks that the store has taken."],
  [
    "loki_ingester_chunk_stored_bytes_total",
    "counter",
    "Bytes of chunks that the store has taken.",
  ],
  ["loki_ingester_chunk_age_seconds", "histogram", "Age of chunks when they went.", UNLABELLED],
  ["loki_ingester_chunk_size_bytes", "histogram", "Size of chunks as stored.", UNLABELLED],
  ["loki_ingester_chunk_utilization", "histogram", "How full chunks were, 1 for full.", UNLABELLED],
  ["loki_ingester_chunk_entries", "histogram", "Lines of chunks.", UNLABELLED],
  [
    "loki_ingester_chunk_compression_ratio",
    "histogram",
    "Bytes of lines for a stored byte.",
    UNLABELLED,
  ],
  [
    "loki_ingester_chunk_bounds_hours",
    "histogram",
    "Hours from first to last line of chunks.",
    UNLABELLED,
  ],
  [
    "loki_ingester_chunk_encode_time_seconds",
    "histogram",
    "Time to make a chunk's object.",
    UNLABELLED,
  ],
  ["loki_ingester_blocks_per_chunk", "histogram", "Blocks of chunks.", UNLABELLED],
  ["loki_ingester_samples_per_chunk", "histogram", "Lines of chunks.", UNLABELLED],
  ["loki_ingester_wal_bytes_in_use", "gauge", "Bytes that replay holds in memory.", UNLABELLED],
  ["loki_ingester_wal_logged_bytes_total", "counter", "Bytes written to the WAL.", UNLABELLED],
  ["loki_ingester_wal_records_logged_total", "counter", "Records written to the WAL.", UNLABELLED],
  ["loki_ingester_wal_replay_active", "gauge", "Whether the WAL is being replayed.", UNLABELLED],
  ["loki_ingester_wal_replay_duration_seconds", "gauge", "Time that the replay took.", UNLABELLED],
  ["loki_ingester_wal_replay_flushing", "gauge", "Whether replay stores to make room.", UNLABELLED],
  ["loki_ingester_wal_recovered_bytes_total", "counter", "Bytes read from the WAL.", UNLABELLED],
  [
    "loki_ingester_wal_recovered_chunks_total",
    "counter",
    "Chunks recovered from the WAL.",
    UNLABELLED,
  ],
  [
    "loki_ingester_wal_recovered_entries_total",
    "counter",
    "Lines recovered from the WAL.",
    UNLABELLED,
  ],
  [
    "loki_ingester_wal_recovered_streams_total",
    "counter",
    "Streams recovered from the WAL.",
    UNLABELLED,
  ],
  [
    "loki_ingester_wal_duplicate_entries_total",
    "counter",
    "Groups of lines in the WAL that the checkpoint had already.",
    UNLABELLED,
  ],
  [
    "loki_ingester_wal_disk_full_failures_total",
    "counter",
    "Writes to a disk that was full.",
    UNLABELLED,
  ],
  [
    "loki_ingester_wal_corruptions_total",
    "counter",
    "Places of the WAL that were damaged.",
    UNLABELLED,
  ],
  ["loki_ingester_checkpoint_creations_total", "counter", "Checkpoints begun.", UNLABELLED],
  [
    "loki_ingester_checkpoint_creations_failed_total",
    "counter",
    "Checkpoints that failed.",
    UNLABELLED,
  ],
  [
    "loki_ingester_checkpoint_duration_seconds",
    "histogram",
    "Time to write a checkpoint.",
    UNLABELLED,
  ],
  ["loki_ingester_shutdown_marker", "gauge", "Whether the next stop is to flush.", UNLABELLED],
  ["loki_ingester_limiter_enabled", "gauge", "Whether limits of tenants are held.", UNLABELLED],
  ["loki_ingester_flush_queue_length", "gauge", "Streams that wait to be flushed.", UNLABELLED],
  ["cortex_ingester_flush_queue_length", "gauge", "Streams that wait to be flushed.", UNLABELLED],
];

const QUERIES: readonly FamilyDefinition[] = [
  ["logql_query_duration_seconds", "histogram", "Time of queries."],
  ["loki_logql_querystats_latency_seconds", "histogram", "Time of queries."],
  ["loki_logql_querystats_bytes_processed_per_seconds", "histogram", "Bytes looked at a second."],
  [
    "loki_logql_querystats_downloaded_chunk_total",
    "counter",
    "Chunks fetched from the store.",
    UNLABELLED,
  ],
  [
    "loki_logql_querystats_duplicates_total",
    "counter",
    "Lines that came from two places.",
    UNLABELLED,
  ],
  [
    "loki_logql_querystats_ingester_sent_lines_total",
    "counter",
    "Lines from ingesters.",
    UNLABELLED,
  ],
  ["cortex_frontend_query_range_duration_seconds", "histogram", "Time of queries."],
  ["loki_query_frontend_partitions", "histogram", "Parts that a query was cut into.", UNLABELLED],
  ["cortex_query_frontend_retries", "histogram", "Times a query was tried again.", UNLABELLED],
  ["cortex_query_frontend_queries_in_progress", "gauge", "Queries under way.", UNLABELLED],
  ["loki_query_frontend_queries_in_progress", "gauge", "Queries under way.", UNLABELLED],
  ["loki_querier_worker_concurrency", "gauge", "Queries that may run at once.", UNLABELLED],
  ["loki_querier_worker_inflight_queries", "gauge", "Queries under way.", UNLABELLED],
  ["loki_querier_tail_active", "gauge", "Tails under way.", UNLABELLED],
  [
    "loki_querier_tail_active_streams",
    "gauge",
    "Streams that tails have sent lines of.",
    UNLABELLED,
  ],
  ["loki_querier_tail_bytes_total", "counter", "Bytes of lines sent to tails.", UNLABELLED],
];

const PROCESS: readonly FamilyDefinition[] = [
  ["cortex_ring_members", "gauge", "Ingesters by how they are."],
  ["cortex_ring_tokens_total", "gauge", "Tokens of all ingesters."],
  ["cortex_ring_member_tokens_owned", "gauge", "Tokens of each ingester."],
  [
    "cortex_ring_oldest_member_timestamp",
    "gauge",
    "Oldest sign of life of the ingesters of a state, Unix seconds, 0 where there are none.",
  ],
  ["loki_memberlist_client_cluster_members_count", "gauge", "Members that gossip here."],
  [
    "loki_memberlist_client_cluster_node_health_score",
    "gauge",
    "How poorly this member hears the others, 0 is well.",
  ],
  ["loki_memberlist_client_kv_store_count", "gauge", "Values that all members share."],
  ["loki_memberlist_tcp_transport_packets_sent_total", "counter", "Packets of gossip sent."],
  ["loki_memberlist_tcp_transport_packets_sent_bytes_total", "counter", "Bytes of them."],
  [
    "loki_memberlist_tcp_transport_packets_received_total",
    "counter",
    "Packets of gossip received.",
  ],
  ["loki_memberlist_tcp_transport_packets_received_bytes_total", "counter", "Bytes of them."],
  [
    "loki_memberlist_tcp_transport_packets_received_errors_total",
    "counter",
    "Packets of gossip that were of no use.",
  ],
  ["process_cpu_seconds_total", "counter", "Processor time spent, in seconds."],
  ["process_resident_memory_bytes", "gauge", "Memory of the process."],
  ["process_virtual_memory_bytes", "gauge", "Address space of the process."],
  ["process_start_time_seconds", "gauge", "When the process started, Unix seconds."],
  ["process_open_fds", "gauge", "Open files and sockets."],
  ["process_max_fds", "gauge", "Files and sockets that may be open."],
  ["go_memstats_heap_inuse_bytes", "gauge", "Bytes of the heap that are used."],
  ["go_memstats_heap_sys_bytes", "gauge", "Bytes of the heap."],
  ["go_goroutines", "gauge", "Threads of the process."],
];

const ROWS = [...SERVER, ...DISTRIBUTOR, ...INGESTER, ...QUERIES, ...PROCESS, ...STORE_METRICS];

export const FAMILIES: ReadonlyMap<string, FamilyInfo> = new Map([
  ...ROWS.map(([name, kind, help, initial = []]) => [name, { kind, help, initial }] as const),
  ...PLACEHOLDER_METRICS,
]);
