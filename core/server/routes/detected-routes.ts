/** What Grafana asks to offer labels and fields: `detected_labels`, `detected_fields` and a field's values. */

import { type DetectedField, FieldDetector } from "../../analysis/patterns/field-detector.ts";
import { normalizeFieldValue } from "../../analysis/patterns/field-type.ts";
import { portableSearch } from "../../lib/bytes/search.ts";
import { compareText } from "../../lib/bytes/text.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { quoteJson } from "../../lib/go/json-text.ts";
import { parseLogQuery, parseSelector } from "../../logql/syntax/parse.ts";
import type { Labels } from "../../model/labels.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { RangeRequest } from "../../ports/query-service.ts";
import { type AskContext, type Asking, ask } from "../http/asking.ts";
import type { Form } from "../http/form.ts";
import { bounds, parseLimit, parseStep } from "../http/params.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import {
  BOUNDS,
  CONTENTS,
  jsonAnswer,
  NAME,
  parameter,
  QUERY,
  REFUSED,
  SOME_SELECTOR,
} from "../http/route-docs.ts";
import { warningHeaders } from "../http/warnings.ts";
import { whole } from "./query-routes.ts";

const LINE_LIMIT = parameter("line_limit", "Lines that are looked at, the newest.", {
  type: "integer",
  otherwise: "100",
});
const FIELD_LIMIT = parameter("limit", "Most items in the answer; also `field_limit`.", {
  type: "integer",
  otherwise: "1000",
});

const FIELDS_DEFAULT = 1000;

export function detectedRoutes(context: AskContext): Route[] {
  const { query, services } = context;

  async function labels(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const text = asking.form.get("query");
    const matchers = text === "" ? [] : parseSelector(text, { checked: true });
    const groups = matchers.length === 0 ? [] : [matchers];
    const request = { ...bounds(asking.form, asking.now), groups };
    const { found, warnings } = await asking.warned((warn, signal) =>
      query.series(asking.tenants, { ...request, warn }, signal),
    );
    const items = cardinalities(found).map(
      ([name, count]) => `{"label":${quoteJson(name)},"cardinality":${count}}`,
    );
    const list = items.join(",");
    return listed(items.length === 0 ? "{}" : `{"detectedLabels":[${list}]}`, warnings);
  }

  /** Looks at as many lines as the query may have. */
  async function detect(asking: Asking, fieldsMax: number): Promise<Detected> {
    const { form, tenants } = asking;
    // Numbers have no fields.
    parseLogQuery(form.get("query"));
    const prepared = query.prepare(tenants, linesOf(asking));
    const run = whole(asking, (signal) => prepared.run(signal));
    return await asking.behind(async (signal) => {
      const { result, warnings } = await run(signal);
      const pacer = new Pacer(services.clock, signal);
      const detector = new FieldDetector({ fieldsMax, pacer, search: portableSearch });
      if (result.kind === "streams") await detector.add(result.streams);
      return { fields: detector.fields, warnings };
    });
  }

  async function fields(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const limit = fieldLimit(asking.form);
    const { fields, warnings } = await detect(asking, limit);
    const items = [...fields.values()].sort((a, b) => compareText(a.label, b.label));
    const list = items.map(jsonField).join(",");
    return listed(fields.size === 0 ? "{}" : `{"fields":[${list}],"limit":${limit}}`, warnings);
  }

  async function values(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const limit = fieldLimit(asking.form);
    const { fields, warnings } = await detect(asking, Number.POSITIVE_INFINITY);
    const offered = Array.from(fields.get(call.params["name"]!)?.values ?? [], normalizeFieldValue);
    const found = [...new Set(offered)].sort(compareText);
    const list = found.slice(0, limit).map(quoteJson).join(",");
    return listed(found.length === 0 ? "{}" : `{"values":[${list}],"limit":${limit}}`, warnings);
  }

  const both = ["GET", "POST"] as const;
  return [
    route(both, "/loki/api/v1/detected_labels", labels, {
      newline: false,
      ...CONTENTS,
      summary: "Labels and how many values each has.",
      parameters: [SOME_SELECTOR, ...BOUNDS],
      answers: {
        200: jsonAnswer("Sorted.", '{"detectedLabels":[{"label":"app","cardinality":2}]}'),
      },
    }),
    route(both, "/loki/api/v1/detected_fields", fields, {
      newline: false,
      ...CONTENTS,
      summary: "Fields of lines and their types, from the newest lines of a query.",
      parameters: [QUERY, ...BOUNDS, LINE_LIMIT, FIELD_LIMIT],
      answers: {
        200: jsonAnswer(
          "Sorted; structured metadata has no parsers.",
          '{"fields":[{"label":"took","type":"duration","cardinality":2,"parsers":["json"],"jsonPath":["took"]}],"limit":1000}',
        ),
        ...REFUSED,
      },
    }),
    route(both, "/loki/api/v1/detected_field/:name/values", values, {
      newline: false,
      ...CONTENTS,
      summary: "Values of a field, from the newest lines of a query.",
      parameters: [NAME, QUERY, ...BOUNDS, LINE_LIMIT, FIELD_LIMIT],
      answers: { 200: jsonAnswer("Sorted.", '{"values":["12ms"],"limit":1000}'), ...REFUSED },
    }),
  ];
}

interface Detected {
  readonly fields: ReadonlyMap<string, DetectedField>;
  readonly warnings: readonly string[];
}

/** An answer with nothing in it is `{}` in Loki. */
function listed(json: string, warnings: readonly string[]): Response {
  return jsonResponse(`${json}\n`, JSON_TYPE.data, 200, warningHeaders(warnings));
}

/** The newest lines of the time asked for; `line_limit` is how many, since `limit` counts fields. */
function linesOf({ form, now }: Asking): RangeRequest {
  const { start, end } = bounds(form, now);
  // Lines have no steps, but a step that is none is refused.
  parseStep(form, { start, end });
  return {
    kind: "range",
    query: form.get("query"),
    start,
    end,
    interval: 0n,
    // As long as the time asked for: that offends no rule.
    stepMs: Math.max(1, Number((end - start) / NS_PER_MS)),
    limit: parseLimit(form.get("line_limit")),
    direction: "backward",
  };
}

function fieldLimit(form: Form): number {
  const text = form.get("limit") || form.get("field_limit");
  return text === "" ? FIELDS_DEFAULT : parseLimit(text);
}

/** Names with the number of their values, sorted. */
function cardinalities(series: readonly Labels[]): [name: string, values: number][] {
  const values = new Map<string, Set<string>>();
  for (const labels of series) {
    for (const [name, value] of labels) {
      const known = values.get(name);
      if (known === undefined) values.set(name, new Set([value]));
      else known.add(value);
    }
  }
  return [...values]
    .map(([name, { size }]): [string, number] => [name, size])
    .sort(([a], [b]) => compareText(a, b));
}

/** Metadata has no parsers, and says so with null: Grafana tells the two apart by that. */
function jsonField({ label, type, values, parsers, jsonPath }: DetectedField): string {
  const path = jsonPath === undefined ? "" : `,"jsonPath":[${jsonPath.map(quoteJson).join(",")}]`;
  const by = parsers === undefined ? "null" : `[${[...parsers].sort().map(quoteJson).join(",")}]`;
  return (
    `{"label":${quoteJson(label)},"type":"${type ?? "string"}","cardinality":${values.size},` +
    `"parsers":${by}${path}}`
  );
}
