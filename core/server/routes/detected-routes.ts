/**
 * The routes from which Grafana suggests labels and fields. `detected_labels` counts the distinct
 * values of each stream label. `detected_fields` and the field values route sample a query's newest
 * lines; a field is a JSON or logfmt key in a line, or a structured metadata name.
 */

import { type DetectedField, FieldDetector } from "../../analysis/patterns/field-detector.ts";
import { normalizeFieldValue } from "../../analysis/patterns/field-type.ts";
import { compareText } from "../../lib/bytes/text.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { toGoJson } from "../../lib/go/json-text.ts";
import { parseLogQuery, parseSelector } from "../../logql/syntax/parse.ts";
import type { Labels } from "../../model/labels.ts";
import { resultBytes } from "../../model/result.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { RangeRequest } from "../../ports/query-service.ts";
import type { Form } from "../http/form.ts";
import { jsonListResponse } from "../http/list-response.ts";
import { parseBounds, parseLimit, parseStep } from "../http/params.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { Route, RouteCall } from "../http/route.ts";
import {
  BOUNDS,
  jsonResponseDoc,
  METADATA_GROUP,
  NAME,
  OPTIONAL_SELECTOR,
  parameter,
  QUERY,
  QUERY_ERROR_DOCS,
} from "../http/route-docs.ts";
import { resultResponse } from "../http/warnings.ts";
import { withStrictCheck } from "./query-routes.ts";

const LINE_LIMIT = parameter("line_limit", "Number of most recent lines to sample.", {
  type: "integer",
  defaultValue: "100",
});
const FIELD_LIMIT = parameter("limit", "Maximum number of results; also `field_limit`.", {
  type: "integer",
  defaultValue: "1000",
});

const DEFAULT_FIELD_LIMIT = 1000;

export function detectedRoutes(deps: ReadRouteDeps): Route[] {
  const { services } = deps;

  async function handleLabels(readRequest: ReadRequest): Promise<Response> {
    const text = readRequest.form.get("query");
    const matchers = text === "" ? [] : parseSelector(text, { checked: true });
    const groups = matchers.length === 0 ? [] : [matchers];
    const request = { ...parseBounds(readRequest.form, readRequest.now), groups };
    const { result, warnings } = await readRequest.executeWithWarnings((warn, signal) =>
      readRequest.service.series(readRequest.tenants, { ...request, warn }, signal),
    );
    const detectedLabels = countDistinctValues(result);
    return resultResponse(
      toGoJson(detectedLabels.length === 0 ? {} : { detectedLabels }),
      warnings,
    );
  }

  /** Detects fields in the newest `line_limit` lines of the query. */
  async function detectFields(
    readRequest: ReadRequest,
    maxFields: number,
    onlyField?: string,
  ): Promise<Detected> {
    const { form, tenants } = readRequest;
    // Reject metric queries, which have no fields.
    parseLogQuery(form.get("query"));
    const prepared = readRequest.service.prepare(tenants, buildSampleRequest(readRequest));
    const run = withStrictCheck(readRequest, (signal) => prepared.run(signal));
    return await readRequest.execute(async (signal) => {
      const { result, warnings } = await run(signal);
      const pacer = new Pacer(services.clock, signal);
      const detector = new FieldDetector({ maxFields, onlyField, pacer });
      // The query has released its memory, but its lines are still in use.
      const memory = services.responseMemory.createReservation();
      memory.forceReserve(resultBytes(result));
      try {
        if (result.kind === "streams") await detector.add(result.streams);
      } finally {
        memory.close();
      }
      return { fields: detector.fields, warnings };
    });
  }

  async function handleFields(readRequest: ReadRequest): Promise<Response> {
    const limit = parseFieldLimit(readRequest.form);
    const { fields, warnings } = await detectFields(readRequest, limit);
    const items = [...fields.values()].sort((a, b) => compareText(a.label, b.label));
    const body = fields.size === 0 ? {} : { fields: items.map(describeField), limit };
    return resultResponse(toGoJson(body), warnings);
  }

  async function handleFieldValues(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    const limit = parseFieldLimit(readRequest.form);
    const name = call.params["name"]!;
    const { fields, warnings } = await detectFields(readRequest, 1, name);
    const normalized = Array.from(fields.get(name)?.values ?? [], normalizeFieldValue);
    const distinctValues = [...new Set(normalized)].sort(compareText);
    if (distinctValues.length === 0) return resultResponse("{}", warnings);
    const items = distinctValues.slice(0, limit);
    const body = { prefix: '{"values":', items, suffix: `,"limit":${limit}}`, warnings };
    return jsonListResponse(body, call.request, services.responseMemory);
  }

  return [
    readRoute(deps, "/loki/api/v1/detected_labels", handleLabels, {
      ...METADATA_GROUP,
      summary: "Labels and how many values each has.",
      parameters: [OPTIONAL_SELECTOR, ...BOUNDS],
      responses: {
        200: jsonResponseDoc(
          "A sorted list.",
          '{"detectedLabels":[{"label":"app","cardinality":2}]}',
        ),
      },
    }),
    readRoute(deps, "/loki/api/v1/detected_fields", handleFields, {
      ...METADATA_GROUP,
      summary: "Fields of lines and their types, from the newest lines of a query.",
      parameters: [QUERY, ...BOUNDS, LINE_LIMIT, FIELD_LIMIT],
      responses: {
        200: jsonResponseDoc(
          "Sorted; structured metadata has no parsers.",
          '{"fields":[{"label":"took","type":"duration","cardinality":2,"parsers":["json"],"jsonPath":["took"]}],"limit":1000}',
        ),
        ...QUERY_ERROR_DOCS,
      },
    }),
    readRoute(deps, "/loki/api/v1/detected_field/:name/values", handleFieldValues, {
      ...METADATA_GROUP,
      summary: "Values of a field, from the newest lines of a query.",
      parameters: [NAME, QUERY, ...BOUNDS, LINE_LIMIT, FIELD_LIMIT],
      responses: {
        200: jsonResponseDoc("A sorted list.", '{"values":["12ms"],"limit":1000}'),
        ...QUERY_ERROR_DOCS,
      },
    }),
  ];
}

interface Detected {
  readonly fields: ReadonlyMap<string, DetectedField>;
  readonly warnings: readonly string[];
}

/**
 * Builds the query for the newest `line_limit` lines. The form's `limit` is not used here, because
 * it counts fields.
 */
function buildSampleRequest({ form, now }: ReadRequest): RangeRequest {
  const { start, end } = parseBounds(form, now);
  // The step is unused, but an invalid one is still rejected.
  parseStep(form, { start, end });
  return {
    kind: "range",
    query: form.get("query"),
    start,
    end,
    interval: 0n,
    // Use a single step for the whole range, so that the request cannot exceed the limit on the
    // number of points.
    stepMs: Math.max(1, Number((end - start) / NS_PER_MS)),
    limit: parseLimit(form.get("line_limit")),
    direction: "backward",
  };
}

function parseFieldLimit(form: Form): number {
  const text = form.get("limit") || form.get("field_limit");
  return text === "" ? DEFAULT_FIELD_LIMIT : parseLimit(text);
}

/** Returns each label name with its number of distinct values, sorted by name. */
function countDistinctValues(series: readonly Labels[]): { label: string; cardinality: number }[] {
  const values = new Map<string, Set<string>>();
  for (const labels of series) {
    for (const [name, value] of labels) {
      values.getOrInsertComputed(name, () => new Set()).add(value);
    }
  }
  return [...values]
    .map(([label, { size }]) => ({ label, cardinality: size }))
    .sort((a, b) => compareText(a.label, b.label));
}

/**
 * Structured metadata has `"parsers":null`, by which Grafana distinguishes it from parsed fields.
 */
function describeField({ label, type, values, parsers, jsonPath }: DetectedField): object {
  return {
    label,
    type: type ?? "string",
    cardinality: values.size,
    parsers: parsers === undefined ? null : [...parsers].sort(),
    jsonPath,
  };
}
