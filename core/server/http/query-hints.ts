/**
 * Parses the optional hints that Grafana and query frontends attach to a query: tags for the query
 * log, the actor (the user within a tenant), a request to bypass caches, the shards to read, and
 * the larger query from which Grafana split this one.
 */

import { NS_PER_MS } from "../../model/time.ts";
import type { QueryHints } from "../../ports/query-service.ts";
import { MAX_BYTES_HEADER } from "../../query/frontend/querier-api.ts";
import type { Form } from "./form.ts";

/**
 * Matches the tag of Grafana's Logs Drilldown app, which gets partial results instead of an error
 * when a query exceeds the series limit.
 */
const DRILLDOWN_TAG = /(^|,)\s*source\s*=\s*grafana-lokiexplore-app\s*(,|$)/i;

/**
 * Reads the hints of a request. In the result, `isFresh` bypasses caches, and `parentQuery` is the
 * larger query that Grafana split.
 */
export function parseQueryHints({ headers }: Request, form: Form): QueryHints {
  const tags = headers.get("x-query-tags") ?? "";
  const partialSeries = DRILLDOWN_TAG.test(tags);
  const parentQuery = parseLimitsContext(headers.get("x-loki-query-limits-context"));
  const shards = form.all("shards");
  const bypassesCache = /\bno-(cache|store)\b/i.test(headers.get("cache-control") ?? "");
  const actor = headers.get("x-loki-actor-path") ?? "";
  const maxBytes = Number(headers.get(MAX_BYTES_HEADER));
  return {
    ...(maxBytes > 0 && { maxBytes }),
    ...(actor !== "" && { actor }),
    ...(shards.length > 0 && { shards }),
    ...(bypassesCache && { isFresh: bypassesCache }),
    ...(tags !== "" && { tags }),
    ...(partialSeries && { partialSeries }),
    ...(parentQuery !== undefined && { parentQuery }),
  };
}

/**
 * Parses `{"expr":"…","from":"…","to":"…"}`, with RFC 3339 times. Grafana splits long queries and
 * sends this with the first subquery. An invalid value is ignored.
 */
function parseLimitsContext(text: string | null): QueryHints["parentQuery"] {
  if (text === null) return undefined;
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    return undefined;
  }
  const { expr, from, to } = (json ?? {}) as Readonly<Record<string, unknown>>;
  const start = parseTimestamp(from);
  const end = parseTimestamp(to);
  if (typeof expr !== "string" || expr === "" || start === undefined || end === undefined) {
    return undefined;
  }
  return end < start ? undefined : { query: expr, start, end };
}

/** Parses a date string or a number of Unix milliseconds, and returns nanoseconds. */
function parseTimestamp(value: unknown): bigint | undefined {
  const ms = typeof value === "string" ? Date.parse(value) : value;
  return typeof ms === "number" && Number.isFinite(ms)
    ? BigInt(Math.trunc(ms)) * NS_PER_MS
    : undefined;
}
