/**
 * The life of the alerts of one rule, as Prometheus documents it:
 *
 *   found ──> pending ──(found for `for`)──> firing ──(not found for `keep_firing_for`)──> resolved ──(15 minutes)──> gone
 *                └──(not found)──> gone
 */
import type { Labels } from "../../model/labels.ts";
import type { Rule } from "../rules/group.ts";
import type { Sample } from "./queries.ts";

export type AlertState = "pending" | "firing" | "resolved";

/** Times are Unix milliseconds of evaluations. */
export interface Alert {
  readonly labels: Labels;
  readonly activeAtMs: number;
  annotations: Labels;
  value: number;
  firedAtMs?: number | undefined;
  resolvedAtMs?: number | undefined;
  /** Since when it fires without being found. */
  missedAtMs?: number | undefined;
  sentAtMs?: number | undefined;
  /** The last state that the webhook has taken. */
  told?: AlertState | undefined;
  /** The newest lines that it counted, as text. */
  lines?: string | undefined;
  /** The generation of delete requests that its sample lines have passed. A change makes it be saved again. */
  deleteGeneration?: string | undefined;
}

/** By the key of their labels. */
export type Alerts = Map<string, Alert>;

/** Series of an answer, by the key of the labels that they have as alerts. */
export type Found = ReadonlyMap<string, { readonly labels: Labels; readonly sample: Sample }>;

/** So long the end of an alert is sent again, for an Alertmanager that was away. */
const RESOLVED_KEPT_MS = 15 * 60_000;

export function stateOf({ firedAtMs, resolvedAtMs }: Alert): AlertState {
  return resolvedAtMs !== undefined ? "resolved" : firedAtMs !== undefined ? "firing" : "pending";
}

export function isActive(alert: Alert): boolean {
  return alert.resolvedAtMs === undefined;
}

/** Who waits begins and ends to. Nothing fires and nothing is resolved by this, so it serves for moments that are over. */
export function notePending(alerts: Alerts, found: Found, timeMs: number): void {
  for (const [key, alert] of alerts)
    if (!found.has(key) && stateOf(alert) === "pending") alerts.delete(key);
  for (const [key, { labels, sample }] of found) {
    const known = alerts.get(key);
    if (known !== undefined && isActive(known)) known.value = sample.value;
    else alerts.set(key, { labels, annotations: [], value: sample.value, activeAtMs: timeMs });
  }
}

export function stepAlerts(
  alerts: Alerts,
  found: Found,
  { rule, timeMs }: { rule: Rule; timeMs: number },
): void {
  notePending(alerts, found, timeMs);
  for (const [key, alert] of alerts) {
    if (alert.resolvedAtMs !== undefined) {
      if (timeMs - alert.resolvedAtMs > RESOLVED_KEPT_MS) alerts.delete(key);
    } else if (found.has(key)) {
      alert.missedAtMs = undefined;
      if (timeMs - alert.activeAtMs >= rule.forMs) alert.firedAtMs ??= timeMs;
    } else {
      alert.missedAtMs ??= timeMs;
      if (timeMs - alert.missedAtMs >= rule.keepFiringForMs) alert.resolvedAtMs = timeMs;
    }
  }
}

export function isDue(
  alert: Alert,
  { timeMs, resendMs }: { timeMs: number; resendMs: number },
): boolean {
  const { firedAtMs, resolvedAtMs, sentAtMs } = alert;
  if (firedAtMs === undefined) return false;
  if (sentAtMs === undefined || (resolvedAtMs !== undefined && resolvedAtMs > sentAtMs))
    return true;
  return sentAtMs + resendMs < timeMs;
}
