/** Rule groups as Prometheus has them, with LogQL for their expressions. */
import { byName } from "../../labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import type { Place } from "../../model/place.ts";
import type { Tenant } from "../../model/tenant.ts";

export interface RuleGroup {
  readonly name: string;
  /** 0 leaves it to the configuration. */
  readonly intervalMs: number;
  /** How far behind the clock its rules look; 0 leaves it to the tenant's limits. */
  readonly queryOffsetMs: number;
  /** Alerts or series that one rule may have; any number when it is not above 0. */
  readonly limit: number;
  /** Of all its rules, below their own. */
  readonly labels: Labels;
  readonly rules: readonly Rule[];
}

export interface Rule {
  /** One of these two is "". */
  readonly alert: string;
  readonly record: string;
  readonly expr: string;
  readonly forMs: number;
  readonly keepFiringForMs: number;
  /** An empty value takes the label away. */
  readonly labels: Labels;
  readonly annotations: Labels;
}

export interface StoredGroup extends RuleGroup {
  readonly tenant: Tenant;
  /** In a folder the name of its file. */
  readonly namespace: string;
}

/** What is wrong with a text of rules, and where. */
export interface RuleProblem extends Place {
  /** The YAML does not parse; it has other fields or types; a value is none; a rule cannot be. */
  readonly kind: "syntax" | "shape" | "value" | "rule";
  /** In Loki's words. */
  readonly text: string;
  readonly group?: string;
  readonly rule?: string;
  readonly advice?: string;
  readonly isLimit?: true;
}

export const LABEL_NAME = /^[a-zA-Z_]\w*$/;

export function nameOf({ alert, record }: Rule): string {
  return alert || record;
}

/** A rule with another expression or annotation is still the same rule, and keeps its alerts. */
export function identityOf({ alert, record, labels }: Rule): string {
  return JSON.stringify([alert, record, labels]);
}

/** Each with the labels of the group. */
export function rulesOf({ rules, labels }: RuleGroup): readonly Rule[] {
  if (labels.length === 0) return rules;
  return rules.map((rule) => ({
    ...rule,
    labels: [...new Map([...labels, ...rule.labels])].sort(byName),
  }));
}
