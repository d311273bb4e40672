/** `/patterns`: what lines look alike, and how many there were. */

import { quoteJson } from "../../lib/go/json-text.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import type { PatternRequest, PatternSeries, PatternSource } from "../../ports/patterns.ts";
import { type AskContext, type Asking, ask } from "../http/asking.ts";
import { boundsInAnyOrder, parseStep } from "../http/params.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { BOUNDS, jsonAnswer, READING, SELECTOR, STEP, textAnswer } from "../http/route-docs.ts";

/** Without a source nobody looks for patterns, and the route says so cleanly. */
export function patternsRoutes(context: AskContext, source: PatternSource | undefined): Route[] {
  async function patterns(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    if (source === undefined) throw new BadRequest("not found", { status: 404 });
    const request = requestOf(asking);
    const found = await asking.behind(async (signal) => {
      const all: PatternSeries[] = [];
      for (const tenant of asking.tenants)
        all.push(...(await source.patterns(tenant, request, signal)));
      return all;
    });
    const data = found.map(jsonSeries).join(",");
    return jsonResponse(`{"status":"success","data":[${data}]}\n`, JSON_TYPE.data);
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/patterns", patterns, {
      newline: false,
      ...READING,
      summary: "Patterns of lines, with how many there were at each step.",
      parameters: [SELECTOR, ...BOUNDS, STEP],
      answers: {
        200: jsonAnswer(
          "The most frequent first.",
          '{"status":"success","data":[{"pattern":"took <_> ms","level":"info","samples":[[1700000000,12]]}]}',
        ),
        404: textAnswer("`pattern_ingester.enabled` is false."),
      },
    }),
  ];
}

/** A time that ends before it begins has no patterns. */
function requestOf({ form, now }: Asking): PatternRequest {
  const matchers = parseSelector(form.get("query"), { checked: true });
  const { start, end } = boundsInAnyOrder(form, now);
  const stepMs = Number(parseStep(form, { start, end }) / NS_PER_MS);
  return { matchers, startMs: nsToMs(start), endMs: nsToMs(end), stepMs };
}

function jsonSeries({ pattern, level, times, counts }: PatternSeries): string {
  const samples = times.map((time, index) => `[${Math.floor(time / 1000)},${counts[index]}]`);
  return `{"pattern":${quoteJson(pattern)},"level":${quoteJson(level)},"samples":[${samples.join(",")}]}`;
}
