/**
 * The querier: checks queries against tenant limits, executes them and collects statistics.
 * Servers, direct bucket access and file queries all use it, with different sources.
 */

import { type MemoryReservation, unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { assignOwner } from "../../lib/concurrency/scheduler.ts";
import { printLabelPolicy } from "../../lib/labels/label-policy.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { maxBigInt } from "../../model/bigints.ts";
import { BadRequest, Corrupt, ReaderLost, Unavailable } from "../../model/errors.ts";
import type { LabelPolicy } from "../../model/label-policy.ts";
import type { QueryResult } from "../../model/result.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import { withoutNotes } from "../../model/warnings.ts";
import type { Analysis, AnalysisRequest, AnalyzedRange } from "../../ports/analysis.ts";
import type { Clock } from "../../ports/clock.ts";
import type { CountRequest, Counts } from "../../ports/counts.ts";
import type {
  ContextRequest,
  Explanation,
  LineEntry,
  LinesOutput,
  LinesRequest,
  PreparedQuery,
  QueryHints,
  QueryOutput,
  QueryRequest,
  QueryService,
  Warn,
} from "../../ports/query-service.ts";
import type { TailBatch, TailRequest } from "../../ports/tail.ts";
import { resolveShards } from "../../storage/store/index/shard.ts";
import { analyzeCost } from "./analysis/cost.ts";
import { analyzeOutliers, removeFilters } from "./analysis/outliers.ts";
import { aggregateFields, exceedsMetricLimit } from "./counts.ts";
import { parseCursor, printCursor } from "./cursor.ts";
import { runPlan } from "./execute.ts";
import { explainQuery } from "./explain.ts";
import {
  applyRangeLimits,
  checkMatchers,
  checkQuery,
  checkQueryingEnabled,
  checkQueryPolicy,
  classifyQuery,
  planWithinLimits,
} from "./limits/admission.ts";
import { checkBytesRead, listScans } from "./limits/estimate.ts";
import { TimeLimit } from "./limits/time-limit.ts";
import { readLineContext } from "./lines/line-context.ts";
import { checkCursor, LogQuery } from "./lines/log-query.ts";
import { checkContextSize } from "./lines/match-context.ts";
import { estimateBatchMemory } from "./lines/ordered-rows.ts";
import { scanCounts } from "./lines/scan-counts.ts";
import { createMetadataQueries, type MetadataQueries } from "./metadata/queries.ts";
import { planCount } from "./plan/counts.ts";
import type { QueryParams } from "./plan/params.ts";
import { logPlan } from "./plan/plan.ts";
import { dropUnreachedWarnings, isTimeOrdered, selectReachedWarnings } from "./reached-warnings.ts";
import { collectPage, collectWithContext, runWithStats } from "./response.ts";
import { restrictSource, restrictTail } from "./restricted-source.ts";
import { createBudget } from "./runtime/budget.ts";
import type { QueryContext } from "./scan/query-context.ts";
import { createQueryScope, type Scope, type ScopeDeps } from "./scope.ts";
import { type SubscribeToTail, tail } from "./tail.ts";
import { createEmptyResult, type ValidatedQuery, validateQuery } from "./validate-query.ts";

export interface QuerierDeps extends ScopeDeps {
  readonly clock: Clock;
  /** Subscribes to incoming lines. Tailing requires it. */
  readonly follow?: SubscribeToTail;
}

/** The target size of one batch of lines in a streamed response. */
const BATCH_BYTES = 512 << 10;
/** Streamed and counted lines are exempt from `max_entries_limit_per_query`. */
const NO_ENTRY_LIMIT = 0;

export class Querier implements QueryService {
  readonly #deps: QuerierDeps;
  readonly #metadata: MetadataQueries;

  constructor(deps: QuerierDeps) {
    this.#deps = deps;
    this.#metadata = createMetadataQueries(deps);
  }

  restrict(policy: LabelPolicy): Querier {
    const { sources, follow, scanner } = this.#deps;
    if (scanner !== undefined)
      throw new TypeError("a custom scanner would bypass the label policy");
    return new Querier({
      ...this.#deps,
      policyKey: printLabelPolicy(policy),
      sources: sources.map((source) => restrictSource(source, policy)),
      ...(follow && { follow: restrictTail(follow, policy) }),
    });
  }

  prepare(tenants: readonly Tenant[], request: QueryRequest): PreparedQuery {
    const query = this.#validate(tenants, request);
    const { expr } = query;
    const kind = classifyQuery(expr);
    // If the request is one time split of a larger query, `parentQuery` holds that query's range.
    // The length and byte limits apply to the larger query.
    const parent = request.kind === "range" && request.parentQuery;
    const fullQuery = parent ? this.#validate(tenants, { ...request, ...parent }) : query;
    const isLog = request.kind === "range" && expr.kind === "log";
    const isPage = isLog && request.cursor !== undefined;
    const hasContextLines = isLog && request.around !== undefined;
    if (isPage && hasContextLines)
      throw new BadRequest("a cursor cannot be combined with before or after");
    // Pages and context lines use a line reader. For all other queries, `startReading` is
    // undefined.
    const startReading =
      isPage || hasContextLines ? this.#createLineReader({ ...query, expr }, request) : undefined;
    const run = async (signal: AbortSignal) => {
      assignOwner(signal, tenants, request.tags);
      checkQueryPolicy(expr, request.query, query.scope.limits, request.tags);
      if (startReading === undefined) {
        const output = await this.#run(query, signal, fullQuery, request);
        return dropUnreachedWarnings(output, expr, request);
      }
      return await this.#withMemory(signal, (memory) => {
        const lines = startReading(signal, memory);
        const budget = createBudget(query.scope.limits.maxQueryMemoryBytes, memory);
        if (isPage) return collectPage(this.#deps.clock, lines, budget);
        return collectWithContext(this.#deps.clock, lines, request.direction, budget);
      });
    };
    return { kind, run };
  }

  lines(tenants: readonly Tenant[], request: LinesRequest, signal: AbortSignal): LinesOutput {
    const query = this.#validate(tenants, request, NO_ENTRY_LIMIT);
    const { expr } = query;
    checkQueryPolicy(expr, request.query, query.scope.limits, request.tags);
    if (expr.kind !== "log") throw new BadRequest("only log queries have lines");
    const startReading = this.#createLineReader({ ...query, expr }, request);
    const memory = this.#deps.memory?.createReservation() ?? unlimitedMemory();
    const response = startReading(assignOwner(signal, tenants), memory);
    return { ...response, batches: releaseMemoryAfter(response.batches, memory) };
  }

  async count(
    tenants: readonly Tenant[],
    request: CountRequest,
    { warn, signal }: { warn: Warn; signal: AbortSignal },
  ): Promise<Counts> {
    const { expr, params, scope } = this.#validate(
      tenants,
      toLinesRequest(request),
      NO_ENTRY_LIMIT,
    );
    const { limits } = params;
    checkQueryPolicy(expr, request.query, scope.limits);
    if (expr.kind !== "log") throw new BadRequest("only log queries have lines");
    // The tenant's limits may have shortened the range.
    const { log, aggregation } = planCount(expr, {
      ...request,
      start: params.start,
      end: params.end,
    });
    const plan = logPlan(log, params);
    const execute = (count: (context: QueryContext) => Promise<Counts>) =>
      this.#execute(scope, signal, async (context) => {
        await checkBytesRead(listScans(plan), limits, { ...scope, signal: context.signal });
        const counts = await count(context);
        for (const text of context.stats.warnings) warn(text);
        return counts;
      });
    // Try to count fields with a metric query. If it exceeds a limit, fall back to scanning the
    // lines.
    try {
      if (aggregation?.kind === "field_counts")
        return await execute((context) => aggregateFields(aggregation, params, context));
    } catch (error) {
      if (!exceedsMetricLimit(error)) throw error;
    }
    return await execute((context) => scanCounts(request, plan, limits, context));
  }

  async analyze(
    tenants: readonly Tenant[],
    request: AnalysisRequest,
    { warn, signal }: { warn: Warn; signal: AbortSignal },
  ): Promise<Analysis> {
    const validate = (range: AnalyzedRange) =>
      this.#validate(tenants, toLinesRequest({ ...request, ...range }), NO_ENTRY_LIMIT);
    const { expr, params, scope } = validate(request);
    const { limits } = params;
    checkQueryPolicy(expr, request.query, scope.limits);
    if (expr.kind !== "log") throw new BadRequest("only log queries have lines");
    const baseline = request.baseline && validate(request.baseline).params;
    const selected =
      request.kind === "cost"
        ? await this.#describeStreams(tenants, expr, params, { warn, signal })
        : undefined;
    const widest = selected === undefined && baseline === undefined ? removeFilters(expr) : expr;
    checkMatchers(widest, scope.limits);
    return await this.#execute(scope, signal, async (context) => {
      for (const range of baseline === undefined ? [params] : [params, baseline])
        await checkBytesRead(listScans(logPlan(widest, range)), limits, {
          ...scope,
          signal: context.signal,
        });
      const memory = createBudget(limits.maxQueryMemoryBytes, context.memory);
      const analysis = selected
        ? await analyzeCost(expr, selected, { ...context, params, memory })
        : await analyzeOutliers(expr, baseline, { ...context, params, memory });
      for (const text of context.stats.warnings) warn(text);
      return analysis;
    });
  }

  async #describeStreams(
    tenants: readonly Tenant[],
    { matchers, stages }: LogExpr,
    { start, end }: AnalyzedRange,
    { warn, signal }: { warn: Warn; signal: AbortSignal },
  ) {
    if (stages.length > 0) throw new BadRequest("a cost report takes a selector without stages");
    const earlier = {
      matchers,
      start: maxBigInt(0n, 2n * start - end),
      end: maxBigInt(0n, start - NS_PER_MS),
      warn,
    };
    return {
      labelNames: await this.labelNames(tenants, { matchers, start, end, warn }, signal),
      hasEarlierLines: (await this.indexStats(tenants, earlier, signal)).entries > 0,
    };
  }

  async explain(
    tenants: readonly Tenant[],
    request: QueryRequest,
    { analyze, signal }: { analyze: boolean; signal: AbortSignal },
  ): Promise<Explanation> {
    const query = this.#validate(tenants, request);
    const { expr, scope } = query;
    checkQueryPolicy(expr, request.query, scope.limits, request.tags);
    return await this.#execute(scope, signal, (context) =>
      explainQuery(query, analyze, { ...context, bypassesCache: true }),
    );
  }

  async context(
    tenants: readonly Tenant[],
    request: ContextRequest,
    signal: AbortSignal,
  ): Promise<QueryOutput> {
    checkContextSize(request);
    const scope = createQueryScope(tenants, this.#deps);
    const { matchers } = request;
    const text = printMatchers(matchers);
    const expr = { kind: "log", matchers, stages: [] } as const;
    // A context request has no entry limit, so the 0 leaves only the label requirements to check.
    checkQuery(expr, { limit: 0 }, scope.limits);
    checkQueryingEnabled(scope.limits);
    checkQueryPolicy(expr, text, scope.limits);
    return await this.#execute(scope, signal, (context) =>
      runWithStats(
        context.clock,
        () => readLineContext(request, scope.limits, context),
        context.stats,
      ),
    );
  }

  labelNames(...args: Parameters<QueryService["labelNames"]>) {
    return this.#metadata.labelNames(...args);
  }

  labelValues(...args: Parameters<QueryService["labelValues"]>) {
    return this.#metadata.labelValues(...args);
  }

  series(...args: Parameters<QueryService["series"]>) {
    return this.#metadata.series(...args);
  }

  indexStats(...args: Parameters<QueryService["indexStats"]>) {
    return this.#metadata.indexStats(...args);
  }

  volume(...args: Parameters<QueryService["volume"]>) {
    return this.#metadata.volume(...args);
  }

  tail(tenant: Tenant, request: TailRequest, signal: AbortSignal): AsyncIterable<TailBatch> {
    const { follow, clock } = this.#deps;
    if (follow === undefined) throw new BadRequest("tailing needs an ingester in this process");
    const expr = parseQuery(request.query);
    if (expr.kind !== "log") throw new BadRequest("only log selector is supported");
    const scope = createQueryScope([tenant], this.#deps);
    checkMatchers(expr, scope.limits);
    const history = async (from: bigint, end: bigint): Promise<QueryResult> => {
      // A range that is entirely beyond the lookback becomes empty.
      const start = applyRangeLimits({ start: from, end }, scope.limits, clock.now())?.start ?? end;
      const params: QueryParams = {
        start,
        end,
        interval: 0n,
        limit: request.limit,
        direction: "backward",
        // A log query has no steps, and one step over the whole range always passes validation.
        step: maxBigInt(end - start, NS_PER_MS),
        instant: false,
        limits: scope.limits,
      };
      const output = await this.#run({ expr, params, scope, isBeyondLookback: false }, signal);
      const { query, limit } = request;
      const newest = { kind: "instant", query, time: end, limit, direction: "backward" } as const;
      const [cause] = withoutNotes(dropUnreachedWarnings(output, expr, newest).warnings);
      // A WebSocket's close reason has only 123 bytes, so the remedy comes first.
      if (cause !== undefined && !request.acceptsIncomplete)
        throw new Corrupt(
          `earlier lines are missing (start later, or pass strict=false): ${cause}`,
        );
      return output.result;
    };
    return tail({ tenant, expr, request, follow, history, clock, signal });
  }

  async #run(
    query: ValidatedQuery,
    signal: AbortSignal,
    fullQuery = query,
    { partialSeries = false, maxBytes }: QueryHints = {},
  ): Promise<QueryOutput> {
    const { clock } = this.#deps;
    if (query.isBeyondLookback)
      return await runWithStats(clock, async () => createEmptyResult(query));
    const { expr, params, scope } = query;
    return await this.#execute(scope, signal, (context) => {
      const run = async () => {
        const plan = planWithinLimits(expr, params, clock.now());
        const fullPlan =
          fullQuery === query
            ? plan
            : planWithinLimits(fullQuery.expr, fullQuery.params, clock.now());
        const { signal } = context;
        await checkBytesRead(listScans(fullPlan), params.limits, { ...scope, signal });
        return await runPlan(plan, params.limits, { ...context, partialSeries, maxBytes });
      };
      return runWithStats(clock, run, context.stats);
    });
  }

  /**
   * Runs `work` under the query's timeout and memory limits. If an ingester fails to run an
   * aggregation that was pushed down to it, `work` is retried without pushdown. One that has only
   * become unavailable first leaves its part to the others, since fetching all lines costs far more.
   */
  async #execute<T>(
    scope: Scope,
    signal: AbortSignal,
    work: (context: QueryContext & { readonly signal: AbortSignal }) => Promise<T>,
  ): Promise<T> {
    assignOwner(signal, [scope.tenant]);
    const attempt = (allowsPushdown: boolean) =>
      this.#withMemory(signal, (memory) => {
        const { timeLimit, context } = this.#createContext(scope, signal, memory);
        return timeLimit.run(() => work({ ...context, allowsPushdown }));
      });
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await attempt(true);
      } catch (error) {
        if (!(error instanceof ReaderLost)) throw error;
        if (!(isFirst && error.cause instanceof Unavailable)) return await attempt(false);
      }
    }
  }

  /**
   * Runs `work` with a memory reservation, and restarts it if other queries have exhausted the
   * pool.
   */
  #withMemory<T>(signal: AbortSignal, work: (memory: MemoryReservation) => Promise<T>): Promise<T> {
    return this.#deps.memory?.run(work, signal) ?? work(unlimitedMemory());
  }

  #createContext(scope: Scope, signal: AbortSignal, memory: MemoryReservation) {
    const { scanner, limits, passPlans } = scope;
    const { clock } = this.#deps;
    const timeLimit = new TimeLimit(limits.queryTimeoutMs, clock, signal);
    const context = {
      scanner,
      clock,
      stats: newScanStats(),
      signal: timeLimit.signal,
      memory,
      listPermits: this.#deps.memory?.listPermits,
      passPlans,
    };
    return { timeLimit, context };
  }

  /** Validates the request now; the returned function starts reading. */
  #createLineReader({ expr, params, scope }: ValidatedQuery<LogExpr>, request: LinesRequest) {
    const { cursor, around } = request;
    if (cursor !== undefined) checkCursor(expr, request.interval);
    if (around !== undefined) checkContextSize(around, expr);
    const after = cursor ? parseCursor(cursor, request) : undefined;
    const plan = logPlan(expr, params);
    return (signal: AbortSignal, memory: MemoryReservation): LinesOutput => {
      const { timeLimit, context } = this.#createContext(scope, signal, memory);
      const query = new LogQuery(plan, params.limits, context, { after });
      const { stats } = context;
      // The consumer sees only the warnings that concern the lines that it has received.
      const scan = newScanStats();
      const publish = (last: bigint | undefined) => {
        const warnings =
          last === undefined || !isTimeOrdered(expr, request)
            ? stats.warnings
            : selectReachedWarnings(stats.warnings, plan.direction, last);
        scan.warnings.splice(0, Infinity, ...warnings);
        Object.assign(scan, { ...stats, warnings: scan.warnings });
      };
      async function* batches() {
        const scans = [{ ...plan, matchers: expr.matchers }];
        await checkBytesRead(scans, params.limits, { ...scope, signal: context.signal });
        const source = around === undefined ? coalesce(query.lines()) : query.withContext(around);
        let count = 0;
        let last: bigint | undefined;
        try {
          for await (const batch of source) {
            count += batch.length;
            last = batch.at(-1)?.time ?? last;
            publish(last);
            yield batch;
          }
          // Short of its limit, or without a requested cursor, a result claims that no lines follow.
          if (count < plan.limit || (cursor !== undefined && !query.hasMore)) last = undefined;
        } finally {
          publish(last);
        }
      }
      const next = () =>
        query.hasMore && !around ? printCursor(query.position!, request) : undefined;
      return { batches: timeLimit.iterate(batches()), scan, cursor: next };
    };
  }

  #validate(
    tenants: readonly Tenant[],
    request: QueryRequest,
    maxEntries?: number,
  ): ValidatedQuery {
    const { schema, clock } = this.#deps;
    const start = request.kind === "instant" ? request.time : request.start;
    const scope = createQueryScope(
      tenants,
      this.#deps,
      resolveShards(request.shards, schema, start),
    );
    return validateQuery(scope, request, { maxEntries, now: clock.now() });
  }
}

/** Returns a request for all the lines that a count request counts. */
function toLinesRequest({ query, start, end }: CountRequest | AnalysisRequest): LinesRequest {
  // A log query has no steps, and one step over the whole range always passes validation.
  const stepMs = Math.max(1, nsToMs(end - start));
  const direction = "backward";
  return { kind: "range", query, start, end, stepMs, interval: 0n, limit: Infinity, direction };
}

/** Combines small batches into larger ones, because each batch costs a timer and a write. */
async function* coalesce(batches: LinesOutput["batches"]) {
  const lines: LineEntry[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    for (const line of batch) lines.push(line);
    bytes += estimateBatchMemory(batch);
    if (bytes < BATCH_BYTES) continue;
    yield lines.splice(0);
    bytes = 0;
  }
  if (lines.length > 0) yield lines;
}

async function* releaseMemoryAfter(batches: LinesOutput["batches"], memory: MemoryReservation) {
  try {
    yield* batches;
  } finally {
    memory.close();
  }
}
