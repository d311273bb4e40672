/** `context`: the lines around a line, in its own stream. Loki has no such thing. */
import { quote } from "../../lib/go/quote.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { type AskContext, ask } from "../http/asking.ts";
import { parseAround, parseMoment } from "../http/params.ts";
import { type Call, type Route, route } from "../http/route.ts";
import {
  AROUND,
  jsonAnswer,
  parameter,
  READING,
  SELECTOR,
  STRICT,
  TIME,
  textAnswer,
} from "../http/route-docs.ts";
import { answerResponse, categorizes, whole } from "./query-routes.ts";

const LINE = parameter("line", "The text of the line, if several have this timestamp.");
const LINE_HASH = parameter(
  "line_hash",
  "Instead of `line`: the 32-bit FNV-1 of its UTF-8, in hexadecimal. With it a link can name a line.",
);

/** Lines before and after when a request says nothing. */
const LINES_DEFAULT = 10;

export function contextRoutes(context: AskContext): Route[] {
  async function around(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const { form, tenants } = asking;
    const expr = parseQuery(form.get("query"));
    if (expr.kind !== "log") throw new BadRequest("only log selector is supported");
    const line = form.get("line");
    const hash = form.get("line_hash");
    const request = {
      matchers: expr.matchers,
      time: parseMoment(form.get("time")),
      ...(line === "" ? {} : { line }),
      ...(hash === "" ? {} : { lineHash: parseHash(hash) }),
      ...parseAround(form, LINES_DEFAULT),
    };
    const answer = await asking.behind(
      whole(asking, (signal) => context.query.context(tenants, request, signal)),
    );
    return answerResponse(answer, {
      categorize: categorizes(call.request),
      direction: "forward",
    });
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/context", around, {
      newline: false,
      ...READING,
      ours: true,
      summary: "The lines around a line, in its own stream.",
      parameters: [SELECTOR, { ...TIME, required: true }, LINE, LINE_HASH, ...AROUND, STRICT],
      answers: {
        200: jsonAnswer("Streams, oldest first."),
        404: textAnswer("There is no such line."),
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
