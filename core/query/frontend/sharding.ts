/**
 * Shards a large query by stream. The frontend sends one request per shard and merges the
 * responses. For a metric query, only the range aggregations are sharded, and the operators above
 * them run in the frontend.
 */
import { mapWithLookahead } from "../../lib/concurrency/lookahead.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import { assert, BadRequest } from "../../model/errors.ts";
import { type MatrixSeries, resultBytes, resultSeries } from "../../model/result.ts";
import { type Schema, touchesBolt } from "../../model/schema.ts";
import { newScanStats } from "../../model/stats.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { QueryOutput, QueryRequest } from "../../ports/query-service.ts";
import { buildLogResult } from "../engine/execute.ts";
import { listScans } from "../engine/limits/estimate.ts";
import { sortCooperatively } from "../engine/operators/cooperative-sort.ts";
import { buildMetricResult } from "../engine/operators/vector/result.ts";
import { inBatches } from "../engine/operators/vector/series.ts";
import { ADD, type Combine, canSplitPlan, getShardCombiner } from "../engine/plan/distribution.ts";
import { type MetricPlan, makePlan, type Plan } from "../engine/plan/plan.ts";
import { lastStep, stepTimeMs } from "../engine/plan/steps.ts";
import { createBudget } from "../engine/runtime/budget.ts";
import type { ValidatedQuery } from "../engine/validate-query.ts";
import { buildMergedResponse, mergeLines } from "./merge.ts";
import { lookaheadFor, type RequestContext } from "./querier-api.ts";

/** A validated query, with the functions that the frontend needs to execute it. */
export interface FrontendQuery extends ValidatedQuery {
  readonly clock: Clock;
  readonly schema: Schema;
  readonly isSharding: boolean;
  /** Sends a request to a querier, within `max_query_parallelism`. */
  send(request: QueryRequest, context: RequestContext): Promise<QueryOutput>;
  /** Like `send`, for the client's whole request. The result stays encoded. */
  relay(request: QueryRequest, context: RequestContext): Promise<QueryOutput>;
  /** Set if `send` fails for a large request, so that no estimate is needed. */
  readonly isSmall?: boolean;
  /** Estimates from the index how many bytes a plan reads. */
  estimate(plan: Plan, signal: AbortSignal): Promise<number>;
  /** Estimates the bytes that the whole query reads. The result is memoized. */
  totalBytes(): Promise<number>;
  /** Returns `totalBytes` only if it has been requested already. */
  knownTotalBytes(): Promise<number> | undefined;
}

/** More shards than this would only wait in the queue. */
const MAX_SHARDS = 256;

/** Runs a request across shards, or as a single request if it is small or cannot be sharded. */
export async function runSharded(
  query: FrontendQuery,
  request: QueryRequest,
  context: RequestContext,
): Promise<QueryOutput> {
  const { expr, params, send } = query;
  if (!allowsSharding(query, request)) return await send(request, context);
  const { start, end } =
    request.kind === "range" ? request : { start: request.time, end: request.time };
  const plan = makePlan(expr, { ...params, start, end });
  const count = await shardCount(query, plan, context.signal);
  if (count < 2) return await send(request, context);
  const shards = Array.from({ length: count }, (_, index) => [`${index}_of_${count}`]);
  const sendToAllShards = (part: QueryRequest) =>
    Promise.all(shards.map((shards) => send({ ...part, shards }, context)));
  if (plan.kind === "log") {
    // Merge each response as it is reached, so that only the lines within the limit are kept.
    let merged = buildMergedResponse({ kind: "streams", streams: [] });
    const sendShard = (shards: string[]) => send({ ...request, shards }, context);
    const lookahead = lookaheadFor(context, 2 * params.limits.maxQueryParallelism);
    for await (const [, response] of mapWithLookahead(shards, lookahead, sendShard)) {
      const parts = [merged, response];
      const result = buildLogResult(plan, await mergeLines(parts, plan));
      merged = buildMergedResponse(result, parts, { shards: count });
      releaseResponses(parts, context);
      context.memory.reserve(resultBytes(result));
    }
    return merged;
  }
  try {
    // Send the already aligned bounds, so that every querier evaluates the same steps.
    const aligned = { ...request, start: plan.steps.first, end: lastStep(plan.steps) };
    const responses = await Promise.all(
      plan.leaves.map((_, leaf) => sendToAllShards({ ...aligned, query: leafQuery(plan, leaf) })),
    );
    const pacer = new Pacer(query.clock, context.signal);
    const budget = createBudget(params.limits.maxQueryMemoryBytes, context.memory);
    const leaves = plan.leaves.map(({ op }, leaf) => ({
      series: () => combineShards(responses[leaf]!, getShardCombiner(op)!, plan, pacer),
    }));
    const options = { context: { stats: newScanStats() }, budget, pacer };
    const result = await buildMetricResult(plan, leaves, options);
    releaseResponses(responses.flat(), context);
    return buildMergedResponse(result, responses.flat(), { shards: count * leaves.length });
  } catch (error) {
    // Retry without sharding: a shard's intermediate result, such as the input of `topk`, can
    // exceed the series limit even if the final result does not.
    if (!(error instanceof BadRequest && /^maximum of series/.test(error.message))) throw error;
    return await send(request, context);
  }
}

function releaseResponses(responses: readonly QueryOutput[], { memory }: RequestContext): void {
  for (const { result } of responses) memory.release(resultBytes(result));
}

function allowsSharding({ expr, params, clock, isSharding }: FrontendQuery, request: QueryRequest) {
  const { shardBytes, minShardingLookbackMs: lookbackMs } = params.limits;
  if (!isSharding || shardBytes <= 0 || request.shards || request.partialSeries) return false;
  if (lookbackMs > 0 && params.start > clock.now() - msToNs(lookbackMs)) return false;
  if (expr.kind !== "log") return true;
  // Without stages, a query reaches its limit after reading very little.
  if (request.kind === "instant" || expr.stages.length === 0) return false;
  return request.cursor === undefined && request.interval === 0n;
}

/**
 * Returns the smallest power of two that keeps the average shard within `shardBytes`, capped at the
 * maximum shard count.
 */
async function shardCount(query: FrontendQuery, plan: Plan, signal: AbortSignal): Promise<number> {
  const { shardBytes } = query.params.limits;
  // Do not shard over a boltdb-shipper index, where Loki's queriers miss streams unless the shard
  // count equals `row_shards`.
  if (!canSplitPlan(plan, "stream") || readsBoltIndex(plan, query.schema)) return 1;
  if (plan.kind !== "log" && losesEmptyLabels(plan)) return 1;
  // An estimate lists every stream, so the total is not requested just to spare that of a split.
  if (query.isSmall || ((await query.knownTotalBytes()) ?? Infinity) <= shardBytes) return 1;
  const bytes = await query.estimate(plan, signal);
  return Math.min(MAX_SHARDS, 2 ** Math.ceil(Math.log2(Math.max(1, bytes / shardBytes))));
}

/**
 * Whether a shard's query would be a `sum without`. That drops empty labels from its output but not
 * from its group keys, so the frontend could not tell which series of two shards belong together.
 */
function losesEmptyLabels({ leaves, scans }: MetricPlan): boolean {
  return scans
    .flatMap((scan) => scan.reads)
    .filter((read) => read.aggregation.grouping?.without === true)
    .some((read) => read.leaves.some((leaf) => getShardCombiner(leaves[leaf]!.op) === ADD));
}

export function readsBoltIndex(plan: Plan, schema: Schema): boolean {
  return listScans(plan).some(({ from, through }) =>
    touchesBolt(schema, nsToMs(from), nsToMs(through)),
  );
}

/** Prints one leaf (range aggregation) of the plan as a LogQL query. */
function leafQuery({ leaves, scans }: MetricPlan, index: number): string {
  const { op, range, offset } = leaves[index]!;
  const reads = scans.flatMap((scan) => scan.reads);
  const { aggregation } = reads.find((read) => read.leaves.includes(index))!;
  const leaf = { ...aggregation, op, range: { ...aggregation.range, range, offset } };
  const { grouping, ...inner } = leaf;
  if (grouping === undefined || getShardCombiner(op) !== ADD) return printExpr(leaf);
  // The planner may have pushed a grouping into an aggregation such as `rate`. That is not valid
  // LogQL, so print it as an outer `sum`.
  return printExpr({ kind: "vector-aggregation", op: "sum", grouping, inner });
}

/**
 * Combines the shards' values by series and step. A series can occur in several shards, because
 * stages and grouping change labels.
 */
async function* combineShards(
  responses: readonly QueryOutput[],
  combine: Combine,
  { steps }: MetricPlan,
  pacer: Pacer,
) {
  const byLabels = new Map<string, MatrixSeries[]>();
  for (const series of responses.flatMap(({ result }) => resultSeries(result))) {
    byLabels.getOrInsertComputed(printLabels(series.labels), () => []).push(series);
    await pacer.step();
  }
  const stepIndexByTime = new Map(
    Array.from({ length: steps.count }, (_, index) => [stepTimeMs(steps, index), index]),
  );
  const combineSeries = async ([key, parts]: [string, MatrixSeries[]]) => {
    const points = new Map<number, number>();
    for (const { times, values } of parts) {
      values.forEach((value, index) => {
        const step = stepIndexByTime.get(times[index]!);
        assert(step !== undefined, "a querier returned a sample between the requested steps");
        points.set(step, points.has(step) ? combine(points.get(step)!, value) : value);
      });
      await pacer.step();
    }
    const steps = Uint32Array.from(points.keys()).sort();
    const values = Float64Array.from(steps, (step) => points.get(step)!);
    return { labels: parts[0]!.labels, key, steps, values };
  };
  const sorted = await sortCooperatively([...byLabels], ([a], [b]) => (a < b ? -1 : 1), pacer);
  yield* inBatches(sorted, combineSeries, pacer);
}
