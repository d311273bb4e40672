/** The `context` route, a lokits extension, returns the lines around a given line in its stream. */
import { quote } from "../../lib/go/quote.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { resultBytes } from "../../model/result.ts";
import { parseContextSize, parseLineTimestamp } from "../http/params.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import { chargeUntilSent } from "../http/responses.ts";
import type { Route, RouteCall } from "../http/route.ts";
import {
  CONTEXT_PARAMETERS,
  jsonResponseDoc,
  parameter,
  READ_GROUP,
  SELECTOR,
  STRICT,
  TIME,
  textResponseDoc,
} from "../http/route-docs.ts";
import { createQueryResponse, wantsCategorizedLabels, withStrictCheck } from "./query-routes.ts";

const LINE = parameter("line", "The text of the line, if several have this timestamp.");
const LINE_HASH = parameter(
  "line_hash",
  "Instead of `line`: the 32-bit FNV-1 of its UTF-8, in hexadecimal. With it a link can name a line.",
);

/** The default number of lines before and after. */
const DEFAULT_CONTEXT_LINES = 10;

export function contextRoutes(deps: ReadRouteDeps): Route[] {
  async function handleContext(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    const { form, tenants } = readRequest;
    const expr = parseQuery(form.get("query"));
    if (expr.kind !== "log") throw new BadRequest("only log selector is supported");
    const line = form.get("line");
    const hash = form.get("line_hash");
    const request = {
      matchers: expr.matchers,
      time: parseLineTimestamp(form.get("time")),
      ...(line === "" ? {} : { line }),
      ...(hash === "" ? {} : { lineHash: parseHash(hash) }),
      ...parseContextSize(form, DEFAULT_CONTEXT_LINES),
    };
    const output = await readRequest.execute(
      withStrictCheck(readRequest, (signal) =>
        readRequest.service.context(tenants, request, signal),
      ),
    );
    const response = createQueryResponse(output, {
      categorize: wantsCategorizedLabels(call.request),
      direction: "forward",
    });
    const memory = deps.services.responseMemory;
    return chargeUntilSent(response, call.request, memory, resultBytes(output.result));
  }

  return [
    readRoute(deps, "/loki/api/v1/context", handleContext, {
      ...READ_GROUP,
      isExtension: true,
      summary: "The lines around a line, in its own stream.",
      parameters: [
        SELECTOR,
        { ...TIME, required: true },
        LINE,
        LINE_HASH,
        ...CONTEXT_PARAMETERS,
        STRICT,
      ],
      responses: {
        200: jsonResponseDoc("Streams, oldest first."),
        404: textResponseDoc("There is no such line."),
      },
    }),
  ];
}

function parseHash(text: string): number {
  if (!/^[\da-f]{1,8}$/i.test(text)) {
    throw new BadRequest(`line_hash ${quote(text)} is not a hexadecimal number of 32 bits`);
  }
  return Number.parseInt(text, 16);
}
