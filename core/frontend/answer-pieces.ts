/**
 * A query cut at multiples of `split_queries_by_interval`. Splits come from the cache or from queriers;
 * adjacent ones with little data share a request, because each request has a fixed cost.
 */
import { Pacer } from "../concurrency/pacer.ts";
import { deriveSignal } from "../concurrency/scheduler.ts";
import { longestRange } from "../logql/syntax/visit.ts";
import { BadRequest, Unavailable } from "../model/errors.ts";
import type { QueryResult } from "../model/result.ts";
import { type Schema, touchesBolt } from "../model/schema.ts";
import { addWarning } from "../model/stats.ts";
import { msOf, NS_PER_MS, nsOf } from "../model/time.ts";
import type { Clock } from "../ports/clock.ts";
import type { QueryAnswer, QueryRequest } from "../ports/query-service.ts";
import { readingsOf } from "../query/limits/estimate.ts";
import { orderLines } from "../query/operators/global-stages.ts";
import { logSplits, nodeSplits } from "../query/plan/distribution.ts";
import { makePlan } from "../query/plan/plan.ts";
import { pieceOf } from "../query/plan/time-splits.ts";
import type { Asked } from "../query/prepare-query.ts";
import { Generation, type GenerationOf } from "./generation.ts";
import { joinLines, joinStats, joinSteps, withinSeries } from "./join-answers.ts";
import { coalesce, linePieces, type Piece, type PieceGroup, stepPieces } from "./pieces.ts";
import type { Asking } from "./querier-api.ts";
import type { CacheLookup, ResultsCache } from "./results-cache.ts";
import type { AskQuery } from "./sharded-query.ts";

export interface PiecesParts {
  readonly clock: Clock;
  /** Answers that are known; none where `cache_results` is off. */
  readonly results?: ResultsCache | undefined;
  /** Changes when deletes make earlier answers void. */
  readonly generation?: GenerationOf;
  readonly schema?: Schema;
}

type RangeRequest = Extract<QueryRequest, { kind: "range" }>;

interface PieceAnswer extends QueryAnswer {
  readonly start: bigint;
}

type AskGroup = (group: PieceGroup, asking: Asking) => Promise<PieceAnswer[]>;

/** How a query is asked: what it is, by whom, and of whom. */
interface Way {
  readonly ask: AskQuery;
  readonly asking: Asking;
  /** What the whole query reads according to the index. */
  readonly totalBytes: () => Promise<number>;
}

export async function answerPieces(
  asked: Asked,
  request: RangeRequest,
  { ask: askOne, asking, totalBytes }: Way,
  parts: PiecesParts,
): Promise<QueryAnswer> {
  const { clock } = parts;
  const { expr, params } = asked;
  const { direction, limits, start, end, limit } = params;
  const splitMs = limits.splitQueriesByIntervalMs;
  const isLog = expr.kind === "log";
  const pieces = piecesOf(asked, request);
  const asWhole = { start, end, direction, limit, splitMs };
  if (isLog && !logSplits(expr, "time")) {
    // `sort`, `first`, `last` and `distinct` need all lines, so the query is not split.
    const answer = await askOne({ ...request, start, end, limit }, asking);
    const result = joinLines([answer.result], asWhole);
    const sorts = expr.stages.filter((stage) => stage.kind === "sort");
    if (sorts.length === 0) return { ...answer, result };
    // A querier groups its response by stored stream, which loses the order of `sort`.
    const sign = direction === "forward" ? 1 : -1;
    const heads = result.streams
      .map((stream) => ({ time: stream.entries[0]!.time, labels: stream }))
      .sort((a, b) => sign * Number(a.time - b.time));
    const pacer = new Pacer(clock, asking.signal);
    const sorted = await orderLines(heads, sorts, { scanned: direction, wanted: direction, pacer });
    return { ...answer, result: { ...result, streams: sorted.map(({ labels }) => labels) } };
  }
  const cached = await lookUp(asked, request, { splits: pieces, asking }, parts);
  if (pieces.length === 1 && cached === undefined) {
    const answer = await askOne({ ...request, limit, ...pieces[0]! }, asking);
    return isLog ? { ...answer, result: joinLines([answer.result], asWhole) } : answer;
  }
  const started = clock.ticksMs();
  const width = isLog && expr.stages.length === 0 ? 1 : Math.max(1, limits.maxQueryParallelism);
  const enough = isLog ? limit : Number.POSITIVE_INFINITY;
  const askAll = (some: readonly Piece[], perRequest: number, asking: Asking) => {
    const groups = coalesce(some, isLog ? 0n : BigInt(request.stepMs) * NS_PER_MS, perRequest);
    if (isLog && direction === "backward") groups.reverse();
    return answersOf(groups, { ask, asking, width, enough });
  };
  const ask: AskGroup = async ({ pieces, ...range }, asking) => {
    try {
      const answer = await askOne({ ...request, limit, ...range }, asking);
      cached?.store(range, answer);
      return [{ ...answer, start: range.start }];
    } catch (error) {
      // Limits on message size, memory and bytes per querier were chosen for single splits.
      if (pieces.length === 1 || !isRefusal(error)) throw error;
      return await askAll(pieces, 1, asking);
    }
  };
  const gaps = cached?.gaps ?? pieces;
  // Two requests cost no more than one for the size and one for both.
  const share = gaps.length > 2 ? await sharePerRequest(asked, totalBytes, parts) : 0;
  const answers = await askAll(gaps, Math.floor(share * pieces.length), {
    ...asking,
    ...(cached && { generation: cached.generation }),
  });
  const known = (cached?.known ?? []).map(({ start, series }) => ({
    start,
    result: { kind: "matrix", series } as const,
  }));
  const results = [...known, ...answers]
    .sort((a, b) => Number(a.start - b.start))
    .map(({ result }) => result);
  const stats = joinStats(answers, clock.ticksMs() - started);
  for (const { warnings } of answers) for (const text of warnings) addWarning(stats.scan, text);
  const result = isLog
    ? joinLines(results, asWhole)
    : withinSeries(joinSteps(results), { ...request, allowed: limits.maxQuerySeries, stats });
  return { result, stats, warnings: stats.scan.warnings };
}

function piecesOf({ expr, params }: Asked, { cursor }: RangeRequest): Piece[] {
  const splitMs = params.limits.splitQueriesByIntervalMs;
  if (cursor !== undefined) return [params];
  const plan = makePlan(expr, params);
  if (plan.kind === "metric" && !nodeSplits(plan.root, "time")) return [params];
  return expr.kind === "log"
    ? linePieces(params, splitMs)
    : stepPieces(params, splitMs, longestRange(expr));
}

/** The share of the query's time that one request may cover; 0 if splits must stay apart. */
async function sharePerRequest(
  { expr, params }: Asked,
  totalBytes: Way["totalBytes"],
  { schema = [] }: PiecesParts,
): Promise<number> {
  // Half a shard, so that a request with more than the average is rarely sharded again.
  const targetBytes = params.limits.shardBytes / 2;
  // `interval` sampling starts anew in each split.
  if (targetBytes <= 0 || params.interval > 0n) return 0;
  // A boltdb-shipper index has no chunk sizes.
  if (
    readingsOf(makePlan(expr, params)).some(({ from, through }) =>
      touchesBolt(schema, msOf(from), msOf(through)),
    )
  )
    return 0;
  try {
    return Math.min(1, targetBytes / (await totalBytes()));
  } catch (error) {
    if (isRefusal(error)) return 0;
    throw error;
  }
}

/** A full queue (429) would only get fuller with more requests. */
function isRefusal(error: unknown): boolean {
  return error instanceof BadRequest ? error.status !== 429 : error instanceof Unavailable;
}

/** Undefined if the query does not use the results cache. */
async function lookUp(
  { expr, params }: Asked,
  { query, stepMs, interval, cursor, isFresh, shards }: RangeRequest & QueryRequest,
  { splits, asking: { tenants } }: { splits: readonly Piece[]; asking: Asking },
  { results, generation: generationOf, clock }: PiecesParts,
): Promise<(CacheLookup & { readonly generation: Generation }) | undefined> {
  if (results === undefined || cursor !== undefined || interval > 0n || isFresh || shards)
    return undefined;
  const { splitQueriesByIntervalMs: splitMs, maxCacheFreshnessMs } = params.limits;
  const settled = clock.now() - nsOf(maxCacheFreshnessMs);
  const generation = new Generation((await generationOf?.(tenants)) ?? "");
  const step = expr.kind === "log" ? undefined : BigInt(stepMs) * NS_PER_MS;
  const key = ({ start }: Piece) => {
    // On another grid the same query has other steps.
    const grid = step === undefined ? "lines" : `${stepMs} ${start % step}`;
    return `${tenants.join("|")} ${generation.number} ${grid} ${pieceOf(start, splitMs)} ${splitMs} ${query}`;
  };
  return {
    ...(await results.lookUp({ splits, key, step, limit: params.limit, settled, generation })),
    generation,
  };
}

interface PiecesAsked {
  readonly ask: AskGroup;
  readonly asking: Asking;
  /** Pieces at once. */
  readonly width: number;
  /** Lines after which no more are needed. */
  readonly enough: number;
}

/** Answers in the order of the pieces; none are asked for once there is enough. */
async function answersOf(
  pieces: readonly PieceGroup[],
  { ask, asking, width, enough }: PiecesAsked,
): Promise<PieceAnswer[]> {
  const left = new AbortController();
  const signal = deriveSignal(asking.signal, left.signal);
  const running: Promise<PieceAnswer[]>[] = [];
  const answers: PieceAnswer[][] = [];
  let next = 0;
  let found = 0;
  try {
    while (answers.length < pieces.length && found < enough) {
      while (next < pieces.length && running.length < width) {
        const answer = ask(pieces[next++]!, { ...asking, signal });
        answer.catch(() => {});
        running.push(answer);
      }
      const answer = await running.shift()!;
      answers.push(answer);
      for (const { result } of answer) found += linesOf(result);
    }
    return answers.flat();
  } finally {
    left.abort(new Error("there is enough without this piece"));
  }
}

function linesOf(result: QueryResult): number {
  if (result.kind !== "streams") return 0;
  return result.streams.reduce((sum, { entries }) => sum + entries.length, 0);
}
