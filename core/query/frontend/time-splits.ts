/**
 * Runs a range query in the frontend by dividing it into time ranges (splits) at multiples of
 * `split_queries_by_interval`. Splits are first looked up in the results cache. The uncached ranges
 * (gaps) are sent to queriers, and the results are merged. Adjacent gaps with little data share a
 * request, because each request has a fixed cost.
 *
 * Ranges include both ends, and consecutive ranges are one step apart. A log query is treated as
 * having a step of one nanosecond.
 */

import { mapWithLookahead } from "../../lib/concurrency/lookahead.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { deriveSignal } from "../../lib/concurrency/scheduler.ts";
import { longestRange } from "../../logql/syntax/visit.ts";
import { minBigInt } from "../../model/bigints.ts";
import { BadRequest, MemoryExhausted, Unavailable } from "../../model/errors.ts";
import { type MatrixSeries, resultBytes, resultSeries } from "../../model/result.ts";
import { msToNs } from "../../model/time.ts";
import type { QueryOutput, QueryRequest, RangeRequest } from "../../ports/query-service.ts";
import { buildLogResult } from "../engine/execute.ts";
import { exceedsSeriesLimit } from "../engine/operators/vector/result.ts";
import { canSplitPlan } from "../engine/plan/distribution.ts";
import type { LogPlan } from "../engine/plan/plan.ts";
import { makePlan, type Plan } from "../engine/plan/plan.ts";
import { floorTo, lastStep } from "../engine/plan/steps.ts";
import { buildMergedResponse, concatSeries, mergeSortedLines, resultEntries } from "./merge.ts";
import { lookaheadFor, type RequestContext } from "./querier-api.ts";
import type { CacheOptions, TimeRange } from "./results-cache.ts";
import { groupAdjacent, lookUpSplits } from "./results-cache.ts";
import type { FrontendQuery } from "./sharding.ts";
import { readsBoltIndex, runSharded } from "./sharding.ts";

type Request = RangeRequest & QueryRequest;

/**
 * Runs a range query split by split and returns the merged response. A log query stops once it has
 * reached its limit.
 */
export async function runSplits(
  query: FrontendQuery,
  request: Request,
  context: RequestContext,
  caching: CacheOptions,
): Promise<QueryOutput> {
  const { params, clock } = query;
  const { limits } = params;
  const plan = makePlan(query.expr, params);
  const isLog = plan.kind === "log";
  const step = isLog ? 1n : plan.steps.step;
  // A split includes its end, but a log request excludes it, so one nanosecond is added.
  const runRange = ({ start, end }: TimeRange, context: RequestContext) =>
    runSharded(query, { ...request, start, end: isLog ? end + 1n : end }, context);
  const mergeLogs = async (plan: LogPlan, responses: readonly QueryOutput[]) => {
    const pacer = new Pacer(clock, context.signal);
    return buildLogResult(plan, await mergeSortedLines(responses, plan, pacer));
  };

  const fullRange = isLog
    ? { start: plan.from, end: plan.through - 1n }
    : { start: plan.steps.first, end: lastStep(plan.steps) };
  const canSplit = request.cursor === undefined && canSplitPlan(plan, "time");
  const splits = canSplit ? splitRange(fullRange, step, splitSize(query)) : [fullRange];
  const cached = canSplit
    ? await lookUpSplits({ request, splits, step, isLog, limits }, context, caching)
    : undefined;
  if (splits.length === 1 && !cached) {
    const response = await runRange(fullRange, context);
    return isLog ? { ...response, result: await mergeLogs(plan, [response]) } : response;
  }

  const startMs = clock.ticksMs();
  // Without stages, every line matches, so the first split is likely to reach the limit.
  const reachesLimitEarly = isLog && plan.log.stages.length === 0;
  const lookahead = reachesLimitEarly ? 0 : lookaheadFor(context, limits.maxQueryParallelism);
  const done = new AbortController();
  const signal = deriveSignal(context.signal, done.signal);
  const runAll = async (ranges: readonly TimeRange[], splitsPerRequest: number) => {
    const groups = groupAdjacent(ranges, step, splitsPerRequest);
    if (isLog && plan.direction === "backward") groups.reverse();
    const responses: SplitResponse[] = [];
    let lines = 0;
    for await (const [, groupResponses] of mapWithLookahead(groups, lookahead, runGroup)) {
      responses.push(...groupResponses);
      lines += groupResponses.flatMap(({ result }) => resultEntries(result)).length;
      if (isLog && lines >= plan.limit) break;
    }
    return responses;
  };
  const runGroup = async (group: readonly TimeRange[]): Promise<SplitResponse[]> => {
    const range = { start: group[0]!.start, end: group.at(-1)!.end };
    try {
      const response = await runRange(range, {
        ...context,
        signal,
        generation: cached?.generation,
      });
      cached?.store(range, response);
      return [{ ...response, start: range.start, series: resultSeries(response.result) }];
    } catch (error) {
      // Retry split by split: the combined request may have exceeded a limit that was sized for a
      // single split.
      if (group.length === 1 || !maySucceedIfSmaller(error)) throw error;
      return await runAll(group, 1);
    }
  };
  const gaps = cached?.gaps ?? splits;
  // With at most two gaps, combining saves nothing, because the size estimate is itself a request.
  const fraction = gaps.length > 2 ? await fractionPerRequest(query, plan) : 0;
  const responses = await runAll(gaps, Math.floor(fraction * splits.length)).finally(() =>
    done.abort(new Error("the query does not need this split")),
  );

  const stats = { execMs: clock.ticksMs() - startMs, splits: responses.length };
  if (isLog) return buildMergedResponse(await mergeLogs(plan, responses), responses, stats);
  const extents = [...(cached?.hits ?? []), ...responses].sort((a, b) => Number(a.start - b.start));
  const parts = extents.flatMap((extent) => extent.series);
  context.memory?.reserve(resultBytes({ kind: "matrix", series: parts }));
  const series = concatSeries(parts);
  const response = buildMergedResponse({ kind: "matrix", series }, responses, stats);
  // Each split is within the series limit, but their union may not be.
  if (exceedsSeriesLimit(series.length, plan.seriesMax, { ...request, stats: response.stats.scan }))
    series.length = plan.seriesMax;
  return response;
}

interface SplitResponse extends QueryOutput {
  readonly start: bigint;
  readonly series: readonly MatrixSeries[];
}

/**
 * Returns the split length. It is at least the longest range selector, since shorter splits would
 * read the same lines repeatedly.
 */
function splitSize({ expr, params }: FrontendQuery): bigint {
  const interval = msToNs(params.limits.splitQueriesByIntervalMs);
  const longest = expr.kind === "log" ? 0n : longestRange(expr);
  return interval > 0n && longest > interval ? longest : interval;
}

/**
 * Divides a range at multiples of `size`, earliest first. Both ends of each split are steps: 0..90
 * with a step of 10 and a size of 50 gives 0..40 and 50..90.
 */
export function splitRange(range: TimeRange, step: bigint, size: bigint): TimeRange[] {
  if (size <= 0n || range.end <= range.start) return [range];
  const splits: TimeRange[] = [];
  for (let start = range.start; start <= range.end; ) {
    const end = start + floorTo(floorTo(start, size) + size - 1n - start, step);
    splits.push({ start, end: minBigInt(end, range.end) });
    start = end + step;
  }
  return splits;
}

/**
 * Returns the fraction of the query's time range that one request may cover, or 0 if splits must
 * not be combined.
 */
async function fractionPerRequest(query: FrontendQuery, plan: Plan): Promise<number> {
  // Aim for half a shard, so that even an above-average request rarely needs sharding.
  const targetBytes = query.params.limits.shardBytes / 2;
  // `interval` sampling starts anew in each split, and a boltdb-shipper index has no chunk sizes.
  if (targetBytes <= 0 || query.params.interval > 0n || readsBoltIndex(plan, query.schema))
    return 0;
  try {
    return Math.min(1, targetBytes / (await query.totalBytes()));
  } catch (error) {
    if (maySucceedIfSmaller(error)) return 0;
    throw error;
  }
}

/**
 * Whether smaller requests might succeed after this error. A full queue (429) and the frontend's
 * own lack of memory do not qualify, since more requests would make them worse.
 */
function maySucceedIfSmaller(error: unknown): boolean {
  if (error instanceof MemoryExhausted) return false;
  return error instanceof BadRequest ? error.status !== 429 : error instanceof Unavailable;
}
