/**
 * Reads the `ruler` block and the `ruler_*` limits. An invalid value throws a BadRequest that names
 * its key.
 */

import type { Config } from "../config/config.ts";
import type { LoadedConfig } from "../config/load.ts";
import type { Layer } from "../config/value.ts";
import { createLabels } from "../lib/labels/labels.ts";
import { BadRequest } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Logger } from "../ports/logger.ts";
import type { EvaluationSettings } from "./evaluation/context.ts";
import type { TextLimits } from "./evaluation/text-budget.ts";
import { LABEL_NAME } from "./rules/group.ts";
import { type AlertTarget, readAlertTargets } from "./send/alert-targets.ts";
import { restrictTarget } from "./send/allow-list.ts";
import { readWriteTargets, type WriteTarget } from "./send/remote-write-targets.ts";
import { UntypedBlock } from "./send/untyped-block.ts";

export interface RulerSettings extends TextLimits, EvaluationSettings {
  readonly pollMs: number;
  readonly maxJitterMs: number;
  readonly queryConcurrency: number;
  readonly hasGroupLabel: boolean;
  isEnabled(tenant: Tenant): boolean;
}

/** The per-tenant settings. A limit of 0 is unlimited. */
export interface TenantRulerSettings {
  readonly delayMs: number;
  readonly maxRulesPerGroup: number;
  readonly maxGroups: number;
  readonly shardSize: number;
  readonly sharesScans: boolean;
  readonly remoteTimeoutMs: number;
  readonly maxRemoteResponseBytes: number;
  readonly alertTargets: readonly AlertTarget[];
  readonly writeTargets: readonly WriteTarget[];
}

export function rulerSettings(config: Config): RulerSettings {
  const tenants = (key: string) =>
    config
      .text(key)
      .split(",")
      .map((name) => name.trim())
      .filter((name) => name !== "");
  const enabled = tenants("ruler.enabled_tenants");
  const disabled = tenants("ruler.disabled_tenants");
  const externalLabels = createLabels(
    new UntypedBlock("ruler.external_labels", config.value("ruler.external_labels")).texts(),
  );
  const invalid = externalLabels.find(([name]) => !LABEL_NAME.test(name));
  if (invalid !== undefined)
    throw new BadRequest(`ruler.external_labels: invalid label name: ${invalid[0]}`);
  const period = (key: string) => {
    if (config.ms(key) < 1)
      throw new BadRequest(`${key} is ${config.ms(key)}ms, want at least 1ms`);
    return Math.round(config.ms(key));
  };
  return {
    intervalMs: period("ruler.evaluation_interval"),
    pollMs: period("ruler.poll_interval"),
    resendMs: Math.round(config.ms("ruler.resend_delay")),
    outageToleranceMs: config.ms("ruler.for_outage_tolerance"),
    gracePeriodMs: config.ms("ruler.for_grace_period"),
    maxJitterMs: config.ms("ruler.evaluation.max_jitter"),
    queryConcurrency: Math.max(1, config.number("ruler.evaluation.max_concurrent")),
    externalLabels,
    externalUrl: String(config.value("ruler.external_url") ?? ""),
    datasourceUid: config.text("ruler.datasource_uid"),
    pageUrl: config.text("ruler.page_url") || config.text("auth.oidc.ui_url"),
    maxCharsPerTenant: config.number("ruler.max_text_per_tenant"),
    maxTotalChars: config.number("ruler.max_text"),
    sampleLines: config.number("ruler.sample_lines"),
    hasGroupLabel: !config.bool("ruler.disable_rule_group_label"),
    isEnabled: (tenant) =>
      (enabled.length === 0 || enabled.includes(tenant)) && !disabled.includes(tenant),
  };
}

export function readTenantSettings(config: Config): TenantRulerSettings {
  return {
    ...readLimits(config),
    alertTargets: readAlertTargets(config),
    writeTargets: readWriteTargets(config),
  };
}

/**
 * Caches each tenant's settings until its overrides change. Invalid or disallowed targets receive
 * nothing, and their data does not fall back to the default targets.
 */
export function createTenantSettingsLookup(
  loaded: Pick<LoadedConfig, "config" | "withOverrides">,
  { overridesOf, logger }: { overridesOf(tenant: Tenant): Layer | undefined; logger: Logger },
): (tenant: Tenant) => TenantRulerSettings {
  const base = readTenantSettings(loaded.config);
  const allowed = loaded.config.list("ruler.allowed_targets");
  const operatorTargets = [...base.alertTargets, ...base.writeTargets];
  const cache = new WeakMap<Layer, TenantRulerSettings>();
  const readRestricted = <T extends AlertTarget | WriteTarget>(
    user: Tenant,
    layer: Layer,
    read: () => T[],
  ): T[] => {
    try {
      return read().map((target) =>
        restrictTarget(target, { operatorTargets, allowed, overrides: [...layer.values()] }),
      );
    } catch (err) {
      logger.log("error", "a tenant's own targets are not used", { user, err });
      return [];
    }
  };
  return (tenant) => {
    const layer = overridesOf(tenant);
    if (layer === undefined) return base;
    if (!cache.has(layer)) {
      const config = loaded.withOverrides(layer);
      cache.set(layer, {
        ...readLimits(config),
        alertTargets: readRestricted(tenant, layer, () => readAlertTargets(config)),
        writeTargets: readRestricted(tenant, layer, () => readWriteTargets(config)),
      });
    }
    return cache.get(layer)!;
  };
}

function readLimits(config: Config): Omit<TenantRulerSettings, "alertTargets" | "writeTargets"> {
  const number = (key: string) => Number(config.value(`limits_config.${key}`) ?? 0);
  const ms = (key: string) => Math.round(number(key) / 1e6);
  return {
    delayMs: ms("ruler_evaluation_delay_duration"),
    maxRulesPerGroup: number("ruler_max_rules_per_rule_group"),
    maxGroups: number("ruler_max_rule_groups_per_tenant"),
    shardSize:
      config.text("ruler.sharding_strategy") === "default" ? 0 : number("ruler_tenant_shard_size"),
    // Do not combine rule queries if the tenant has blocked queries, which are matched by their
    // text, or in remote mode, where the frontend would split them again.
    sharesScans:
      config.text("ruler.evaluation.mode") === "local" &&
      config.items("limits_config.blocked_queries").length === 0,
    remoteTimeoutMs: ms("ruler_remote_evaluation_timeout") || ms("query_timeout"),
    maxRemoteResponseBytes: number("ruler_remote_evaluation_max_response_size"),
  };
}
