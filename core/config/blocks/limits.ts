/**
 * Declares the settings of `limits_config`: the limits on each tenant's pushes, queries and
 * retention. `ignored` gives the reason why a Loki setting has no effect in lokits.
 */

import { LEVEL_FIELDS } from "../../model/levels.ts";
import { type KeyDefinition, setting } from "../key-definition.ts";

const AUTOMATIC_SHARDS = "tsdb_max_bytes_per_shard determines the number of shards";
const NO_SPLITTING = "lokits does not split these queries";
const ONE_ENGINE = "lokits has one engine";
const ONE_QUEUE = "samples are queued on disk and sent in order";
const WHOLE_LINES = "patterns are detected in the whole line, also in JSON";
const NO_PATTERN_STORE = "patterns are not persisted";
const STORE_WIDE_ENCRYPTION = "encryption is set for the whole store, in storage_config";

const RETENTION_RULE: readonly KeyDefinition[] = [
  setting("selector", "string", { default: "", description: "Streams that the rule applies to" }),
  setting("priority", "int", {
    default: "0",
    description: "The highest priority wins; on a tie, the shortest period",
  }),
  setting("period", "span", {
    default: "0s",
    description: "How long the lines of the selected streams are kept",
  }),
];

const BLOCKED_QUERY: readonly KeyDefinition[] = [
  setting("pattern", "string", { default: "", description: "Text of the query" }),
  setting("regex", "bool", {
    default: "false",
    description: "Treats `pattern` as a regular expression",
  }),
  setting("types", "strings", {
    default: [],
    description: "Blocks only these query types: `metric`, `filter`, `limited`",
    acceptsCommas: true,
  }),
  setting("query_tags", "free", {
    description: "Blocks only requests with all of these pairs in `X-Query-Tags`",
    addedInLoki3: true,
  }),
  setting("hash", "int", {
    default: "0",
    description: "Identifies the query by its `query_hash` instead of its text",
  }),
];

const BASE_LIMITS: readonly KeyDefinition[] = [
  setting("max_query_memory_bytes", "size", {
    default: "512MB",
    flag: "querier.max-query-memory-bytes",
    description: "Memory limit of one query; a query that exceeds it fails",
    lokitsOnly: true,
  }),
  setting("ingestion_rate_strategy", "string", {
    default: "global",
    flag: "distributor.ingestion-rate-limit-strategy",
    description:
      "`global` divides the rate limit among distributors; `local` applies the full limit at each one",
  }),
  setting("ingestion_rate_mb", "float", {
    default: "4",
    flag: "distributor.ingestion-rate-limit-mb",
    description: "Sustained ingestion rate, in MiB per second; pushes above it get 429",
  }),
  setting("ingestion_burst_size_mb", "float", {
    default: "6",
    flag: "distributor.ingestion-burst-size-mb",
    description: "Burst allowed above `ingestion_rate_mb`, in MiB; must exceed the largest push",
  }),
  setting("max_label_name_length", "int", {
    default: "1024",
    flag: "validation.max-length-label-name",
    description: "Maximum length of a label name",
  }),
  setting("max_label_value_length", "int", {
    default: "2048",
    flag: "validation.max-length-label-value",
    description: "Maximum length of a label value",
  }),
  setting("max_label_names_per_series", "int", {
    default: "30",
    flag: "validation.max-label-names-per-series",
    description: "Maximum number of labels on a stream",
    loki3Default: "15",
  }),
  setting("reject_old_samples", "bool", {
    default: "true",
    flag: "validation.reject-old-samples",
    description: "Rejects lines older than `reject_old_samples_max_age`",
  }),
  setting("reject_old_samples_max_age", "span", {
    default: "1w",
    flag: "validation.reject-old-samples.max-age",
    description: "Age limit for `reject_old_samples`",
  }),
  setting("creation_grace_period", "span", {
    default: "10m",
    flag: "validation.create-grace-period",
    description: "How far in the future a timestamp may be",
  }),
  setting("enforce_metric_name", "bool", {
    default: "true",
    flag: "validation.enforce-metric-name",
    ignored: "logs have no metric name",
    removedInLoki3: true,
  }),
  setting("max_line_size", "size", {
    default: "0B",
    flag: "distributor.max-line-size",
    description: "Maximum size of a line; 0 for no limit",
    loki3Default: "256KB",
  }),
  setting("max_line_size_truncate", "bool", {
    default: "false",
    flag: "distributor.max-line-size-truncate",
    description: "Truncates lines that exceed `max_line_size` instead of rejecting them",
  }),
  setting("increment_duplicate_timestamp", "bool", {
    default: "false",
    flag: "validation.increment-duplicate-timestamps",
    description:
      "If a line has the same timestamp as the previous line but different text, adds a nanosecond to preserve their order",
  }),
  setting("max_streams_per_user", "int", {
    default: "0",
    flag: "ingester.max-streams-per-user",
    description: "Maximum number of active streams per ingester; 0 for no limit",
  }),
  setting("max_global_streams_per_user", "int", {
    default: "5000",
    flag: "ingester.max-global-streams-per-user",
    description: "Maximum number of active streams across all ingesters; 0 for no limit",
  }),
  setting("unordered_writes", "bool", {
    default: "true",
    flag: "ingester.unordered-writes",
    description: "Accepts out-of-order lines, within half of `ingester.max_chunk_age`",
  }),
  setting("per_stream_rate_limit", "size", {
    default: "3MB",
    flag: "ingester.per-stream-rate-limit",
    description: "Sustained bytes per second for one stream",
  }),
  setting("per_stream_rate_limit_burst", "size", {
    default: "15MB",
    flag: "ingester.per-stream-rate-limit-burst",
    description: "Burst allowed above `per_stream_rate_limit`",
  }),
  setting("max_chunks_per_query", "int", {
    default: "2000000",
    flag: "store.query-chunk-limit",
    description: "Maximum number of chunks that a query may select",
  }),
  setting("max_query_series", "int", {
    default: "500",
    flag: "querier.max-query-series",
    description: "Maximum number of series that a metric query may return",
  }),
  setting("max_query_lookback", "span", {
    default: "0s",
    flag: "querier.max-query-lookback",
    description: "Queries do not see lines older than this; 0 for no limit",
  }),
  setting("max_query_length", "span", {
    default: "30d1h",
    flag: "store.max-query-length",
    description: "Longest time from a query's start to its end; 0 for no limit",
  }),
  setting("max_query_range", "span", {
    default: "0s",
    flag: "querier.max-query-range",
    description: "Longest `[range]` in a metric query; 0 for no limit",
  }),
  setting("max_query_parallelism", "int", {
    default: "32",
    flag: "querier.max-query-parallelism",
    description: "Subqueries of one query that a frontend runs at once; 0 disables queries",
  }),
  setting("tsdb_max_query_parallelism", "int", {
    default: "512",
    flag: "querier.tsdb-max-query-parallelism",
    description:
      "0 disables queries. Otherwise `max_query_parallelism` applies, also on a TSDB index",
    loki3Default: "128",
  }),
  setting("tsdb_max_bytes_per_shard", "size", {
    default: "600MB",
    flag: "querier.tsdb-max-bytes-per-shard",
    description: "Approximate bytes that one shard of a query reads",
  }),
  setting("cardinality_limit", "int", {
    default: "100000",
    flag: "store.cardinality-limit",
    ignored: "it applies only to index types older than TSDB; see max_query_series",
  }),
  setting("max_streams_matchers_per_query", "int", {
    default: "1000",
    flag: "querier.max-streams-matcher-per-query",
    description: "Maximum number of matchers in a stream selector",
  }),
  setting("max_concurrent_tail_requests", "int", {
    default: "10",
    flag: "querier.max-concurrent-tail-requests",
    description: "Maximum number of concurrent live tails",
  }),
  setting("max_entries_limit_per_query", "int", {
    default: "5000",
    flag: "validation.max-entries-limit",
    description: "Highest `limit` of a log query",
  }),
  setting("max_cache_freshness_per_query", "span", {
    default: "1m",
    flag: "frontend.max-cache-freshness",
    description: "Results for times more recent than this are not cached",
    loki3Default: "10m",
  }),
  setting("max_stats_cache_freshness", "span", {
    default: "0s",
    flag: "frontend.max-stats-cache-freshness",
    description: "Index statistics and volumes more recent than this are not cached",
    loki3Default: "10m",
  }),
  setting("max_queriers_per_tenant", "int", {
    default: "0",
    flag: "frontend.max-queriers-per-tenant",
    description: "Queriers that serve the tenant; 0 for all",
  }),
  setting("query_ready_index_num_days", "int", {
    default: "0",
    flag: "store.query-ready-index-num-days",
    description: "Days of the tenant's index to download before any query needs them",
  }),
  setting("query_timeout", "span", {
    default: "1m",
    flag: "querier.query-timeout",
    description: "Time allowed for a query",
  }),
  setting("split_queries_by_interval", "span", {
    default: "30m",
    flag: "querier.split-queries-by-interval",
    description:
      "Length of the subqueries that a frontend makes; 0 turns splitting and its step alignment off",
    loki3Default: "1h",
  }),
  setting("min_sharding_lookback", "span", {
    default: "0s",
    flag: "frontend.min-sharding-lookback",
    description: "Queries about times more recent than this are not sharded",
  }),
  setting("max_query_bytes_read", "size", {
    default: "0B",
    flag: "frontend.max-query-bytes-read",
    description: "Maximum number of bytes that a query may select; 0 for no limit",
  }),
  setting("max_querier_bytes_read", "size", {
    default: "0B",
    flag: "frontend.max-querier-bytes-read",
    description: "Maximum number of bytes that one subquery may select; 0 for no limit",
    loki3Default: "150GB",
  }),
  setting("volume_enabled", "bool", {
    default: "false",
    flag: "limits.volume-enabled",
    description: "Serves the volume API, which Logs Drilldown needs",
    loki3Default: "true",
  }),
  setting("volume_max_series", "int", {
    default: "1000",
    flag: "limits.volume-max-series",
    description: "Maximum number of series in a volume response",
  }),
  setting("ruler_evaluation_delay_duration", "span", {
    default: "0s",
    flag: "ruler.evaluation-delay-duration",
    description: "Evaluates rules this far in the past, for lines that arrive late",
    removedInLoki3: true,
  }),
  setting("ruler_max_rules_per_rule_group", "int", {
    default: "0",
    flag: "ruler.max-rules-per-rule-group",
    description: "Maximum number of rules in a group that the API accepts; 0 for no limit",
  }),
  setting("ruler_max_rule_groups_per_tenant", "int", {
    default: "0",
    flag: "ruler.max-rule-groups-per-tenant",
    description: "Maximum number of rule groups that the API accepts; 0 for no limit",
  }),
  setting("ruler_tenant_shard_size", "int", {
    default: "0",
    flag: "ruler.tenant-shard-size",
    description: "Rulers that serve the tenant under shuffle sharding; 0 for all",
  }),
  setting("ruler_alertmanager_config", "free", {
    description: "The tenant's own Alertmanager settings, with the keys of `ruler`",
    undocumented: true,
  }),
  setting("ruler_remote_write_disabled", "bool", {
    default: "false",
    description: "Turns remote write off for the tenant",
  }),
  setting("ruler_remote_write_url", "string", {
    default: "",
    description: "Overrides the remote write URL",
  }),
  setting("ruler_remote_write_timeout", "span", {
    description: "Overrides the remote write timeout",
  }),
  setting("ruler_remote_write_headers", "free", {
    description: "Overrides the HTTP headers of remote write",
  }),
  setting("ruler_remote_write_relabel_configs", "free", {
    description: "Overrides the relabeling of recorded samples",
  }),
  setting("ruler_remote_write_queue_capacity", "int", { ignored: ONE_QUEUE }),
  setting("ruler_remote_write_queue_min_shards", "int", { ignored: ONE_QUEUE }),
  setting("ruler_remote_write_queue_max_shards", "int", { ignored: ONE_QUEUE }),
  setting("ruler_remote_write_queue_max_samples_per_send", "int", {
    description: "Overrides the number of samples per request",
  }),
  setting("ruler_remote_write_queue_batch_send_deadline", "span", {
    description: "Overrides how long samples are batched",
  }),
  setting("ruler_remote_write_queue_min_backoff", "span", {
    description: "Overrides the first retry delay",
  }),
  setting("ruler_remote_write_queue_max_backoff", "span", {
    description: "Overrides the longest retry delay",
  }),
  setting("ruler_remote_write_queue_retry_on_ratelimit", "bool", {
    default: "false",
    description: "Retries remote write after status 429",
  }),
  setting("ruler_remote_write_sigv4_config.region", "string", {
    default: "",
    description: "AWS region for signing remote write requests",
  }),
  setting("ruler_remote_write_sigv4_config.access_key", "secret", {
    default: "",
    description: "AWS access key ID for signing; empty for the default credential chain",
  }),
  setting("ruler_remote_write_sigv4_config.secret_key", "secret", {
    default: "",
    description: "AWS secret access key for signing",
  }),
  setting("ruler_remote_write_sigv4_config.profile", "string", {
    default: "",
    description: "AWS profile that supplies the credentials",
  }),
  setting("ruler_remote_write_sigv4_config.role_arn", "string", {
    default: "",
    description: "AWS role to assume for signing",
  }),
  setting("ruler_remote_write_config", "free", {
    description: "Overrides of `ruler.remote_write.clients`, by client name",
  }),
  setting("ruler_remote_evaluation_timeout", "span", {
    description: "Timeout of a rule's query to a frontend",
  }),
  setting("ruler_remote_evaluation_max_response_size", "int", {
    description:
      "Maximum size of a frontend's response to a rule's query, in bytes; 0 for no limit",
  }),
  setting("deletion_mode", "string", {
    default: "filter-and-delete",
    flag: "compactor.deletion-mode",
    description:
      "What delete requests do: `disabled`, `filter-only` (hide lines) or `filter-and-delete`",
  }),
  setting("retention_period", "span", {
    default: "0s",
    flag: "store.retention",
    description: "How long lines are kept; 0 for ever. Needs `compactor.retention_enabled`",
  }),
  setting(
    "retention_stream",
    { list: RETENTION_RULE },
    { description: "Retention periods for selected streams, which override `retention_period`" },
  ),
  setting("per_tenant_override_config", "string", {
    default: "",
    flag: "limits.per-user-override-config",
    description: "Older form of `runtime_config.file`",
  }),
  setting("per_tenant_override_period", "span", {
    default: "10s",
    flag: "limits.per-user-override-period",
    description: "Older form of `runtime_config.period`",
  }),
  setting("allow_deletes", "bool", { default: "false", ignored: "replaced by deletion_mode" }),
  setting("shard_streams.enabled", "bool", {
    default: "false",
    flag: "shard-streams.enabled",
    description: "Splits a busy stream into several with a `__stream_shard__` label",
    loki3Default: "true",
  }),
  setting("shard_streams.logging_enabled", "bool", {
    default: "false",
    flag: "shard-streams.logging-enabled",
    description: "Logs sharding decisions",
  }),
  setting("shard_streams.desired_rate", "size", {
    default: "3MB",
    flag: "shard-streams.desired-rate",
    description: "Target bytes per second for one shard",
    loki3Default: "1536KB",
  }),
  setting("blocked_queries", { list: BLOCKED_QUERY }, { description: "Queries to reject" }),
  setting("required_labels", "strings", {
    default: [],
    description: "Labels that every stream selector must match on",
  }),
  setting("minimum_labels_number", "int", {
    default: "0",
    description: "Minimum number of label matchers in a stream selector",
  }),
  setting("index_gateway_shard_size", "int", {
    default: "0",
    flag: "index-gateway.shard-size",
    description: "Index gateways that serve the tenant; 0 for the ring's replication factor",
  }),
  setting("allow_structured_metadata", "bool", {
    default: "false",
    flag: "validation.allow-structured-metadata",
    description: "Accepts structured metadata, which OpenTelemetry needs. Requires schema v13",
    loki3Default: "true",
  }),
];

/** The bloom filter keys of all Loki releases. */
const BLOOM_KEY_NAMES = [
  "gateway_enable_filtering",
  "gateway_shard_size",
  "gateway_cache_key_interval",
  "gateway_blocks_downloading_parallelism",
  "compactor_enable_compaction",
  "compactor_shard_size",
  "compactor_max_block_size",
  "compactor_max_bloom_size",
  "build_max_builders",
  "build_task_max_retries",
  "build_builder_response_timeout",
  "creation_enabled",
  "planning_strategy",
  "split_series_keyspace_by",
  "task_target_series_chunk_size",
  "ngram_length",
  "ngram_skip",
  "false_positive_rate",
  "block_encoding",
  "prefetch_blocks",
  "max_block_size",
  "max_bloom_size",
];

const OTLP_RULE: readonly KeyDefinition[] = [
  setting("action", "string", {
    default: "",
    description:
      "What the attributes become: `index_label` (not for scope attributes), `structured_metadata` or `drop`",
  }),
  setting("attributes", "strings", {
    default: [],
    description: "Attribute names that the rule matches",
  }),
  setting("regex", "string", {
    default: "",
    description: "Regular expression that a whole attribute name must match",
  }),
];

/**
 * The limits added after Loki 2.9.
 *
 * Service name and level discovery are off by default, because they would produce different streams
 * and entries than Loki 2.9.1.
 */
const LOKI_3_LIMITS: readonly KeyDefinition[] = [
  setting("max_line_size_truncate_identifier", "string", {
    default: "",
    flag: "distributor.max-line-size-truncate-identifier",
    description: "Text that ends a truncated line",
    addedInLoki3: true,
  }),
  setting("simulated_push_latency", "span", {
    default: "0s",
    flag: "limits.simulated-push-latency",
    description: "Minimum duration of a push, for testing shippers",
    addedInLoki3: true,
  }),
  setting("enable_multi_variant_queries", "bool", {
    default: "false",
    flag: "limits.enable-multi-variant-queries",
    description: "Allows `variants(…) of (…)` queries",
    addedInLoki3: true,
  }),
  setting("discover_generic_fields.fields", "free", {
    description:
      "Structured metadata to extract on ingestion: for each name, the fields to take it from",
    addedInLoki3: true,
  }),
  setting("discover_service_name", "strings", {
    default: [],
    flag: "validation.discover-service-name",
    description: "Labels tried in order as the source of `service_name`; empty turns it off",
    addedInLoki3: true,
    loki3Default:
      "service app application app_name name app_kubernetes_io_name container container_name k8s_container_name component workload job k8s_job_name",
  }),
  setting("discover_log_levels", "bool", {
    default: "false",
    flag: "validation.discover-log-levels",
    description: "Adds `detected_level` to each line's structured metadata",
    addedInLoki3: true,
    loki3Default: "true",
  }),
  setting("discover_log_formats", "bool", {
    default: "false",
    flag: "validation.discover-log-formats",
    description:
      "Replaces Loki's level detection with the one used for log files, which also recognizes klog, numeric levels, exceptions and 5xx statuses. On in the default server",
    lokitsOnly: true,
  }),
  setting("log_level_fields", "strings", {
    default: LEVEL_FIELDS,
    flag: "validation.log-level-fields",
    description: "Field names that hold a level, in order of preference",
    addedInLoki3: true,
  }),
  setting("log_level_from_json_max_depth", "int", {
    default: "2",
    flag: "validation.log-level-from-json-max-depth",
    description: "How deep in a JSON line the level is searched for",
    addedInLoki3: true,
  }),
  setting("use_owned_stream_count", "bool", {
    default: "false",
    flag: "ingester.use-owned-stream-count",
    ignored: "all streams in memory count",
    addedInLoki3: true,
  }),
  setting("tsdb_sharding_strategy", "string", {
    default: "power_of_two",
    flag: "limits.tsdb-sharding-strategy",
    ignored: AUTOMATIC_SHARDS,
    addedInLoki3: true,
  }),
  setting("tsdb_precompute_chunks", "bool", {
    default: "false",
    flag: "querier.tsdb-precompute-chunks",
    ignored: AUTOMATIC_SHARDS,
    addedInLoki3: true,
  }),
  setting("max_metadata_cache_freshness", "span", {
    default: "1d",
    flag: "frontend.max-metadata-cache-freshness",
    description: "Labels and series more recent than this are not cached",
    addedInLoki3: true,
  }),
  setting("max_query_capacity", "float", {
    default: "0",
    flag: "frontend.max-query-capacity",
    ignored: "all queriers answer every tenant",
    addedInLoki3: true,
  }),
  setting("split_metadata_queries_by_interval", "span", {
    default: "1d",
    flag: "querier.split-metadata-queries-by-interval",
    description: "Length of the intervals in which labels and series are cached",
    addedInLoki3: true,
  }),
  setting("split_recent_metadata_queries_by_interval", "span", {
    default: "1h",
    flag: "experimental.querier.split-recent-metadata-queries-by-interval",
    ignored: NO_SPLITTING,
    addedInLoki3: true,
  }),
  setting("recent_metadata_query_window", "span", {
    default: "0s",
    flag: "experimental.querier.recent-metadata-query-window",
    ignored: NO_SPLITTING,
    addedInLoki3: true,
  }),
  setting("split_instant_metric_queries_by_interval", "span", {
    default: "1h",
    flag: "querier.split-instant-metric-queries-by-interval",
    ignored: NO_SPLITTING,
    addedInLoki3: true,
  }),
  setting("engine_results_cache_time_bucket_interval", "span", {
    default: "1d",
    flag: "querier.engine-results-cache-time-bucket-interval",
    ignored: ONE_ENGINE,
    addedInLoki3: true,
  }),
  setting("split_ingester_queries_by_interval", "span", {
    default: "0s",
    flag: "querier.split-ingester-queries-by-interval",
    ignored: NO_SPLITTING,
    addedInLoki3: true,
  }),
  setting("ruler_enable_wal_replay", "bool", {
    default: "true",
    flag: "ruler.enable-wal-replay",
    ignored: ONE_QUEUE,
    addedInLoki3: true,
  }),
  setting("shard_streams.time_sharding_enabled", "bool", {
    default: "false",
    flag: "shard-streams.time-sharding-enabled",
    description:
      "Puts old lines in streams with a `__time_shard__` label, so that they are not rejected as too far behind",
    addedInLoki3: true,
  }),
  setting("shard_streams.time_sharding_ignore_recent", "span", {
    default: "40m",
    flag: "shard-streams.time-sharding-ignore-recent",
    description: "Lines younger than this are not sharded by time",
    addedInLoki3: true,
  }),
  setting("index_gateway_max_capacity", "float", {
    default: "1",
    flag: "index-gateway.max-capacity",
    ignored: "use index_gateway_shard_size",
    addedInLoki3: true,
  }),
  setting("max_structured_metadata_size", "size", {
    default: "64KB",
    flag: "limits.max-structured-metadata-size",
    description: "Maximum number of bytes of structured metadata on a line",
    addedInLoki3: true,
  }),
  setting("max_structured_metadata_entries_count", "int", {
    default: "128",
    flag: "limits.max-structured-metadata-entries-count",
    description: "Maximum number of structured metadata pairs on a line",
    addedInLoki3: true,
  }),
  setting("otlp_config.resource_attributes.ignore_defaults", "bool", {
    default: "false",
    description: "Ignores the distributor's list of resource attributes that become labels",
    addedInLoki3: true,
  }),
  setting(
    "otlp_config.resource_attributes.attributes_config",
    { list: OTLP_RULE },
    { description: "Rules for resource attributes; the first match applies", addedInLoki3: true },
  ),
  setting(
    "otlp_config.scope_attributes",
    { list: OTLP_RULE },
    { description: "Rules for scope attributes; the first match applies", addedInLoki3: true },
  ),
  setting(
    "otlp_config.log_attributes",
    { list: OTLP_RULE },
    { description: "Rules for log record attributes; the first match applies", addedInLoki3: true },
  ),
  setting("otlp_config.severity_text_as_label", "bool", {
    default: "false",
    description: "Makes a record's severity text a stream label",
    addedInLoki3: true,
  }),
  setting("block_ingestion_policy_until", "free", {
    description:
      "Times until which pushes are rejected, by policy name; `*` is streams without a policy",
    addedInLoki3: true,
  }),
  setting("block_ingestion_until", "string", {
    default: "0",
    flag: "limits.block-ingestion-until",
    description: "Time (RFC 3339) until which the tenant's pushes are rejected",
    addedInLoki3: true,
  }),
  setting("block_ingestion_status_code", "int", {
    default: "260",
    flag: "limits.block-ingestion-status-code",
    description: "HTTP status of a blocked push",
    addedInLoki3: true,
  }),
  setting("enforced_labels", "strings", {
    default: [],
    flag: "validation.enforced-labels",
    description: "Labels that every pushed stream must have",
    addedInLoki3: true,
  }),
  setting("policy_enforced_labels", "free", {
    description: "Labels that pushed streams must have, by policy name; `*` is all streams",
    addedInLoki3: true,
  }),
  setting("policy_stream_mapping", "free", {
    description: "Defines policies: for each name, a list of `selector` and `priority`",
    addedInLoki3: true,
  }),
  setting("ingestion_partitions_tenant_shard_size", "int", {
    default: "0",
    flag: "limits.ingestion-partition-tenant-shard-size",
    ignored: "Kafka is not supported",
    addedInLoki3: true,
  }),
  setting("shard_aggregations", "strings", {
    default: [],
    description: "List `approx_topk` here to allow that function",
    addedInLoki3: true,
  }),
  setting("pattern_ingester_tokenizable_json_fields_default", "string", {
    default: "log,message,msg,msg_,_msg,content",
    flag: "limits.pattern-ingester-tokenizable-json-fields",
    ignored: WHOLE_LINES,
    addedInLoki3: true,
  }),
  setting("pattern_ingester_tokenizable_json_fields_append", "string", {
    default: "",
    flag: "limits.pattern-ingester-tokenizable-json-fields-append",
    ignored: WHOLE_LINES,
    addedInLoki3: true,
  }),
  setting("pattern_ingester_tokenizable_json_fields_delete", "string", {
    default: "",
    flag: "limits.pattern-ingester-tokenizable-json-fields-delete",
    ignored: WHOLE_LINES,
    addedInLoki3: true,
  }),
  setting("metric_aggregation_enabled", "bool", {
    default: "false",
    flag: "limits.aggregation-enabled",
    ignored: NO_PATTERN_STORE,
    addedInLoki3: true,
  }),
  setting("pattern_persistence_enabled", "bool", {
    default: "false",
    flag: "limits.pattern-persistence-enabled",
    ignored: NO_PATTERN_STORE,
    addedInLoki3: true,
  }),
  setting("pattern_persistence_granularity", "span", {
    default: "0s",
    flag: "limits.pattern-persistence-granularity",
    ignored: NO_PATTERN_STORE,
    addedInLoki3: true,
  }),
  setting("pattern_rate_threshold", "float", {
    default: "1",
    flag: "limits.pattern-rate-threshold",
    ignored: NO_PATTERN_STORE,
    addedInLoki3: true,
  }),
  setting("policy_override_limits", "free", {
    ignored: "limits apply per tenant, not per policy",
    addedInLoki3: true,
    undocumented: true,
  }),
  ...BLOOM_KEY_NAMES.map((name) =>
    setting(`bloom_${name}`, "free", { ignored: "lokits builds no blooms", addedInLoki3: true }),
  ),
  setting("s3_sse_type", "string", {
    default: "",
    ignored: STORE_WIDE_ENCRYPTION,
    addedInLoki3: true,
  }),
  setting("s3_sse_kms_key_id", "string", {
    default: "",
    ignored: STORE_WIDE_ENCRYPTION,
    addedInLoki3: true,
  }),
  setting("s3_sse_kms_encryption_context", "string", {
    default: "",
    ignored: STORE_WIDE_ENCRYPTION,
    addedInLoki3: true,
  }),
  setting("max_scan_task_parallelism", "int", {
    default: "0",
    flag: "limits.max-scan-task-parallelism",
    ignored: ONE_ENGINE,
    addedInLoki3: true,
  }),
  setting("debug_engine_tasks", "bool", {
    default: "false",
    flag: "limits.debug-engine-tasks",
    ignored: ONE_ENGINE,
    addedInLoki3: true,
  }),
  setting("debug_engine_streams", "bool", {
    default: "false",
    flag: "limits.debug-engine-streams",
    ignored: ONE_ENGINE,
    addedInLoki3: true,
  }),
];

export const LIMITS: readonly KeyDefinition[] = [...BASE_LIMITS, ...LOKI_3_LIMITS];
