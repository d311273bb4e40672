/**
 * A query that reads much is asked of several queriers at once, of each for a part of the streams. How much it reads the
 * index knows; what cannot be put together again is asked whole.
 */

import { Pacer } from "../concurrency/pacer.ts";
import { BadRequest } from "../model/errors.ts";
import type { Matcher } from "../model/matcher.ts";
import { type Schema, touchesBolt } from "../model/schema.ts";
import { addWarning, newScanStats } from "../model/stats.ts";
import { msOf, nsOf } from "../model/time.ts";
import type { Clock } from "../ports/clock.ts";
import type { QueryAnswer, QueryRequest } from "../ports/query-service.ts";
import { readingsOf } from "../query/limits/estimate.ts";
import { fromLeaves } from "../query/operators/vector/result.ts";
import { logSplits } from "../query/plan/distribution.ts";
import { type MetricPlan, makePlan, type Plan } from "../query/plan/plan.ts";
import { lastStep } from "../query/plan/steps.ts";
import type { Asked } from "../query/prepare-query.ts";
import { Budget } from "../query/runtime/budget.ts";
import { joinLines, joinStats } from "./join-answers.ts";
import { type LeafQuery, leafQueries, leafSeries } from "./leaf-queries.ts";
import type { Asking } from "./querier-api.ts";

export type AskQuery = (request: QueryRequest, asking: Asking) => Promise<QueryAnswer>;

/** Bytes of the streams in [from, through). */
export type Weigh = (
  reading: {
    readonly matchers: readonly Matcher[];
    readonly from: bigint;
    readonly through: bigint;
  },
  asking: Asking,
) => Promise<number>;

export interface ShardedQueryParts {
  readonly ask: AskQuery;
  readonly weigh: Weigh;
  readonly clock: Clock;
  readonly schema?: Schema | undefined;
}

/** More would wait in the queue all the same. */
const SHARDS_MAX = 256;

export class ShardedQuery {
  readonly #asked: Asked;
  readonly #parts: ShardedQueryParts;
  /** Of all the time that is asked for. */
  #bytes: Promise<number> | undefined;

  constructor(asked: Asked, parts: ShardedQueryParts) {
    this.#asked = asked;
    this.#parts = parts;
  }

  /** The answer to a piece of the query. */
  async ask(request: QueryRequest, asking: Asking): Promise<QueryAnswer> {
    const { ask } = this.#parts;
    if (!this.#mayBeSharded(request)) return await ask(request, asking);
    const { expr, params } = this.#asked;
    const { start, end } =
      request.kind === "instant" ? { start: request.time, end: request.time } : request;
    const plan = makePlan(expr, { ...params, start, end });
    const leaves = plan.kind === "log" ? [] : leafQueries(plan);
    const count = leaves === undefined ? 1 : await this.#shardsOf(plan, asking);
    if (count < 2) return await ask(request, asking);
    const shards = Array.from({ length: count }, (_, index) => `${index}_of_${count}`);
    const times = plan.kind === "log" || request.kind === "instant" ? {} : onSteps(plan);
    const askAll = (query: string) =>
      Promise.all(
        shards.map((shard) => ask({ ...request, ...times, query, shards: [shard] }, asking)),
      );
    try {
      return plan.kind === "log"
        ? await this.#lines(await askAll(request.query), plan)
        : await this.#numbers(plan, leaves!, { askAll, signal: asking.signal });
    } catch (error) {
      // What is below a topk may have more series than an answer, and queriers do not know that it is no answer.
      if (error instanceof BadRequest && /^maximum of series/.test(error.message))
        return await ask(request, asking);
      throw error;
    }
  }

  /** What the whole query reads according to the index, requested once. */
  totalBytes(asking: Asking): Promise<number> {
    const { expr, params } = this.#asked;
    this.#bytes ??= this.#bytesOf(makePlan(expr, params), asking);
    return this.#bytes;
  }

  #mayBeSharded(request: QueryRequest): boolean {
    const { expr, params } = this.#asked;
    const { shardBytes, minShardingLookbackMs } = params.limits;
    if (shardBytes <= 0 || request.shards !== undefined || request.partialSeries) return false;
    const newest = this.#parts.clock.now() - nsOf(minShardingLookbackMs);
    if (minShardingLookbackMs > 0 && params.start > newest) return false;
    if (expr.kind !== "log") return true;
    // All lines of some streams come from the first that has enough of them.
    if (request.kind === "instant" || expr.stages.length === 0) return false;
    return request.cursor === undefined && request.interval === 0n && logSplits(expr, "stream");
  }

  /** A power of two, so that each shard reads no more than it should if streams are alike. */
  async #shardsOf(plan: Plan, asking: Asking): Promise<number> {
    const { shardBytes } = this.#asked.params.limits;
    // For boltdb-shipper, Loki's queriers miss streams unless the count is the period's row_shards.
    const { schema = [] } = this.#parts;
    if (
      readingsOf(plan).some(({ from, through }) => touchesBolt(schema, msOf(from), msOf(through)))
    )
      return 1;
    // Mostly it is little, and one question tells that of all pieces.
    if ((await this.totalBytes(asking)) <= shardBytes) return 1;
    const bytes = await this.#bytesOf(plan, asking);
    return Math.min(SHARDS_MAX, 2 ** Math.ceil(Math.log2(Math.max(1, bytes / shardBytes))));
  }

  async #bytesOf(plan: Plan, asking: Asking): Promise<number> {
    const sizes = await Promise.all(
      readingsOf(plan).map((reading) => this.#parts.weigh(reading, asking)),
    );
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  #lines(answers: readonly QueryAnswer[], { from, through, ...asked }: Plan & { kind: "log" }) {
    const whole = { ...asked, start: from, end: through };
    const result = joinLines(
      answers.map((answer) => answer.result),
      whole,
    );
    return this.#together(answers, result);
  }

  async #numbers(
    plan: MetricPlan,
    leaves: readonly LeafQuery[],
    { askAll, signal }: { askAll: (query: string) => Promise<QueryAnswer[]>; signal: AbortSignal },
  ): Promise<QueryAnswer> {
    const { clock } = this.#parts;
    const answers = await Promise.all(leaves.map(({ query }) => askAll(query)));
    const pacer = new Pacer(clock, signal);
    const series = [];
    for (const [index, leaf] of leaves.entries()) {
      const results = answers[index]!.map((answer) => answer.result);
      series.push(await leafSeries(plan, leaf, results, pacer));
    }
    const result = await fromLeaves(plan, series, {
      context: { stats: newScanStats() },
      budget: new Budget(this.#asked.params.limits.maxQueryMemoryBytes),
      pacer,
    });
    return this.#together(answers.flat(), result);
  }

  #together(answers: readonly QueryAnswer[], result: QueryAnswer["result"]): QueryAnswer {
    const execMs = Math.max(...answers.map(({ stats }) => stats.execMs));
    const stats = { ...joinStats(answers, execMs), splits: 0, shards: answers.length };
    for (const { warnings } of answers) for (const text of warnings) addWarning(stats.scan, text);
    return { result, stats, warnings: stats.scan.warnings };
  }
}

/** From the first to the last step: whoever is asked need not know how steps are aligned. */
function onSteps({ steps }: MetricPlan) {
  return { start: steps.first, end: lastStep(steps) };
}
