/**
 * The query frontend: it applies the tenants' limits, splits queries by time and stream, sends the
 * parts to queriers and merges the responses. To the HTTP API it looks like a querier.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { isExtensionStage } from "../../logql/stages/reorder.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Schema } from "../../model/schema.ts";
import { addStats, newScanStats } from "../../model/stats.ts";
import type {
  Explanation,
  LinesRequest,
  QueryOutput,
  QueryRequest,
  QueryService,
} from "../../ports/query-service.ts";
import { classifyQuery } from "../engine/limits/admission.ts";
import { checkTotalBytes, listScans } from "../engine/limits/estimate.ts";
import { makePlan } from "../engine/plan/plan.ts";
import { dropUnreachedWarnings } from "../engine/reached-warnings.ts";
import { createQueryScope } from "../engine/scope.ts";
import { createEmptyResult, type ValidatedQuery, validateQuery } from "../engine/validate-query.ts";
import { CompetingParts } from "./competing-parts.ts";
import { buildMergedResponse, mergeLines, mergeSortedLines } from "./merge.ts";
import { type MetadataOptions, metadataService } from "./metadata.ts";
import { parseQuerierResponse } from "./parse-response.ts";
import { API, queryParams, type RequestContext, runWithinMemory } from "./querier-api.ts";
import { type FrontendQuery, runSharded } from "./sharding.ts";
import { SmallQueries } from "./small-queries.ts";
import { runSplits } from "./time-splits.ts";

export interface FrontendOptions extends MetadataOptions {
  readonly schema?: Schema;
  /** Whether queries are sharded by stream. This is the `parallelise_shardable_queries` setting. */
  readonly isSharding?: boolean;
}

const PAGE_LINES = 5000;
/** The largest `limit` that a request to a querier can carry. */
const MAX_REQUEST_LIMIT = 2 ** 31 - 1;

/**
 * Creates the frontend. The query queue cannot stream responses, so `tail` is unsupported and
 * `lines` paginates. A caller that has a local querier should override both.
 */
export function createFrontend(
  options: FrontendOptions,
  smallQueries = new SmallQueries(),
): QueryService {
  const { api, clock, limits, memory, schema = [], isSharding = false } = options;
  const service: QueryService = {
    ...metadataService(options),

    restrict: (policy) =>
      createFrontend({ ...options, policy, api: api.restrict(policy) }, smallQueries),

    prepare(tenants, request) {
      const scope = createQueryScope(tenants, { sources: [], limits });
      const prepared = validateQuery(scope, request, { now: clock.now() });
      const { tags, actor } = request;
      return {
        kind: classifyQuery(prepared.expr),
        run: (signal) =>
          runWithinMemory(memory, { tenants, signal, tags, actor }, async (context) =>
            dropUnreachedWarnings(await run(prepared, request, context), prepared.expr, request),
          ),
      };
    },

    lines(tenants, request, signal) {
      if (request.around !== undefined)
        throw new BadRequest("context lines are not supported through a query frontend");
      const { maxEntriesLimitPerQuery } = createQueryScope(tenants, { sources: [], limits }).limits;
      const expr = parseQuery(request.query);
      if (expr.kind === "log" && (expr.stages.some(isExtensionStage) || request.interval > 0n)) {
        return unpagedLines(request, maxEntriesLimitPerQuery || MAX_REQUEST_LIMIT, {
          log: expr,
          pacer: new Pacer(clock, signal),
          run: (whole) => service.prepare(tenants, whole).run(signal),
        });
      }
      const pageLines = Math.min(PAGE_LINES, maxEntriesLimitPerQuery || PAGE_LINES);
      return pagedLines(request, pageLines, (page) => service.prepare(tenants, page).run(signal));
    },

    async count(tenants, request, { warn, signal }) {
      const { data, warnings = [] } = await runWithinMemory(
        memory,
        { tenants, signal },
        (context) => api.count(request, context),
      );
      for (const text of warnings) warn(text);
      return data;
    },

    async analyze(tenants, request, { warn, signal }) {
      const { data, warnings = [] } = await runWithinMemory(
        memory,
        { tenants, signal },
        (context) => api.analyze(request, context),
      );
      for (const text of warnings) warn(text);
      return data;
    },

    async explain(tenants, request, { analyze, signal }) {
      type Body = { data: Explanation["json"] };
      const params = { ...queryParams(request), format: "json", analyze: `${analyze}` };
      const { data } = await runWithinMemory(memory, { tenants, signal }, (context) =>
        api.get<Body>(`${API}/explain`, params, context),
      );
      const { text, ...json } = data;
      return { text: String(text), json };
    },

    async context(tenants, { matchers, time, line, lineHash, before, after }, signal) {
      const query = printMatchers(matchers);
      const params = { query, time, line, line_hash: lineHash?.toString(16), before, after };
      return await runWithinMemory(memory, { tenants, signal }, async (context) =>
        parseQuerierResponse(await api.get(`${API}/context`, params, context)),
      );
    },

    tail() {
      throw new BadRequest("tailing needs frontend.tail_proxy_url");
    },
  };
  return service;

  async function run(prepared: ValidatedQuery, request: QueryRequest, context: RequestContext) {
    const { expr, params, isBeyondLookback } = prepared;
    if (isBeyondLookback) return buildMergedResponse(createEmptyResult(prepared));
    const { maxQueryParallelism, maxQueryBytesRead } = params.limits;
    const permits = new Semaphore(Math.max(1, maxQueryParallelism));
    const parts = new CompetingParts();
    let totalBytes: Promise<number> | undefined;
    const query: FrontendQuery = {
      ...prepared,
      clock,
      schema,
      isSharding,
      send: (part, context) =>
        permits.run(() => parts.send(() => api.query(part, context)), context.signal),
      relay: (whole, context) => api.relay(whole, context),
      async estimate(plan, signal) {
        const stats = listScans(plan).map(({ matchers, from: start, through: end }) =>
          service.indexStats(context.tenants, { matchers, start, end, isEstimate: true }, signal),
        );
        return (await Promise.all(stats)).reduce((sum, { bytes }) => sum + bytes, 0);
      },
      totalBytes: () => (totalBytes ??= query.estimate(makePlan(expr, params), context.signal)),
      knownTotalBytes: () => totalBytes,
    };
    // Check the byte limit here, because each querier sees only its own part of the query.
    if (maxQueryBytesRead > 0) checkTotalBytes(await query.totalBytes(), maxQueryBytesRead);
    // Do not split a query with context lines: they may lie in another split, and do not count
    // toward the limit.
    if (request.kind === "range" && expr.kind === "log" && request.around !== undefined)
      return await query.send(request, context);
    const runInParts = (query: FrontendQuery) =>
      request.kind === "instant"
        ? runSharded(query, request, context)
        : runSplits(query, request, context, options);
    const maySkipEstimate = totalBytes === undefined;
    const output =
      maySkipEstimate && (await smallQueries.tryRun(query, request, { api, context, runInParts }));
    return output || (await runInParts(query));
  }
}

/**
 * Streams a log query's lines by requesting one page after another, each of up to `pageLines`
 * lines.
 */
function pagedLines(
  request: LinesRequest,
  pageLines: number,
  run: (page: LinesRequest) => Promise<QueryOutput>,
) {
  const scan = newScanStats();
  // The empty cursor requests the first page. Undefined means that no page is left.
  let cursor: string | undefined = request.cursor ?? "";
  async function* pages() {
    for (let remaining = request.limit; remaining > 0 && cursor !== undefined;) {
      const response = await run({ ...request, cursor, limit: Math.min(remaining, pageLines) });
      addStats(scan, response.stats.scan);
      const lines = await mergeLines([response], request);
      remaining -= lines.length;
      if (lines.length > 0) yield lines;
      cursor = response.cursor;
    }
  }
  return { scan, batches: pages(), cursor: () => cursor || undefined };
}

interface UnpagedQuery {
  readonly log: LogExpr;
  readonly pacer: Pacer;
  readonly run: (request: LinesRequest) => Promise<QueryOutput>;
}

/**
 * Fetches up to `maxLines` lines in one request. This is for queries that cannot continue from a
 * cursor, because stages such as `sort` and `distinct` depend on all lines.
 */
function unpagedLines(request: LinesRequest, maxLines: number, { log, pacer, run }: UnpagedQuery) {
  const scan = newScanStats();
  const limit = Math.min(request.limit, maxLines);
  async function* batches() {
    const response = await run({ ...request, limit });
    addStats(scan, response.stats.scan);
    const lines = await mergeSortedLines([response], { ...request, log }, pacer);
    if (lines.length === limit && limit < request.limit) {
      scan.warnings.push(
        `a query frontend returns at most ${limit} lines of this query; raise max_entries_limit_per_query for more`,
      );
    }
    if (lines.length > 0) yield lines;
  }
  return { scan, batches: batches(), cursor: () => undefined };
}
