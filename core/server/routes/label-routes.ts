/** Label names, label values and series, and their old names. */

import { jsonList } from "../../lib/go/json-text.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { SelectorRequest } from "../../ports/query-service.ts";
import { type AskContext, type Asking, ask, type Warned } from "../http/asking.ts";
import type { Form } from "../http/form.ts";
import { LabelTexts } from "../http/label-texts.ts";
import { bounds } from "../http/params.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import {
  BOUNDS,
  CONTENTS,
  jsonAnswer,
  LEGACY,
  NAME,
  parameter,
  SOME_SELECTOR,
  STRICT,
} from "../http/route-docs.ts";
import { warningHeaders, warningsMember } from "../http/warnings.ts";

const MATCH = parameter("match[]", "Stream selectors; `match` will do, too.", {
  type: "list",
  otherwise: "every stream",
});

const LABEL_NAMES = [SOME_SELECTOR, ...BOUNDS, STRICT];
const LISTED = jsonAnswer(
  "Sorted; without `data` when there are none.",
  '{"status":"success","data":["app"]}',
);
const VALUES = jsonAnswer("Sorted; empty when there are none.", '{"values":["app"]}');

export function labelRoutes(context: AskContext): Route[] {
  const { query } = context;
  const texts = new LabelTexts();

  async function names(call: Call): Promise<Warned<readonly string[]>> {
    const asking = await ask(context, call);
    const request = selectorRequest(asking);
    return asking.warned((warn, signal) =>
      query.labelNames(asking.tenants, { ...request, warn }, signal),
    );
  }

  async function values(call: Call): Promise<Warned<readonly string[]>> {
    const asking = await ask(context, call);
    const request = selectorRequest(asking, { checked: true });
    const name = call.params["name"]!;
    return asking.warned((warn, signal) =>
      query.labelValues(asking.tenants, name, { ...request, warn }, signal),
    );
  }

  async function series(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const { form, now } = asking;
    const shards = form.all("shards");
    const request = {
      ...bounds(form, now),
      groups: matcherGroups(form),
      ...(shards.length > 0 && { shards }),
    };
    const { found, warnings } = await asking.warned((warn, signal) =>
      query.series(asking.tenants, { ...request, warn }, signal),
    );
    const data = found.map((labels) => texts.of(labels)).join(",");
    const rest = memberAfter(warnings);
    return jsonResponse(
      `{"status":"success","data":[${data}]${rest}}\n`,
      JSON_TYPE.data,
      200,
      warningHeaders(warnings),
    );
  }

  const both = ["GET", "POST"] as const;
  const named = async (call: Call) => listResponse(await names(call));
  const valued = async (call: Call) => listResponse(await values(call));
  const legacyNamed = async (call: Call) => legacyResponse(await names(call));
  const legacyValued = async (call: Call) => legacyResponse(await values(call));
  return [
    route(both, "/loki/api/v1/labels", named, {
      newline: false,
      ...CONTENTS,
      summary: "Names of labels.",
      parameters: LABEL_NAMES,
      answers: { 200: LISTED },
    }),
    route(both, "/loki/api/v1/label", named, {
      newline: false,
      ...CONTENTS,
      summary: "Names of labels.",
      parameters: LABEL_NAMES,
      answers: { 200: LISTED },
      deprecated: "use /loki/api/v1/labels",
    }),
    route(both, "/loki/api/v1/label/:name/values", valued, {
      newline: false,
      ...CONTENTS,
      summary: "Values of a label.",
      parameters: [NAME, ...LABEL_NAMES],
      answers: { 200: LISTED },
    }),
    route(both, "/loki/api/v1/series", series, {
      newline: false,
      ...CONTENTS,
      summary: "Label sets of streams.",
      parameters: [MATCH, ...BOUNDS, STRICT],
      answers: { 200: jsonAnswer("In any order.", '{"status":"success","data":[{"app":"x"}]}') },
    }),
    route(both, "/api/prom/label", legacyNamed, {
      newline: false,
      ...LEGACY,
      summary: "Names of labels.",
      parameters: LABEL_NAMES,
      answers: { 200: VALUES },
      deprecated: "use /loki/api/v1/labels",
    }),
    route(both, "/api/prom/label/:name/values", legacyValued, {
      newline: false,
      ...LEGACY,
      summary: "Values of a label.",
      parameters: [NAME, ...LABEL_NAMES],
      answers: { 200: VALUES },
      deprecated: "use /loki/api/v1/label/{name}/values",
    }),
    route(both, "/api/prom/series", series, {
      newline: false,
      ...LEGACY,
      summary: "Label sets of streams.",
      parameters: [MATCH, ...BOUNDS],
      answers: { 200: jsonAnswer("In any order.") },
      deprecated: "use /loki/api/v1/series",
    }),
  ];
}

/** No names, no `data`: so it is in Loki. */
function listResponse({ found, warnings }: Warned<readonly string[]>): Response {
  const data = found.length === 0 ? "" : `,"data":${jsonList(found)}`;
  const text = `{"status":"success"${data}${memberAfter(warnings)}}\n`;
  return jsonResponse(text, JSON_TYPE.data, 200, warningHeaders(warnings));
}

function legacyResponse({ found, warnings }: Warned<readonly string[]>): Response {
  const text = found.length === 0 ? "{}" : `{"values":${jsonList(found)}}`;
  return jsonResponse(`${text}\n`, JSON_TYPE.data, 200, warningHeaders(warnings));
}

function memberAfter(warnings: readonly string[]): string {
  return warnings.length === 0 ? "" : `,${warningsMember(warnings)}`;
}

/** Of values `{}` and its like are refused, as Loki does it; names are those of every stream then. */
function selectorRequest({ form, now }: Asking, { checked = false } = {}): SelectorRequest {
  const { start, end } = bounds(form, now);
  const text = form.get("query");
  return { start, end, matchers: text === "" ? [] : parseSelector(text, { checked }) };
}

/** The selectors of `match[]` and `match`, each once. None, or `{}` alone, stands for every stream. */
function matcherGroups(form: Form): (readonly Matcher[])[] {
  const texts = [...new Set([...form.all("match"), ...form.all("match[]")])].sort();
  const groups = texts.map((text) => parseSelector(text));
  if (groups.length === 1 && groups[0]!.length === 0) return [];
  if (groups.some((group) => group.length === 0)) throw new BadRequest("0 matchers in group: {}");
  return groups;
}
