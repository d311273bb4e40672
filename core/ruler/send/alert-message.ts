/** Words notifications for people, as plain text. chat-formats.ts adapts it to each service. */

import { printPromDuration } from "../../lib/go/duration.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { WEB_UI_ANNOTATION } from "../../model/alert-annotations.ts";
import type { Labels } from "../../model/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { AlertNotification } from "../evaluation/context.ts";
import { sanitize, truncate } from "../evaluation/sample-lines.ts";
import type { RateLimit } from "./rate-limiter.ts";

export interface MessageFormat {
  readonly name: string;
  readonly rateLimit: RateLimit;
  /** Encodes at least the first of the waiting notifications. May throw BadRequest. */
  encode(waiting: readonly AlertNotification[], tenant: string): AlertRequest;
}

export interface AlertRequest {
  /** How many of the waiting notifications it contains. */
  readonly count: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly parameters?: Readonly<Record<string, string>>;
}

export interface AlertMessage {
  readonly isFiring: boolean;
  readonly status: string;
  /** One line. Like `details`, it may contain any text from logs. */
  readonly subject: string;
  /** The most important comes first, because the end may be cut off. */
  readonly details: string;
  /** A URL without characters that mean anything in markup, or "". */
  readonly link: string;
}

/** These limits leave room for sample lines in the 2,000 characters of a Discord message. */
const MAX_SUBJECT_CHARS = 100;
const MAX_LABELS_CHARS = 300;
const MAX_ANNOTATIONS_CHARS = 500;
const MAX_LINK_CHARS = 800;

export function describeAlert(notification: AlertNotification, tenant: string): AlertMessage {
  const { alert, state, annotations, startsAtMs, endsAtMs } = notification;
  const isFiring = state === "firing";
  const labels = describeLabels(notification);
  const since = `${new Date(startsAtMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
  const duration = printPromDuration(
    msToNs(1000 * Math.max(0, Math.round((endsAtMs - startsAtMs) / 1000))),
  );
  const text = describeAnnotations(annotations);
  const { lines = "" } = alert;
  // The annotations and lines of a resolved alert describe the past, and were sent when it fired.
  const details = isFiring
    ? [
        text,
        labels,
        `value ${Number(alert.value.toPrecision(6))}, since ${since}`,
        text.includes(lines) ? "" : `\n${lines}`,
      ]
    : [labels, `fired for ${duration}, from ${since}`];
  return {
    isFiring,
    status: describeStatus(notification),
    subject: withTenant(describeName(notification), tenant),
    details: sanitize(details.filter((part) => part !== "").join("\n")),
    link: findLink(notification),
  };
}

/** Gives each alert one line. The link is that of the first. */
export function summarizeAlerts(
  notifications: readonly AlertNotification[],
  tenant: string,
): AlertMessage {
  const isFiring = notifications.some(({ state }) => state === "firing");
  const statuses = new Set(notifications.map(describeStatus));
  const lines = notifications.map(
    (each) => `${describeStatus(each)}: ${describeName(each)} ${describeLabels(each)}`,
  );
  return {
    isFiring,
    status: [...statuses].join(", "),
    subject: withTenant(`${notifications.length} alerts`, tenant),
    details: lines.join("\n"),
    link: findLink(notifications[0]!),
  };
}

/** Returns an alert of no rule. An Alertmanager lets it expire after a few minutes. */
export function createTestNotification(
  nowMs: number,
  labels: Labels,
  link: string,
): AlertNotification {
  const annotations: Labels = [["summary", "This is a test from lokits. No rule has fired."]];
  return {
    alert: { labels, annotations, value: 1, activeAtMs: nowMs },
    state: "firing",
    labels,
    annotations,
    startsAtMs: nowMs,
    endsAtMs: nowMs + 4 * 60_000,
    generatorUrl: link,
  };
}

function describeStatus({ alert, state, isAbandoned }: AlertNotification): string {
  if (state === "firing") return alert.told === "firing" ? "Still firing" : "Firing";
  return isAbandoned && alert.resolvedAtMs === undefined ? "No longer evaluated" : "Resolved";
}

function describeName({ labels }: AlertNotification): string {
  return toOneLine(labelValue(labels, "alertname"), MAX_SUBJECT_CHARS) || "alert";
}

function withTenant(subject: string, tenant: string): string {
  return tenant === SINGLE_TENANT
    ? subject
    : `${subject} (${toOneLine(tenant, MAX_SUBJECT_CHARS)})`;
}

function describeLabels({ labels }: AlertNotification): string {
  const pairs = labels
    .filter(([name]) => name !== "alertname")
    .map(([name, value]) => `${name}=${truncate(value, MAX_SUBJECT_CHARS)}`);
  return toOneLine(pairs.join(", "), MAX_LABELS_CHARS);
}

function describeAnnotations(annotations: Labels): string {
  const others = annotations
    .filter(([name]) => name !== "summary" && !name.startsWith("lokits_"))
    .map(([name, text]) => `${name}: ${text}`);
  return truncate(
    [labelValue(annotations, "summary"), ...others].join("\n").trim(),
    MAX_ANNOTATIONS_CHARS,
  );
}

function toOneLine(text: string, maxChars: number): string {
  return sanitize(truncate(text, maxChars)).replace(/\s+/g, " ");
}

/** A link that is too long loses its query, and opens the application's first page. */
function findLink({ annotations, generatorUrl }: AlertNotification): string {
  const text = labelValue(annotations, WEB_UI_ANNOTATION) || generatorUrl;
  if (!/^https?:\/\/[\w.:[\]-]+([/?#]|$)/i.test(text) || !URL.canParse(text)) return "";
  const { origin, pathname, search, hash } = new URL(text);
  const encode = (part: string) =>
    part.replace(
      /[^\w.~%/?#&=+:-]/g,
      (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
    );
  const links = [pathname + search + hash, pathname].map((part) => origin + encode(part));
  return links.find((link) => link.length <= MAX_LINK_CHARS) ?? "";
}
