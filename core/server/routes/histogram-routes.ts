/**
 * The `histogram` route, a lokits extension, streams a log query's line counts by level and time
 * step.
 */

import { NS_PER_MS } from "../../model/time.ts";
import type { LinesRequest } from "../../ports/query-service.ts";
import { countLevelsByStep, type LevelStep } from "../http/level-counts.ts";
import { NDJSON_TYPE, ndjsonResponse } from "../http/ndjson.ts";
import { parseLinesRequest } from "../http/params.ts";
import type { QueryTracker } from "../http/query-tracker.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { Route, RouteCall } from "../http/route.ts";
import { BOUNDS, QUERY, QUERY_ERROR_DOCS, READ_GROUP, STEP } from "../http/route-docs.ts";

export function histogramRoutes(deps: ReadRouteDeps, tracker: QueryTracker): Route[] {
  async function histogram(readRequest: ReadRequest, call: RouteCall): Promise<Response> {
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
    return await ndjsonResponse(steps, {
      encode: encodeStep,
      getWarnings: () => lines.scan.warnings,
      onCancel: lines.cancel,
    });
  }

  return [
    readRoute(deps, "/loki/api/v1/histogram", histogram, {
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

function encodeStep({ time, levels }: LevelStep): string {
  return `{"time":"${time}","levels":${JSON.stringify(Object.fromEntries(levels))}}\n`;
}
