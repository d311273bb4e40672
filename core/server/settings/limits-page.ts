/**
 * Builds the view of a tenant's limits that the HTTP API shows: `limits_config` with the tenant's
 * overrides applied, except for the keys that may hold secrets.
 */
import type { Config } from "../../config/config.ts";
import type { LoadedConfig } from "../../config/load.ts";
import { configTree } from "../../config/print.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LimitsPage } from "../http/services.ts";
import type { TenantLimits } from "./tenant-limits.ts";

/** Free-form blocks that may contain passwords, which tenants must not see. */
const HIDDEN_KEYS = /^ruler_remote_write_(headers|config|relabel_configs)$/;

/** Loki's default for `tenant_limits_allow_publish`. */
const DEFAULT_PUBLISHED_KEYS = [
  "discover_log_levels",
  "discover_service_name",
  "log_level_fields",
  "max_line_size_truncate",
  "max_entries_limit_per_query",
  "max_query_bytes_read",
  "max_query_length",
  "max_query_lookback",
  "max_query_range",
  "max_query_series",
  "metric_aggregation_enabled",
  "otlp_config",
  "pattern_persistence_enabled",
  "query_timeout",
  "retention_period",
  "retention_stream",
  "volume_enabled",
  "volume_max_series",
];

export function createLimitsPage(loaded: LoadedConfig, limits: TenantLimits): LimitsPage {
  const tenantConfig = (tenant: Tenant) => {
    const overrides = limits.overrides.limits.get(tenant);
    return overrides === undefined ? loaded.config : loaded.withOverrides(overrides);
  };
  const visibleLimits = (config: Config) => {
    const limitsByName = configTree(config, "all")["limits_config"] ?? {};
    return Object.fromEntries(
      Object.entries(limitsByName).filter(([name]) => !HIDDEN_KEYS.test(name)),
    );
  };
  return {
    getAll: (tenant) => visibleLimits(tenantConfig(tenant)),
    getPublished(tenant) {
      const config = tenantConfig(tenant);
      const allowed = config.list("tenant_limits_allow_publish");
      const limitsByName: Readonly<Record<string, unknown>> = {
        ...visibleLimits(config),
        // Always report these two features as off. Otherwise Drilldown would query streams that
        // lokits never writes.
        metric_aggregation_enabled: false,
        pattern_persistence_enabled: false,
        otlp_config: withOtlpDefaults(config, visibleLimits(config)["otlp_config"]),
      };
      const names = (allowed.length > 0 ? allowed : DEFAULT_PUBLISHED_KEYS).filter((name) =>
        Object.hasOwn(limitsByName, name),
      );
      return Object.fromEntries(names.map((name) => [name, limitsByName[name]]));
    },
  };
}

interface OtlpTree {
  readonly resource_attributes?: { readonly attributes_config?: readonly unknown[] };
}

/**
 * Adds the default resource attributes that become labels, unless the tenant ignores the defaults.
 */
function withOtlpDefaults(config: Config, tree: unknown): unknown {
  const otlp = (tree ?? {}) as OtlpTree;
  if (config.bool("limits_config.otlp_config.resource_attributes.ignore_defaults")) return otlp;
  const key = "distributor.otlp_config.default_resource_attributes_as_index_labels";
  const { resource_attributes: resource } = otlp;
  const rules = [
    { action: "index_label", attributes: config.list(key) },
    ...(resource?.attributes_config ?? []),
  ];
  return { ...otlp, resource_attributes: { ...resource, attributes_config: rules } };
}
