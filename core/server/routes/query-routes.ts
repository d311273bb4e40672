/** `query`, `query_range` and the old `/api/prom/query`. */

import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { QueryOutput, QueryRequest } from "../../ports/query-service.ts";
import { type AskContext, type Asking, ask } from "../http/asking.ts";
import { type EncodeOptions, encodeAnswer } from "../http/encode-json.ts";
import { BehindFrontend } from "../http/errors.ts";
import { encodeLegacyAnswer } from "../http/legacy-json.ts";
import { linesResponse } from "../http/lines-json.ts";
import { instantRequest, linesRequest, onSteps, rangeRequest } from "../http/params.ts";
import type { AboutQuery, QueryLog } from "../http/query-log.ts";
import { mannerOf } from "../http/query-manner.ts";
import { JSON_TYPE, pieceResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import {
  AROUND,
  DIRECTION,
  jsonAnswer,
  LEGACY,
  LIMIT,
  parameter,
  QUERY,
  RANGE,
  READING,
  REFUSED,
  REGEXP,
  STRICT,
  TIME,
} from "../http/route-docs.ts";
import { RunningQueries, runningRoutes } from "../http/running-queries.ts";
import { isStrict, refuseWarnings, warningHeaders } from "../http/warnings.ts";

const CURSOR = parameter(
  "cursor",
  "`true` requests a cursor; pass the returned cursor to get the next page.",
);
const STREAM = parameter("stream", "`true`: JSON lines, in batches during the scan.", {
  type: "boolean",
  otherwise: "false",
});

const SILENT_LOG: QueryLog = (_, run) => run();

const ENCODING_FLAGS = "X-Loki-Response-Encoding-Flags";

/** Queries are told of to `log` when there is one. */
export function queryRoutes(context: AskContext, log: QueryLog = SILENT_LOG): Route[] {
  const { query, services, settings } = context;
  const running = new RunningQueries(services.clock);

  /** Runs a query, told of and listed, until it is cancelled. */
  const tracked = (
    about: AboutQuery,
    asking: Asking,
    run: (signal: AbortSignal) => Promise<QueryOutput>,
  ) =>
    log(about, () =>
      running.run(about, (cancelled) =>
        asking.behind((signal) => run(deriveSignal(signal, cancelled))),
      ),
    );

  async function answer(call: Call, asking: Asking, asked: QueryRequest): Promise<Response> {
    let request = { ...asked, ...mannerOf(call.request, asking.form) };
    let prepared = query.prepare(asking.tenants, request);
    if (settings.alignQueries && request.kind === "range" && prepared.kind === "metric") {
      request = { ...request, ...onSteps(request) };
      prepared = query.prepare(asking.tenants, request);
    }
    const run = whole(asking, (signal) => prepared.run(signal));
    const about = { http: call.request, tenants: asking.tenants, request, kind: prepared.kind };
    const result = await tracked(about, asking, run);
    return answerResponse(result, {
      categorize: categorizes(call.request),
      instant: request.kind === "instant",
      direction: request.direction,
    });
  }

  async function legacy(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const request = rangeRequest(asking.form, asking.now);
    const regexp = asking.form.get("regexp");
    const text = regexp === "" ? request.query : `${request.query} |~ ${quote(regexp)}`;
    const prepared = query.prepare(asking.tenants, { ...request, query: text });
    if (prepared.kind === "metric") {
      throw new BehindFrontend(new BadRequest("legacy endpoints only support streams result type"));
    }
    const run = whole(asking, (signal) => prepared.run(signal));
    const about = { http: call.request, tenants: asking.tenants, request, kind: prepared.kind };
    const found = await tracked(about, asking, run);
    const { result, warnings } = found;
    if (result.kind !== "streams") throw new TypeError(`log query gave a ${result.kind}`);
    const pieces = encodeLegacyAnswer(result, found);
    return pieceResponse(pieces, JSON_TYPE.data, warningHeaders(warnings));
  }

  /** `stream=true`, which Loki knows nothing of: JSON lines as they are found. */
  async function stream(call: Call, asking: Asking): Promise<Response> {
    const tags = call.request.headers.get("x-query-tags");
    const request = { ...linesRequest(asking.form, asking.now), ...(tags && { tags }) };
    const gone = new AbortController();
    const signal = deriveSignal(call.signal, gone.signal);
    const lines = query.lines(asking.tenants, request, signal);
    const options = {
      categorize: categorizes(call.request),
      cursor: request.cursor !== undefined,
      strict: isStrict(asking.form),
    };
    return await linesResponse(lines, { ...options, leave: () => gone.abort() });
  }

  async function range(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    if (asking.form.get("stream") === "true") return await stream(call, asking);
    return await answer(call, asking, rangeRequest(asking.form, asking.now));
  }

  async function instant(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    return await answer(call, asking, instantRequest(asking.form, asking.now));
  }

  const both = ["GET", "POST"] as const;
  return [
    ...runningRoutes(running, { clock: services.clock, settings }),
    route(both, "/loki/api/v1/query_range", range, {
      newline: false,
      ...READING,
      summary: "Range query: lines, or metric values at each step.",
      parameters: [...RANGE, STRICT, CURSOR, STREAM, ...AROUND],
      answers: {
        200: jsonAnswer(
          "Streams or a matrix, with statistics.",
          '{"status":"success","data":{"resultType":"streams","result":[{"stream":{"app":"x"},"values":[["1700000000000000000","line"]]}],"stats":{}}}',
        ),
        ...REFUSED,
      },
    }),
    route(both, "/loki/api/v1/query", instant, {
      newline: false,
      ...READING,
      summary: "Instant query.",
      parameters: [QUERY, TIME, LIMIT, DIRECTION, STRICT],
      answers: {
        200: jsonAnswer(
          "A vector, a scalar or streams, with statistics.",
          '{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1700000000,"2"]}],"stats":{}}}',
        ),
        ...REFUSED,
      },
    }),
    route(both, "/api/prom/query", legacy, {
      newline: false,
      ...LEGACY,
      summary: "Log query over a time range.",
      parameters: [...RANGE, REGEXP, STRICT],
      answers: {
        200: jsonAnswer("Streams with label texts.", '{"streams":[],"stats":{}}'),
        ...REFUSED,
      },
      deprecated: "use /loki/api/v1/query_range",
    }),
  ];
}

/** Lines and numbers differ in their content types, and in the newline at the end. */
export function answerResponse(
  answer: QueryOutput,
  options: EncodeOptions & { instant?: boolean } = {},
): Response {
  const { instant = false } = options;
  const isLines = answer.result.kind === "streams";
  const linesType = instant ? JSON_TYPE.handler : JSON_TYPE.data;
  const type = isLines ? linesType : JSON_TYPE.metric;
  return pieceResponse(encodeAnswer(answer, options), type, warningHeaders(answer.warnings));
}

/** The work, which with `strict=true` gives a whole answer or none. */
export function whole(
  { form }: Asking,
  work: (signal: AbortSignal) => Promise<QueryOutput>,
): (signal: AbortSignal) => Promise<QueryOutput> {
  if (!isStrict(form)) return work;
  return async (signal) => {
    const answer = await work(signal);
    refuseWarnings(answer.warnings);
    return answer;
  };
}

/** Whether the client wants to know where each label came from. */
export function categorizes({ headers }: Request): boolean {
  const flags = headers.get(ENCODING_FLAGS) ?? "";
  return flags.split(",").some((flag) => flag.trim() === "categorize-labels");
}
