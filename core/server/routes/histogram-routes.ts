/**
 * The `histogram` route, a lokits extension, streams a log query's line counts by level and time
 * step.
 */

import { quoteJson } from "../../lib/go/json-text.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { LinesRequest } from "../../ports/query-service.ts";
import { DownstreamError, toHttpError } from "../http/errors.ts";
import { countLevelsByStep, type LevelStep } from "../http/level-counts.ts";
import { NDJSON_TYPE, ndjsonResponse } from "../http/ndjson.ts";
import { parseLinesRequest } from "../http/params.ts";
import type { QueryTracker } from "../http/query-tracker.ts";
import { parseReadRequest, type ReadRouteDeps } from "../http/read-request.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { BOUNDS, QUERY, QUERY_ERROR_DOCS, READ_GROUP, STEP } from "../http/route-docs.ts";
import { warningsMember } from "../http/warnings.ts";

export function histogramRoutes(deps: ReadRouteDeps, tracker: QueryTracker): Route[] {
  async function histogram(call: RouteCall): Promise<Response> {
    const readRequest = await parseReadRequest(deps, call);
    const { tenants, form, now } = readRequest;
    const { query, start, end, stepMs } = parseLinesRequest(form, now);
    const request: LinesRequest = {
      kind: "range",
      query,
      start,
      end,
      stepMs,
      interval: 0n,
      // Read all lines, newest first, because users look at the newest steps first.
      limit: Number.POSITIVE_INFINITY,
      direction: "backward",
    };
    const lines = tracker.streamLines(call, readRequest, request);
    // The first tenant's limits supply the names of the fields that hold a level.
    const names = deps.services.limits.forTenant(tenants[0]!);
    const steps = countLevelsByStep(lines.batches, { step: BigInt(stepMs) * NS_PER_MS, names });
    // Wait for the first batch, so that an early failure gets a normal error status.
    const first = await steps.next().catch((error) => {
      throw new DownstreamError(error);
    });
    return ndjsonResponse(
      encodeSteps(first, steps, () => lines.scan.warnings),
      lines.cancel,
    );
  }

  return [
    route(["GET", "POST"], "/loki/api/v1/histogram", histogram, {
      errorsEndWithNewline: false,
      ...READ_GROUP,
      isExtension: true,
      summary: "Lines of a log query by level and step of time, newest first, as they are counted.",
      parameters: [QUERY, ...BOUNDS, STEP],
      responses: {
        200: {
          text: "JSON lines, one for each step that has lines; `time` is its beginning in nanoseconds. A later failure ends the stream with `error`.",
          type: NDJSON_TYPE,
          example: '{"time":"1700000000000000000","levels":{"info":12,"error":1}}',
        },
        ...QUERY_ERROR_DOCS,
      },
    }),
  ];
}

async function* encodeSteps(
  first: IteratorResult<readonly LevelStep[]>,
  steps: AsyncGenerator<readonly LevelStep[]>,
  warnings: () => readonly string[],
): AsyncGenerator<string> {
  try {
    for (let next = first; next.done !== true; next = await steps.next()) {
      if (next.value.length > 0) yield next.value.map(encodeStep).join("");
    }
  } catch (error) {
    yield `{"error":${quoteJson(toHttpError(error).text)}}\n`;
    return;
  } finally {
    await steps.return(undefined);
  }
  if (warnings().length > 0) yield `{${warningsMember(warnings())}}\n`;
}

function encodeStep({ time, levels }: LevelStep): string {
  return `{"time":"${time}","levels":${JSON.stringify(Object.fromEntries(levels))}}\n`;
}
