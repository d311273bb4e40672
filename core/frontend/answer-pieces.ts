/** A query cut at multiples of `split_queries_by_interval`: its pieces are asked for, or known, and put together. */
import { Pacer } from "../concurrency/pacer.ts";
import { deriveSignal } from "../concurrency/scheduler.ts";
import { longestRange } from "../logql/syntax/visit.ts";
import type { QueryResult } from "../model/result.ts";
import { addWarning } from "../model/stats.ts";
import { NS_PER_MS, nsOf } from "../model/time.ts";
import type { Clock } from "../ports/clock.ts";
import type { QueryAnswer, QueryRequest } from "../ports/query-service.ts";
import { orderLines } from "../query/operators/global-stages.ts";
import { logSplits, nodeSplits } from "../query/plan/distribution.ts";
import { makePlan } from "../query/plan/plan.ts";
import { pieceOf } from "../query/plan/time-splits.ts";
import type { Asked } from "../query/prepare-query.ts";
import { Generation, type GenerationOf } from "./generation.ts";
import { joinLines, joinStats, joinSteps, withinSeries } from "./join-answers.ts";
import { linePieces, type Piece, stepPieces } from "./pieces.ts";
import type { Asking } from "./querier-api.ts";
import type { ResultsCache } from "./results-cache.ts";
import type { AskQuery } from "./sharded-query.ts";

export interface PiecesParts {
  readonly clock: Clock;
  /** Answers that are known; none where `cache_results` is off. */
  readonly results?: ResultsCache | undefined;
  /** Changes when deletes make earlier answers void. */
  readonly generation?: GenerationOf;
}

type RangeRequest = Extract<QueryRequest, { kind: "range" }>;
type AskPiece = (piece: Piece, asking: Asking) => Promise<QueryAnswer>;

/** How a query is asked: what it is, by whom, and of whom. */
interface Way {
  readonly ask: AskQuery;
  readonly asking: Asking;
}

export async function answerPieces(
  asked: Asked,
  request: RangeRequest,
  { ask: askOne, asking }: Way,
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
  const ask = await orKnown(asked, { ...request, limit }, { ask: askOne, asking }, parts);
  if (pieces.length === 1) {
    const answer = await ask(pieces[0]!, asking);
    return isLog ? { ...answer, result: joinLines([answer.result], asWhole) } : answer;
  }
  const started = clock.ticksMs();
  if (isLog && direction === "backward") pieces.reverse();
  const width = isLog && expr.stages.length === 0 ? 1 : Math.max(1, limits.maxQueryParallelism);
  const enough = isLog ? limit : Number.POSITIVE_INFINITY;
  const answers = await answersOf(pieces, { ask, asking, width, enough });
  const results = answers.map(({ result }) => result);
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

/** Asks for a piece of a query, or for what is not known of it. */
async function orKnown(
  { expr, params }: Asked,
  request: RangeRequest & QueryRequest,
  { ask: askOne, asking: { tenants } }: Way,
  { results, generation: generationOf, clock }: PiecesParts,
): Promise<AskPiece> {
  const ask: AskPiece = (piece, asking) => askOne({ ...request, ...piece }, asking);
  const { query, stepMs, interval, cursor, isFresh, shards } = request;
  if (results === undefined || cursor !== undefined || interval > 0n || isFresh || shards)
    return ask;
  const { splitQueriesByIntervalMs: splitMs, maxCacheFreshnessMs } = params.limits;
  const settled = clock.now() - nsOf(maxCacheFreshnessMs);
  const generation = new Generation((await generationOf?.(tenants)) ?? "");
  const isLog = expr.kind === "log";
  const step = BigInt(stepMs) * NS_PER_MS;
  return (piece, asking) => {
    // On another grid the same query has other steps.
    const grid = isLog ? "lines" : `${stepMs} ${piece.start % step}`;
    const key = `${tenants.join("|")} ${generation.number} ${grid} ${pieceOf(piece.start, splitMs)} ${splitMs} ${query}`;
    const about = { key, piece, step, settled, generation };
    const fill = (part: Piece) => ask(part, { ...asking, generation });
    return isLog ? results.lines(about, fill) : results.steps(about, fill);
  };
}

interface PiecesAsked {
  readonly ask: AskPiece;
  readonly asking: Asking;
  /** Pieces at once. */
  readonly width: number;
  /** Lines after which no more are needed. */
  readonly enough: number;
}

/** Answers in the order of the pieces; none are asked for once there is enough. */
async function answersOf(
  pieces: readonly Piece[],
  { ask, asking, width, enough }: PiecesAsked,
): Promise<QueryAnswer[]> {
  const left = new AbortController();
  const signal = deriveSignal(asking.signal, left.signal);
  const running: Promise<QueryAnswer>[] = [];
  const answers: QueryAnswer[] = [];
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
      found += linesOf(answer.result);
    }
    return answers;
  } finally {
    left.abort(new Error("there is enough without this piece"));
  }
}

function linesOf(result: QueryResult): number {
  if (result.kind !== "streams") return 0;
  return result.streams.reduce((sum, { entries }) => sum + entries.length, 0);
}
