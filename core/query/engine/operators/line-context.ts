/** The neighbours of a line: those just before and after it in the same stream. */
import { fnv1 } from "../../../lib/bytes/fnv1.ts";
import { labelsEqual } from "../../../lib/labels/labels.ts";
import { BadRequest, LimitExceeded } from "../../../model/errors.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Limits } from "../../../model/limits.ts";
import type { QueryResult } from "../../../model/result.ts";
import { msToNs } from "../../../model/time.ts";
import type { ContextRequest } from "../../../ports/query-service.ts";
import { Budget } from "../runtime/budget.ts";
import type { QueryContext, ScanRequest } from "../runtime/context.ts";
import { groupLines } from "./group-by-stream.ts";
import { lineMemory, type OrderedLine, orderedLines } from "./ordered-rows.ts";
import { LinePipeline } from "./pipeline.ts";

/** The search distance on each side of the line, unless `max_query_length` is shorter. */
const SEARCH_DISTANCE_NS = 86_400_000_000_000n;
/** The maximum number of streams with a matching line at the requested timestamp. */
const STREAMS_MAX = 20;

/** Rejects with BadRequest 404 when there is no such line. */
export async function lineContext(
  { matchers, time, line, lineHash, before, after }: ContextRequest,
  limits: Limits,
  context: QueryContext,
): Promise<QueryResult> {
  const { from, through } = searchRange(time, limits, context.clock.now());
  const budget = new Budget(limits.maxQueryMemoryBytes, context.memory);
  const pipeline = new LinePipeline({ kind: "log", matchers, stages: [] }, context);
  /** A selector also finds streams with further labels, which `only` excludes. */
  const read = async (request: ScanRequest, count = Infinity, only?: Labels) => {
    const lines: OrderedLine[] = [];
    if (count <= 0 || request.from >= request.through) return lines;
    const batches = orderedLines({ pipeline, request, limit: Infinity, budget, context });
    for await (const batch of batches) {
      for (const found of batch) {
        budget.hold(lineMemory(found));
        if (only !== undefined && !labelsEqual(found.stream.labels, only)) continue;
        if (lines.push(found) === count) return lines;
      }
    }
    return lines;
  };
  const isMatch = (found: OrderedLine) =>
    (line === undefined || found.line === line) &&
    (lineHash === undefined || fnv1(new TextEncoder().encode(found.line)) === lineHash);

  const instant = { matchers, from: time, through: time + 1n, direction: "forward" } as const;
  const candidates = time < from ? [] : await read(instant);
  const streams = new Set(candidates.filter(isMatch).map(({ stream }) => stream));
  if (streams.size === 0) throw new BadRequest(`no such line at ${time}`, { status: 404 });
  if (streams.size > STREAMS_MAX) {
    throw new LimitExceeded(
      "context_streams",
      `too many streams have a line at ${time} (streams: ${streams.size}, limit: ${STREAMS_MAX}): narrow the selector`,
    );
  }
  const result: OrderedLine[][] = [];
  for (const { labels } of streams) {
    const ties = candidates.filter(({ stream }) => stream.labels === labels);
    const first = ties.findIndex(isMatch) - before;
    const end = ties.findLastIndex(isMatch) + 1 + after;
    const exact = labels.map(([name, value]) => ({ name, op: "=", value }) as const);
    const earlier = { matchers: exact, from, through: time, direction: "backward" } as const;
    const later = { matchers: exact, from: time + 1n, through, direction: "forward" } as const;
    result.push((await read(earlier, -first, labels)).reverse());
    result.push(ties.slice(Math.max(0, first), end), await read(later, end - ties.length, labels));
  }
  return { kind: "streams", streams: groupLines(result.flat()) };
}

/** Returns the range to search, within the tenant's length and lookback limits. */
function searchRange(time: bigint, { maxQueryLengthMs, maxQueryLookbackMs }: Limits, now: bigint) {
  const allowed = msToNs(maxQueryLengthMs) / 2n;
  const distance = allowed > 0n && allowed < SEARCH_DISTANCE_NS ? allowed : SEARCH_DISTANCE_NS;
  const oldest = maxQueryLookbackMs > 0 ? now - msToNs(maxQueryLookbackMs) : time - distance;
  const from = oldest > time - distance ? oldest : time - distance;
  return { from, through: time + distance };
}
