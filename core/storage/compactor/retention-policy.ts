/**
 * Chooses the retention policy for a compactor run. The last applied policy is stored in the
 * bucket, and a configuration that retains less takes effect only after the operator confirms it.
 */

import {
  decodeVersionedJson,
  encodeVersionedJson,
  type JsonRecord,
  readIntegerField,
  UnknownVersion,
} from "../../lib/bytes/versioned-json.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { LimitsProvider, RetentionRule } from "../../model/limits.ts";
import type { MatchOp } from "../../model/matcher.ts";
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
  type RetentionRules,
  reducesRetention,
} from "../deletes/retention-cutoffs.ts";
import { RETENTION_POLICY_KEY } from "./keys.ts";
import {
  checkClock,
  describeJump,
  type RetentionClockDeps,
  readAcceptedTimeMs,
} from "./retention-clock.ts";

export interface RetentionPlan {
  /**
   * Returns the cutoffs to enforce: for each of the tenant's streams, the time before which chunks
   * expire.
   */
  enforced(tenant: Tenant): Cutoffs;
  /** Returns the cutoffs that await confirmation, if any. */
  unconfirmed(tenant: Tenant): Cutoffs | undefined;
  /** The size limit to enforce, in bytes; 0 for none. */
  readonly sizeBytes: number;
  /** The size limit that awaits confirmation; 0 for none. */
  readonly unconfirmedSizeBytes: number;
  /** No rules were ever applied to this bucket before. */
  readonly isFirst: boolean;
  /** Describes each retention reduction that needs confirmation. */
  readonly unconfirmedReductions: readonly string[];
}

export interface RetentionPlanDeps extends RetentionClockDeps {
  readonly logger: Logger;
  readonly tenantLimits: LimitsProvider;
  /** A server's `snapshotRules` at its start. `confirmsOnce` covers no other rules. */
  readonly rulesAtStart?: string | undefined;
  readonly preview?: { readonly aheadMs: number } | undefined;
}

export interface ConfiguredRetention {
  readonly enabled: boolean;
  readonly sizeBytes: number;
  /** Whether the operator has accepted a policy that retains less than the previous one. */
  readonly confirmed: boolean;
  /**
   * `retention_confirm`, which may stay in a file. It counts as `confirmed` for one pass, and again
   * only after a pass without it.
   */
  readonly confirmsOnce?: boolean;
}

/** No tenant has this name, so it has the default limits. */
const NO_TENANT = "" as Tenant;

const KEEP_FOREVER: RetentionRules = { periodMs: 0, streams: [] };

const KEEP_ALL_POLICY: AppliedPolicy = {
  tenants: new Map(),
  defaults: KEEP_FOREVER,
  sizeBytes: 0,
  hadConfirmSetting: false,
};

const RETENTION_DISABLED: RetentionPlan = {
  enforced: () => KEEP_ALL,
  unconfirmed: () => undefined,
  sizeBytes: 0,
  unconfirmedSizeBytes: 0,
  isFirst: false,
  unconfirmedReductions: [],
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
  const { store, tenantLimits, dryRun, rulesAtStart } = deps;
  const stored = await readAppliedPolicy(store).catch((error) => {
    if (error instanceof Corrupt) return error;
    throw error;
  });
  const previous = stored instanceof Corrupt ? undefined : stored;
  // Overrides can be reloaded at any await, so the pass applies the copy that it has compared.
  const current = copyPolicy(
    [...(previous?.tenants.keys() ?? []), ...tenants],
    configured,
    tenantLimits,
  );
  const usesSetting =
    current.hadConfirmSetting &&
    !previous?.hadConfirmSetting &&
    deps.previousPass === undefined &&
    (rulesAtStart === undefined || rulesAtStart === snapshotRules(tenantLimits));
  const isConfirmed = configured.confirmed || usesSetting;
  const confirmedBySetting = usesSetting ? "reported" : "none";
  const { nowMs, jumpMs } = await checkClock(
    configured.confirmed ? "any" : confirmedBySetting,
    deps,
  );
  const timeMs = nowMs + (dryRun ? (deps.preview?.aheadMs ?? 0) : 0);
  const unconfirmed = (tenant: Tenant) => computeCutoffs(getRules(current, tenant), timeMs);
  if (stored instanceof UnknownVersion || (stored instanceof Corrupt && !isConfirmed)) {
    // The previous policy is unknown, so everything is retained.
    const hint =
      stored instanceof UnknownVersion ? ": retention is paused until it is removed" : "";
    return {
      ...RETENTION_DISABLED,
      unconfirmed,
      unconfirmedSizeBytes: current.sizeBytes,
      unconfirmedReductions: [
        `${RETENTION_POLICY_KEY} holds the previous policy, and ${stored.message}${hint}`,
      ],
    };
  }
  const reductions =
    previous === undefined || isConfirmed ? [] : describeReductions(previous, current, tenants);
  const applied =
    reductions.length === 0
      ? current
      : { ...previous!, hadConfirmSetting: current.hadConfirmSetting };
  if (!dryRun && (previous === undefined || !isSamePolicy(previous, applied)))
    await writeAppliedPolicy(store, applied);
  if (jumpMs > 0 && hasPeriod(current)) reductions.push(describeJump(nowMs, jumpMs));
  // Until confirmation, only data that has expired under both policies is removed.
  const policies = [...new Set([current, applied])];
  return {
    enforced: (tenant) =>
      policies
        .map((policy) => computeCutoffs(getRules(policy, tenant), timeMs - jumpMs))
        .reduce(intersectCutoffs),
    unconfirmed: reductions.length > 0 ? unconfirmed : () => undefined,
    sizeBytes: findLargestSize(policies),
    unconfirmedSizeBytes: reductions.length > 0 ? current.sizeBytes : 0,
    isFirst: stored === undefined,
    unconfirmedReductions: reductions,
  };
}

/** Returns a text that changes with any tenant's retention rules. */
export function snapshotRules(limits: LimitsProvider): string {
  const format = (tenant: Tenant) => JSON.stringify(getRetentionRules(limits.forTenant(tenant)));
  const defaults = format(NO_TENANT);
  const others = [...(limits.overridden?.() ?? [])].filter((tenant) => format(tenant) !== defaults);
  return [defaults, ...others.sort().map((tenant) => tenant + format(tenant))].join();
}

function copyPolicy(
  tenants: readonly Tenant[],
  { enabled, sizeBytes, confirmsOnce = false }: ConfiguredRetention,
  limits: LimitsProvider,
): AppliedPolicy {
  const rules = (tenant: Tenant) =>
    enabled ? getRetentionRules(limits.forTenant(tenant)) : KEEP_FOREVER;
  return {
    tenants: new Map(
      [...tenants, ...(limits.overridden?.() ?? [])].map((tenant) => [tenant, rules(tenant)]),
    ),
    defaults: rules(NO_TENANT),
    sizeBytes: Math.max(0, sizeBytes),
    hadConfirmSetting: confirmsOnce,
  };
}

function getRules(
  { tenants, defaults = KEEP_FOREVER }: AppliedPolicy,
  tenant: Tenant,
): RetentionRules {
  return tenants.get(tenant) ?? defaults;
}

function hasPeriod({ tenants, defaults = KEEP_FOREVER }: AppliedPolicy): boolean {
  return [defaults, ...tenants.values()].some((rules) => reducesRetention(KEEP_FOREVER, rules));
}

/** A size of 0 means no limit. */
function findLargestSize(policies: readonly { readonly sizeBytes: number }[]): number {
  const sizes = policies.map(({ sizeBytes }) => sizeBytes);
  return Math.min(...sizes) > 0 ? Math.max(...sizes) : 0;
}

/** Records that everything is kept. A record that cannot be decoded already has that effect. */
export async function recordKeepAll(
  store: ObjectStore,
  { confirmsOnce = false }: ConfiguredRetention,
  logger: Logger,
): Promise<void> {
  const policy = { ...KEEP_ALL_POLICY, hadConfirmSetting: confirmsOnce };
  try {
    const previous = await readAppliedPolicy(store);
    if (previous === undefined || !isSamePolicy(previous, policy))
      await writeAppliedPolicy(store, policy);
  } catch (error) {
    if (error instanceof Unavailable)
      logger.log("warn", "failed to record that all logs are kept", { err: error });
    else if (!(error instanceof Corrupt)) throw error;
  }
}

/** Makes the first retention of a bucket without a record wait for confirmation. */
export async function requireConfirmation(store: ObjectStore): Promise<void> {
  await writeAppliedPolicy(store, KEEP_ALL_POLICY);
}

/** Records the policy of a bucket without lines, so that a change before its first pass is noticed. */
export async function recordFirstPolicy(
  store: ObjectStore,
  configured: ConfiguredRetention,
  limits: LimitsProvider,
): Promise<void> {
  await writeAppliedPolicy(store, copyPolicy([], { ...configured, confirmsOnce: false }, limits));
}

export interface PolicyInForceDeps {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  /** Without these, only the recorded policy counts. */
  readonly retention?: ConfiguredRetention & { readonly isUnknown?: boolean };
  readonly tenantLimits?: LimitsProvider;
  /** Nothing counts as expired. */
  readonly ignoresExpiry?: boolean;
}

/**
 * Returns what has expired under both the recorded and the configured policy, as far as each is
 * known. Throws Corrupt if the record is damaged.
 */
export async function readPolicyInForce(
  deps: PolicyInForceDeps,
): Promise<Pick<RetentionPlan, "enforced" | "sizeBytes">> {
  const { objects, clock, retention, tenantLimits } = deps;
  if (deps.ignoresExpiry) return RETENTION_DISABLED;
  const policies: { rules: (tenant: Tenant) => RetentionRules; sizeBytes: number }[] = [];
  if (retention !== undefined && !retention.isUnknown && tenantLimits !== undefined) {
    const { enabled, sizeBytes } = retention;
    if (!enabled && sizeBytes <= 0) return RETENTION_DISABLED;
    const rules = (tenant: Tenant) =>
      enabled ? getRetentionRules(tenantLimits.forTenant(tenant)) : KEEP_FOREVER;
    policies.push({ rules, sizeBytes });
  }
  const recorded = await readAppliedPolicy(objects).catch((cause) => {
    throw cause instanceof Corrupt
      ? new Corrupt(`${RETENTION_POLICY_KEY}: ${cause.message}`, { cause })
      : cause;
  });
  if (recorded !== undefined)
    policies.push({ rules: (tenant) => getRules(recorded, tenant), sizeBytes: recorded.sizeBytes });
  if (policies.length === 0) return RETENTION_DISABLED;
  const timeMs = await readAcceptedTimeMs(objects, clock);
  const cutoffs = new Map<Tenant, Cutoffs>();
  return {
    enforced: (tenant) =>
      cutoffs.getOrInsertComputed(tenant, () =>
        policies.map(({ rules }) => computeCutoffs(rules(tenant), timeMs)).reduce(intersectCutoffs),
      ),
    sizeBytes: findLargestSize(policies),
  };
}

// Stores the last applied retention policy in the bucket, so that a shortened period cannot delete
// data without confirmation. A bucket with no record accepts the configured policy, so each gets a
// record when a compactor first opens it.

interface AppliedPolicy {
  /** The rules of tenants that had data or overrides. */
  readonly tenants: ReadonlyMap<Tenant, RetentionRules>;
  /** The rules of all other tenants. A stored policy may lack them. */
  readonly defaults: RetentionRules | undefined;
  /** `retention_size`, bytes; 0 for none. */
  readonly sizeBytes: number;
  /** Whether the last pass ran with `retention_confirm`, which is therefore used up. */
  readonly hadConfirmSetting: boolean;
}

/**
 * Returns undefined if retention was never applied. Throws Corrupt or its subclass UnknownVersion.
 */
async function readAppliedPolicy(store: ObjectStore): Promise<AppliedPolicy | undefined> {
  const bytes = await store.get(RETENTION_POLICY_KEY);
  if (bytes === undefined) return undefined;
  const fields = decodeVersionedJson(bytes);
  const tenants = Object.entries(expectObject(fields["tenants"], "tenants"));
  const tenantRules = tenants.map(
    ([tenant, rules]) => [tenant as Tenant, parseRules(rules)] as const,
  );
  const defaults = fields["defaults"] === undefined ? undefined : parseRules(fields["defaults"]);
  return {
    tenants: new Map(tenantRules),
    defaults,
    sizeBytes: readIntegerField(fields, "sizeBytes"),
    hadConfirmSetting: fields["hadConfirmSetting"] === true,
  };
}

async function writeAppliedPolicy(store: ObjectStore, applied: AppliedPolicy): Promise<void> {
  const { tenants, defaults, sizeBytes, hadConfirmSetting } = applied;
  await store.put(
    RETENTION_POLICY_KEY,
    encodeVersionedJson({
      tenants: Object.fromEntries(tenants),
      defaults,
      sizeBytes,
      ...(hadConfirmSetting && { hadConfirmSetting }),
    }),
  );
}

function isSamePolicy(a: AppliedPolicy, b: AppliedPolicy): boolean {
  const text = ({ tenants, defaults, sizeBytes }: AppliedPolicy) =>
    JSON.stringify([sizeBytes, defaults, [...tenants].sort(([x], [y]) => (x < y ? -1 : 1))]);
  return text(a) === text(b) && a.hadConfirmSetting === b.hadConfirmSetting;
}

/** Returns one sentence for each change that retains less than before. */
function describeReductions(
  previous: AppliedPolicy,
  current: AppliedPolicy,
  tenantsWithData: ReadonlySet<Tenant>,
): string[] {
  const reductions: string[] = [];
  for (const [tenant, rules] of current.tenants) {
    // A tenant with neither recorded rules nor data has nothing to lose.
    const before =
      previous.tenants.get(tenant) ?? (tenantsWithData.has(tenant) ? previous.defaults : undefined);
    if (before === undefined || !reducesRetention(before, rules)) continue;
    reductions.push(`tenant ${tenant}: ${formatRules(before)} becomes ${formatRules(rules)}`);
  }
  const size = (bytes: number) => (bytes > 0 ? bytes : Infinity);
  if (size(current.sizeBytes) < size(previous.sizeBytes)) {
    const print = (bytes: number) => (bytes > 0 ? `${bytes} bytes` : "no limit");
    reductions.push(
      `retention_size: ${print(previous.sizeBytes)} becomes ${print(current.sizeBytes)}`,
    );
  }
  return reductions;
}

function formatRules({ periodMs, streams }: RetentionRules): string {
  const rules = streams.map(
    (rule) => `${printMatchers(rule.selector)} ${formatPeriod(rule.periodMs)}`,
  );
  return [formatPeriod(periodMs), ...rules].join(", ");
}

function formatPeriod(ms: number): string {
  return ms > 0 ? `${ms / 3_600_000}h` : "for ever";
}

function parseRules(json: unknown): RetentionRules {
  const fields = expectObject(json, "rules of a tenant");
  const { streams } = fields;
  if (!Array.isArray(streams)) throw new Corrupt(`streams is ${JSON.stringify(streams)}`);
  return { periodMs: readIntegerField(fields, "periodMs"), streams: streams.map(parseRule) };
}

function parseRule(json: unknown): RetentionRule {
  const fields = expectObject(json, "a rule");
  const { selector } = fields;
  if (!Array.isArray(selector)) throw new Corrupt(`selector is ${JSON.stringify(selector)}`);
  const matchers = selector.map((matcher) => {
    const { name, op, value } = expectObject(matcher, "a matcher");
    return { name: String(name), op: op as MatchOp, value: String(value) };
  });
  return {
    selector: matchers,
    priority: readIntegerField(fields, "priority"),
    periodMs: readIntegerField(fields, "periodMs"),
  };
}

/** Rejects arrays, which could otherwise be mistaken for empty objects. */
function expectObject(value: unknown, what: string): JsonRecord {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) {
    return value as JsonRecord;
  }
  throw new Corrupt(`${what}: ${JSON.stringify(value)} is not an object`);
}
