/** `format_query`: a query laid out for people. Its errors are JSON too. */

import { quoteJson } from "../../lib/go/json-text.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { prettyExpr } from "../../logql/syntax/pretty.ts";
import { BadRequest } from "../../model/errors.ts";
import { type BodyDoor, readForm } from "../http/form.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { jsonAnswer, QUERY } from "../http/route-docs.ts";

export function formatRoutes(door: BodyDoor): Route[] {
  async function format({ request }: Call): Promise<Response> {
    const form = await readForm(request, door);
    try {
      const text = prettyExpr(parseQuery(form.get("query")));
      return jsonResponse(`{"status":"success","data":${quoteJson(text)}}\n`, JSON_TYPE.handler);
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
      const text = `{"status":"invalid-query","error":${quoteJson(error.message)}}\n`;
      return jsonResponse(text, JSON_TYPE.handler, 400);
    }
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/format_query", format, {
      group: "Reading",
      access: "page",
      tenants: "none",
      summary: "Formats a query.",
      parameters: [QUERY],
      answers: {
        200: jsonAnswer("The query.", '{"status":"success","data":"{app=\\"x\\"}"}'),
        400: jsonAnswer("What is wrong.", '{"status":"invalid-query","error":"parse error"}'),
      },
    }),
  ];
}
