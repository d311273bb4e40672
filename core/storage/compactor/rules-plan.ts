/** Which rules of retention are kept to in this run: those that are configured, unless they keep less than before. */
import { UnknownVersion } from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { bothOf, type Cutoffs, cutoffsOf, KEEP_ALL, rulesOf } from "../deletes/cutoffs.ts";
import { RULES } from "./places.ts";
import { type AppliedRules, readRules, sameRules, shrinkages, writeRules } from "./rules-record.ts";

export interface RulesPlan {
  /** What may go. */
  of(tenant: Tenant): Cutoffs;
  /** What would go if the rules were confirmed, when they have to be. */
  withheld(tenant: Tenant): Cutoffs | undefined;
  /** The size to keep to, bytes; 0 for any. */
  readonly sizeBytes: number;
  /** The size that would be kept to if the rules were confirmed; 0 when they have not to be, or for any. */
  readonly withheldSizeBytes: number;
  /** No rules were ever applied to this bucket before. */
  readonly isFirst: boolean;
  /** Why the rules have to be confirmed, a sentence for each change; none when they have not. */
  readonly shrinkages: readonly string[];
}

export interface RulesParts {
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly tenantLimits: LimitsProvider;
  readonly dryRun?: boolean;
  readonly preview?: { readonly aheadMs: number } | undefined;
}

export interface WantedRules {
  readonly enabled: boolean;
  readonly sizeBytes: number;
  readonly confirmed: boolean;
}

/** No tenant has this name, so it has the default limits. */
const NO_TENANT = "" as Tenant;

const NOTHING_GOES: RulesPlan = {
  of: () => KEEP_ALL,
  withheld: () => undefined,
  sizeBytes: 0,
  withheldSizeBytes: 0,
  isFirst: false,
  shrinkages: [],
};

/** Reads what was applied last and, when the new rules may be, writes them down before they are. */
export async function planRules(
  tenants: ReadonlySet<Tenant>,
  wanted: WantedRules,
  parts: RulesParts,
): Promise<RulesPlan> {
  if (!wanted.enabled && wanted.sizeBytes <= 0) return NOTHING_GOES;
  const { store, clock, tenantLimits, dryRun } = parts;
  const forEver = { periodMs: 0, streams: [] };
  const rules = (tenant: Tenant) => (wanted.enabled ? rulesOf(tenantLimits.of(tenant)) : forEver);
  const nowMs = clock.nowMs() + (dryRun ? (parts.preview?.aheadMs ?? 0) : 0);
  const last = await readRules(store).catch((error) => {
    if (error instanceof Corrupt) return error;
    throw error;
  });
  const isLeftAlone = last instanceof UnknownVersion;
  if (isLeftAlone || (last instanceof Corrupt && !wanted.confirmed)) {
    // Nobody knows what was kept before, so all of it is kept.
    const wayOut = isLeftAlone ? "it is left alone, no retention before it is removed" : "";
    return {
      of: () => KEEP_ALL,
      withheld: (tenant) => cutoffsOf(rules(tenant), nowMs),
      sizeBytes: 0,
      withheldSizeBytes: Math.max(0, wanted.sizeBytes),
      isFirst: false,
      shrinkages: [`${RULES} has the rules before, and ${last.message}${wayOut && `: ${wayOut}`}`],
    };
  }
  const old = last instanceof Corrupt ? undefined : last;
  // A tenant whose lines are nowhere to be seen now may have some again.
  const known = new Set([
    ...(old?.tenants.keys() ?? []),
    ...tenants,
    ...(tenantLimits.overridden?.() ?? []),
  ]);
  const now: AppliedRules = {
    tenants: new Map([...known].map((tenant) => [tenant, rules(tenant)])),
    defaults: rules(NO_TENANT),
    sizeBytes: Math.max(0, wanted.sizeBytes),
  };
  const found = old === undefined || wanted.confirmed ? [] : shrinkages(old, now, tenants);
  if (found.length === 0) {
    if (!dryRun && (old === undefined || !sameRules(old, now))) await writeRules(store, now);
    return {
      of: (tenant) => cutoffsOf(rules(tenant), nowMs),
      withheld: () => undefined,
      sizeBytes: now.sizeBytes,
      withheldSizeBytes: 0,
      isFirst: last === undefined,
      shrinkages: [],
    };
  }
  // Until somebody says so, only what both the old rules and the new ones let go goes.
  const before = (tenant: Tenant) => old!.tenants.get(tenant) ?? old!.defaults ?? forEver;
  const fresh = (tenant: Tenant) => cutoffsOf(rules(tenant), nowMs);
  return {
    of: (tenant) => bothOf(fresh(tenant), cutoffsOf(before(tenant), nowMs)),
    withheld: fresh,
    sizeBytes:
      old!.sizeBytes === 0 || now.sizeBytes === 0 ? 0 : Math.max(old!.sizeBytes, now.sizeBytes),
    withheldSizeBytes: now.sizeBytes,
    isFirst: false,
    shrinkages: found,
  };
}
