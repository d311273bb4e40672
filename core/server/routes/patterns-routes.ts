/** The `patterns` route returns recurring line patterns with their counts over time. */

import { quoteJson } from "../../lib/go/json-text.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import type { PatternRequest, PatternSeries, PatternSource } from "../../ports/patterns.ts";
import { getLabelPolicy } from "../http/label-policy.ts";
import { parseStep, parseUnorderedBounds } from "../http/params.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { Route, RouteCall } from "../http/route.ts";
import {
  BOUNDS,
  jsonResponseDoc,
  READ_GROUP,
  SELECTOR,
  STEP,
  textResponseDoc,
} from "../http/route-docs.ts";
import { resultResponse } from "../http/warnings.ts";

/** Without a source, pattern detection is disabled and the route responds 404. */
export function patternsRoutes(deps: ReadRouteDeps, source: PatternSource | undefined): Route[] {
  async function patterns(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
    if (source === undefined) throw new BadRequest("not found", { status: 404 });
    const request = { ...parsePatternRequest(readRequest), policy: getLabelPolicy(call.request) };
    const { result, warnings } = await readRequest.executeWithWarnings(async (warn, signal) => {
      const all: PatternSeries[] = [];
      for (const tenant of readRequest.tenants)
        all.push(...(await source.patterns(tenant, { ...request, warn }, signal)));
      return all;
    });
    const data = result.map(encodeSeries).join(",");
    const warningsJson = warnings.length > 0 ? `,"warnings":${JSON.stringify(warnings)}` : "";
    return resultResponse(`{"status":"success","data":[${data}]${warningsJson}}`, warnings);
  }

  return [
    readRoute(deps, "/loki/api/v1/patterns", patterns, {
      ...READ_GROUP,
      summary: "Log patterns and their counts at each step.",
      parameters: [SELECTOR, ...BOUNDS, STEP],
      responses: {
        200: jsonResponseDoc(
          "The most frequent first.",
          '{"status":"success","data":[{"pattern":"took <_> ms","level":"info","samples":[[1700000000,12]]}]}',
        ),
        404: textResponseDoc("`pattern_ingester.enabled` is false."),
      },
    }),
  ];
}

/** An end before the start gives an empty result rather than an error. */
function parsePatternRequest({ form, now }: ReadRequest): PatternRequest {
  const matchers = parseSelector(form.get("query"), { checked: true });
  const { start, end } = parseUnorderedBounds(form, now);
  const stepMs = Number(parseStep(form, { start, end }) / NS_PER_MS);
  return { matchers, startMs: nsToMs(start), endMs: nsToMs(end), stepMs };
}

function encodeSeries({ pattern, level, times, counts }: PatternSeries): string {
  const samples = times.map((time, index) => `[${Math.floor(time / 1000)},${counts[index]}]`);
  return `{"pattern":${quoteJson(pattern)},"level":${quoteJson(level)},"samples":[${samples.join(",")}]}`;
}
