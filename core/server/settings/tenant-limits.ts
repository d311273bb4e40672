/** Builds each tenant's limits from `limits_config` and the per-tenant overrides. */

import type { Config } from "../../config/config.ts";
import type { LoadedConfig } from "../../config/load.ts";
import { NO_OVERRIDES, type Overrides } from "../../config/override-values.ts";
import {
  ineffectiveOverrideWarnings,
  shortRetentionWarnings,
} from "../../config/retention-warnings.ts";
import type { Item } from "../../config/value.ts";
import { sha256 } from "../../lib/bytes/digest.ts";
import { toHex } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";
import type { BlockedQuery, Limits, LimitsProvider, RetentionRule } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import { readOtlpConfig } from "./otlp-config.ts";
import {
  parseConfigSelector,
  parseConfigTimestamp,
  readDiscoveredFields,
  readStreamPolicies,
} from "./stream-policies.ts";

const MB = 2 ** 20;

/** Provides the current limits of each tenant. The overrides can be reloaded at any time. */
export class TenantLimits implements LimitsProvider {
  readonly #loaded: LoadedConfig;
  readonly #readFile: (path: string) => Promise<string>;
  readonly #base: Limits;
  #overrides: Overrides = NO_OVERRIDES;
  #sha256: string | undefined;
  #byTenant: ReadonlyMap<string, Limits> = new Map();

  /** Throws BadRequest for an invalid `retention_stream` selector. */
  constructor(loaded: LoadedConfig, readFile: (path: string) => Promise<string>) {
    this.#loaded = loaded;
    this.#readFile = readFile;
    this.#base = limitsFrom(loaded.config);
  }

  forTenant(tenant: Tenant): Limits {
    return this.#byTenant.get(tenant) ?? this.#base;
  }

  /** Returns the tenants that have overrides. */
  overridden(): Iterable<Tenant> {
    return this.#byTenant.keys() as Iterable<Tenant>;
  }

  /**
   * The largest `query_ready_index_num_days` of any tenant: the number of days of index to download
   * in advance.
   */
  get maxQueryReadyIndexDays(): number {
    const all = [this.#base, ...this.#byTenant.values()];
    return all.reduce((most, { queryReadyIndexDays: days }) => Math.max(most, days), 0);
  }

  /** Whether any tenant has stream sharding enabled. */
  get anyTenantShardsStreams(): boolean {
    return [this.#base, ...this.#byTenant.values()].some(
      ({ shardStreams }) => shardStreams.enabled,
    );
  }

  /** The overrides and warnings of the last successful load. */
  get overrides(): Overrides {
    return this.#overrides;
  }

  /** The digest of the override files, or undefined if there are none. */
  get sha256(): string | undefined {
    return this.#sha256;
  }

  /** Reloads the override files. If this throws, the previous limits stay in effect. */
  async reload(): Promise<void> {
    const files: { name: string; text: string }[] = [];
    for (const name of this.#loaded.overrideFiles) {
      files.push({ name, text: await this.#readFile(name) });
    }
    if (files.length === 0) return;
    const digest = toHex(await sha256(files.map(({ text }) => text).join("\n")));
    // Skip unchanged files, since parsing YAML for thousands of tenants is slow.
    if (digest === this.#sha256) return;
    const { readOverrides } = await import("../../config/overrides.ts");
    const parsed = readOverrides(files);
    const retentionWarnings = [
      ...ineffectiveOverrideWarnings(this.#loaded.config, parsed.limits),
      ...shortRetentionWarnings(this.#loaded.config, parsed.limits),
    ];
    const overrides = { ...parsed, warnings: [...parsed.warnings, ...retentionWarnings] };
    const byTenant = new Map<string, Limits>();
    for (const [tenant, layer] of overrides.limits) {
      try {
        // The rate strategy is global and cannot be overridden per tenant.
        const { ingestionRateStrategy } = this.#base;
        const limits = limitsFrom(this.#loaded.withOverrides(layer));
        byTenant.set(tenant, { ...limits, ingestionRateStrategy });
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        throw new BadRequest(`invalid override for tenant ${tenant}: ${reason}`, { cause: error });
      }
    }
    this.#overrides = overrides;
    this.#byTenant = byTenant;
    this.#sha256 = digest;
  }
}

/** Converts the `limits_config` block to `Limits`. */
export function limitsFrom(config: Config): Limits {
  const keyPath = (key: string) => `limits_config.${key}`;
  const number = (key: string) => config.number(keyPath(key));
  const ms = (key: string) => config.ms(keyPath(key));
  const bool = (key: string) => config.bool(keyPath(key));
  const timeSharded = bool("shard_streams.time_sharding_enabled");
  // This is read even without time sharding, which the test that every key is read relies on.
  const timeShardsAfterMs = ms("shard_streams.time_sharding_ignore_recent");
  return {
    ingestionRateBytes: number("ingestion_rate_mb") * MB,
    ingestionBurstBytes: number("ingestion_burst_size_mb") * MB,
    ingestionRateStrategy: config.text(
      keyPath("ingestion_rate_strategy"),
    ) as Limits["ingestionRateStrategy"],
    maxLabelNameLength: number("max_label_name_length"),
    maxLabelValueLength: number("max_label_value_length"),
    maxLabelNamesPerSeries: number("max_label_names_per_series"),
    rejectOldSamples: bool("reject_old_samples"),
    rejectOldSamplesMaxAgeMs: ms("reject_old_samples_max_age"),
    creationGracePeriodMs: ms("creation_grace_period"),
    maxLineSize: number("max_line_size"),
    maxLineSizeTruncate: bool("max_line_size_truncate"),
    maxLineSizeTruncateIdentifier: config.text(keyPath("max_line_size_truncate_identifier")),
    incrementDuplicateTimestamp: bool("increment_duplicate_timestamp"),
    allowStructuredMetadata: bool("allow_structured_metadata"),
    maxStructuredMetadataSize: number("max_structured_metadata_size"),
    maxStructuredMetadataEntriesCount: number("max_structured_metadata_entries_count"),
    discoverServiceName: config.list(keyPath("discover_service_name")),
    discoverLogFormats: bool("discover_log_formats"),
    discoverLogLevels: bool("discover_log_levels"),
    logLevelFields: config.list(keyPath("log_level_fields")),
    discoverFields: readDiscoveredFields(config),
    maxStreamsPerUser: number("max_streams_per_user"),
    maxGlobalStreamsPerUser: number("max_global_streams_per_user"),
    unorderedWrites: bool("unordered_writes"),
    perStreamRateLimit: number("per_stream_rate_limit"),
    perStreamRateLimitBurst: number("per_stream_rate_limit_burst"),
    otlp: readOtlpConfig(config),
    logLevelFromJsonMaxDepth: number("log_level_from_json_max_depth"),
    enforcedLabels: config.list(keyPath("enforced_labels")),
    policies: readStreamPolicies(config),
    blockIngestionUntilMs: parseConfigTimestamp(
      "block_ingestion_until",
      config.text(keyPath("block_ingestion_until")),
    ),
    blockIngestionStatusCode: number("block_ingestion_status_code"),
    simulatedPushLatencyMs: ms("simulated_push_latency"),
    shardStreams: {
      enabled: bool("shard_streams.enabled"),
      loggingEnabled: bool("shard_streams.logging_enabled"),
      desiredRate: number("shard_streams.desired_rate"),
      ...(timeSharded && { timeShardsAfterMs }),
    },
    maxQuerySeries: number("max_query_series"),
    maxQueryLookbackMs: ms("max_query_lookback"),
    maxQueryLengthMs: ms("max_query_length"),
    maxQueryRangeMs: ms("max_query_range"),
    maxQueryParallelism: number("max_query_parallelism"),
    maxQueriersPerTenant: number("max_queriers_per_tenant"),
    indexGatewayShardSize: number("index_gateway_shard_size"),
    tsdbMaxQueryParallelism: number("tsdb_max_query_parallelism"),
    shardBytes: number("tsdb_max_bytes_per_shard"),
    minShardingLookbackMs: ms("min_sharding_lookback"),
    maxStreamsMatchersPerQuery: number("max_streams_matchers_per_query"),
    maxConcurrentTailRequests: number("max_concurrent_tail_requests"),
    maxEntriesLimitPerQuery: number("max_entries_limit_per_query"),
    maxChunksPerQuery: number("max_chunks_per_query"),
    queryReadyIndexDays: number("query_ready_index_num_days"),
    queryTimeoutMs: ms("query_timeout"),
    splitQueriesByIntervalMs: ms("split_queries_by_interval"),
    maxStatsCacheFreshnessMs: ms("max_stats_cache_freshness"),
    maxMetadataCacheFreshnessMs: ms("max_metadata_cache_freshness"),
    splitMetadataQueriesByIntervalMs: ms("split_metadata_queries_by_interval"),
    maxCacheFreshnessMs: ms("max_cache_freshness_per_query"),
    maxQueryBytesRead: number("max_query_bytes_read"),
    maxQuerierBytesRead: number("max_querier_bytes_read"),
    volumeEnabled: bool("volume_enabled"),
    volumeMaxSeries: number("volume_max_series"),
    requiredLabels: config.list(keyPath("required_labels")),
    minimumLabelsNumber: number("minimum_labels_number"),
    blockedQueries: config.items(keyPath("blocked_queries")).map(parseBlockedQuery),
    enableMultiVariantQueries: bool("enable_multi_variant_queries"),
    shardAggregations: config.list(keyPath("shard_aggregations")),
    maxQueryMemoryBytes: number("max_query_memory_bytes"),
    retentionPeriodMs: ms("retention_period"),
    retentionStream: config.items(keyPath("retention_stream")).map(parseRetentionRule),
    deletionMode: config.text(keyPath("deletion_mode")) as Limits["deletionMode"],
  };
}

function parseBlockedQuery({ pattern, regex, types, hash, query_tags: tags }: Item): BlockedQuery {
  return {
    // A rule without a pattern matches every query.
    pattern: pattern === "" && regex !== true ? ".*" : String(pattern),
    regex: regex === true || pattern === "",
    types: types as BlockedQuery["types"],
    hash: Number(hash),
    ...(tags !== undefined && {
      tags: Object.entries(tags).map((pair) => pair.join("=").toLowerCase()),
    }),
  };
}

function parseRetentionRule({ selector, priority, period }: Item): RetentionRule {
  return {
    selector: parseConfigSelector(String(selector)),
    priority: Number(priority),
    // The configured duration is in nanoseconds.
    periodMs: Number(period) / 1e6,
  };
}
