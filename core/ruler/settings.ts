/** The block `ruler` and the limits that begin with `ruler_`, as settings. What cannot be is a BadRequest that names its key. */

import type { Config } from "../config/config.ts";
import type { LoadedConfig } from "../config/load.ts";
import type { Layer } from "../config/value.ts";
import { labelsOf } from "../labels/labels.ts";
import { BadRequest } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Journal } from "../ports/journal.ts";
import type { EvaluationSettings } from "./evaluation/moment.ts";
import type { TextLimits } from "./evaluation/text-budget.ts";
import { LABEL_NAME } from "./rules/group.ts";
import { type AlertTarget, alertTargets } from "./send/alert-targets.ts";
import { confined } from "./send/confined.ts";
import { FreeBlock } from "./send/free-block.ts";
import { type WriteTarget, writeTargets } from "./send/write-targets.ts";

export interface RulerSettings extends TextLimits, EvaluationSettings {
  readonly pollMs: number;
  readonly jitterMaxMs: number;
  readonly queriesAtOnce: number;
  readonly namesGroups: boolean;
  isEnabled(tenant: Tenant): boolean;
}

/** What may differ from tenant to tenant. Limits of 0 are none. */
export interface TenantRuling {
  readonly delayMs: number;
  readonly rulesMax: number;
  readonly groupsMax: number;
  readonly shardSize: number;
  readonly sharesScans: boolean;
  readonly remoteTimeoutMs: number;
  readonly remoteBytesMax: number;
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
  const [enabled, disabled] = [tenants("ruler.enabled_tenants"), tenants("ruler.disabled_tenants")];
  const externalLabels = labelsOf(
    new FreeBlock("ruler.external_labels", config.value("ruler.external_labels")).texts(),
  );
  const wrong = externalLabels.find(([name]) => !LABEL_NAME.test(name));
  if (wrong !== undefined)
    throw new BadRequest(`ruler.external_labels: invalid label name: ${wrong[0]}`);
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
    jitterMaxMs: config.ms("ruler.evaluation.max_jitter"),
    queriesAtOnce: Math.max(1, config.number("ruler.evaluation.max_concurrent")),
    externalLabels,
    externalUrl: String(config.value("ruler.external_url") ?? ""),
    datasourceUid: config.text("ruler.datasource_uid"),
    pageUrl: config.text("ruler.page_url"),
    tenantTextMax: config.number("ruler.max_text_per_tenant"),
    textMax: config.number("ruler.max_text"),
    sampleLines: config.number("ruler.sample_lines"),
    namesGroups: !config.bool("ruler.disable_rule_group_label"),
    isEnabled: (tenant) =>
      (enabled.length === 0 || enabled.includes(tenant)) && !disabled.includes(tenant),
  };
}

export function tenantRuling(config: Config): TenantRuling {
  return {
    ...limitsOf(config),
    alertTargets: alertTargets(config),
    writeTargets: writeTargets(config),
  };
}

/**
 * The same object for a tenant until its overrides change. Targets of its own that are wrong, or not allowed, get
 * nothing; and what was meant for them does not go to everybody's either.
 */
export function tenantRulings(
  loaded: Pick<LoadedConfig, "config" | "withOverrides">,
  { overridesOf, journal }: { overridesOf(tenant: Tenant): Layer | undefined; journal: Journal },
): (tenant: Tenant) => TenantRuling {
  const base = tenantRuling(loaded.config);
  const allowed = loaded.config.list("ruler.allowed_targets");
  const operators = [...base.alertTargets, ...base.writeTargets];
  const known = new WeakMap<Layer, TenantRuling>();
  const own = <T extends AlertTarget | WriteTarget>(user: Tenant, read: () => T[]): T[] => {
    try {
      return read().map((target) => confined(target, { operators, allowed }));
    } catch (err) {
      journal.log("error", "a tenant's own targets are not used", { user, err });
      return [];
    }
  };
  return (tenant) => {
    const layer = overridesOf(tenant);
    if (layer === undefined) return base;
    if (!known.has(layer)) {
      const config = loaded.withOverrides(layer);
      known.set(layer, {
        ...limitsOf(config),
        alertTargets: own(tenant, () => alertTargets(config)),
        writeTargets: own(tenant, () => writeTargets(config)),
      });
    }
    return known.get(layer)!;
  };
}

function limitsOf(config: Config): Omit<TenantRuling, "alertTargets" | "writeTargets"> {
  const number = (key: string) => Number(config.value(`limits_config.${key}`) ?? 0);
  const ms = (key: string) => Math.round(number(key) / 1e6);
  return {
    delayMs: ms("ruler_evaluation_delay_duration"),
    rulesMax: number("ruler_max_rules_per_rule_group"),
    groupsMax: number("ruler_max_rule_groups_per_tenant"),
    shardSize:
      config.text("ruler.sharding_strategy") === "default" ? 0 : number("ruler_tenant_shard_size"),
    // Queries are blocked by their text, and a frontend takes a joined query apart again.
    sharesScans:
      config.text("ruler.evaluation.mode") === "local" &&
      config.items("limits_config.blocked_queries").length === 0,
    remoteTimeoutMs: ms("ruler_remote_evaluation_timeout") || ms("query_timeout"),
    remoteBytesMax: number("ruler_remote_evaluation_max_response_size"),
  };
}
