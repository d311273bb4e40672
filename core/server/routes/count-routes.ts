/**
 * The `line_counts`, `field_counts` and `top_values` routes. These lokits extensions return
 * counts over the whole time range of a log query.
 */

import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { CountKind } from "../../ports/counts.ts";
import type { Warn } from "../../ports/query-service.ts";
import { runCount } from "../../query/engine/counts.ts";
import { mergeTenantLimits } from "../../query/engine/multi-tenant.ts";
import { MAX_COUNTED_FIELDS } from "../../query/engine/operators/tallies.ts";
import { parseBounds, parseLimit, parseLinesRequest } from "../http/params.ts";
import type { QueryTracker } from "../http/query-tracker.ts";
import {
  type ReadHandler,
  type ReadRequest,
  type ReadRouteDeps,
  readRoute,
} from "../http/read-request.ts";
import type { Route } from "../http/route.ts";
import {
  BOUNDS,
  jsonResponseDoc,
  parameter,
  QUERY,
  QUERY_ERROR_DOCS,
  READ_GROUP,
  STEP,
  STRICT,
} from "../http/route-docs.ts";
import { resultResponse } from "../http/warnings.ts";

const MAX_TOP_VALUES = 10_000;
/**
 * The query log and the list of running queries expect a range query, so these values fill in the
 * fields that a count request lacks.
 */
const RANGE_DEFAULTS = {
  kind: "range",
  stepMs: 0,
  interval: 0n,
  limit: 0,
  direction: "forward",
} as const;

/** The lines that a request asks about. */
type Lines = { readonly query: string } & ReturnType<typeof parseBounds>;

/** Creates the handler of a route that computes one result from all lines of a log query. */
export function createWholeRangeHandler(
  tracker: Pick<QueryTracker, "run">,
  prepare: (
    read: ReadRequest,
    lines: Lines,
  ) => (warn: Warn, signal: AbortSignal) => Promise<unknown>,
): ReadHandler {
  return async (readRequest, call) => {
    const { form, now, tenants } = readRequest;
    const lines = { query: form.get("query"), ...parseBounds(form, now) };
    const run = prepare(readRequest, lines);
    const info = { http: call.request, tenants, request: { ...RANGE_DEFAULTS, ...lines } };
    const { result, warnings } = await tracker.run({ ...info, kind: "metric" }, (cancelled) =>
      readRequest.executeWithWarnings((warn, signal) => run(warn, deriveSignal(signal, cancelled))),
    );
    const body = { status: "success", data: result, ...(warnings.length > 0 && { warnings }) };
    return resultResponse(JSON.stringify(body), warnings);
  };
}

export function countRoutes(deps: ReadRouteDeps, tracker: QueryTracker): Route[] {
  const createHandler = (parseCountParams: (readRequest: ReadRequest) => CountKind) =>
    createWholeRangeHandler(tracker, (readRequest, lines) => (warn, signal) => {
      const { service, tenants, now } = readRequest;
      const limits = mergeTenantLimits(
        tenants.map((tenant) => deps.services.limits.forTenant(tenant)),
      );
      const request = { ...lines, ...parseCountParams(readRequest) };
      return deps.services.responseMemory
        .createReservation()
        .use((memory) =>
          runCount(request, { service, tenants, limits, now, warn, memory, signal }),
        );
    });

  const lineCounts = createHandler(({ form, now }) => {
    const by = form.get("by");
    return {
      kind: "line_counts",
      // An empty `by` means no grouping and needs no validation.
      by: by && requireLabelName("by", by),
      stepMs: parseLinesRequest(form, now).stepMs,
    };
  });
  const fieldCounts = createHandler(() => ({ kind: "field_counts" }));
  const topValues = createHandler(({ form }) => {
    const limit = parseLimit(form.get("limit") || "10");
    if (limit > MAX_TOP_VALUES) throw new BadRequest(`limit must be at most ${MAX_TOP_VALUES}`);
    return { kind: "top_values", field: requireLabelName("field", form.get("field")), limit };
  });

  const sharedDoc = { ...READ_GROUP, isExtension: true } as const;
  return [
    readRoute(deps, "/loki/api/v1/line_counts", lineCounts, {
      ...sharedDoc,
      summary: "Lines of a log query by time step, level and one label.",
      parameters: [
        QUERY,
        ...BOUNDS,
        STEP,
        parameter("by", "A label or field to group by."),
        STRICT,
      ],
      responses: {
        200: jsonResponseDoc(
          "`counts` has the start of each non-empty step in Unix milliseconds, and its lines. `storedLevels` is false if a line had no `detected_level`; its level is then that of the template function `logLevel`.",
          '{"status":"success","data":{"storedLevels":true,"series":[{"value":"web","level":"error","counts":[[1700000040000,3]]}]}}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
    readRoute(deps, "/loki/api/v1/field_counts", fieldCounts, {
      ...sharedDoc,
      summary: "Labels and fields of all lines of a log query, with line counts.",
      parameters: [QUERY, ...BOUNDS, STRICT],
      responses: {
        200: jsonResponseDoc(
          `The most frequent first. Add the json and logfmt parsers to the query for the fields in the text. \`truncated\` is true if there are more than ${MAX_COUNTED_FIELDS} names.`,
          '{"status":"success","data":{"lines":12,"truncated":false,"fields":[{"name":"user","sources":["metadata","parsed"],"lines":9}]}}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
    readRoute(deps, "/loki/api/v1/top_values", topValues, {
      ...sharedDoc,
      summary: "The most frequent values of a label or field in all lines of a log query.",
      parameters: [
        QUERY,
        ...BOUNDS,
        parameter("field", "A label, structured metadata, or a field that the query parses.", {
          required: true,
        }),
        parameter("limit", `Values to return, at most ${MAX_TOP_VALUES}.`, {
          type: "integer",
          defaultValue: "10",
        }),
        STRICT,
      ],
      responses: {
        200: jsonResponseDoc(
          "`lines` have the field, with `distinct` different values. `max_query_series` does not apply. The counts are exact unless the values exceed the query's memory. Then `approximate` is true, `distinct` is an estimate, and a value may have up to `maxError` more lines.",
          '{"status":"success","data":{"lines":9,"distinct":4,"values":[{"value":"ann","lines":6}]}}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
  ];
}

function requireLabelName(parameter: string, name: string): string {
  if (/^[a-zA-Z_]\w*$/.test(name)) return name;
  throw new BadRequest(`${parameter} must be a label name, not ${quote(name)}`);
}
