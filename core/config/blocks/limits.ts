/**
 * Declares the settings of `limits_config`: those of the limit table, the ones with a structure of
 * their own, and the ruler's. `ignored` gives the reason why a Loki setting has no effect in lokits.
 */

import { printPromDuration } from "../../lib/go/duration.ts";
import {
  LIMIT_TABLE,
  type LimitDefinition,
  type LimitType,
  SHARD_STREAMS_TABLE,
} from "../../model/limit-table.ts";
import { msToNs } from "../../model/time.ts";
import { type KeyDefinition, markAll, setting, withFlagPrefix } from "../key-definition.ts";
import { printSize } from "../sizes.ts";

const flagged = withFlagPrefix("limits.");

const AUTOMATIC_SHARDS = "tsdb_max_bytes_per_shard determines the number of shards";
const NO_SPLITTING = "lokits does not split these queries";
const ONE_ENGINE = "lokits has one engine";
const ONE_QUEUE = "samples are queued on disk and sent in order";
const WHOLE_LINES = "patterns are detected in the whole line, also in JSON";
const NO_PATTERN_STORE = "patterns are not persisted";
const STORE_WIDE_ENCRYPTION = "encryption is set for the whole store, in storage_config";

const RETENTION_RULE: readonly KeyDefinition[] = [
  setting("selector", "string", { description: "Streams that the rule applies to" }),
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
  setting("pattern", "string", { description: "Text of the query" }),
  setting("regex", "bool", {
    description: "Treats `pattern` as a regular expression",
  }),
  setting("types", "strings", {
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
  setting("enforce_metric_name", "bool", {
    default: "true",
    flag: "validation.enforce-metric-name",
    ignored: "logs have no metric name",
    removedInLoki3: true,
  }),
  setting("cardinality_limit", "int", {
    default: "100000",
    flag: "store.cardinality-limit",
    ignored: "it applies only to index types older than TSDB; see max_query_series",
  }),
  setting("ruler_evaluation_delay_duration", "span", {
    default: "10s",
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
    description: "Turns remote write off for the tenant",
  }),
  setting("ruler_remote_write_url", "string", {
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
    description: "Retries remote write after status 429",
  }),
  setting("ruler_remote_write_sigv4_config.region", "string", {
    description: "AWS region for signing remote write requests",
  }),
  setting("ruler_remote_write_sigv4_config.access_key", "secret", {
    description: "AWS access key ID for signing; empty for the default credential chain",
  }),
  setting("ruler_remote_write_sigv4_config.secret_key", "secret", {
    description: "AWS secret access key for signing",
  }),
  setting("ruler_remote_write_sigv4_config.profile", "string", {
    description: "AWS profile that supplies the credentials",
  }),
  setting("ruler_remote_write_sigv4_config.role_arn", "string", {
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
  setting(
    "retention_stream",
    { list: RETENTION_RULE },
    { description: "Retention periods for selected streams, which override `retention_period`" },
  ),
  setting("per_tenant_override_config", "string", {
    flag: "limits.per-user-override-config",
    description: "Older form of `runtime_config.file`",
  }),
  setting("per_tenant_override_period", "span", {
    default: "10s",
    flag: "limits.per-user-override-period",
    description: "Older form of `runtime_config.period`",
  }),
  setting("allow_deletes", "bool", { ignored: "replaced by deletion_mode" }),
  setting("blocked_queries", { list: BLOCKED_QUERY }, { description: "Queries to reject" }),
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
    description:
      "What the attributes become: `index_label` (not for scope attributes), `structured_metadata` or `drop`",
  }),
  setting("attributes", "strings", {
    description: "Attribute names that the rule matches",
  }),
  setting("regex", "string", {
    description: "Regular expression that a whole attribute name must match",
  }),
];

/** The limits added after Loki 2.9. */
const LOKI_3_LIMITS: readonly KeyDefinition[] = [
  setting("discover_generic_fields.fields", "free", {
    description:
      "Structured metadata to extract on ingestion: for each name, the fields to take it from",
  }),
  setting("use_owned_stream_count", "bool", {
    flag: "ingester.use-owned-stream-count",
    ignored: "all streams in memory count",
  }),
  flagged("tsdb_sharding_strategy", "string", {
    default: "power_of_two",
    ignored: AUTOMATIC_SHARDS,
  }),
  setting("tsdb_precompute_chunks", "bool", {
    flag: "querier.tsdb-precompute-chunks",
    ignored: AUTOMATIC_SHARDS,
  }),
  setting("max_query_capacity", "float", {
    default: "0",
    flag: "frontend.max-query-capacity",
    ignored: "all queriers answer every tenant",
  }),
  setting("split_recent_metadata_queries_by_interval", "span", {
    default: "1h",
    flag: "experimental.querier.split-recent-metadata-queries-by-interval",
    ignored: NO_SPLITTING,
  }),
  setting("recent_metadata_query_window", "span", {
    default: "0s",
    flag: "experimental.querier.recent-metadata-query-window",
    ignored: NO_SPLITTING,
  }),
  setting("split_instant_metric_queries_by_interval", "span", {
    default: "1h",
    flag: "querier.split-instant-metric-queries-by-interval",
    ignored: NO_SPLITTING,
  }),
  setting("engine_results_cache_time_bucket_interval", "span", {
    default: "1d",
    flag: "querier.engine-results-cache-time-bucket-interval",
    ignored: ONE_ENGINE,
  }),
  setting("split_ingester_queries_by_interval", "span", {
    default: "0s",
    flag: "querier.split-ingester-queries-by-interval",
    ignored: NO_SPLITTING,
  }),
  setting("ruler_enable_wal_replay", "bool", {
    default: "true",
    flag: "ruler.enable-wal-replay",
    ignored: ONE_QUEUE,
  }),
  setting("shard_streams.time_sharding_enabled", "bool", {
    flag: "shard-streams.time-sharding-enabled",
    description:
      "Puts old lines in streams with a `__time_shard__` label, so that they are not rejected as too far behind",
  }),
  setting("shard_streams.time_sharding_ignore_recent", "span", {
    default: "40m",
    flag: "shard-streams.time-sharding-ignore-recent",
    description: "Lines younger than this are not sharded by time",
  }),
  setting("index_gateway_max_capacity", "float", {
    default: "1",
    flag: "index-gateway.max-capacity",
    ignored: "use index_gateway_shard_size",
  }),
  setting("otlp_config.resource_attributes.ignore_defaults", "bool", {
    description: "Ignores the distributor's list of resource attributes that become labels",
  }),
  setting(
    "otlp_config.resource_attributes.attributes_config",
    { list: OTLP_RULE },
    { description: "Rules for resource attributes; the first match applies" },
  ),
  setting(
    "otlp_config.scope_attributes",
    { list: OTLP_RULE },
    { description: "Rules for scope attributes; the first match applies" },
  ),
  setting(
    "otlp_config.log_attributes",
    { list: OTLP_RULE },
    { description: "Rules for log record attributes; the first match applies" },
  ),
  setting("otlp_config.severity_text_as_label", "bool", {
    description: "Makes a record's severity text a stream label",
  }),
  setting("block_ingestion_policy_until", "free", {
    description:
      "Times until which pushes are rejected, by policy name; `*` is streams without a policy",
  }),
  flagged("block_ingestion_until", "string", {
    default: "0",
    description: "Time (RFC 3339) until which the tenant's pushes are rejected",
  }),
  setting("policy_enforced_labels", "free", {
    description: "Labels that pushed streams must have, by policy name; `*` is all streams",
  }),
  setting("policy_stream_mapping", "free", {
    description: "Defines policies: for each name, a list of `selector` and `priority`",
  }),
  setting("ingestion_partitions_tenant_shard_size", "int", {
    default: "0",
    flag: "limits.ingestion-partition-tenant-shard-size",
    ignored: "Kafka is not supported",
  }),
  setting("pattern_ingester_tokenizable_json_fields_default", "string", {
    default: "log,message,msg,msg_,_msg,content",
    flag: "limits.pattern-ingester-tokenizable-json-fields",
    ignored: WHOLE_LINES,
  }),
  flagged("pattern_ingester_tokenizable_json_fields_append", "string", {
    ignored: WHOLE_LINES,
  }),
  flagged("pattern_ingester_tokenizable_json_fields_delete", "string", {
    ignored: WHOLE_LINES,
  }),
  setting("metric_aggregation_enabled", "bool", {
    flag: "limits.aggregation-enabled",
    ignored: NO_PATTERN_STORE,
  }),
  flagged("pattern_persistence_enabled", "bool", {
    ignored: NO_PATTERN_STORE,
  }),
  flagged("pattern_persistence_granularity", "span", {
    default: "0s",
    ignored: NO_PATTERN_STORE,
  }),
  flagged("pattern_rate_threshold", "float", {
    default: "1",
    ignored: NO_PATTERN_STORE,
  }),
  setting("policy_override_limits", "free", {
    ignored: "limits apply per tenant, not per policy",
    undocumented: true,
  }),
  ...BLOOM_KEY_NAMES.map((name) =>
    setting(`bloom_${name}`, "free", { ignored: "lokits builds no blooms" }),
  ),
  setting("s3_sse_type", "string", {
    ignored: STORE_WIDE_ENCRYPTION,
  }),
  setting("s3_sse_kms_key_id", "string", {
    ignored: STORE_WIDE_ENCRYPTION,
  }),
  setting("s3_sse_kms_encryption_context", "string", {
    ignored: STORE_WIDE_ENCRYPTION,
  }),
  flagged("max_scan_task_parallelism", "int", {
    default: "0",
    ignored: ONE_ENGINE,
  }),
  flagged("debug_engine_tasks", "bool", {
    ignored: ONE_ENGINE,
  }),
  flagged("debug_engine_streams", "bool", {
    ignored: ONE_ENGINE,
  }),
];

export const LIMITS: readonly KeyDefinition[] = [
  ...Object.values(LIMIT_TABLE).map(toSetting),
  ...Object.values(SHARD_STREAMS_TABLE).map(toSetting),
  ...BASE_LIMITS,
  ...markAll({ addedInLoki3: true }, LOKI_3_LIMITS),
];

function toSetting(definition: LimitDefinition): KeyDefinition {
  const { key, type, defaultValue, loki3Default, ...options } = definition;
  return setting(key, type === "mebibytes" ? "float" : type, {
    ...options,
    default: typeof defaultValue === "object" ? defaultValue : formatValue(type, defaultValue),
    ...(loki3Default !== undefined && { loki3Default: formatValue(type, loki3Default) }),
  });
}

/** Writes a value as a user would. */
function formatValue(type: LimitType, value: LimitDefinition["defaultValue"]): string {
  if (type === "mebibytes") return String(Number(value) / 2 ** 20);
  if (type === "size") return printSize(Number(value));
  if (type === "span") return printPromDuration(msToNs(Number(value)));
  return typeof value === "object" ? value.join(" ") : String(value);
}
