/** `histogram`: how many lines a log query has, by level and step of time, as they are counted. Loki has no such thing. */

import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { quoteJson } from "../../lib/go/json-text.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { LinesRequest } from "../../ports/query-service.ts";
import { type AskContext, ask } from "../http/asking.ts";
import { answerOf, BehindFrontend } from "../http/errors.ts";
import { type LevelStep, levelSteps } from "../http/level-counts.ts";
import { LINES_TYPE, piecesResponse } from "../http/lines-json.ts";
import { linesRequest } from "../http/params.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { BOUNDS, QUERY, READING, REFUSED, STEP } from "../http/route-docs.ts";
import { warningsMember } from "../http/warnings.ts";

export function histogramRoutes(context: AskContext): Route[] {
  async function histogram(call: Call): Promise<Response> {
    const { tenants, form, now } = await ask(context, call);
    const { query, start, end, stepMs } = linesRequest(form, now);
    const request: LinesRequest = {
      kind: "range",
      query,
      start,
      end,
      stepMs,
      interval: 0n,
      // The newest first: that is where people look.
      limit: Number.POSITIVE_INFINITY,
      direction: "backward",
    };
    const gone = new AbortController();
    const signal = deriveSignal(call.signal, gone.signal);
    const lines = context.query.lines(tenants, request, signal);
    const names = context.services.limits.of(tenants[0]!);
    const steps = levelSteps(lines.batches, { step: BigInt(stepMs) * NS_PER_MS, names });
    // A query that fails before it has a line is refused like every other.
    const first = await steps.next().catch((error) => {
      throw new BehindFrontend(error);
    });
    return piecesResponse(
      texts(first, steps, () => lines.scan.warnings),
      () => gone.abort(),
    );
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/histogram", histogram, {
      newline: false,
      ...READING,
      ours: true,
      summary: "Lines of a log query by level and step of time, newest first, as they are counted.",
      parameters: [QUERY, ...BOUNDS, STEP],
      answers: {
        200: {
          text: "JSON lines, one for each step that has lines; `time` is its beginning in nanoseconds. What fails later ends them with `error`.",
          type: LINES_TYPE,
          example: '{"time":"1700000000000000000","levels":{"info":12,"error":1}}',
        },
        ...REFUSED,
      },
    }),
  ];
}

async function* texts(
  first: IteratorResult<readonly LevelStep[]>,
  steps: AsyncGenerator<readonly LevelStep[]>,
  warnings: () => readonly string[],
): AsyncGenerator<string> {
  try {
    for (let next = first; next.done !== true; next = await steps.next()) {
      if (next.value.length > 0) yield next.value.map(print).join("");
    }
  } catch (error) {
    yield `{"error":${quoteJson(answerOf(error).text)}}\n`;
    return;
  } finally {
    await steps.return(undefined);
  }
  if (warnings().length > 0) yield `{${warningsMember(warnings())}}\n`;
}

function print({ time, levels }: LevelStep): string {
  return `{"time":"${time}","levels":${JSON.stringify(Object.fromEntries(levels))}}\n`;
}
