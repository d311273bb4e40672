/** The pages of a tenant's limits: `limits_config` with the tenant's overrides over it. */
import type { Config } from "../../config/config.ts";
import type { LoadedConfig } from "../../config/load.ts";
import { configTree } from "../../config/print.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { LimitsPage } from "../http/services.ts";
import type { TenantLimits } from "./tenant-limits.ts";

/** Free blocks that may hold passwords: whoever may see the limits is not who may see those. */
const HIDDEN = /^ruler_remote_write_(headers|config|relabel_configs)$/;

/** What Loki publishes when `tenant_limits_allow_publish` says nothing. */
const PUBLISHED = [
  ...["discover_log_levels", "discover_service_name", "log_level_fields", "max_line_size_truncate"],
  ...["max_entries_limit_per_query", "max_query_bytes_read", "max_query_length"],
  ...["max_query_lookback", "max_query_range", "max_query_series", "metric_aggregation_enabled"],
  ...["otlp_config", "pattern_persistence_enabled", "query_timeout", "retention_period"],
  ...["retention_stream", "volume_enabled", "volume_max_series"],
];

export function limitsPage(loaded: LoadedConfig, limits: TenantLimits): LimitsPage {
  const configOf = (tenant: Tenant) => {
    const layer = limits.overrides.limits.get(tenant);
    return layer === undefined ? loaded.config : loaded.withOverrides(layer);
  };
  const shown = (config: Config) => {
    const all = configTree(config, "all")["limits_config"] ?? {};
    return Object.fromEntries(Object.entries(all).filter(([name]) => !HIDDEN.test(name)));
  };
  return {
    of: (tenant) => shown(configOf(tenant)),
    published(tenant) {
      const config = configOf(tenant);
      const own = config.list("tenant_limits_allow_publish");
      const all: Readonly<Record<string, unknown>> = {
        ...shown(config),
        // Otherwise Drilldown would query streams that lokits never writes.
        metric_aggregation_enabled: false,
        pattern_persistence_enabled: false,
        otlp_config: otlpOf(config, shown(config)["otlp_config"]),
      };
      const names = (own.length > 0 ? own : PUBLISHED).filter((name) => Object.hasOwn(all, name));
      return Object.fromEntries(names.map((name) => [name, all[name]]));
    },
  };
}

interface OtlpTree {
  readonly resource_attributes?: { readonly attributes_config?: readonly unknown[] };
}

/** With the attributes of resources that are labels unless a tenant says otherwise. */
function otlpOf(config: Config, tree: unknown): unknown {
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
