/** What the index alone can tell: how much there is of a selection. */
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { QueryOutput, VolumeRequest } from "../../ports/query-service.ts";
import { type AskContext, type Asking, ask } from "../http/asking.ts";
import { bounds, parseStep, parseVolumeLimit } from "../http/params.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type ParameterDoc, type Route, route } from "../http/route.ts";
import {
  BOUNDS,
  CONTENTS,
  jsonAnswer,
  parameter,
  SELECTOR,
  STEP,
  STRICT,
  textAnswer,
} from "../http/route-docs.ts";
import { warningHeaders } from "../http/warnings.ts";
import { answerResponse, whole } from "./query-routes.ts";

const VOLUME: readonly ParameterDoc[] = [
  parameter("limit", "Most series in the answer.", { type: "integer", otherwise: "100" }),
  parameter("targetLabels", "Labels to group by, with commas between.", {
    otherwise: "those of the query",
  }),
  parameter("aggregateBy", "What is counted.", {
    otherwise: "series",
    among: ["series", "labels"],
  }),
];

export function indexRoutes(context: AskContext): Route[] {
  const { query, services } = context;

  async function stats(call: Call): Promise<Response> {
    const asking = await ask(context, call);
    const { form, now } = asking;
    const matchers = parseSelector(form.get("query"), { checked: true });
    const request = { ...bounds(form, now), matchers };
    const { found, warnings } = await asking.warned((warn, signal) =>
      query.indexStats(asking.tenants, { ...request, warn }, signal),
    );
    const { streams, chunks, bytes, entries } = found;
    return jsonResponse(
      `${JSON.stringify({ streams, chunks, bytes, entries })}\n`,
      JSON_TYPE.data,
      200,
      warningHeaders(warnings),
    );
  }

  async function volume(call: Call, ranged: boolean): Promise<Response> {
    const asking = await ask(context, call);
    if (!asking.tenants.every((tenant) => services.limits.of(tenant).volumeEnabled)) {
      throw new BadRequest("not found", { status: 404 });
    }
    const request = {
      ...volumeRequest(asking, ranged),
      ...(context.settings.volumeAtStepEnd && { atStepEnd: true }),
    };
    const answer = await asking.behind(
      whole(asking, (signal) => query.volume(asking.tenants, request, signal)),
    );
    return answerResponse(withoutData(answer));
  }

  const both = ["GET", "POST"] as const;
  return [
    route(both, "/loki/api/v1/index/stats", stats, {
      newline: false,
      ...CONTENTS,
      summary: "Index statistics for a selector.",
      parameters: [SELECTOR, ...BOUNDS, STRICT],
      answers: { 200: jsonAnswer("Sums.", '{"streams":1,"chunks":2,"bytes":3000,"entries":4}') },
    }),
    route(both, "/loki/api/v1/index/volume", (call) => volume(call, false), {
      newline: false,
      ...CONTENTS,
      summary: "Bytes by labels, the most first.",
      parameters: [SELECTOR, ...BOUNDS, ...VOLUME, STRICT],
      answers: {
        200: jsonAnswer("A vector at the end."),
        404: textAnswer("`volume_enabled` is false."),
      },
    }),
    route(both, "/loki/api/v1/index/volume_range", (call) => volume(call, true), {
      newline: false,
      ...CONTENTS,
      summary: "Bytes by labels at each step.",
      parameters: [SELECTOR, ...BOUNDS, ...VOLUME, STEP, STRICT],
      answers: {
        200: jsonAnswer("A matrix; an empty vector when there is nothing."),
        404: textAnswer("`volume_enabled` is false."),
      },
    }),
  ];
}

/** A matrix of nothing is a vector in Loki. */
function withoutData(answer: QueryOutput): QueryOutput {
  const { result } = answer;
  if (result.kind !== "matrix" || result.series.length > 0) return answer;
  return { ...answer, result: { kind: "vector", samples: [] } };
}

function volumeRequest(asking: Asking, ranged: boolean): VolumeRequest {
  const { form, now } = asking;
  const { start, end } = bounds(form, now);
  const limit = parseVolumeLimit(form.get("limit"));
  const targets = form.get("targetLabels");
  const targetLabels = targets === "" ? [] : targets.split(",");
  const aggregateBy = form.get("aggregateBy") || "series";
  if (aggregateBy !== "series" && aggregateBy !== "labels") {
    throw new BadRequest("invalid aggregation option");
  }
  const request = { start, end, limit, targetLabels, aggregateBy } as const;
  // `{}` is every stream here.
  const matchers = parseSelector(form.get("query"));
  if (!ranged) return { ...request, matchers };
  const stepMs = Math.max(1, Number(parseStep(form, { start, end }) / NS_PER_MS));
  return { ...request, matchers, stepMs };
}
