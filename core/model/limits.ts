/**
 * The limits of a tenant: what `limits_config` sets. Names follow the YAML keys; durations are
 * milliseconds, sizes bytes, rates bytes a second; 0 means no limit unless said.
 */
import type { Matcher } from "./matcher.ts";
import type { Tenant } from "./tenant.ts";

export interface Limits {
  // Taking lines in.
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
  readonly logLevelFields: readonly string[];
  readonly discoverFields: readonly DiscoveredField[];
  readonly maxStreamsPerUser: number;
  readonly maxGlobalStreamsPerUser: number;
  readonly unorderedWrites: boolean;
  readonly perStreamRateLimit: number;
  readonly perStreamRateLimitBurst: number;
  readonly otlp: OtlpConfig;
  /** How deep in a line of JSON its level is looked for. */
  readonly logLevelFromJsonMaxDepth: number;
  /** Labels that each stream must have. */
  readonly enforcedLabels: readonly string[];
  readonly policies: StreamPolicies;
  /** Until then pushes are refused with this status, Unix milliseconds; 0 is never. */
  readonly blockIngestionUntilMs: number;
  readonly blockIngestionStatusCode: number;
  /** For tests of agents: how long each push takes at least. */
  readonly simulatedPushLatencyMs: number;
  readonly shardStreams: ShardStreams;
  // Asking.
  readonly maxQuerySeries: number;
  readonly maxQueryLookbackMs: number;
  readonly maxQueryLengthMs: number;
  readonly maxQueryRangeMs: number;
  readonly maxQueryParallelism: number;
  /** Queriers that work for the tenant; 0 is all. */
  readonly maxQueriersPerTenant: number;
  /** Index gateways that know the tenant's index; 0 is as many as there are replicas. */
  readonly indexGatewayShardSize: number;
  readonly tsdbMaxQueryParallelism: number;
  /** Queries that read more are asked in shards, each of which reads about so much; 0 is no shards. */
  readonly shardBytes: number;
  /** Queries about later times than so long ago are not asked in shards. */
  readonly minShardingLookbackMs: number;
  readonly maxStreamsMatchersPerQuery: number;
  readonly maxConcurrentTailRequests: number;
  readonly maxEntriesLimitPerQuery: number;
  readonly maxChunksPerQuery: number;
  /** Days before today whose index is at hand before anybody asks; 0 is none. */
  readonly queryReadyIndexDays: number;
  readonly queryTimeoutMs: number;
  readonly splitQueriesByIntervalMs: number;
  /** Answers about what is younger are not kept. */
  readonly maxCacheFreshnessMs: number;
  /** The same for sizes and volumes, and for labels and series. */
  readonly maxStatsCacheFreshnessMs: number;
  readonly maxMetadataCacheFreshnessMs: number;
  /** Labels and series are cached in pieces of this length. */
  readonly splitMetadataQueriesByIntervalMs: number;
  readonly maxQueryBytesRead: number;
  /** Of what one querier reads at once: a piece of time of `splitQueriesByIntervalMs`. */
  readonly maxQuerierBytesRead: number;
  readonly volumeEnabled: boolean;
  readonly volumeMaxSeries: number;
  readonly requiredLabels: readonly string[];
  readonly minimumLabelsNumber: number;
  readonly blockedQueries: readonly BlockedQuery[];
  readonly enableMultiVariantQueries: boolean;
  readonly shardAggregations: readonly string[];
  /** Ours: bytes of memory that one query may hold. */
  readonly maxQueryMemoryBytes: number;
  // Keeping.
  readonly retentionPeriodMs: number;
  readonly retentionStream: readonly RetentionRule[];
  readonly deletionMode: "disabled" | "filter-only" | "filter-and-delete";
}

/** Structured metadata to look for, and the names by which applications know it. */
export interface DiscoveredField {
  readonly name: string;
  readonly names: readonly string[];
}

/**
 * Groups of a tenant's streams, by their names. Where a name is a key, `*` is for every stream (of labels) or for
 * those that are in no group (of blocking).
 */
export interface StreamPolicies {
  readonly mapping: readonly StreamPolicy[];
  readonly enforcedLabels: ReadonlyMap<string, readonly string[]>;
  /** Unix milliseconds. */
  readonly blockedUntilMs: ReadonlyMap<string, number>;
}

/** Of the groups that a stream matches it is in that with the highest priority. */
export interface StreamPolicy {
  readonly name: string;
  readonly selector: readonly Matcher[];
  readonly priority: number;
}

/** Streams that bring more than a rate are stored as several. */
export interface ShardStreams {
  readonly enabled: boolean;
  readonly loggingEnabled: boolean;
  /** Bytes a second of one shard. */
  readonly desiredRate: number;
  /** Lines that are older than this are stored in streams by their time; undefined is never. */
  readonly timeShardsAfterMs?: number;
}

/** Where attributes of OpenTelemetry go. */
export interface OtlpConfig {
  /** The defaults come before the tenant's own: the first rule that fits counts. */
  readonly resource: readonly OtlpRule[];
  readonly scope: readonly OtlpRule[];
  readonly log: readonly OtlpRule[];
  readonly severityTextAsLabel: boolean;
}

/** A label only for attributes of resources and of records. */
export type OtlpAction = "index_label" | "structured_metadata" | "drop";

/** Attributes by their names, and by a pattern of the whole name, "" for none. */
export interface OtlpRule {
  readonly action: OtlpAction;
  readonly attributes: readonly string[];
  readonly regex: string;
}

export interface BlockedQuery {
  readonly pattern: string;
  readonly regex: boolean;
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

/** Asks for the limits of a tenant each time anew: they are reloaded while we run, so nobody keeps the answer. */
export interface LimitsOf {
  of(tenant: Tenant): Limits;
  /** The tenants that have overrides, where they can be listed. */
  overridden?(): Iterable<Tenant>;
}
