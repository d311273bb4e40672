/**
 * Answers queries over a source of lines: holds them against the tenant's limits, runs them, counts
 * what they touched. One process with ingester and store, a bucket without a server and a file in a
 * CI job are all this, over different sources.
 */
import type { MemoryReservation } from "../../lib/concurrency/memory-pool.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { BadRequest, ReaderLost } from "../../model/errors.ts";
import type { QueryResult } from "../../model/result.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  ContextRequest,
  Explanation,
  LineEntry,
  LinesOutput,
  LinesRequest,
  PreparedQuery,
  QueryOutput,
  QueryRequest,
  QueryService,
} from "../../ports/query-service.ts";
import type { TailBatch, TailRequest } from "../../ports/tail.ts";
import { resolveShards } from "../../storage/store/index/shard.ts";
import { answerOf, collectNeighbors, collectPage } from "./answer.ts";
import { parseCursor, printCursor } from "./cursor.ts";
import { runPlan } from "./execute.ts";
import { explainQuery } from "./explain.ts";
import {
  allowedRange,
  checkEnabled,
  checkMatchers,
  checkQuery,
  checkText,
  kindOf,
  planWithin,
} from "./limits/admission.ts";
import { checkBytesRead, readingsOf } from "./limits/estimate.ts";
import { TimeLimit } from "./limits/time-limit.ts";
import { type MetadataQueries, metadataQueries } from "./metadata/queries.ts";
import { lineContext } from "./operators/context-of-line.ts";
import { checkAround } from "./operators/context-of-matches.ts";
import { checkCursor, LogQuery } from "./operators/log-query.ts";
import { linesMemory } from "./operators/ordered-rows.ts";
import type { QueryParams } from "./plan/params.ts";
import { logPlan } from "./plan/plan.ts";
import { type Asked, askedOf, nothingOf } from "./prepare-query.ts";
import { Budget } from "./runtime/budget.ts";
import type { QueryContext } from "./runtime/context.ts";
import { type Scope, type ScopeParts, scopeOf } from "./scope.ts";
import { type Follow, tail } from "./tail.ts";

export interface QuerierParts extends ScopeParts {
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Follows lines as they come in; without it there is no tail. */
  readonly follow?: Follow;
}

/** The memory of the lines in one batch of a streamed response. */
const BATCH_BYTES = 512 << 10;

export class Querier implements QueryService {
  readonly #parts: QuerierParts;
  readonly #index: MetadataQueries;

  constructor(parts: QuerierParts) {
    this.#parts = parts;
    this.#index = metadataQueries(parts);
  }

  prepare(tenants: readonly Tenant[], request: QueryRequest): PreparedQuery {
    const asked = this.#asked(tenants, request);
    const { expr } = asked;
    const kind = kindOf(expr);
    // The limits on time and bytes apply to the whole query, of which this may be a time split.
    const parent = request.kind === "range" && request.pieceOf;
    const whole = parent ? this.#asked(tenants, { ...request, ...parent }) : asked;
    const isLog = request.kind === "range" && expr.kind === "log";
    const isPage = isLog && request.cursor !== undefined;
    const hasNeighbors = isLog && request.around !== undefined;
    if (isPage && hasNeighbors) throw new BadRequest("a cursor cannot go with before or after");
    const open = isPage || hasNeighbors ? this.#lineReader({ ...asked, expr }, request) : undefined;
    const run = async (signal: AbortSignal) => {
      checkText(expr, request.query, asked.scope.limits, request.tags);
      if (open === undefined) return await this.#run(asked, signal, whole, request.partialSeries);
      return await this.#withMemory(signal, (memory) => {
        const lines = open(signal, memory);
        if (isPage) return collectPage(this.#parts.clock, lines);
        const budget = new Budget(asked.scope.limits.maxQueryMemoryBytes, memory);
        return collectNeighbors(this.#parts.clock, lines, request.direction, budget);
      });
    };
    return { kind, run };
  }

  lines(tenants: readonly Tenant[], request: LinesRequest, signal: AbortSignal): LinesOutput {
    const asked = this.#asked(tenants, request, 0);
    const { expr } = asked;
    checkText(expr, request.query, asked.scope.limits, request.tags);
    if (expr.kind !== "log") throw new BadRequest("only log queries have lines");
    const open = this.#lineReader({ ...asked, expr }, request);
    const memory = this.#parts.memory?.share();
    const answer = open(signal, memory);
    return { ...answer, batches: closing(answer.batches, memory) };
  }

  async explain(
    tenants: readonly Tenant[],
    request: QueryRequest,
    { analyze, signal }: { analyze: boolean; signal: AbortSignal },
  ): Promise<Explanation> {
    const query = this.#asked(tenants, request);
    const { expr, scope } = query;
    checkText(expr, request.query, scope.limits, request.tags);
    return await this.#execute(scope, signal, (context) => explainQuery(query, analyze, context));
  }

  async context(
    tenants: readonly Tenant[],
    request: ContextRequest,
    signal: AbortSignal,
  ): Promise<QueryOutput> {
    checkAround(request);
    const scope = scopeOf(tenants, this.#parts);
    const { matchers } = request;
    const text = printMatchers(matchers);
    const expr = { kind: "log", matchers, stages: [] } as const;
    checkQuery(expr, { limit: 0 }, scope.limits);
    checkEnabled(scope.limits);
    checkText(expr, text, scope.limits);
    return await this.#execute(scope, signal, (context) =>
      answerOf(context.clock, () => lineContext(request, scope.limits, context), context.stats),
    );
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
    return this.#index.indexStats(...asked);
  }

  volume(...asked: Parameters<QueryService["volume"]>) {
    return this.#index.volume(...asked);
  }

  tail(tenant: Tenant, request: TailRequest, signal: AbortSignal): AsyncIterable<TailBatch> {
    const { follow, search, clock } = this.#parts;
    if (follow === undefined) throw new BadRequest("tailing needs an ingester in this process");
    const expr = parseQuery(request.query);
    if (expr.kind !== "log") throw new BadRequest("only log selector is supported");
    const scope = scopeOf([tenant], this.#parts);
    checkMatchers(expr, scope.limits);
    const history = async (from: bigint, end: bigint): Promise<QueryResult> => {
      const { start } = allowedRange({ start: from, end }, scope.limits, clock.now()) ?? {
        start: end,
      };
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
    whole = query,
    partialSeries = false,
  ): Promise<QueryOutput> {
    const { clock } = this.#parts;
    if (query.outside) return await answerOf(clock, async () => nothingOf(query));
    const { expr, params, scope } = query;
    return await this.#execute(scope, signal, (context) => {
      const run = async () => {
        const plan = planWithin(expr, params, clock.now());
        const limited = whole === query ? plan : planWithin(whole.expr, whole.params, clock.now());
        const { signal } = context;
        await checkBytesRead(readingsOf(limited), params.limits, { ...scope, signal });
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
  #withMemory<T>(
    signal: AbortSignal,
    work: (memory?: MemoryReservation) => Promise<T>,
  ): Promise<T> {
    return this.#parts.memory?.run(work, signal) ?? work();
  }

  #start({ scanner, limits }: Scope, signal: AbortSignal, memory: MemoryReservation | undefined) {
    const { search, clock } = this.#parts;
    const limit = new TimeLimit(limits.queryTimeoutMs, clock, signal);
    const context = { scanner, search, clock, stats: newScanStats(), signal: limit.signal, memory };
    return { limit, context };
  }

  /** Validates the request now; the returned function starts reading. */
  #lineReader({ expr, params, scope }: Asked<LogExpr>, request: LinesRequest) {
    const { cursor, around } = request;
    if (cursor !== undefined) checkCursor(expr, request.interval);
    if (around !== undefined) checkAround(around, expr);
    const after = cursor ? parseCursor(cursor, request) : undefined;
    const plan = logPlan(expr, params);
    return (signal: AbortSignal, memory?: MemoryReservation): LinesOutput => {
      const { limit, context } = this.#start(scope, signal, memory);
      const query = new LogQuery(plan, params.limits, context, { after });
      async function* batches() {
        const scans = [{ ...plan, matchers: expr.matchers }];
        await checkBytesRead(scans, params.limits, { ...scope, signal: context.signal });
        yield* around === undefined ? coalesce(query.lines()) : query.withContext(around);
      }
      const next = () =>
        query.hasMore && !around ? printCursor(query.position!, request) : undefined;
      return { batches: limit.each(batches()), scan: context.stats, cursor: next };
    };
  }

  #asked(tenants: readonly Tenant[], request: QueryRequest, entriesMax?: number): Asked {
    const { schema, clock } = this.#parts;
    const start = request.kind === "instant" ? request.time : request.start;
    const scope = scopeOf(tenants, this.#parts, resolveShards(request.shards, schema, start));
    return askedOf(scope, request, { entriesMax, now: clock.now() });
  }
}

/** The merge may emit a few lines per block, and each batch costs a timer and a write. */
async function* coalesce(batches: LinesOutput["batches"]) {
  const lines: LineEntry[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    for (const line of batch) lines.push(line);
    bytes += linesMemory(batch);
    if (bytes < BATCH_BYTES) continue;
    yield lines.splice(0);
    bytes = 0;
  }
  if (lines.length > 0) yield lines;
}

async function* closing(batches: LinesOutput["batches"], memory: MemoryReservation | undefined) {
  try {
    yield* batches;
  } finally {
    memory?.close();
  }
}
