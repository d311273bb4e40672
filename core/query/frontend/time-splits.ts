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
import { PARTIAL_SERIES_SUFFIX } from "../../model/warnings.ts";
import type { QueryOutput, QueryRequest, RangeRequest } from "../../ports/query-service.ts";
import { buildLogResult } from "../engine/execute.ts";
import { listScans } from "../engine/limits/estimate.ts";
import { exceedsSeriesLimit, getSeriesLimit } from "../engine/operators/vector/result.ts";
import { canSplitPlan } from "../engine/plan/distribution.ts";
import { type LogPlan, type MetricPlan, makePlan, type Plan } from "../engine/plan/plan.ts";
import { floorTo, lastStep } from "../engine/plan/steps.ts";
import { buildMergedResponse, concatSeries, mergeSortedLines, resultEntries } from "./merge.ts";
import { lookaheadFor, type RequestContext } from "./querier-api.ts";
import type { CacheOptions, TimeRange } from "./results-cache.ts";
import { groupAdjacent, lookUpSplits } from "./results-cache.ts";
import type { FrontendQuery } from "./sharding.ts";
import { readsBoltIndex, runSharded } from "./sharding.ts";

type Request = RangeRequest & QueryRequest;
type CacheLookup = Awaited<ReturnType<typeof lookUpSplits>>;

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
  const plan = makePlan(query.expr, query.params);
  const { limits } = query.params;
  const isLog = plan.kind === "log";
  const { fullRange, step } = getRangeAndStep(plan);
  const canSplit = request.cursor === undefined && canSplitPlan(plan, "time");
  const size = splitSize(query);
  const splits = canSplit ? splitRange(fullRange, step, size) : [fullRange];
  const selectors = listScans(plan).map(({ matchers, from, through }) => ({
    matchers,
    startOffset: from - fullRange.start,
    endOffset: through - 1n - fullRange.end,
  }));
  // For a bare selector, validating an empty split costs as much as querying it.
  const usesCache = canSplit && !(isLog && plan.log.stages.length === 0);
  const cached = usesCache
    ? await lookUpSplits(
        { request, splits, size, selectors, step, isLog, limits },
        context,
        caching,
      )
    : undefined;
  const run = { query, request, fullRange, step, splits, cached };
  return isLog
    ? await runLogSplits({ ...run, plan }, context)
    : await runMetricSplits({ ...run, plan }, context);
}

/** A query that has been divided into splits and looked up in the results cache. */
interface SplitRun<P extends Plan = Plan> {
  readonly query: FrontendQuery;
  readonly request: Request;
  readonly plan: P;
  readonly fullRange: TimeRange;
  readonly step: bigint;
  readonly splits: readonly TimeRange[];
  /** Undefined if the query does not use the cache. */
  readonly cached: CacheLookup;
}

function getRangeAndStep(plan: Plan): { fullRange: TimeRange; step: bigint } {
  if (plan.kind === "log")
    return { fullRange: { start: plan.from, end: plan.through - 1n }, step: 1n };
  const { steps } = plan;
  return { fullRange: { start: steps.first, end: lastStep(steps) }, step: steps.step };
}

async function runLogSplits(run: SplitRun<LogPlan>, context: RequestContext): Promise<QueryOutput> {
  const { query, plan, splits, cached } = run;
  const mergeLogs = async (responses: readonly QueryOutput[]) => {
    const pacer = new Pacer(query.clock, context.signal);
    return buildLogResult(plan, await mergeSortedLines(responses, plan, pacer));
  };
  if (splits.length === 1 && !cached) {
    const response = await runRange(run, run.fullRange, context);
    return { ...response, result: await mergeLogs([response]) };
  }
  const { responses, stats } = await new GapFetcher(run, context).fetchAll();
  return buildMergedResponse(await mergeLogs(responses), responses, stats);
}

async function runMetricSplits(
  run: SplitRun<MetricPlan>,
  context: RequestContext,
): Promise<QueryOutput> {
  const { request, plan, splits, cached } = run;
  if (splits.length === 1 && !cached) return await runRange(run, run.fullRange, context);
  const { responses, stats } = await new GapFetcher(run, context).fetchAll();
  const extents = [...(cached?.hits ?? []), ...responses].sort((a, b) => Number(a.start - b.start));
  // Splits that were cut at the series limit keep different series, which would then have gaps.
  const isCut = ({ warnings }: QueryOutput) =>
    warnings.some((text) => text.endsWith(PARTIAL_SERIES_SUFFIX));
  if (extents.length > 1 && responses.some(isCut))
    return await runRange(run, run.fullRange, context);
  const parts = extents.flatMap((extent) => extent.series);
  context.memory.reserve(resultBytes({ kind: "matrix", series: parts }));
  const series = concatSeries(parts);
  const response = buildMergedResponse({ kind: "matrix", series }, responses, stats);
  // Each split is within the series limit, but their union may not be.
  if (exceedsSeriesLimit(series.length, plan.seriesMax, { ...request, stats: response.stats.scan }))
    series.length = getSeriesLimit(plan.seriesMax, request.partialSeries);
  return response;
}

function runRange(
  { query, request, plan }: SplitRun,
  range: TimeRange,
  context: RequestContext,
): Promise<QueryOutput> {
  // A split includes its end, but a log request excludes it, so one nanosecond is added.
  const end = plan.kind === "log" ? range.end + 1n : range.end;
  return runSharded(query, { ...request, start: range.start, end }, context);
}

/** Requests a query's uncached ranges from the queriers, and offers the responses to the cache. */
class GapFetcher {
  readonly #run: SplitRun;
  readonly #context: RequestContext;
  /** How many requests may run ahead of the one being awaited. */
  readonly #lookahead: number;
  /** Cancels the requests that are still running when the query has enough lines or has failed. */
  readonly #controller = new AbortController();

  constructor(run: SplitRun, context: RequestContext) {
    const { query, plan, cached } = run;
    const { limits } = query.params;
    this.#run = run;
    // Without stages, every line matches, so the first split is likely to reach the limit.
    const reachesLimitEarly = plan.kind === "log" && plan.log.stages.length === 0;
    this.#lookahead = reachesLimitEarly ? 0 : lookaheadFor(context, limits.maxQueryParallelism);
    const signal = deriveSignal(context.signal, this.#controller.signal);
    this.#context = { ...context, signal, generation: cached?.generation };
  }

  async fetchAll() {
    const { query, plan, splits, cached } = this.#run;
    const startMs = query.clock.ticksMs();
    const gaps = cached?.gaps ?? splits;
    // With at most two gaps, combining saves nothing, because the size estimate is itself a request.
    const fraction = gaps.length > 2 || query.isSmall ? await fractionPerRequest(query, plan) : 0;
    const splitsPerRequest = Math.floor(fraction * splits.length);
    const responses = await this.#fetchRanges(gaps, splitsPerRequest).finally(() =>
      this.#controller.abort(new Error("the query does not need this split")),
    );
    const stats = { execMs: query.clock.ticksMs() - startMs, splits: responses.length };
    return { responses, stats };
  }

  async #fetchRanges(
    ranges: readonly TimeRange[],
    splitsPerRequest: number,
  ): Promise<SplitResponse[]> {
    const { plan, step } = this.#run;
    const groups = groupAdjacent(ranges, step, splitsPerRequest);
    if (plan.kind === "log" && plan.direction === "backward") groups.reverse();
    const maxLines = plan.kind === "log" ? plan.limit : Infinity;
    const responses: SplitResponse[] = [];
    let lines = 0;
    const fetched = mapWithLookahead(groups, this.#lookahead, (group) => this.#fetchGroup(group));
    for await (const [, groupResponses] of fetched) {
      responses.push(...groupResponses);
      lines += groupResponses.flatMap(({ result }) => resultEntries(result)).length;
      if (lines >= maxLines) break;
    }
    return responses;
  }

  /** Fetches adjacent ranges, with a single request if possible. */
  async #fetchGroup(group: readonly TimeRange[]): Promise<SplitResponse[]> {
    const range = { start: group[0]!.start, end: group.at(-1)!.end };
    try {
      const response = await runRange(this.#run, range, this.#context);
      this.#run.cached?.store(range, response);
      return [{ ...response, start: range.start, series: resultSeries(response.result) }];
    } catch (error) {
      // Retry split by split: the combined request may have exceeded a limit that was sized for a
      // single split.
      if (group.length === 1 || !maySucceedIfSmaller(error)) throw error;
      return await this.#fetchRanges(group, 1);
    }
  }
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
  for (let start = range.start; start <= range.end;) {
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
