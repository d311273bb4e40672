/**
 * What Grafana says about its queries in headers, who asks and of which larger query this is a piece; and what frontends
 * say in parameters, which part of the streams they want.
 */

import { NS_PER_MS } from "../../model/time.ts";
import type { QueryHints } from "../../ports/query-service.ts";
import type { Form } from "./form.ts";

/** Logs Drilldown draws what there is rather than an error. */
const DRILLDOWN = /(^|,)\s*source\s*=\s*grafana-lokiexplore-app\s*(,|$)/i;

export function mannerOf({ headers }: Request, form: Form): QueryHints {
  const tags = headers.get("x-query-tags") ?? "";
  const partialSeries = DRILLDOWN.test(tags);
  const pieceOf = contextOf(headers.get("x-loki-query-limits-context"));
  const shards = form.all("shards");
  const isFresh = /\bno-(cache|store)\b/i.test(headers.get("cache-control") ?? "");
  const actor = headers.get("x-loki-actor-path") ?? "";
  return {
    ...(actor !== "" && { actor }),
    ...(shards.length > 0 && { shards }),
    ...(isFresh && { isFresh }),
    ...(tags !== "" && { tags }),
    ...(partialSeries && { partialSeries }),
    ...(pieceOf !== undefined && { pieceOf }),
  };
}

/**
 * `{"expr":"…","from":"…","to":"…"}`, times in RFC 3339. Grafana cuts long queries itself and sends it with the
 * first piece. What is no such object says nothing.
 */
function contextOf(text: string | null): QueryHints["pieceOf"] {
  if (text === null) return undefined;
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    return undefined;
  }
  const { expr, from, to } = (json ?? {}) as Readonly<Record<string, unknown>>;
  const start = timeOf(from);
  const end = timeOf(to);
  if (typeof expr !== "string" || expr === "" || start === undefined || end === undefined) {
    return undefined;
  }
  return end < start ? undefined : { query: expr, start, end };
}

function timeOf(value: unknown): bigint | undefined {
  const ms = typeof value === "string" ? Date.parse(value) : value;
  return typeof ms === "number" && Number.isFinite(ms)
    ? BigInt(Math.trunc(ms)) * NS_PER_MS
    : undefined;
}
