/**
 * The per-tenant limits of `limits_config`. Names follow the YAML keys. Durations are milliseconds,
 * sizes bytes, and rates bytes per second. 0 means unlimited unless stated otherwise.
 */
import type { Matcher } from "./matcher.ts";
import type { Tenant } from "./tenant.ts";

export interface Limits {
  // Ingestion.
  readonly ingestionRateBytes: number;
  readonly ingestionBurstBytes: number;
  readonly ingestionRateStrategy: "global" | "local";
  readonly maxLabelNameLength: number;
  readonly maxLabelValueLength: number;
  readonly maxLabelNamesPerSeries: number;
  readonly rejectOldSamples: boolean;
  readonly rejectOldSamplesMaxAgeMs: number;
  readonly creationGracePeriodMs: number;
  readonly maxLineSize: number;
  readonly maxLineSizeTruncate: boolean;
  readonly maxLineSizeTruncateIdentifier: string;
  readonly incrementDuplicateTimestamp: boolean;
  readonly allowStructuredMetadata: boolean;
  readonly maxStructuredMetadataSize: number;
  readonly maxStructuredMetadataEntriesCount: number;
  readonly discoverServiceName: readonly string[];
  readonly discoverLogLevels: boolean;
  /** Detects levels as in log files, not as Loki does. */
  readonly discoverLogFormats: boolean;
  readonly logLevelFields: readonly string[];
  readonly discoverFields: readonly DiscoveredField[];
  readonly maxStreamsPerUser: number;
  readonly maxGlobalStreamsPerUser: number;
  readonly unorderedWrites: boolean;
  readonly perStreamRateLimit: number;
  readonly perStreamRateLimitBurst: number;
  readonly otlp: OtlpConfig;
  /** The nesting depth to which a JSON line is searched for its level. */
  readonly logLevelFromJsonMaxDepth: number;
  /** Labels that each stream must have. */
  readonly enforcedLabels: readonly string[];
  readonly policies: StreamPolicies;
  /**
   * Until this time (Unix milliseconds) pushes are rejected with the status below; 0 disables it.
   */
  readonly blockIngestionUntilMs: number;
  readonly blockIngestionStatusCode: number;
  /** The minimum duration of a push, for testing agents. */
  readonly simulatedPushLatencyMs: number;
  readonly shardStreams: ShardStreams;
  // Queries.
  readonly maxQuerySeries: number;
  readonly maxQueryLookbackMs: number;
  readonly maxQueryLengthMs: number;
  readonly maxQueryRangeMs: number;
  readonly maxQueryParallelism: number;
  /** The number of queriers that may serve the tenant; 0 means all. */
  readonly maxQueriersPerTenant: number;
  /**
   * The number of index gateways that serve the tenant; 0 means as many as the replication factor.
   */
  readonly indexGatewayShardSize: number;
  readonly tsdbMaxQueryParallelism: number;
  /** The target bytes per shard. Larger queries are sharded; 0 disables sharding. */
  readonly shardBytes: number;
  /** Queries on data more recent than this are not sharded. */
  readonly minShardingLookbackMs: number;
  readonly maxStreamsMatchersPerQuery: number;
  readonly maxConcurrentTailRequests: number;
  readonly maxEntriesLimitPerQuery: number;
  readonly maxChunksPerQuery: number;
  /** The number of past days whose index is preloaded; 0 means none. */
  readonly queryReadyIndexDays: number;
  readonly queryTimeoutMs: number;
  readonly splitQueriesByIntervalMs: number;
  /** Results for data more recent than this are not cached. */
  readonly maxCacheFreshnessMs: number;
  /** The same for stats and volume results, and for label and series results. */
  readonly maxStatsCacheFreshnessMs: number;
  readonly maxMetadataCacheFreshnessMs: number;
  /** Label and series results are cached in splits of this length. */
  readonly splitMetadataQueriesByIntervalMs: number;
  readonly maxQueryBytesRead: number;
  /** The most bytes that a querier may read for one time split of a query. */
  readonly maxQuerierBytesRead: number;
  readonly volumeEnabled: boolean;
  readonly volumeMaxSeries: number;
  readonly requiredLabels: readonly string[];
  readonly minimumLabelsNumber: number;
  readonly blockedQueries: readonly BlockedQuery[];
  readonly enableMultiVariantQueries: boolean;
  /** `approx_topk` is accepted only if it is listed here. */
  readonly shardAggregations: readonly string[];
  /** Not in Loki: the memory that one query may use. */
  readonly maxQueryMemoryBytes: number;
  // Retention and deletion.
  readonly retentionPeriodMs: number;
  readonly retentionStream: readonly RetentionRule[];
  readonly deletionMode: "disabled" | "filter-only" | "filter-and-delete";
}

/** A structured metadata field to discover, and the names that applications use for it. */
export interface DiscoveredField {
  readonly name: string;
  readonly names: readonly string[];
}

/**
 * Named groups of a tenant's streams. The key `*` means all streams in `enforcedLabels`, and
 * streams without a policy in `blockedUntilMs`.
 */
export interface StreamPolicies {
  readonly mapping: readonly StreamPolicy[];
  readonly enforcedLabels: ReadonlyMap<string, readonly string[]>;
  /** Unix milliseconds. */
  readonly blockedUntilMs: ReadonlyMap<string, number>;
}

/** A stream belongs to the matching policy with the highest priority. */
export interface StreamPolicy {
  readonly name: string;
  readonly selector: readonly Matcher[];
  readonly priority: number;
}

/** A stream that exceeds the desired rate is split into shards. */
export interface ShardStreams {
  readonly enabled: boolean;
  readonly loggingEnabled: boolean;
  /** Bytes per second for each shard. */
  readonly desiredRate: number;
  /** Lines older than this are sharded by time; undefined disables it. */
  readonly timeShardsAfterMs?: number;
}

/** Maps OpenTelemetry attributes to labels and structured metadata. */
export interface OtlpConfig {
  /** The default rules precede the tenant's. The first matching rule wins. */
  readonly resource: readonly OtlpRule[];
  readonly scope: readonly OtlpRule[];
  readonly log: readonly OtlpRule[];
  readonly severityTextAsLabel: boolean;
}

/** `index_label` is valid only for resource and log record attributes. */
export type OtlpAction = "index_label" | "structured_metadata" | "drop";

/** Matches attributes by name, or by a regex on the whole name ("" for none). */
export interface OtlpRule {
  readonly action: OtlpAction;
  readonly attributes: readonly string[];
  readonly regex: string;
}

export interface BlockedQuery {
  readonly pattern: string;
  readonly regex: boolean;
  /**
   * The kinds of query to block: metric queries, log queries with stages ("filter"), or bare
   * selectors ("limited").
   */
  readonly types: readonly ("metric" | "filter" | "limited")[];
  readonly hash: number;
  /** Lower-case `name=value` pairs that must all be in `X-Query-Tags`. */
  readonly tags?: readonly string[];
}

export interface RetentionRule {
  readonly selector: readonly Matcher[];
  readonly priority: number;
  readonly periodMs: number;
}

/** Looks up a tenant's limits. They can be reloaded at any time, so do not cache the result. */
export interface LimitsProvider {
  forTenant(tenant: Tenant): Limits;
  /** The tenants that have overrides, where they can be listed. */
  overridden?(): Iterable<Tenant>;
}
