import { BadRequest } from "../../model/errors.ts";
import type { AnalysisKind, AnalyzedRange } from "../../ports/analysis.ts";
import type { Form } from "../http/form.ts";
import { parseTime, withParameterName } from "../http/params.ts";
import type { QueryTracker } from "../http/query-tracker.ts";
import { type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { Route } from "../http/route.ts";
import {
  BOUNDS,
  jsonResponseDoc,
  parameter,
  QUERY,
  QUERY_ERROR_DOCS,
  READ_GROUP,
  STRICT,
} from "../http/route-docs.ts";
import { createWholeRangeHandler } from "./count-routes.ts";

export function analysisRoutes(deps: ReadRouteDeps, tracker: Pick<QueryTracker, "run">): Route[] {
  const createHandler = (parseKind: (form: Form) => AnalysisKind) =>
    createWholeRangeHandler(tracker, ({ form, tenants, service }, lines) => {
      const request = { ...lines, ...parseKind(form) };
      return (warn, signal) => service.analyze(tenants, request, { warn, signal });
    });

  const outliers = createHandler((form) => ({ kind: "outliers", baseline: parseBaseline(form) }));

  const sharedDoc = { ...READ_GROUP, isExtension: true } as const;
  return [
    readRoute(deps, "/loki/api/v1/outliers", outliers, {
      ...sharedDoc,
      summary: "The field values and patterns that set a time range, or a filter's matches, apart.",
      parameters: [
        QUERY,
        ...BOUNDS,
        parameter(
          "baseline_start",
          "The start of the time to compare with, which may surround the range. Without it, the lines that pass the query's filters are compared with those that do not.",
        ),
        parameter("baseline_end", "The end of that time."),
        STRICT,
      ],
      responses: {
        200: jsonResponseDoc(
          "`fields` have exact counts, and the first explains most. `correlated` values occur in nearly the same lines. A value that explains a spike of errors has `errorShares`. The `regex` of a pattern selects its lines. The counts of `patterns` are those in the uniform `sample`. A stack trace has the pattern of its exception, and a `frame`. A rare message that first appears around `start` has an `onset`.",
          '{"status":"success","data":{"lines":90,"baselineLines":800,"fields":[{"name":"zone","value":"c","isStreamLabel":false,"lines":88,"baselineLines":3,"correlated":[]}],"sample":{"lines":90,"baselineLines":800},"patterns":[]}}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
    readRoute(
      deps,
      "/loki/api/v1/cost",
      createHandler(() => ({ kind: "cost" })),
      {
        ...sharedDoc,
        summary: "The streams, patterns and labels that cost most, with stages that drop them.",
        parameters: [parameter("query", "A selector.", { required: true }), ...BOUNDS, STRICT],
        responses: {
          200: jsonResponseDoc(
            "Each of `streams` and `patterns` has `selector`, `bytes` and `drop`, which is an agent's `stage` with the exact `bytes` that it would have saved. The `bytes` of patterns come from a uniform sample. `coveredMs` is the time to project from.",
            '{"status":"success","data":{"bytes":0,"lines":0,"coveredMs":0,"streamCount":0,"streams":[],"patterns":[],"otherPatternBytes":0,"labels":[]}}',
          ),
          ...QUERY_ERROR_DOCS,
        },
      },
    ),
  ];
}

function parseBaseline(form: Form): AnalyzedRange | undefined {
  const [start, end] = ["baseline_start", "baseline_end"].map((name) =>
    withParameterName(name, () => parseTime(form.get(name))),
  );
  if (start === undefined && end === undefined) return undefined;
  if (start === undefined || end === undefined || end <= start)
    throw new BadRequest("a baseline needs baseline_start and a later baseline_end");
  return { start, end };
}
