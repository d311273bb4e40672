/**
 * The rules of retention that were applied last, in the bucket: so that a shorter period in a
 * configuration does not delete on its own what the bucket's owner thought safe. A bucket without a
 * record takes the rules as they are, as Loki does.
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
import { type RetentionRules, shrinks } from "../deletes/cutoffs.ts";
import { RULES } from "./places.ts";

export interface AppliedRules {
  /** By tenant, of those that had lines in the bucket or overrides. */
  readonly tenants: ReadonlyMap<Tenant, RetentionRules>;
  /** Of all other tenants; earlier releases did not record it. */
  readonly defaults: RetentionRules | undefined;
  /** `retention_size`, bytes; 0 for none. */
  readonly sizeBytes: number;
}

/** Undefined when no rules were ever applied. Throws Corrupt, and of that UnknownVersion. */
export async function readRules(store: ObjectStore): Promise<AppliedRules | undefined> {
  const bytes = await store.get(RULES);
  if (bytes === undefined) return undefined;
  const fields = decodeVersionedJson(bytes);
  const tenants = Object.entries(fieldsOf(fields["tenants"], "tenants"));
  const known = tenants.map(([tenant, rules]) => [tenant as Tenant, read(rules)] as const);
  const defaults = fields["defaults"] === undefined ? undefined : read(fields["defaults"]);
  return { tenants: new Map(known), defaults, sizeBytes: readIntegerField(fields, "sizeBytes") };
}

export async function writeRules(store: ObjectStore, applied: AppliedRules): Promise<void> {
  const { tenants, defaults, sizeBytes } = applied;
  await store.put(
    RULES,
    encodeVersionedJson({ tenants: Object.fromEntries(tenants), defaults, sizeBytes }),
  );
}

export function sameRules(a: AppliedRules, b: AppliedRules): boolean {
  const text = ({ tenants, defaults, sizeBytes }: AppliedRules) =>
    JSON.stringify([sizeBytes, defaults, [...tenants].sort(([x], [y]) => (x < y ? -1 : 1))]);
  return text(a) === text(b);
}

/** What would be kept for a shorter time than before, one sentence each; none when nothing is. */
export function shrinkages(
  old: AppliedRules,
  now: AppliedRules,
  stored: ReadonlySet<Tenant>,
): string[] {
  const found: string[] = [];
  for (const [tenant, rules] of now.tenants) {
    const before = old.tenants.get(tenant) ?? (stored.has(tenant) ? old.defaults : undefined);
    if (before === undefined || !shrinks(before, rules)) continue;
    found.push(`tenant ${tenant}: ${printRules(before)} becomes ${printRules(rules)}`);
  }
  const size = (bytes: number) => (bytes > 0 ? bytes : Infinity);
  if (size(now.sizeBytes) < size(old.sizeBytes)) {
    const print = (bytes: number) => (bytes > 0 ? `${bytes} bytes` : "no limit");
    found.push(`retention_size: ${print(old.sizeBytes)} becomes ${print(now.sizeBytes)}`);
  }
  return found;
}

function printRules({ periodMs, streams }: RetentionRules): string {
  const rules = streams.map((rule) => `${printMatchers(rule.selector)} ${period(rule.periodMs)}`);
  return [period(periodMs), ...rules].join(", ");
}

function period(ms: number): string {
  return ms > 0 ? `${ms / 3_600_000}h` : "for ever";
}

function read(written: unknown): RetentionRules {
  const fields = fieldsOf(written, "rules of a tenant");
  const { streams } = fields;
  if (!Array.isArray(streams)) throw new Corrupt(`streams is ${JSON.stringify(streams)}`);
  return { periodMs: readIntegerField(fields, "periodMs"), streams: streams.map(readRule) };
}

function readRule(written: unknown): RetentionRule {
  const fields = fieldsOf(written, "a rule");
  const { selector } = fields;
  if (!Array.isArray(selector)) throw new Corrupt(`selector is ${JSON.stringify(selector)}`);
  const matchers = selector.map((each) => {
    const { name, op, value } = fieldsOf(each, "a matcher");
    return { name: String(name), op: op as MatchOp, value: String(value) };
  });
  return {
    selector: matchers,
    priority: readIntegerField(fields, "priority"),
    periodMs: readIntegerField(fields, "periodMs"),
  };
}

/** A list in the place of an object has no entries: it must not pass for one that has none. */
function fieldsOf(value: unknown, what: string): JsonRecord {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) {
    return value as JsonRecord;
  }
  throw new Corrupt(`${what}: ${JSON.stringify(value)} is no object`);
}
