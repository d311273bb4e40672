/** The last delivery and the last error of each receiver, as tenants may see them. */

import { MASK } from "../../config/mask.ts";
import type { AlertTarget } from "./alert-targets.ts";

/** Times are Unix milliseconds, and 0 for never. */
export interface ReceiverStatus {
  /** "alertmanager", "webhook", or the name of a webhook's format. */
  readonly kind: string;
  readonly address: string;
  deliveredAtMs: number;
  failedAtMs: number;
  error: string;
}

/** Shorter parts of a URL, such as `api`, are ordinary words. */
const MIN_SECRET_CHARS = 6;

export function createReceiverStatus({ endpoint, webhook }: AlertTarget): ReceiverStatus {
  const { origin, pathname } = new URL(endpoint.url);
  return {
    kind: webhook ? (webhook.format?.name ?? "webhook") : "alertmanager",
    // A webhook's path is its secret.
    address: webhook ? origin : origin + pathname,
    deliveredAtMs: 0,
    failedAtMs: 0,
    error: "",
  };
}

/** Error pages and HTTP clients often quote the request's URL or headers. */
export function maskWebhookSecrets(text: string, { endpoint, webhook }: AlertTarget): string {
  if (webhook === undefined) return text;
  const { pathname, search } = new URL(endpoint.url);
  const { "content-type": _, ...headers } = webhook.headers;
  const parts = [pathname, search, ...Object.values(headers)]
    .flatMap((value) => value.split(/[/?&=\s]/))
    .filter((part) => part.length >= MIN_SECRET_CHARS);
  const secrets = pathname === "/" ? parts : [pathname, ...parts];
  return secrets.reduce((masked, secret) => masked.replaceAll(secret, MASK), text);
}

/** Formats the API's response, with the latest events that any ruler reports for each receiver. */
export function receiversJson(
  reports: readonly ReceiverStatus[],
  warnings: readonly string[] = [],
): string {
  const toTime = (ms: number) => (ms === 0 ? undefined : new Date(ms).toISOString());
  const byReceiver = Map.groupBy(reports, ({ kind, address }) => `${kind} ${address}`);
  const receivers = Array.from(byReceiver.values(), (same) => {
    const { kind, address, failedAtMs, error } = same.toSorted(
      (a, b) => b.failedAtMs - a.failedAtMs,
    )[0]!;
    const deliveredAtMs = Math.max(...same.map((report) => report.deliveredAtMs));
    const health = failedAtMs > deliveredAtMs ? "err" : "ok";
    return {
      kind,
      address,
      health: failedAtMs + deliveredAtMs === 0 ? "unknown" : health,
      lastDelivery: toTime(deliveredAtMs),
      lastFailure: toTime(failedAtMs),
      lastError: error,
    };
  });
  return JSON.stringify({
    status: "success",
    data: { receivers },
    ...(warnings.length > 0 && { warnings }),
  });
}
