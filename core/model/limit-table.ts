/**
 * Declares each per-tenant limit that is a single value. The `Limits` type, its defaults, the keys of
 * `limits_config`, their flags and their reference all derive from this table.
 */
import { LEVEL_FIELDS } from "./levels.ts";

/** The value of each type of limit. Sizes are in bytes, and spans in milliseconds. */
interface ValueByType {
  bool: boolean;
  int: number;
  size: number;
  /** A size that is configured as a number of MiB. */
  mebibytes: number;
  span: number;
  string: string;
  strings: readonly string[];
}

export type LimitType = keyof ValueByType;

export interface LimitDefinition<Type extends LimitType = LimitType> {
  /** The path below `limits_config`. */
  readonly key: string;
  readonly type: Type;
  readonly defaultValue: ValueByType[Type];
  readonly flag?: string;
  readonly description: string;
  /** The default in Loki 3.7.6, if it differs. */
  readonly loki3Default?: ValueByType[Type];
  readonly addedInLoki3?: true;
  readonly lokitsOnly?: true;
}

export type LimitTable = Readonly<Record<string, LimitDefinition>>;

export type LimitValues<Table extends LimitTable> = {
  readonly [Field in keyof Table]: Table[Field]["defaultValue"];
};

const KB = 1024;
const MB = 1024 * KB;
const GB = 1024 * MB;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

const querierLimit = /* @__PURE__ */ withFlagPrefix("querier.");
const limitsLimit = /* @__PURE__ */ withFlagPrefix("limits.");
const validationLimit = /* @__PURE__ */ withFlagPrefix("validation.");
const frontendLimit = /* @__PURE__ */ withFlagPrefix("frontend.");
const distributorLimit = /* @__PURE__ */ withFlagPrefix("distributor.");
const ingesterLimit = /* @__PURE__ */ withFlagPrefix("ingester.");
const unprefixedLimit = /* @__PURE__ */ withFlagPrefix("");

// The annotated functions let the bundler leave both tables out of the web UI.
export const LIMIT_TABLE = /* @__PURE__ */ (() => ({
  // Ingestion.
  ingestionRateBytes: limit("ingestion_rate_mb", "mebibytes", 4 * MB, {
    flag: "distributor.ingestion-rate-limit-mb",
    description:
      "Sustained ingestion rate, in MiB per second; pushes above it get 429. The default server derives it from its memory",
  }),
  ingestionBurstBytes: distributorLimit("ingestion_burst_size_mb", "mebibytes", 6 * MB, {
    description:
      "Burst allowed above `ingestion_rate_mb`, in MiB. A larger push is accepted when none of the burst is used",
  }),
  ingestionRateStrategy: limit("ingestion_rate_strategy", "string", "global", {
    flag: "distributor.ingestion-rate-limit-strategy",
    description:
      "`global` divides the rate limit among distributors; `local` applies the full limit at each one",
  }),
  maxLabelNameLength: limit("max_label_name_length", "int", 1024, {
    flag: "validation.max-length-label-name",
    description: "Maximum length of a label name",
  }),
  maxLabelValueLength: limit("max_label_value_length", "int", 2048, {
    flag: "validation.max-length-label-value",
    description: "Maximum length of a label value",
  }),
  maxLabelNamesPerSeries: validationLimit("max_label_names_per_series", "int", 30, {
    description: "Maximum number of labels on a stream",
    loki3Default: 15,
  }),
  rejectOldSamples: validationLimit("reject_old_samples", "bool", true, {
    description: "Rejects lines older than `reject_old_samples_max_age`",
  }),
  rejectOldSamplesMaxAgeMs: limit("reject_old_samples_max_age", "span", 7 * DAY, {
    flag: "validation.reject-old-samples.max-age",
    description: "Age limit for `reject_old_samples`",
  }),
  creationGracePeriodMs: limit("creation_grace_period", "span", 10 * MINUTE, {
    flag: "validation.create-grace-period",
    description: "How far in the future a timestamp may be",
  }),
  maxLineSize: distributorLimit("max_line_size", "size", 0, {
    description: "Maximum size of a line; 0 for no limit",
    loki3Default: 256 * KB,
  }),
  maxLineSizeTruncate: distributorLimit("max_line_size_truncate", "bool", false, {
    description: "Truncates lines that exceed `max_line_size` instead of rejecting them",
  }),
  maxLineSizeTruncateIdentifier: distributorLimit(
    "max_line_size_truncate_identifier",
    "string",
    "",
    {
      description: "Text that ends a truncated line",
      addedInLoki3: true,
    },
  ),
  incrementDuplicateTimestamp: limit("increment_duplicate_timestamp", "bool", false, {
    flag: "validation.increment-duplicate-timestamps",
    description:
      "If a line has the same timestamp as the previous line but different text, adds a nanosecond to preserve their order",
  }),
  allowStructuredMetadata: validationLimit("allow_structured_metadata", "bool", false, {
    description: "Accepts structured metadata, which OpenTelemetry needs. Requires schema v13",
    loki3Default: true,
  }),
  maxStructuredMetadataSize: limitsLimit("max_structured_metadata_size", "size", 64 * KB, {
    description: "Maximum number of bytes of structured metadata on a line",
    addedInLoki3: true,
  }),
  maxStructuredMetadataEntriesCount: limitsLimit(
    "max_structured_metadata_entries_count",
    "int",
    128,
    {
      description: "Maximum number of structured metadata pairs on a line",
      addedInLoki3: true,
    },
  ),
  // Discovery is off by default, because it would produce other streams and entries than Loki 2.9.1.
  discoverServiceName: validationLimit("discover_service_name", "strings", [], {
    description: "Labels tried in order as the source of `service_name`; empty turns it off",
    addedInLoki3: true,
    loki3Default: [
      "service",
      "app",
      "application",
      "app_name",
      "name",
      "app_kubernetes_io_name",
      "container",
      "container_name",
      "k8s_container_name",
      "component",
      "workload",
      "job",
      "k8s_job_name",
    ],
  }),
  discoverLogFormats: validationLimit("discover_log_formats", "bool", false, {
    description:
      "Replaces Loki's level detection with the one used for log files, which also recognizes klog, numeric levels, exceptions and 5xx statuses. On in the default server",
    lokitsOnly: true,
  }),
  discoverLogLevels: validationLimit("discover_log_levels", "bool", false, {
    description: "Adds `detected_level` to each line's structured metadata",
    addedInLoki3: true,
    loki3Default: true,
  }),
  logLevelFields: validationLimit("log_level_fields", "strings", LEVEL_FIELDS, {
    description: "Field names that hold a level, in order of preference",
    addedInLoki3: true,
  }),
  maxStreamsPerUser: ingesterLimit("max_streams_per_user", "int", 0, {
    description: "Maximum number of active streams per ingester; 0 for no limit",
  }),
  maxGlobalStreamsPerUser: ingesterLimit("max_global_streams_per_user", "int", 5000, {
    description:
      "Maximum number of active streams across all ingesters; 0 for no limit. The default server derives it from its memory",
  }),
  unorderedWrites: ingesterLimit("unordered_writes", "bool", true, {
    description:
      "Accepts out-of-order lines, within half of `ingester.max_chunk_age`. Without it, equal lines of one timestamp are stored once",
  }),
  perStreamRateLimit: ingesterLimit("per_stream_rate_limit", "size", 3 * MB, {
    description:
      "Sustained bytes per second for one stream. The default server derives it from its memory",
  }),
  perStreamRateLimitBurst: ingesterLimit("per_stream_rate_limit_burst", "size", 15 * MB, {
    description: "Burst allowed above `per_stream_rate_limit`",
  }),
  logLevelFromJsonMaxDepth: validationLimit("log_level_from_json_max_depth", "int", 2, {
    description: "How deep in a JSON line the level is searched for",
    addedInLoki3: true,
  }),
  enforcedLabels: validationLimit("enforced_labels", "strings", [], {
    description: "Labels that every pushed stream must have",
    addedInLoki3: true,
  }),
  blockIngestionStatusCode: limitsLimit("block_ingestion_status_code", "int", 260, {
    description: "HTTP status of a blocked push",
    addedInLoki3: true,
  }),
  simulatedPushLatencyMs: limitsLimit("simulated_push_latency", "span", 0, {
    description: "Minimum duration of a push, for testing shippers",
    addedInLoki3: true,
  }),
  // Queries.
  maxQuerySeries: querierLimit("max_query_series", "int", 500, {
    description:
      "Maximum number of series that a metric query may return. The default server derives it from its memory",
  }),
  maxQueryLookbackMs: querierLimit("max_query_lookback", "span", 0, {
    description: "Queries do not see lines older than this; 0 for no limit",
  }),
  maxQueryLengthMs: limit("max_query_length", "span", 30 * DAY + HOUR, {
    flag: "store.max-query-length",
    description: "Longest time from a query's start to its end; 0 for no limit",
  }),
  maxQueryRangeMs: querierLimit("max_query_range", "span", 0, {
    description: "Longest `[range]` in a metric query; 0 for no limit",
  }),
  maxQueryParallelism: querierLimit("max_query_parallelism", "int", 32, {
    description: "Subqueries of one query that a frontend runs at once; 0 disables queries",
  }),
  maxQueriersPerTenant: frontendLimit("max_queriers_per_tenant", "int", 0, {
    description: "Queriers that serve the tenant; 0 for all",
  }),
  indexGatewayShardSize: limit("index_gateway_shard_size", "int", 0, {
    flag: "index-gateway.shard-size",
    description: "Index gateways that serve the tenant; 0 for the ring's replication factor",
  }),
  tsdbMaxQueryParallelism: querierLimit("tsdb_max_query_parallelism", "int", 512, {
    description:
      "0 disables queries. Otherwise `max_query_parallelism` applies, also on a TSDB index",
    loki3Default: 128,
  }),
  shardBytes: querierLimit("tsdb_max_bytes_per_shard", "size", 600 * MB, {
    description: "Approximate bytes that one shard of a query reads",
  }),
  minShardingLookbackMs: frontendLimit("min_sharding_lookback", "span", 0, {
    description: "Queries about times more recent than this are not sharded",
  }),
  maxStreamsMatchersPerQuery: limit("max_streams_matchers_per_query", "int", 1000, {
    flag: "querier.max-streams-matcher-per-query",
    description: "Maximum number of matchers in a stream selector",
  }),
  maxConcurrentTailRequests: querierLimit("max_concurrent_tail_requests", "int", 10, {
    description: "Maximum number of concurrent live tails",
  }),
  maxEntriesLimitPerQuery: limit("max_entries_limit_per_query", "int", 5000, {
    flag: "validation.max-entries-limit",
    description: "Highest `limit` of a log query",
  }),
  maxChunksPerQuery: limit("max_chunks_per_query", "int", 2_000_000, {
    flag: "store.query-chunk-limit",
    description: "Maximum number of chunks that a query may select",
  }),
  queryReadyIndexDays: limit("query_ready_index_num_days", "int", 0, {
    flag: "store.query-ready-index-num-days",
    description: "Days of the tenant's index to download before any query needs them",
  }),
  queryTimeoutMs: querierLimit("query_timeout", "span", MINUTE, {
    description: "Time allowed for a query",
  }),
  splitQueriesByIntervalMs: querierLimit("split_queries_by_interval", "span", 30 * MINUTE, {
    description:
      "Length of the subqueries that a frontend makes; 0 turns splitting and its step alignment off",
    loki3Default: HOUR,
  }),
  maxStatsCacheFreshnessMs: frontendLimit("max_stats_cache_freshness", "span", 0, {
    description: "Index statistics and volumes more recent than this are not cached",
    loki3Default: 10 * MINUTE,
  }),
  maxMetadataCacheFreshnessMs: frontendLimit("max_metadata_cache_freshness", "span", DAY, {
    description: "Labels and series more recent than this are not cached",
    addedInLoki3: true,
  }),
  splitMetadataQueriesByIntervalMs: querierLimit(
    "split_metadata_queries_by_interval",
    "span",
    DAY,
    {
      description: "Length of the intervals in which labels and series are cached",
      addedInLoki3: true,
    },
  ),
  maxCacheFreshnessMs: limit("max_cache_freshness_per_query", "span", MINUTE, {
    flag: "frontend.max-cache-freshness",
    description: "Results for times more recent than this are not cached",
    loki3Default: 10 * MINUTE,
  }),
  maxQueryBytesRead: frontendLimit("max_query_bytes_read", "size", 0, {
    description: "Maximum number of bytes that a query may select; 0 for no limit",
  }),
  maxQuerierBytesRead: frontendLimit("max_querier_bytes_read", "size", 0, {
    description: "Maximum number of bytes that one subquery may select; 0 for no limit",
    loki3Default: 150 * GB,
  }),
  volumeEnabled: limitsLimit("volume_enabled", "bool", false, {
    description: "Serves the volume API, which Logs Drilldown needs",
    loki3Default: true,
  }),
  volumeMaxSeries: limitsLimit("volume_max_series", "int", 1000, {
    description:
      "Maximum number of series in a volume response. The default server derives it from its memory",
  }),
  requiredLabels: limit("required_labels", "strings", [], {
    description: "Labels that every stream selector must match on",
  }),
  minimumLabelsNumber: limit("minimum_labels_number", "int", 0, {
    description: "Minimum number of label matchers in a stream selector",
  }),
  enableMultiVariantQueries: limitsLimit("enable_multi_variant_queries", "bool", false, {
    description: "Allows `variants(…) of (…)` queries",
    addedInLoki3: true,
  }),
  shardAggregations: limit("shard_aggregations", "strings", [], {
    description: "List `approx_topk` here to allow that function",
    addedInLoki3: true,
  }),
  maxQueryMemoryBytes: querierLimit("max_query_memory_bytes", "size", 512 * MB, {
    description: "Memory limit of one query; a query that exceeds it fails",
    lokitsOnly: true,
  }),
  // Retention and deletion.
  retentionPeriodMs: limit("retention_period", "span", 0, {
    flag: "store.retention",
    description: "How long lines are kept; 0 for ever. Needs `compactor.retention_enabled`",
  }),
  deletionMode: limit("deletion_mode", "string", "filter-and-delete", {
    flag: "compactor.deletion-mode",
    description:
      "What delete requests do: `disabled`, `filter-only` (hide lines) or `filter-and-delete`",
  }),
}))();

export const SHARD_STREAMS_TABLE = /* @__PURE__ */ (() => ({
  enabled: unprefixedLimit("shard_streams.enabled", "bool", false, {
    description:
      "Splits a busy stream into several with a `__stream_shard__` label. A resent push may reach another shard, and is then stored twice",
  }),
  loggingEnabled: unprefixedLimit("shard_streams.logging_enabled", "bool", false, {
    description: "Logs sharding decisions",
  }),
  desiredRate: unprefixedLimit("shard_streams.desired_rate", "size", 3 * MB, {
    description: "Target bytes per second for one shard",
    loki3Default: 1536 * KB,
  }),
}))();

function limit<Type extends LimitType>(
  key: string,
  type: Type,
  defaultValue: ValueByType[Type],
  details: Omit<LimitDefinition<Type>, "key" | "type" | "defaultValue">,
): LimitDefinition<Type> {
  return { key, type, defaultValue, ...details };
}

/** Returns a function that declares limits whose flag is the prefix and their key in kebab case. */
function withFlagPrefix(prefix: string): typeof limit {
  return (key, type, defaultValue, details) =>
    limit(key, type, defaultValue, { flag: prefix + key.replaceAll("_", "-"), ...details });
}

/** Returns an object with the value of each limit in the table. */
export function readLimitTable<Table extends LimitTable>(
  table: Table,
  read: (definition: LimitDefinition) => LimitDefinition["defaultValue"],
): LimitValues<Table> {
  const entries = Object.entries(table).map(([field, definition]) => [field, read(definition)]);
  return Object.fromEntries(entries);
}
