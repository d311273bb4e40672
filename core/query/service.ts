/**
 * Answers queries over a source of lines: holds them against the tenant's limits, runs them, counts
 * what they touched. One process with ingester and store, a bucket without a server and a file in a
 * CI job are all this, over different sources.
 */
import type { MemoryShare } from "../concurrency/memory-pool.ts";
import { printMatchers } from "../labels/matcher.ts";
import type { LogExpr } from "../logql/syntax/ast.ts";
import { parseQuery } from "../logql/syntax/parse.ts";
import { BadRequest, ReaderLost } from "../model/errors.ts";
import type { QueryResult } from "../model/result.ts";
import { newScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import { NS_PER_MS } from "../model/time.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Clock } from "../ports/clock.ts";
import type {
  ContextRequest,
  Explanation,
  LineEntry,
  LinesAnswer,
  LinesRequest,
  PreparedQuery,
  QueryAnswer,
  QueryRequest,
  QueryService,
} from "../ports/query-service.ts";
import type { TailBatch, TailRequest } from "../ports/tail.ts";
import { resolveShards } from "../store/index/shard.ts";
import { answerOf } from "./answer.ts";
import { parseCursor } from "./cursor.ts";
import { runPlan } from "./execute.ts";
import { explainQuery } from "./explain.ts";
import { checkBytesRead, readingsOf } from "./limits/estimate.ts";
import { checkEnabled, checkQuery, kindOf } from "./limits/frontend-limits.ts";
import { checkMatchers, checkText, planWithin } from "./limits/querier-limits.ts";
import { TimeLimit } from "./limits/time-limit.ts";
import { IndexAnswers } from "./metadata/index-answers.ts";
import { ContextRun } from "./operators/context-of-line.ts";
import { checkAround } from "./operators/context-of-matches.ts";
import { groupLines } from "./operators/group-by-stream.ts";
import { checkCursor } from "./operators/log-query.ts";
import type { QueryParams } from "./plan/params.ts";
import { type Asked, askedOf, nothingOf, windowOf } from "./prepare-query.ts";
import { readLines } from "./read-lines.ts";
import type { QueryContext } from "./runtime/context.ts";
import type { ScopeParts } from "./scope.ts";
import { type Scope, scopeOf } from "./scope.ts";
import { type Follow, tail } from "./tail.ts";

export interface QuerierParts extends ScopeParts {
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Follows lines as they come in; without it there is no tail. */
  readonly follow?: Follow;
}

export class Querier implements QueryService {
  readonly #parts: QuerierParts;
  readonly #index: IndexAnswers;

  constructor(parts: QuerierParts) {
    this.#parts = parts;
    this.#index = new IndexAnswers(parts);
  }

  prepare(tenants: readonly Tenant[], request: QueryRequest): PreparedQuery {
    const asked = this.#asked(tenants, request);
    const { expr } = asked;
    const kind = kindOf(expr);
    const whole = this.#wholeOf(tenants, request);
    const isPage = request.kind === "range" && request.cursor !== undefined && expr.kind === "log";
    const open = isPage ? this.#lineReader({ ...asked, expr }, request) : undefined;
    const run = async (signal: AbortSignal) => {
      checkText(expr, request.query, asked.scope.limits, request.tags);
      if (open === undefined) return await this.#run(asked, signal, { ...request, whole });
      return await this.#withMemory(signal, (memory) => this.#page(open(signal, memory)));
    };
    return { kind, run };
  }

  lines(tenants: readonly Tenant[], request: LinesRequest, signal: AbortSignal): LinesAnswer {
    const asked = this.#asked(tenants, request, { entriesMax: 0 });
    const { expr } = asked;
    checkText(expr, request.query, asked.scope.limits, request.tags);
    if (expr.kind !== "log") throw new BadRequest("only log queries have lines");
    const memory = this.#parts.memory?.share();
    const answer = this.#lineReader({ ...asked, expr }, request)(signal, memory);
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
    return await this.#execute(scope, signal, (context) =>
      explainQuery({ expr, params, context, analyze, source, tenant, signal: context.signal }),
    );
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
    return await this.#execute(scope, signal, (context) => {
      const run = new ContextRun(request, scope.limits, context);
      return answerOf(
        context.clock,
        async () => ({ kind: "streams", streams: await run.streams() }),
        context.stats,
      );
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
      return (await this.#run({ expr, params, scope, outside: false }, signal)).result;
    };
    return tail({ tenant, expr, request, follow, history, search, clock, signal });
  }

  async #run(
    query: Asked,
    signal: AbortSignal,
    {
      partialSeries = false,
      whole = query,
    }: { partialSeries?: boolean; whole?: Asked | undefined } = {},
  ): Promise<QueryAnswer> {
    const { clock } = this.#parts;
    if (query.outside) return await answerOf(clock, async () => nothingOf(query));
    const { expr, params, scope } = query;
    return await this.#execute(scope, signal, (context) => {
      const run = async () => {
        const plan = planWithin(expr, params, clock.now());
        const limited = whole === query ? plan : planWithin(whole.expr, whole.params, clock.now());
        await checkBytesRead(readingsOf(limited), params.limits, {
          ...scope,
          signal: context.signal,
        });
        return await runPlan(plan, params.limits, { ...context, partialSeries });
      };
      return answerOf(clock, run, context.stats);
    });
  }

  /**
   * Runs work within the query's time and memory. If an ingester fails at its share, for whatever
   * reason, the work starts over without pushdown and so has the result or error it would have had.
   */
  async #execute<T>(
    scope: Scope,
    signal: AbortSignal,
    work: (context: QueryContext & { readonly signal: AbortSignal }) => Promise<T>,
  ): Promise<T> {
    const attempt = (allowsPushdown: boolean) =>
      this.#withMemory(signal, (memory) => {
        const { limit, context } = this.#start(scope, signal, memory);
        return limit.run(() => work({ ...context, allowsPushdown }));
      });
    try {
      return await attempt(true);
    } catch (error) {
      if (!(error instanceof ReaderLost)) throw error;
      return await attempt(false);
    }
  }

  /** The work starts over if other queries hold the memory that it needs. */
  #withMemory<T>(signal: AbortSignal, work: (memory?: MemoryShare) => Promise<T>): Promise<T> {
    return this.#parts.memory?.run(work, signal) ?? work();
  }

  #start({ scanner, limits }: Scope, signal: AbortSignal, memory: MemoryShare | undefined) {
    const { search, clock } = this.#parts;
    const limit = new TimeLimit(limits.queryTimeoutMs, clock, signal);
    const context = { scanner, search, clock, stats: newScanStats(), signal: limit.signal, memory };
    return { limit, context };
  }

  /** Validates the request now; the returned function starts reading. */
  #lineReader({ expr, params, scope }: Asked<LogExpr>, request: LinesRequest) {
    if (request.cursor !== undefined) checkCursor(expr, request.interval);
    if (request.around !== undefined) checkAround(request.around, expr);
    const position = request.cursor ? { after: parseCursor(request.cursor, request) } : {};
    return (signal: AbortSignal, memory?: MemoryShare) =>
      readLines({
        expr,
        params,
        scope,
        request,
        ...position,
        ...this.#start(scope, signal, memory),
      });
  }

  async #page({ batches, scan, cursor }: LinesAnswer): Promise<QueryAnswer> {
    const collect = async (): Promise<QueryResult> => {
      const found: LineEntry[] = [];
      for await (const batch of batches) found.push(...batch);
      return { kind: "streams", streams: groupLines(found) };
    };
    const answer = await answerOf(this.#parts.clock, collect, scan);
    const next = cursor();
    return next === undefined ? answer : { ...answer, cursor: next };
  }

  #asked(
    tenants: readonly Tenant[],
    request: QueryRequest,
    bounds: { readonly entriesMax?: number } = {},
  ): Asked {
    const start = request.kind === "instant" ? request.time : request.start;
    const shards = resolveShards(request.shards, this.#parts.schema, start);
    return askedOf(this.#scopeOf(tenants, shards), request, {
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
