/**
 * Chooses the retention policy for a run: the configured one, unless it is an unconfirmed
 * reduction.
 */
import { UnknownVersion } from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import {
  type Cutoffs,
  computeCutoffs,
  getRetentionRules,
  intersectCutoffs,
  KEEP_ALL,
} from "../deletes/retention-cutoffs.ts";
import {
  type AppliedPolicy,
  describeReductions,
  isSamePolicy,
  readAppliedPolicy,
  writeAppliedPolicy,
} from "./applied-policy.ts";
import { RETENTION_POLICY_KEY } from "./keys.ts";

export interface RetentionPlan {
  /** Returns the cutoffs to enforce. */
  of(tenant: Tenant): Cutoffs;
  /** Returns the cutoffs that await confirmation, if any. */
  withheld(tenant: Tenant): Cutoffs | undefined;
  /** The size limit to enforce, in bytes; 0 for none. */
  readonly sizeBytes: number;
  /** The size limit that awaits confirmation; 0 for none. */
  readonly withheldSizeBytes: number;
  /** No rules were ever applied to this bucket before. */
  readonly isFirst: boolean;
  /** Describes each retention reduction that needs confirmation. */
  readonly shrinkages: readonly string[];
}

export interface RetentionPlanDeps {
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tenantLimits: LimitsProvider;
  readonly dryRun?: boolean;
  readonly preview?: { readonly aheadMs: number } | undefined;
}

export interface ConfiguredRetention {
  readonly enabled: boolean;
  readonly sizeBytes: number;
  readonly confirmed: boolean;
}

/** No tenant has this name, so it has the default limits. */
const NO_TENANT = "" as Tenant;

const RETENTION_DISABLED: RetentionPlan = {
  of: () => KEEP_ALL,
  withheld: () => undefined,
  sizeBytes: 0,
  withheldSizeBytes: 0,
  isFirst: false,
  shrinkages: [],
};

/**
 * Compares the configured policy with the last applied one. An accepted policy is recorded before
 * it is applied.
 */
export async function planRetention(
  tenants: ReadonlySet<Tenant>,
  configured: ConfiguredRetention,
  deps: RetentionPlanDeps,
): Promise<RetentionPlan> {
  if (!configured.enabled && configured.sizeBytes <= 0) return RETENTION_DISABLED;
  const { store, clock, tenantLimits, dryRun } = deps;
  const forEver = { periodMs: 0, streams: [] };
  const rules = (tenant: Tenant) =>
    configured.enabled ? getRetentionRules(tenantLimits.of(tenant)) : forEver;
  const nowMs = clock.nowMs() + (dryRun ? (deps.preview?.aheadMs ?? 0) : 0);
  const last = await readAppliedPolicy(store).catch((error) => {
    if (error instanceof Corrupt) return error;
    throw error;
  });
  const isNewerVersion = last instanceof UnknownVersion;
  if (isNewerVersion || (last instanceof Corrupt && !configured.confirmed)) {
    // The previous policy is unknown, so everything is retained.
    const hint = isNewerVersion ? "it is left alone, no retention before it is removed" : "";
    return {
      of: () => KEEP_ALL,
      withheld: (tenant) => computeCutoffs(rules(tenant), nowMs),
      sizeBytes: 0,
      withheldSizeBytes: Math.max(0, configured.sizeBytes),
      isFirst: false,
      shrinkages: [
        `${RETENTION_POLICY_KEY} has the rules before, and ${last.message}${hint && `: ${hint}`}`,
      ],
    };
  }
  const old = last instanceof Corrupt ? undefined : last;
  // A tenant with no data now may have data again later.
  const known = new Set([
    ...(old?.tenants.keys() ?? []),
    ...tenants,
    ...(tenantLimits.overridden?.() ?? []),
  ]);
  const current: AppliedPolicy = {
    tenants: new Map([...known].map((tenant) => [tenant, rules(tenant)])),
    defaults: rules(NO_TENANT),
    sizeBytes: Math.max(0, configured.sizeBytes),
  };
  const reductions =
    old === undefined || configured.confirmed ? [] : describeReductions(old, current, tenants);
  if (reductions.length === 0) {
    if (!dryRun && (old === undefined || !isSamePolicy(old, current)))
      await writeAppliedPolicy(store, current);
    return {
      of: (tenant) => computeCutoffs(rules(tenant), nowMs),
      withheld: () => undefined,
      sizeBytes: current.sizeBytes,
      withheldSizeBytes: 0,
      isFirst: last === undefined,
      shrinkages: [],
    };
  }
  // Until confirmation, only data that has expired under both policies is removed.
  const previousRules = (tenant: Tenant) => old!.tenants.get(tenant) ?? old!.defaults ?? forEver;
  const newCutoffs = (tenant: Tenant) => computeCutoffs(rules(tenant), nowMs);
  return {
    of: (tenant) =>
      intersectCutoffs(newCutoffs(tenant), computeCutoffs(previousRules(tenant), nowMs)),
    withheld: newCutoffs,
    sizeBytes:
      old!.sizeBytes === 0 || current.sizeBytes === 0
        ? 0
        : Math.max(old!.sizeBytes, current.sizeBytes),
    withheldSizeBytes: current.sizeBytes,
    isFirst: false,
    shrinkages: reductions,
  };
}
