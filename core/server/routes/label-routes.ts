/** Routes for label names, label values and series, including their legacy paths. */

import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { SelectorRequest } from "../../ports/query-service.ts";
import type { Form } from "../http/form.ts";
import { LabelJsonCache } from "../http/label-json-cache.ts";
import { jsonListResponse } from "../http/list-response.ts";
import { parseBounds } from "../http/params.ts";
import {
  type ReadHandler,
  type ReadRequest,
  type ReadRouteDeps,
  readRoute,
  type WithWarnings,
} from "../http/read-request.ts";
import type { Route, RouteCall } from "../http/route.ts";
import {
  BOUNDS,
  jsonResponseDoc,
  LEGACY_GROUP,
  METADATA_GROUP,
  NAME,
  OPTIONAL_SELECTOR,
  parameter,
  STRICT,
} from "../http/route-docs.ts";
import { resultResponse, warningsMember } from "../http/warnings.ts";

const MATCH = parameter("match[]", "Stream selectors; `match` is an alias.", {
  type: "list",
  defaultValue: "every stream",
});

const LABEL_PARAMETERS = [OPTIONAL_SELECTOR, ...BOUNDS, STRICT];
const LIST_RESPONSE_DOC = jsonResponseDoc(
  "Sorted; without `data` when there are none.",
  '{"status":"success","data":["app"]}',
);
const LEGACY_RESPONSE_DOC = jsonResponseDoc(
  "Sorted; empty when there are none.",
  '{"values":["app"]}',
);

const DATA_PREFIX = '{"status":"success","data":';

type LabelList = WithWarnings<readonly string[]>;

export function labelRoutes(deps: ReadRouteDeps): Route[] {
  const jsonCache = new LabelJsonCache();
  const memory = deps.services.responseMemory;

  async function queryLabelNames(readRequest: ReadRequest): Promise<LabelList> {
    const request = parseSelectorRequest(readRequest);
    return readRequest.executeWithWarnings((warn, signal) =>
      readRequest.service.labelNames(readRequest.tenants, { ...request, warn }, signal),
    );
  }

  async function queryLabelValues(readRequest: ReadRequest, call: RouteCall): Promise<LabelList> {
    const request = parseSelectorRequest(readRequest, { checked: true });
    const name = call.params["name"]!;
    return readRequest.executeWithWarnings((warn, signal) =>
      readRequest.service.labelValues(readRequest.tenants, name, { ...request, warn }, signal),
    );
  }

  async function handleSeries(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    const { form, now } = readRequest;
    const shards = form.all("shards");
    const request = {
      ...parseBounds(form, now),
      groups: parseMatcherGroups(form),
      ...(shards.length > 0 && { shards }),
    };
    const { result, warnings } = await readRequest.executeWithWarnings((warn, signal) =>
      readRequest.service.series(readRequest.tenants, { ...request, warn }, signal),
    );
    const items = result.map((labels) => jsonCache.encode(labels));
    const suffix = `${trailingWarnings(warnings)}}`;
    const body = { prefix: DATA_PREFIX, items, isEncoded: true, suffix, warnings };
    return jsonListResponse(body, call.request, memory);
  }

  /** As in Loki, an empty list has no `data` member. */
  function listResponse(call: RouteCall, { result: items, warnings }: LabelList): Response {
    const suffix = `${trailingWarnings(warnings)}}`;
    if (items.length === 0) return resultResponse(`{"status":"success"${suffix}`, warnings);
    return jsonListResponse({ prefix: DATA_PREFIX, items, suffix, warnings }, call.request, memory);
  }

  function legacyResponse(call: RouteCall, { result: items, warnings }: LabelList): Response {
    if (items.length === 0) return resultResponse("{}", warnings);
    const body = { prefix: '{"values":', items, suffix: "}", warnings };
    return jsonListResponse(body, call.request, memory);
  }

  const handleNames: ReadHandler = async (read, call) =>
    listResponse(call, await queryLabelNames(read));
  const handleValues: ReadHandler = async (read, call) =>
    listResponse(call, await queryLabelValues(read, call));
  const handleLegacyNames: ReadHandler = async (read, call) =>
    legacyResponse(call, await queryLabelNames(read));
  const handleLegacyValues: ReadHandler = async (read, call) =>
    legacyResponse(call, await queryLabelValues(read, call));
  const namesDoc = {
    ...METADATA_GROUP,
    summary: "Names of labels.",
    parameters: LABEL_PARAMETERS,
    responses: { 200: LIST_RESPONSE_DOC },
  };
  const valuesDoc = {
    ...namesDoc,
    summary: "Values of a label.",
    parameters: [NAME, ...LABEL_PARAMETERS],
  };
  const seriesDoc = { ...namesDoc, summary: "Label sets of streams." };
  const legacyDoc = { ...LEGACY_GROUP, responses: { 200: LEGACY_RESPONSE_DOC } };
  return [
    readRoute(deps, "/loki/api/v1/labels", handleNames, namesDoc),
    readRoute(deps, "/loki/api/v1/label", handleNames, {
      ...namesDoc,
      deprecated: "use /loki/api/v1/labels",
    }),
    readRoute(deps, "/loki/api/v1/label/:name/values", handleValues, valuesDoc),
    readRoute(deps, "/loki/api/v1/series", handleSeries, {
      ...seriesDoc,
      parameters: [MATCH, ...BOUNDS, STRICT],
      responses: {
        200: jsonResponseDoc("Label sets, unordered.", '{"status":"success","data":[{"app":"x"}]}'),
      },
    }),
    readRoute(deps, "/api/prom/label", handleLegacyNames, {
      ...namesDoc,
      ...legacyDoc,
      deprecated: "use /loki/api/v1/labels",
    }),
    readRoute(deps, "/api/prom/label/:name/values", handleLegacyValues, {
      ...valuesDoc,
      ...legacyDoc,
      deprecated: "use /loki/api/v1/label/{name}/values",
    }),
    readRoute(deps, "/api/prom/series", handleSeries, {
      ...seriesDoc,
      ...LEGACY_GROUP,
      parameters: [MATCH, ...BOUNDS],
      responses: { 200: jsonResponseDoc("Label sets, unordered.") },
      deprecated: "use /loki/api/v1/series",
    }),
  ];
}

function trailingWarnings(warnings: readonly string[]): string {
  return warnings.length === 0 ? "" : `,${warningsMember(warnings)}`;
}

/**
 * Parses the time range and the optional selector. The empty selector `{}` matches every stream,
 * unless `checked` is set: then it is rejected, as on Loki's label values route.
 */
function parseSelectorRequest(
  { form, now }: ReadRequest,
  { checked = false } = {},
): SelectorRequest {
  const { start, end } = parseBounds(form, now);
  const text = form.get("query");
  return { start, end, matchers: text === "" ? [] : parseSelector(text, { checked }) };
}

/**
 * Parses the distinct selectors in `match[]` and `match`. Returns an empty list, which matches
 * every stream, if there is no selector or only `{}`.
 */
function parseMatcherGroups(form: Form): (readonly Matcher[])[] {
  const texts = [...new Set([...form.all("match"), ...form.all("match[]")])].sort();
  const groups = texts.map((text) => parseSelector(text));
  if (groups.length === 1 && groups[0]!.length === 0) return [];
  if (groups.some((group) => group.length === 0)) throw new BadRequest("0 matchers in group: {}");
  return groups;
}
