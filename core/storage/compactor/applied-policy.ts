/**
 * Stores the last applied retention policy in the bucket, so that a shortened period cannot delete
 * data without confirmation. A bucket with no record accepts the configured policy, as Loki does.
 */
import {
  decodeVersionedJson,
  encodeVersionedJson,
  type JsonRecord,
  readIntegerField,
} from "../../lib/bytes/versioned-json.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { Corrupt } from "../../model/errors.ts";
import type { RetentionRule } from "../../model/limits.ts";
import type { MatchOp } from "../../model/matcher.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { type RetentionRules, reducesRetention } from "../deletes/retention-cutoffs.ts";
import { RETENTION_POLICY_KEY } from "./keys.ts";

export interface AppliedPolicy {
  /** The rules of tenants that had data or overrides. */
  readonly tenants: ReadonlyMap<Tenant, RetentionRules>;
  /** The rules of all other tenants. Earlier releases did not record them. */
  readonly defaults: RetentionRules | undefined;
  /** `retention_size`, bytes; 0 for none. */
  readonly sizeBytes: number;
}

/**
 * Returns undefined if retention was never applied. Throws Corrupt or its subclass UnknownVersion.
 */
export async function readAppliedPolicy(store: ObjectStore): Promise<AppliedPolicy | undefined> {
  const bytes = await store.get(RETENTION_POLICY_KEY);
  if (bytes === undefined) return undefined;
  const fields = decodeVersionedJson(bytes);
  const tenants = Object.entries(expectObject(fields["tenants"], "tenants"));
  const known = tenants.map(([tenant, rules]) => [tenant as Tenant, parseRules(rules)] as const);
  const defaults = fields["defaults"] === undefined ? undefined : parseRules(fields["defaults"]);
  return { tenants: new Map(known), defaults, sizeBytes: readIntegerField(fields, "sizeBytes") };
}

export async function writeAppliedPolicy(
  store: ObjectStore,
  applied: AppliedPolicy,
): Promise<void> {
  const { tenants, defaults, sizeBytes } = applied;
  await store.put(
    RETENTION_POLICY_KEY,
    encodeVersionedJson({ tenants: Object.fromEntries(tenants), defaults, sizeBytes }),
  );
}

export function isSamePolicy(a: AppliedPolicy, b: AppliedPolicy): boolean {
  const text = ({ tenants, defaults, sizeBytes }: AppliedPolicy) =>
    JSON.stringify([sizeBytes, defaults, [...tenants].sort(([x], [y]) => (x < y ? -1 : 1))]);
  return text(a) === text(b);
}

/** Returns one sentence for each change that retains less than before. */
export function describeReductions(
  old: AppliedPolicy,
  current: AppliedPolicy,
  stored: ReadonlySet<Tenant>,
): string[] {
  const reductions: string[] = [];
  for (const [tenant, rules] of current.tenants) {
    const before = old.tenants.get(tenant) ?? (stored.has(tenant) ? old.defaults : undefined);
    if (before === undefined || !reducesRetention(before, rules)) continue;
    reductions.push(`tenant ${tenant}: ${formatRules(before)} becomes ${formatRules(rules)}`);
  }
  const size = (bytes: number) => (bytes > 0 ? bytes : Infinity);
  if (size(current.sizeBytes) < size(old.sizeBytes)) {
    const print = (bytes: number) => (bytes > 0 ? `${bytes} bytes` : "no limit");
    reductions.push(`retention_size: ${print(old.sizeBytes)} becomes ${print(current.sizeBytes)}`);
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
  throw new Corrupt(`${what}: ${JSON.stringify(value)} is no object`);
}
