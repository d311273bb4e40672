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
import { BadRequest } from "../../model/errors.ts";
import {
  LIMIT_TABLE,
  type LimitDefinition,
  readLimitTable,
  SHARD_STREAMS_TABLE,
} from "../../model/limit-table.ts";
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
    const digest = sha256(files.map(({ text }) => text).join("\n")).toHex();
    // Skip unchanged files, since parsing YAML for thousands of tenants is slow.
    if (digest === this.#sha256) return;
    const { readOverrides } = await import("../../config/overrides.ts");
    const parsed = readOverrides(files, { isReadOnly: this.#loaded.readOnlyFolder !== undefined });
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
  const read = ({ key, type }: LimitDefinition) => {
    const path = `limits_config.${key}`;
    if (type === "span") return config.ms(path);
    if (type === "mebibytes") return config.number(path) * MB;
    return config.value(path) as LimitDefinition["defaultValue"];
  };
  const timeSharded = config.bool("limits_config.shard_streams.time_sharding_enabled");
  // This is read even without time sharding, which the test that every key is read relies on.
  const timeShardsAfterMs = config.ms("limits_config.shard_streams.time_sharding_ignore_recent");
  return {
    ...readLimitTable(LIMIT_TABLE, read),
    shardStreams: {
      ...readLimitTable(SHARD_STREAMS_TABLE, read),
      ...(timeSharded && { timeShardsAfterMs }),
    },
    discoverFields: readDiscoveredFields(config),
    otlp: readOtlpConfig(config),
    policies: readStreamPolicies(config),
    blockIngestionUntilMs: parseConfigTimestamp(
      "block_ingestion_until",
      config.text("limits_config.block_ingestion_until"),
    ),
    blockedQueries: config.items("limits_config.blocked_queries").map(parseBlockedQuery),
    retentionStream: config.items("limits_config.retention_stream").map(parseRetentionRule),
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
