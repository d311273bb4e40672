/**
 * Serves context requests: finds one log line by its timestamp, and returns the lines just before
 * and after it in the same stream.
 */
import { fnv1 } from "../../../lib/bytes/fnv1.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { labelsEqual } from "../../../lib/labels/labels.ts";
import { maxBigInt } from "../../../model/bigints.ts";
import { BadRequest, LimitExceeded } from "../../../model/errors.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Limits } from "../../../model/limits.ts";
import type { QueryResult } from "../../../model/result.ts";
import { msToNs, NS_PER_SECOND } from "../../../model/time.ts";
import type { ContextRequest } from "../../../ports/query-service.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { createBudget } from "../runtime/budget.ts";
import type { QueryContext } from "../scan/query-context.ts";
import type { ScanRequest } from "../spans/scan-request.ts";
import { groupLines } from "./group-by-stream.ts";
import { estimateLineMemory, type OrderedLine, readOrderedLines } from "./ordered-rows.ts";

/** The search distance on each side of the line, unless `max_query_length` is shorter. */
const SEARCH_DISTANCE_NS = 24n * 3600n * NS_PER_SECOND;
/** The maximum number of streams with a matching line at the requested timestamp. */
const MAX_STREAMS = 20;

/**
 * Returns the line at `time`, with up to `before` and `after` neighboring lines, for each stream
 * that contains it. `line` or `lineHash` selects among lines with the same timestamp. Rejects with
 * BadRequest 404 if there is no such line.
 */
export async function readLineContext(
  { matchers, time, line, lineHash, before, after }: ContextRequest,
  limits: Limits,
  context: QueryContext,
): Promise<QueryResult> {
  const { from, through } = searchRange(time, limits, context.clock.now());
  const budget = createBudget(limits.maxQueryMemoryBytes, context.memory);
  const pipeline = new LinePipeline({ kind: "log", matchers, stages: [] }, context);
  /**
   * Reads up to `count` lines. A selector also matches streams with extra labels, so the last
   * argument can require an exact label set.
   */
  const readLines = async (request: ScanRequest, count = Infinity, exactLabels?: Labels) => {
    const lines: OrderedLine[] = [];
    if (count <= 0 || request.from >= request.through) return lines;
    const batches = readOrderedLines({ pipeline, request, limit: Infinity, budget, context });
    for await (const batch of batches) {
      for (const entry of batch) {
        if (exactLabels !== undefined && !labelsEqual(entry.stream.labels, exactLabels)) continue;
        budget.reserve(estimateLineMemory(entry));
        if (lines.push(entry) === count) return lines;
      }
    }
    return lines;
  };
  const isMatch = (entry: OrderedLine) =>
    (line === undefined || entry.line === line) &&
    (lineHash === undefined || fnv1(utf8(entry.line)) === lineHash);

  const instant = { matchers, from: time, through: time + 1n, direction: "forward" } as const;
  // `from` is later than `time` if the line is older than `max_query_lookback`.
  const candidates = time < from ? [] : await readLines(instant);
  const streams = new Set(candidates.filter(isMatch).map(({ stream }) => stream));
  if (streams.size === 0) throw new BadRequest(`no such line at ${time}`, { status: 404 });
  if (streams.size > MAX_STREAMS) {
    throw new LimitExceeded(
      "context_streams",
      `too many streams have a line at ${time} (streams: ${streams.size}, limit: ${MAX_STREAMS}): narrow the selector`,
    );
  }
  const result: OrderedLine[][] = [];
  for (const { labels } of streams) {
    const sameTimeLines = candidates.filter(({ stream }) => stream.labels === labels);
    // These bounds may lie outside `sameTimeLines`. The excess is read from other timestamps.
    const first = sameTimeLines.findIndex(isMatch) - before;
    const end = sameTimeLines.findLastIndex(isMatch) + 1 + after;
    const missingBefore = -first;
    const missingAfter = end - sameTimeLines.length;
    const exactMatchers = labels.map(([name, value]) => ({ name, op: "=", value }) as const);
    const earlier = {
      matchers: exactMatchers,
      from,
      through: time,
      direction: "backward",
    } as const;
    const later = {
      matchers: exactMatchers,
      from: time + 1n,
      through,
      direction: "forward",
    } as const;
    const earlierLines = (await readLines(earlier, missingBefore, labels)).reverse();
    const laterLines = await readLines(later, missingAfter, labels);
    result.push(earlierLines, sameTimeLines.slice(Math.max(0, first), end), laterLines);
  }
  return { kind: "streams", streams: groupLines(result.flat()) };
}

/** Returns the range to search, within the tenant's length and lookback limits. */
function searchRange(time: bigint, { maxQueryLengthMs, maxQueryLookbackMs }: Limits, now: bigint) {
  const allowed = msToNs(maxQueryLengthMs) / 2n;
  const distance = allowed > 0n && allowed < SEARCH_DISTANCE_NS ? allowed : SEARCH_DISTANCE_NS;
  const oldest = maxQueryLookbackMs > 0 ? now - msToNs(maxQueryLookbackMs) : time - distance;
  const from = maxBigInt(oldest, time - distance);
  return { from, through: time + distance };
}
