/**
 * Runs `query` against a server. Metrics and plans take one request; lines are paginated or
 * streamed.
 */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { isExtensionStage } from "../../../core/logql/stages/reorder.ts";
import { Client, type ClientOptions, ResponseError } from "../../client/client.ts";
import { parseQueryResult } from "../../client/query-result.ts";
import { defaultToLastHour } from "../../terminal/time-flags.ts";
import type { QueryResponse, UserQuery } from "../user-query.ts";
import { isMetric, type RemoteSource, tryParseQuery } from "../user-query.ts";
import { openLineStream, readStreamedEntries } from "./line-stream.ts";
import {
  type BoundedQuery,
  buildLogQueryParams,
  buildLogRequestInit,
  createPagedResponse,
  durationParams,
  fetchPage,
  getAndLogUrl,
  parseEntries,
  ServerDiagnostics,
} from "./pagination.ts";

export function createServerSource(
  options: ClientOptions,
  { quiet }: { quiet: boolean },
): RemoteSource {
  const client = new Client(options);
  return {
    kind: "server",
    runQuery: (userQuery) =>
      queryServer(new Client(options, "Query failed", userQuery.signal), userQuery, quiet),
    get: (path, params, signal) => getAndLogUrl(client, path, params, quiet, signal && { signal }),
    resolveWindow: async (window) => defaultToLastHour(window, systemClock.now()),
  };
}

/**
 * Runs the query. If it cannot be parsed locally it is sent anyway, and the first response shows
 * whether it returns lines or metrics.
 */
async function queryServer(
  client: Client,
  userQuery: UserQuery,
  quiet: boolean,
): Promise<QueryResponse> {
  const query = withDefaultTimeRange(userQuery);
  const isLogQuery = !isMetric(userQuery.text);
  if (userQuery.explain !== undefined) return await explainQuery(client, query, isLogQuery);
  if (!isLogQuery || userQuery.instantTime !== undefined)
    return await queryOnce(client, query, quiet);
  const isParsable = tryParseQuery(userQuery.text) !== undefined;
  // Context lines need streaming, so they cannot start with a trial page.
  if (isParsable || query.around !== undefined) return await fetchLines(client, query, { quiet });
  const firstPage = await fetchPage(client, query, { quiet });
  if (parseQueryResult(firstPage).kind !== "streams") return toQueryResponse(firstPage, query);
  const diagnostics = new ServerDiagnostics();
  return createPagedResponse(client, query, { diagnostics, quiet, firstPage });
}

/** Fills in missing time bounds. The default range is the last hour. */
export function withDefaultTimeRange(userQuery: UserQuery): BoundedQuery {
  return { ...userQuery, ...defaultToLastHour(userQuery, systemClock.now()) };
}

/** Fetches the lines of a log query, as one streamed response or page by page. */
export async function fetchLines(
  client: Client,
  userQuery: BoundedQuery,
  { quiet }: { quiet: boolean },
): Promise<Extract<QueryResponse, { kind: "lines" }>> {
  const diagnostics = new ServerDiagnostics();
  const stream = await tryOpenStream(client, userQuery, quiet);
  if (stream !== undefined) {
    return { kind: "lines", lines: readStreamedEntries(stream, diagnostics.warnings), diagnostics };
  }
  return createPagedResponse(client, userQuery, { diagnostics, quiet });
}

/**
 * Uses a streaming response where pagination is unsuitable: unlimited queries, context lines, and
 * results that are not in time order.
 */
async function tryOpenStream(
  client: Client,
  userQuery: BoundedQuery,
  quiet: boolean,
): Promise<Response | undefined> {
  const { around, limit } = userQuery;
  const expr = tryParseQuery(userQuery.text);
  const needsWholeResult = expr?.kind === "log" && expr.stages.some(isExtensionStage);
  const requiresStreaming = around !== undefined || needsWholeResult;
  if (!requiresStreaming && (Number.isFinite(limit) || userQuery.needsPages)) return undefined;
  const params = buildLogQueryParams(userQuery);
  params.set("limit", Number.isFinite(limit) ? String(limit) : "0");
  for (const [name, count] of Object.entries(around ?? {})) params.set(name, String(count));
  const stream = await openLineStream(client, params, quiet, buildLogRequestInit(userQuery)).catch(
    (error) => {
      // Loki rejects a query without a limit, and must be asked page by page.
      const wantsLimit = error instanceof ResponseError && error.body.includes("limit must be");
      if (!wantsLimit) throw error;
      return undefined;
    },
  );
  if (stream === undefined && requiresStreaming)
    throw new Error(
      "this requires streaming responses, which the server does not support; use a lokits server",
    );
  return stream;
}

async function explainQuery(
  client: Client,
  userQuery: BoundedQuery,
  isLogQuery: boolean,
): Promise<QueryResponse> {
  const params = isLogQuery ? buildLogQueryParams(userQuery) : metricParams(userQuery);
  if (isLogQuery && Number.isFinite(userQuery.limit)) params.set("limit", String(userQuery.limit));
  if (userQuery.explain === "analyze") params.set("analyze", "true");
  params.set("policy", "true");
  params.set("format", "json");
  const body = await client.get("/loki/api/v1/explain", params);
  const { text, ...json } = (body as { data: { text: string } }).data;
  return { kind: "explanation", explanation: { text, json }, diagnostics: new ServerDiagnostics() };
}

/** Runs a metric query or an instant log query in one request. */
async function queryOnce(
  client: Client,
  userQuery: BoundedQuery,
  quiet: boolean,
): Promise<QueryResponse> {
  const path =
    userQuery.instantTime === undefined ? "/loki/api/v1/query_range" : "/loki/api/v1/query";
  const body = await getAndLogUrl(client, path, metricParams(userQuery), quiet);
  return toQueryResponse(body, userQuery);
}

function toQueryResponse(body: unknown, { direction }: BoundedQuery): QueryResponse {
  const result = parseQueryResult(body);
  const diagnostics = new ServerDiagnostics();
  diagnostics.record(body);
  if (result.kind !== "streams") return { kind: "metric", result, diagnostics };
  return {
    kind: "lines",
    lines: once(parseEntries(body, direction === "forward")),
    diagnostics,
  };
}

async function* once<T>(value: T): AsyncGenerator<T> {
  yield value;
}

/**
 * Builds the URL parameters of a metric or instant query. Limit and direction are included because
 * logcli always sends them.
 */
function metricParams(userQuery: BoundedQuery): URLSearchParams {
  const { text, start, end, instantTime, step, limit, batch, direction, interval } = userQuery;
  const requestLimit = instantTime === undefined ? Math.min(limit, batch) : limit;
  return new URLSearchParams({
    query: text,
    direction: direction.toUpperCase(),
    ...(Number.isFinite(requestLimit) && { limit: String(requestLimit) }),
    ...(instantTime === undefined
      ? { start: String(start), end: String(end), ...durationParams({ step, interval }) }
      : { time: String(instantTime) }),
  });
}
