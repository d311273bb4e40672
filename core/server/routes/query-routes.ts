/**
 * The routes that run LogQL queries: `query` (instant), `query_range` and the legacy
 * `/api/prom/query`.
 */

import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import { resultBytes } from "../../model/result.ts";
import type { QueryOutput, QueryRequest } from "../../ports/query-service.ts";
import { LOKITS_FRONTEND_HEADER, MAX_BYTES_HEADER } from "../../query/frontend/querier-api.ts";
import {
  type EncodeOptions,
  encodeLegacyResponse,
  encodeQueryResponse,
} from "../http/encode-json.ts";
import { DownstreamError } from "../http/errors.ts";
import { linesResponse } from "../http/ndjson.ts";
import {
  alignToStep,
  parseInstantRequest,
  parseLinesRequest,
  parseRangeRequest,
} from "../http/params.ts";
import { parseQueryHints } from "../http/query-hints.ts";
import { type QueryInfo, summarizeOutput } from "../http/query-log.ts";
import type { QueryTracker } from "../http/query-tracker.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import { bytesResponse, chargeUntilSent, chunkedResponse, JSON_TYPE } from "../http/responses.ts";
import type { Route, RouteCall } from "../http/route.ts";
import {
  CONTEXT_PARAMETERS,
  DIRECTION,
  jsonResponseDoc,
  LEGACY_GROUP,
  LIMIT,
  parameter,
  QUERY,
  QUERY_ERROR_DOCS,
  RANGE,
  READ_GROUP,
  REGEXP,
  STRICT,
  TIME,
} from "../http/route-docs.ts";
import { warningHeaders } from "../http/warnings.ts";

const SEARCH = parameter(
  "search",
  "In place of `query`: a search, such as `level=error timeout`. Every route that reads a log query takes it, except `tail`.",
);
const CURSOR = parameter(
  "cursor",
  "`true` requests a cursor; pass the returned cursor to get the next page.",
);
const STREAM = parameter("stream", "`true`: JSON lines, in batches during the scan.", {
  type: "boolean",
  defaultValue: "false",
});

const ENCODING_FLAGS = "X-Loki-Response-Encoding-Flags";

export function queryRoutes(deps: ReadRouteDeps, tracker: QueryTracker): Route[] {
  const { settings } = deps;

  /** Runs a query with logging, and registers it so that it can be listed and cancelled. */
  const runTracked = (
    info: QueryInfo,
    readRequest: ReadRequest,
    run: (signal: AbortSignal) => Promise<QueryOutput>,
  ) =>
    tracker.run(
      info,
      (cancelled) => readRequest.execute((signal) => run(deriveSignal(signal, cancelled))),
      summarizeOutput,
    );

  async function runQuery(
    call: RouteCall,
    readRequest: ReadRequest,
    parsed: QueryRequest,
  ): Promise<Response> {
    const encoding = { categorize: wantsCategorizedLabels(call.request) };
    let request = { ...parsed, ...parseQueryHints(call.request, readRequest.form), encoding };
    let prepared = readRequest.service.prepare(readRequest.tenants, request);
    // Only metric queries are aligned. Their kind is known only after `prepare`, so they are
    // prepared again.
    if (settings.alignQueries && request.kind === "range" && prepared.kind === "metric") {
      request = { ...request, ...alignToStep(request) };
      prepared = readRequest.service.prepare(readRequest.tenants, request);
    }
    const run = withStrictCheck(readRequest, (signal) => prepared.run(signal));
    const info = { http: call.request, tenants: readRequest.tenants, request, kind: prepared.kind };
    const result = await runTracked(info, readRequest, run);
    const response = createQueryResponse(result, {
      ...encoding,
      instant: request.kind === "instant",
      direction: request.direction,
    });
    if (call.request.headers.has(LOKITS_FRONTEND_HEADER))
      response.headers.set(MAX_BYTES_HEADER, `${request.maxBytes ?? 0}`);
    return chargeResult(response, call, result);
  }

  function chargeResult(response: Response, call: RouteCall, output: QueryOutput): Response {
    const memory = deps.services.responseMemory;
    const bytes = output.encoded?.body.length ?? resultBytes(output.result);
    return chargeUntilSent(response, call.request, memory, bytes);
  }

  async function handleLegacy(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    const request = parseRangeRequest(readRequest.form, readRequest.now);
    const regexp = readRequest.form.get("regexp");
    const text = regexp === "" ? request.query : `${request.query} |~ ${quote(regexp)}`;
    const prepared = readRequest.service.prepare(readRequest.tenants, { ...request, query: text });
    if (prepared.kind === "metric") {
      throw new DownstreamError(
        new BadRequest("legacy endpoints only support streams result type"),
      );
    }
    const run = withStrictCheck(readRequest, (signal) => prepared.run(signal));
    const info = { http: call.request, tenants: readRequest.tenants, request, kind: prepared.kind };
    const response = await runTracked(info, readRequest, run);
    const { result, warnings } = response;
    if (result.kind !== "streams") throw new TypeError(`log query gave a ${result.kind}`);
    const pieces = encodeLegacyResponse(result, response);
    const encoded = chunkedResponse(pieces, JSON_TYPE.upperCaseCharset, warningHeaders(warnings));
    return chargeResult(encoded, call, response);
  }

  /** Handles `stream=true`, a lokits extension that sends NDJSON during the scan. */
  async function handleStreaming(call: RouteCall, readRequest: ReadRequest): Promise<Response> {
    const tags = call.request.headers.get("x-query-tags");
    const request = {
      ...parseLinesRequest(readRequest.form, readRequest.now),
      ...(tags && { tags }),
    };
    const lines = tracker.streamLines(call, readRequest, request);
    const options = {
      categorize: wantsCategorizedLabels(call.request),
      cursor: request.cursor !== undefined,
    };
    return await linesResponse(lines, { ...options, onCancel: lines.cancel });
  }

  async function handleRange(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    if (readRequest.form.get("stream") === "true") return await handleStreaming(call, readRequest);
    return await runQuery(call, readRequest, parseRangeRequest(readRequest.form, readRequest.now));
  }

  async function handleInstant(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    return await runQuery(
      call,
      readRequest,
      parseInstantRequest(readRequest.form, readRequest.now),
    );
  }

  return [
    readRoute(deps, "/loki/api/v1/query_range", handleRange, {
      ...READ_GROUP,
      summary: "Range query: lines, or metric values at each step.",
      parameters: [...RANGE, SEARCH, STRICT, CURSOR, STREAM, ...CONTEXT_PARAMETERS],
      responses: {
        200: jsonResponseDoc(
          "Streams or a matrix, with statistics.",
          '{"status":"success","data":{"resultType":"streams","result":[{"stream":{"app":"x"},"values":[["1700000000000000000","line"]]}],"stats":{}}}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
    readRoute(deps, "/loki/api/v1/query", handleInstant, {
      ...READ_GROUP,
      summary: "Instant query.",
      parameters: [QUERY, TIME, LIMIT, DIRECTION, STRICT],
      responses: {
        200: jsonResponseDoc(
          "A vector, a scalar or streams, with statistics.",
          '{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1700000000,"2"]}],"stats":{}}}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
    readRoute(deps, "/api/prom/query", handleLegacy, {
      ...LEGACY_GROUP,
      summary: "Log query over a time range.",
      parameters: [...RANGE, REGEXP, STRICT],
      responses: {
        200: jsonResponseDoc("Streams, with labels as strings.", '{"streams":[],"stats":{}}'),
        ...QUERY_ERROR_DOCS,
      },
      deprecated: "use /loki/api/v1/query_range",
    }),
  ];
}

/**
 * Builds the JSON response for a query result, with the exact content type that Loki uses for that
 * kind of result.
 */
export function createQueryResponse(
  response: QueryOutput,
  options: EncodeOptions & { instant?: boolean } = {},
): Response {
  const { instant = false } = options;
  const isLines = response.result.kind === "streams";
  const linesType = instant ? JSON_TYPE.lowerCaseCharset : JSON_TYPE.upperCaseCharset;
  const type = isLines ? linesType : JSON_TYPE.noCharset;
  const headers = warningHeaders(response.warnings);
  if (response.encoded !== undefined) return bytesResponse(response.encoded.body, type, headers);
  return chunkedResponse(encodeQueryResponse(response, options), type, headers);
}

/** Wraps `work` so that, for a strict request, an incomplete result is an error. */
export function withStrictCheck(
  { checkWarnings }: ReadRequest,
  work: (signal: AbortSignal) => Promise<QueryOutput>,
): (signal: AbortSignal) => Promise<QueryOutput> {
  return async (signal) => {
    const response = await work(signal);
    checkWarnings(response.warnings);
    return response;
  };
}

/**
 * Whether the client asks for structured metadata and parsed labels to be listed separately from
 * stream labels.
 */
export function wantsCategorizedLabels({ headers }: Request): boolean {
  const flags = headers.get(ENCODING_FLAGS) ?? "";
  return flags.split(",").some((flag) => flag.trim() === "categorize-labels");
}
