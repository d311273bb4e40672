/**
 * The state machine of a rule's alerts, as Prometheus documents it.
 *
 * Each series in the rule's query result starts a pending alert, which is dropped if the series
 * disappears. The alert fires once the rule's `for` duration has passed. It resolves once the
 * series has been absent for the `keep_firing_for` duration, and is removed 15 minutes later.
 */
import type { Labels } from "../../model/labels.ts";
import type { Rule } from "../rules/group.ts";
import type { Sample } from "./queries.ts";

export type AlertState = "pending" | "firing" | "resolved";

/**
 * Times are evaluation timestamps in Unix milliseconds. The field names are stored in the bucket.
 */
export interface Alert {
  readonly labels: Labels;
  readonly activeAtMs: number;
  annotations: Labels;
  value: number;
  firedAtMs?: number | undefined;
  resolvedAtMs?: number | undefined;
  /** When the firing alert stopped matching. */
  missedAtMs?: number | undefined;
  sentAtMs?: number | undefined;
  /** The last state that the webhook accepted. */
  told?: AlertState | undefined;
  /** When it last accepted one, by the clock. */
  toldAtMs?: number | undefined;
  /** The newest log lines behind the alert. */
  lines?: string | undefined;
  /**
   * The version of the tenant's delete requests at the last evaluation. When it changes, the sample
   * lines are discarded and the alert is saved again.
   */
  deleteGeneration?: string | undefined;
  /**
   * Set if the alert was restored without a record of the streams behind it. Restricted readers do
   * not see it until the current rule has produced it too.
   */
  hasUnknownOrigin?: boolean | undefined;
}

/** The alerts of one rule, keyed by label set. */
export type Alerts = Map<string, Alert>;

/** The series of a query result, keyed by their alert labels. */
export type Matches = ReadonlyMap<string, { readonly labels: Labels; readonly sample: Sample }>;

/** A resolution is resent for this long, in case an Alertmanager was down. */
const RESOLVED_RETENTION_MS = 15 * 60_000;

export function getAlertState({ firedAtMs, resolvedAtMs }: Alert): AlertState {
  if (resolvedAtMs !== undefined) return "resolved";
  return firedAtMs === undefined ? "pending" : "firing";
}

export function isActive(alert: Alert): boolean {
  return alert.resolvedAtMs === undefined;
}

/**
 * Starts and drops pending alerts. It never fires or resolves one, so it is safe for past
 * timestamps.
 */
export function updatePending(alerts: Alerts, matches: Matches, timeMs: number): void {
  for (const [key, alert] of alerts)
    if (!matches.has(key) && getAlertState(alert) === "pending") alerts.delete(key);
  for (const [key, { labels, sample }] of matches) {
    const existing = alerts.get(key);
    if (existing !== undefined && isActive(existing)) existing.value = sample.value;
    else alerts.set(key, { labels, annotations: [], value: sample.value, activeAtMs: timeMs });
  }
}

/** Applies one evaluation's query result: starts, fires, resolves and removes alerts. */
export function updateAlerts(
  alerts: Alerts,
  matches: Matches,
  { rule, timeMs }: { rule: Rule; timeMs: number },
): void {
  updatePending(alerts, matches, timeMs);
  for (const [key, alert] of alerts) {
    if (alert.resolvedAtMs !== undefined) {
      if (timeMs - alert.resolvedAtMs > RESOLVED_RETENTION_MS) alerts.delete(key);
    } else if (matches.has(key)) {
      alert.missedAtMs = undefined;
      if (timeMs - alert.activeAtMs >= rule.forMs) alert.firedAtMs ??= timeMs;
    } else {
      alert.missedAtMs ??= timeMs;
      if (timeMs - alert.missedAtMs >= rule.keepFiringForMs) alert.resolvedAtMs = timeMs;
    }
  }
}

/** Whether an alert has newly fired or resolved, or is due to be sent again. */
export function needsSending(
  alert: Alert,
  { timeMs, resendMs }: { timeMs: number; resendMs: number },
): boolean {
  const { firedAtMs, resolvedAtMs, sentAtMs } = alert;
  if (firedAtMs === undefined) return false;
  if (sentAtMs === undefined || (resolvedAtMs !== undefined && resolvedAtMs > sentAtMs))
    return true;
  return sentAtMs + resendMs < timeMs;
}
