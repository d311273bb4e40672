/**
 * The `explain` route, a lokits extension, returns a query's plan and, with `analyze=true`, its
 * measurements.
 */

import { printMatchers } from "../../lib/labels/matcher.ts";
import type { Explanation } from "../../ports/query-service.ts";
import { textResponse } from "../http/errors.ts";
import type { Form } from "../http/form.ts";
import { getLabelPolicy } from "../http/label-policy.ts";
import { parseInstantRequest, parseRangeRequest } from "../http/params.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { Route, RouteCall } from "../http/route.ts";
import {
  parameter,
  QUERY_ERROR_DOCS,
  RANGE,
  READ_GROUP,
  TIME,
  textResponseDoc,
} from "../http/route-docs.ts";
import { resultResponse } from "../http/warnings.ts";

const ANALYZE = parameter(
  "analyze",
  "`true`: run the query and report measurements of that execution.",
  {
    type: "boolean",
    defaultValue: "false",
  },
);
const POLICY = parameter("policy", "`true`: name the selectors that the caller is limited to.", {
  type: "boolean",
  defaultValue: "false",
});
const FORMAT = parameter("format", "Output format: JSON or readable text.", {
  defaultValue: "text",
});

export function explainRoutes(deps: ReadRouteDeps): Route[] {
  async function explain(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    const { form, tenants, now } = readRequest;
    // A `time` parameter makes it an instant query.
    const request =
      form.get("time") === "" ? parseRangeRequest(form, now) : parseInstantRequest(form, now);
    const analyze = form.get("analyze") === "true";
    const explanation = await readRequest.execute((signal) =>
      readRequest.service.explain(tenants, request, { analyze, signal }),
    );
    const { text, json } =
      form.get("policy") === "true" ? withPolicy(explanation, call.request) : explanation;
    if (!wantsJson(call.request, form)) return textResponse(200, `${text}\n`);
    const body = JSON.stringify({ status: "success", data: { text, ...json } });
    return resultResponse(body);
  }

  return [
    readRoute(deps, "/loki/api/v1/explain", explain, {
      ...READ_GROUP,
      isExtension: true,
      summary: "Explains a query: an instant query if `time` is set, otherwise a range query.",
      parameters: [...RANGE, TIME, ANALYZE, POLICY, FORMAT],
      responses: { 200: textResponseDoc("The plan and its estimates."), ...QUERY_ERROR_DOCS },
    }),
  ];
}

/** Tells restricted readers their own selectors, which may explain an empty result. */
function withPolicy({ text, json }: Explanation, request: Request): Explanation {
  const selectors = [...(getLabelPolicy(request)?.values() ?? [])].flat();
  if (selectors.length === 0) return { text, json };
  const note = `your access is limited to ${selectors.map((selector) => printMatchers(selector)).join(" or ")}`;
  const { restrictions = [] } = json as { restrictions?: string[] };
  return { text: `${text}\n${note}`, json: { ...json, restrictions: [...restrictions, note] } };
}

function wantsJson({ headers }: Request, form: Form): boolean {
  if (form.get("format") !== "") return form.get("format") === "json";
  return (headers.get("accept") ?? "").includes("application/json");
}
