/** `query` against a server: numbers and plans at once, lines in pages or as one stream. */

import { systemClock } from "../../adapters/bun/clock.ts";
import { isBeyond } from "../../core/logql/stages/reorder.ts";
import { Client } from "../client/client.ts";
import { parseQueryResult } from "../client/query-result.ts";
import type { Flags } from "../common/flags.ts";
import { lastHour } from "../common/times.ts";
import { openStream, streamedLines } from "./line-stream.ts";
import {
  type BoundedQuery,
  entriesOf,
  get,
  linesParams,
  linesRequest,
  page,
  pages,
  ServerDiagnostics,
  seconds,
} from "./pages.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";
import { isMetric, parsed } from "./user-query.ts";

export async function queryServer(userQuery: UserQuery, flags: Flags): Promise<QueryResponse> {
  const client = new Client(flags, "Query failed", userQuery.signal);
  const quiet = flags.on("quiet");
  const query = withBounds(userQuery);
  const isLines = !isMetric(userQuery.text);
  if (userQuery.explain !== undefined) return await explainQuery(client, query, isLines);
  if (!isLines || userQuery.at !== undefined) return await queryOnce(client, query, quiet);
  const isKnown = parsed(userQuery.text) !== undefined;
  const { around, limit } = query;
  if (isKnown || around !== undefined || !Number.isFinite(limit))
    return await linesOfServer(client, query, quiet);
  const first = await page(client, query, { quiet });
  if (parseQueryResult(first).kind !== "streams") return responseOf(first, query);
  const diagnostics = new ServerDiagnostics();
  const lines = pages(client, query, { diagnostics, quiet, first });
  return { kind: "lines", lines, paged: true, diagnostics };
}

/** The bounds of a query without --from and --to: the last hour. */
export function withBounds(userQuery: UserQuery): BoundedQuery {
  return { ...userQuery, ...lastHour(userQuery, systemClock.now()) };
}

export async function linesOfServer(
  client: Client,
  userQuery: BoundedQuery,
  quiet: boolean,
): Promise<Extract<QueryResponse, { kind: "lines" }>> {
  const diagnostics = new ServerDiagnostics();
  const stream = await streamOf(client, userQuery, quiet);
  if (stream !== undefined) {
    return { kind: "lines", lines: streamedLines(stream, diagnostics.warnings), diagnostics };
  }
  const lines = pages(client, userQuery, { diagnostics, quiet });
  return { kind: "lines", lines, paged: true, diagnostics };
}

/**
 * A stream where pages will not do, from servers that have it: for all lines there are, for lines with
 * others around them, and for those in another order than that of time.
 */
async function streamOf(
  client: Client,
  userQuery: BoundedQuery,
  quiet: boolean,
): Promise<Response | undefined> {
  const { around, limit } = userQuery;
  const expr = parsed(userQuery.text);
  const isWhole = expr?.kind === "log" && expr.stages.some(isBeyond);
  const isNeeded = around !== undefined || isWhole;
  if (!isNeeded && Number.isFinite(limit)) return undefined;
  const params = linesParams(userQuery);
  params.set("limit", Number.isFinite(limit) ? String(limit) : "0");
  for (const [name, count] of Object.entries(around ?? {})) params.set(name, String(count));
  try {
    const stream = await openStream(client, params, quiet, linesRequest(userQuery));
    if (stream === undefined && isNeeded) {
      throw new Error("the server cannot do this: it has no streams of lines, as lokits has");
    }
    return stream;
  } catch (error) {
    if (isNeeded) throw error;
    // Loki wants a limit. Whatever else it was, the first page will tell.
    return undefined;
  }
}

async function explainQuery(
  client: Client,
  userQuery: BoundedQuery,
  isLines: boolean,
): Promise<QueryResponse> {
  const params = isLines ? linesParams(userQuery) : metricParams(userQuery);
  if (isLines && Number.isFinite(userQuery.limit)) params.set("limit", String(userQuery.limit));
  if (userQuery.explain === "analyze") params.set("analyze", "true");
  params.set("format", "json");
  const body = await client.get("/loki/api/v1/explain", params);
  const { text, ...json } = (body as { data: { text: string } }).data;
  return { kind: "explanation", explanation: { text, json }, diagnostics: new ServerDiagnostics() };
}

/** Numbers; or lines of one answer, where a server takes a query of lines for one moment. */
async function queryOnce(
  client: Client,
  userQuery: BoundedQuery,
  quiet: boolean,
): Promise<QueryResponse> {
  const path = userQuery.at === undefined ? "/loki/api/v1/query_range" : "/loki/api/v1/query";
  const body = await get(client, path, metricParams(userQuery), quiet);
  return responseOf(body, userQuery);
}

function responseOf(body: unknown, { direction }: BoundedQuery): QueryResponse {
  const result = parseQueryResult(body);
  const diagnostics = new ServerDiagnostics();
  diagnostics.take(body);
  if (result.kind !== "streams") return { kind: "metric", result, diagnostics };
  return {
    kind: "lines",
    lines: once(entriesOf(body, direction === "forward")),
    diagnostics,
  };
}

async function* once<T>(value: T): AsyncGenerator<T> {
  yield value;
}

/** logcli sends limit and direction with all queries. */
function metricParams(userQuery: BoundedQuery): URLSearchParams {
  const { text, start, end, at, step, limit, batch, direction, interval } = userQuery;
  const most = at === undefined ? Math.min(limit, batch) : limit;
  return new URLSearchParams({
    query: text,
    direction: direction.toUpperCase(),
    ...(Number.isFinite(most) && { limit: String(most) }),
    ...(at === undefined
      ? { start: String(start), end: String(end), ...seconds({ step, interval }) }
      : { time: String(at) }),
  });
}
