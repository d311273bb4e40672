/**
 * Formats the status of groups as the JSON of Prometheus' `rules` and `alerts` APIs, in Loki's
 * field order.
 */
import { compareText } from "../lib/bytes/text.ts";
import { formatV } from "../lib/go/float.ts";
import { escapeHtmlInJson } from "../lib/go/json-text.ts";
import type { Selector } from "../model/label-policy.ts";
import { msToNs, printNanos } from "../model/time.ts";
import type { RuleFilter } from "../ports/rules.ts";
import { type Alert, getAlertState, isActive } from "./evaluation/alert-state.ts";
import type { EvaluationTiming, GroupState } from "./evaluation/group-state.ts";
import { getRuleName, type Rule, type StoredGroup } from "./rules/group.ts";
import { readsOnlyPermittedStreams } from "./rules/restrict.ts";

export interface GroupStatus
  extends EvaluationTiming,
    Pick<StoredGroup, "name" | "namespace" | "intervalMs" | "limit"> {
  readonly rules: readonly RuleStatus[];
}

export interface RuleStatus extends EvaluationTiming {
  /** The rule, with its expression in canonical form. */
  readonly rule: Rule;
  readonly error: string;
  /** The pending and firing alerts. */
  readonly alerts: readonly Alert[];
}

export interface TenantStatus {
  readonly groups: readonly GroupStatus[];
  /** One warning per ruler that did not respond. */
  readonly warnings: readonly string[];
}

export function getGroupStatus({
  group: { name, namespace, limit },
  intervalMs,
  evaluatedAtMs,
  tookMs,
  rules,
}: GroupState): GroupStatus {
  return {
    name,
    namespace,
    limit,
    intervalMs,
    evaluatedAtMs,
    tookMs,
    rules: rules.map(({ rule, expression, alerts, error, evaluatedAtMs, tookMs }) => ({
      error,
      evaluatedAtMs,
      tookMs,
      rule: { ...rule, expr: expression?.printed ?? rule.expr },
      alerts: [...alerts.values()].filter(isActive),
    })),
  };
}

export function filterGroups(groups: readonly GroupStatus[], filter: RuleFilter): GroupStatus[] {
  const { type, names } = filter;
  const passes = (list: readonly string[], name: string) =>
    list.length === 0 || list.includes(name);
  return groups.flatMap((group) => {
    if (!passes(filter.files, group.namespace) || !passes(filter.groups, group.name)) return [];
    const rules = group.rules.filter(
      ({ rule }) => (type === undefined || rule[type] !== "") && passes(names, getRuleName(rule)),
    );
    const filtersRules = type !== undefined || names.length > 0;
    return rules.length === 0 && filtersRules ? [] : [{ ...group, rules }];
  });
}

/**
 * Keeps the rules that read only streams within the `permitted` selectors. Rules are evaluated over
 * the whole tenant, so the values, errors and sample lines of the others could reveal hidden streams.
 */
export function restrictStatus(
  status: TenantStatus,
  permitted: readonly Selector[] | undefined,
): TenantStatus {
  if (permitted === undefined) return status;
  const groups = status.groups.map((group) => ({
    ...group,
    rules: group.rules
      .filter(({ rule }) => readsOnlyPermittedStreams(rule, permitted))
      .map((rule) => ({ ...rule, alerts: rule.alerts.filter((alert) => !alert.hasUnknownOrigin) })),
  }));
  return { ...status, groups: groups.filter(({ rules }) => rules.length > 0) };
}

export function getRuleHealth({ error, evaluatedAtMs }: RuleStatus): string {
  if (error !== "") return "err";
  return evaluatedAtMs === undefined ? "unknown" : "ok";
}

export function getRuleState({ alerts }: RuleStatus): string {
  if (alerts.length === 0) return "inactive";
  return alerts.some((alert) => getAlertState(alert) === "firing") ? "firing" : "pending";
}

export function rulesJson({ groups, warnings }: TenantStatus, filter: RuleFilter): string {
  const shown = sortGroups(filterGroups(groups, filter)).map((group) => ({
    name: group.name,
    file: group.namespace,
    rules: group.rules.map((rule) => ruleJson(rule, filter)),
    interval: group.intervalMs / 1000,
    limit: group.limit,
    ...timesJson(group),
  }));
  return formatSuccess({ groups: shown }, warnings);
}

export function alertsJson({ groups, warnings }: TenantStatus): string {
  const alerts = sortGroups(groups).flatMap(({ rules }) => rules.flatMap((rule) => rule.alerts));
  return formatSuccess({ alerts: alerts.map(alertJson) }, warnings);
}

function sortGroups(groups: readonly GroupStatus[]): GroupStatus[] {
  return groups.toSorted(
    (a, b) => compareText(a.namespace, b.namespace) || compareText(a.name, b.name),
  );
}

function formatSuccess(data: object, warnings: readonly string[]): string {
  return escapeHtmlInJson(
    JSON.stringify({
      status: "success",
      data,
      errorType: "",
      error: "",
      ...(warnings.length > 0 && { warnings }),
    }),
  );
}

function ruleJson(status: RuleStatus, { withoutAlerts }: RuleFilter): object {
  const { rule } = status;
  const named = { name: getRuleName(rule), query: rule.expr };
  const labels = Object.fromEntries(rule.labels);
  const health = { health: getRuleHealth(status), lastError: status.error };
  if (rule.alert === "")
    return { ...named, labels, ...health, type: "recording", ...timesJson(status) };
  return {
    state: getRuleState(status),
    ...named,
    duration: rule.forMs / 1000,
    ...(rule.keepFiringForMs > 0 && { keepFiringFor: rule.keepFiringForMs / 1000 }),
    labels,
    annotations: Object.fromEntries(rule.annotations),
    alerts: withoutAlerts ? [] : status.alerts.map(alertJson),
    ...health,
    type: "alerting",
    ...timesJson(status),
  };
}

function alertJson(alert: Alert): object {
  const { value, missedAtMs } = alert;
  return {
    labels: Object.fromEntries(alert.labels),
    annotations: Object.fromEntries(alert.annotations),
    state: getAlertState(alert),
    activeAt: timeJson(alert.activeAtMs),
    ...(missedAtMs !== undefined && { keepFiringSince: timeJson(missedAtMs) }),
    // Go prints at least two exponent digits, so `1e+0` becomes `1e+00`.
    value: Number.isFinite(value)
      ? value.toExponential().replace(/(?<=e[+-])\d$/, "0$&")
      : formatV(value),
  };
}

function timesJson({ evaluatedAtMs, tookMs }: EvaluationTiming): object {
  return {
    lastEvaluation: timeJson(evaluatedAtMs),
    evaluationTime: Math.round(tookMs * 1000) / 1e6,
  };
}

function timeJson(ms: number | undefined): string {
  return ms === undefined ? "0001-01-01T00:00:00Z" : printNanos(msToNs(ms));
}
