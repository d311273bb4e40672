/**
 * Answers queries over a source of lines: holds them against the tenant's limits, runs them, counts
 * what they touched. One process with ingester and store, a bucket without a server and a file in a
 * CI job are all this, over different sources.
 */
import type { MemoryShare } from "../concurrency/memory-pool.ts";
import { printMatchers } from "../labels/matcher.ts";
import { parseQuery } from "../logql/syntax/parse.ts";
import { BadRequest } from "../model/errors.ts";
import type { QueryResult } from "../model/result.ts";
import { newScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import { NS_PER_MS } from "../model/time.ts";
import type {
  ContextRequest,
  Explanation,
  LinesAnswer,
  LinesRequest,
  PreparedQuery,
  QueryAnswer,
  QueryRequest,
  QueryService,
} from "../ports/query-service.ts";
import type { TailBatch, TailRequest } from "../ports/tail.ts";
import { answerOf } from "./answer.ts";
import { explainQuery } from "./explain.ts";
import { checkEnabled, checkQuery, kindOf } from "./limits/frontend-limits.ts";
import { checkMatchers, checkText } from "./limits/querier-limits.ts";
import { IndexAnswers } from "./metadata/index-answers.ts";
import { ContextRun } from "./operators/context-of-line.ts";
import { checkAround } from "./operators/context-of-matches.ts";
import type { QueryParams } from "./plan/params.ts";
import { type Asked, askedOf, windowOf } from "./prepare-query.ts";
import { QueryRuns, type RunParts } from "./query-runs.ts";
import { type Scope, scopeOf } from "./scope.ts";
import { type Follow, tail } from "./tail.ts";

export interface QuerierParts extends RunParts {
  /** Follows lines as they come in; without it there is no tail. */
  readonly follow?: Follow;
}

export class Querier implements QueryService {
  readonly #parts: QuerierParts;
  readonly #index: IndexAnswers;
  readonly #runs: QueryRuns;

  constructor(parts: QuerierParts) {
    this.#parts = parts;
    this.#index = new IndexAnswers(parts);
    this.#runs = new QueryRuns(parts);
  }

  prepare(tenants: readonly Tenant[], request: QueryRequest): PreparedQuery {
    const asked = this.#asked(tenants, request);
    const { expr } = asked;
    const kind = kindOf(expr);
    const whole = this.#wholeOf(tenants, request);
    if (request.kind === "instant" || request.cursor === undefined || expr.kind !== "log") {
      return {
        kind,
        run: async (signal) => {
          checkText(expr, request.query, asked.scope.limits, request.tags);
          return await this.#runs.run(asked, signal, { ...request, whole });
        },
      };
    }
    const lines = this.#runs.lines({ ...asked, expr }, request);
    return {
      kind,
      run: async (signal) => {
        checkText(expr, request.query, asked.scope.limits, request.tags);
        return await this.#runs.remembering(signal, (memory) =>
          this.#runs.page(lines, signal, memory),
        );
      },
    };
  }

  lines(tenants: readonly Tenant[], request: LinesRequest, signal: AbortSignal): LinesAnswer {
    const asked = this.#asked(tenants, request, { entriesMax: 0 });
    const { expr } = asked;
    checkText(expr, request.query, asked.scope.limits, request.tags);
    if (expr.kind !== "log") throw new BadRequest("only log queries have lines");
    const memory = this.#parts.memory?.share();
    const answer = this.#runs.lines({ ...asked, expr }, request)(signal, memory);
    return memory === undefined ? answer : { ...answer, batches: closing(answer.batches, memory) };
  }

  async explain(
    tenants: readonly Tenant[],
    request: QueryRequest,
    { analyze, signal }: { analyze: boolean; signal: AbortSignal },
  ): Promise<Explanation> {
    const { expr, params, scope } = this.#asked(tenants, request);
    checkText(expr, request.query, scope.limits, request.tags);
    const { source, tenant } = scope;
    return await this.#runs.remembering(signal, async (memory) => {
      const limit = this.#runs.timeLimit(scope, signal);
      const context = this.#runs.contextOf(scope, limit, { stats: newScanStats(), memory });
      return await limit.run(() =>
        explainQuery({ expr, params, context, analyze, source, tenant, signal: limit.signal }),
      );
    });
  }

  async context(
    tenants: readonly Tenant[],
    request: ContextRequest,
    signal: AbortSignal,
  ): Promise<QueryAnswer> {
    checkAround(request);
    const scope = this.#scopeOf(tenants);
    const { matchers } = request;
    const text = printMatchers(matchers);
    const expr = { kind: "log", matchers, stages: [] } as const;
    checkQuery(expr, { limit: 0 }, scope.limits);
    checkEnabled(scope.limits);
    checkText(expr, text, scope.limits);
    return await this.#runs.remembering(signal, async (memory) => {
      const limit = this.#runs.timeLimit(scope, signal);
      return await answerOf(this.#parts.clock, async (stats) => {
        const context = this.#runs.contextOf(scope, limit, { stats, memory });
        const run = new ContextRun(request, scope.limits, context);
        return { kind: "streams", streams: await limit.run(() => run.streams()) };
      });
    });
  }

  labelNames(...asked: Parameters<QueryService["labelNames"]>) {
    return this.#index.labelNames(...asked);
  }

  labelValues(...asked: Parameters<QueryService["labelValues"]>) {
    return this.#index.labelValues(...asked);
  }

  series(...asked: Parameters<QueryService["series"]>) {
    return this.#index.series(...asked);
  }

  indexStats(...asked: Parameters<QueryService["indexStats"]>) {
    return this.#index.stats(...asked);
  }

  volume(...asked: Parameters<QueryService["volume"]>) {
    return this.#index.volume(...asked);
  }

  tail(tenant: Tenant, request: TailRequest, signal: AbortSignal): AsyncIterable<TailBatch> {
    const { follow, search, clock } = this.#parts;
    if (follow === undefined) throw new BadRequest("tailing needs an ingester in this process");
    const expr = parseQuery(request.query);
    if (expr.kind !== "log") throw new BadRequest("only log selector is supported");
    const scope = this.#scopeOf([tenant]);
    checkMatchers(expr, scope.limits);
    const history = async (from: bigint, end: bigint): Promise<QueryResult> => {
      const { start } = windowOf(scope, { start: from, end }, clock.now()) ?? { start: end };
      const params: QueryParams = {
        start,
        end,
        interval: 0n,
        limit: request.limit,
        direction: "backward",
        // Lines have no steps; one as long as the time asked for offends no rule.
        step: end - start > NS_PER_MS ? end - start : NS_PER_MS,
        instant: false,
        limits: scope.limits,
      };
      return (await this.#runs.run({ expr, params, scope, outside: false }, signal)).result;
    };
    return tail({ tenant, expr, request, follow, history, search, clock, signal });
  }

  #asked(
    tenants: readonly Tenant[],
    request: QueryRequest,
    bounds: { readonly entriesMax?: number } = {},
  ): Asked {
    return askedOf(this.#scopeOf(tenants, request.shards), request, {
      ...bounds,
      now: this.#parts.clock.now(),
    });
  }

  /** What a piece of a query is a piece of. Throws where that is more than the tenants may ask. */
  #wholeOf(tenants: readonly Tenant[], request: QueryRequest): Asked | undefined {
    if (request.kind === "instant" || request.pieceOf === undefined) return undefined;
    return this.#asked(tenants, { ...request, ...request.pieceOf });
  }

  #scopeOf(tenants: readonly Tenant[], shards?: readonly string[]): Scope {
    return scopeOf(tenants, this.#parts, shards);
  }
}

async function* closing<T>(batches: AsyncIterable<T>, memory: MemoryShare): AsyncGenerator<T> {
  try {
    yield* batches;
  } finally {
    memory.close();
  }
}
