/** `explain`: what a query would do or, with `analyze=true`, did. Loki has no such thing. */
import { type AskContext, ask } from "../http/asking.ts";
import { textResponse } from "../http/errors.ts";
import type { Form } from "../http/form.ts";
import { instantRequest, rangeRequest } from "../http/params.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { parameter, RANGE, READING, REFUSED, TIME, textAnswer } from "../http/route-docs.ts";

const ANALYZE = parameter(
  "analyze",
  "`true`: run the query and report measurements of that execution.",
  {
    type: "boolean",
    otherwise: "false",
  },
);
const FORMAT = parameter("format", "`json`, or text for people.", { otherwise: "text" });

export function explainRoutes(context: AskContext): Route[] {
  async function explain(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const { form, tenants, now } = asking;
    // With a `time` it is the query of /query, without one that of /query_range.
    const request = form.get("time") === "" ? rangeRequest(form, now) : instantRequest(form, now);
    const analyze = form.get("analyze") === "true";
    const { text, json } = await asking.behind((signal) =>
      context.query.explain(tenants, request, { analyze, signal }),
    );
    if (!wantsJson(call.request, form)) return textResponse(200, `${text}\n`);
    const body = JSON.stringify({ status: "success", data: { text, ...json } });
    return jsonResponse(`${body}\n`, JSON_TYPE.data);
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/explain", explain, {
      newline: false,
      ...READING,
      ours: true,
      summary: "What a query would do; with `time` as /query, else as /query_range.",
      parameters: [...RANGE, TIME, ANALYZE, FORMAT],
      answers: { 200: textAnswer("The plan and its estimates."), ...REFUSED },
    }),
  ];
}

function wantsJson({ headers }: Request, form: Form): boolean {
  if (form.get("format") !== "") return form.get("format") === "json";
  return (headers.get("accept") ?? "").includes("application/json");
}
