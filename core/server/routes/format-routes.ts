/** The `format_query` route pretty-prints a query. Its errors are also JSON. */

import { quoteJson } from "../../lib/go/json-text.ts";
import { isObject, parseJsonObjects } from "../../lib/log-format/line-fields.ts";
import type { Expr } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { prettyExpr } from "../../logql/syntax/pretty.ts";
import { findSeriesLines } from "../../logql/syntax/series-lines.ts";
import { BadRequest } from "../../model/errors.ts";
import { type BodyReadDeps, readForm } from "../http/form.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { jsonResponseDoc, parameter, QUERY } from "../http/route-docs.ts";

export function formatRoutes(bodyDeps: BodyReadDeps): Route[] {
  async function format({ request }: RouteCall): Promise<Response> {
    const form = await readForm(request, bodyDeps);
    try {
      const expr = parseQuery(form.get("query"));
      const series = form.get("series");
      const logs = series === "" ? "" : describeSeries(expr, series);
      return jsonResponse(
        `{"status":"success","data":${quoteJson(prettyExpr(expr))}${logs}}\n`,
        JSON_TYPE.lowerCaseCharset,
      );
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
      const text = `{"status":"invalid-query","error":${quoteJson(error.message)}}\n`;
      return jsonResponse(text, JSON_TYPE.lowerCaseCharset, 400);
    }
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/format_query", format, {
      group: "Reading",
      access: "page",
      tenants: "none",
      summary: "Formats a query.",
      parameters: [
        QUERY,
        parameter(
          "series",
          'The labels of one series of a metric query, as a JSON object with `""` for those that it lacks. The response then has `logs`, with the `query`, `range_ns` and `offset_ns` of its lines, or else a `reason`.',
        ),
      ],
      responses: {
        200: jsonResponseDoc("The formatted query.", '{"status":"success","data":"{app=\\"x\\"}"}'),
        400: jsonResponseDoc(
          "The query is invalid.",
          '{"status":"invalid-query","error":"parse error"}',
        ),
      },
    }),
  ];
}

/** Returns further members of the response. */
function describeSeries(expr: Expr, series: string): string {
  const labels = parseSeries(series);
  try {
    const { query, range, offset } = findSeriesLines(expr, labels);
    return `,"logs":${JSON.stringify({ query, range_ns: `${range}`, offset_ns: `${offset}` })}`;
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    return `,"reason":${quoteJson(error.message)}`;
  }
}

function parseSeries(text: string): Map<string, string> {
  const [object] = parseJsonObjects(text, 1);
  const labels = isObject(object) ? Object.entries(object) : undefined;
  if (!labels?.every(([name, value]) => /^[a-z_]\w*$/i.test(name) && typeof value === "string"))
    throw new BadRequest('series must be a JSON object of labels, such as {"app":"shop"}');
  return new Map(labels as [string, string][]);
}
