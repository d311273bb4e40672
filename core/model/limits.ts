/**
 * The per-tenant limits of `limits_config`: those of limit-table.ts, and the ones with a structure of
 * their own. Durations are milliseconds, sizes bytes, and rates bytes per second.
 */
import type { LIMIT_TABLE, LimitValues, SHARD_STREAMS_TABLE } from "./limit-table.ts";
import type { Matcher } from "./matcher.ts";
import type { Tenant } from "./tenant.ts";

export interface Limits extends LimitValues<typeof LIMIT_TABLE> {
  readonly discoverFields: readonly DiscoveredField[];
  readonly otlp: OtlpConfig;
  readonly policies: StreamPolicies;
  /** Until this time (Unix milliseconds) pushes are rejected; 0 disables it. */
  readonly blockIngestionUntilMs: number;
  readonly shardStreams: ShardStreams;
  readonly blockedQueries: readonly BlockedQuery[];
  readonly retentionStream: readonly RetentionRule[];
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
export interface ShardStreams extends LimitValues<typeof SHARD_STREAMS_TABLE> {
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
