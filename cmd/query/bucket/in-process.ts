/**
 * Runs a query with the query engine inside the CLI process, without a server. `lokits query
 * --store` uses this to read buckets.
 */

import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { InstantRequest, LineEntry, RangeRequest } from "../../../core/ports/query-service.ts";
import type { Querier } from "../../../core/query/engine/querier.ts";
import { runtime } from "../../platform/runtime.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import {
  ALL_TIME,
  createDiagnostics,
  defaultStep,
  NEVER_ABORTED,
  type QueryResponse,
  type RemoteSource,
  type UserQuery,
} from "../user-query.ts";

export interface LocalSource extends Pick<RemoteSource, "resolveWindow"> {
  readonly tenant: Tenant;
  createQuerier(): Querier;
}

type LocalQuery = UserQuery & LocalSource;

export async function queryInProcess(userQuery: LocalQuery): Promise<QueryResponse> {
  const querier = userQuery.createQuerier();
  const isLogQuery = parseQuery(userQuery.text).kind === "log";
  if (userQuery.explain !== undefined) return await explainQuery(querier, userQuery, isLogQuery);
  return isLogQuery ? queryLines(querier, userQuery) : await queryMetric(querier, userQuery);
}

function queryLines(querier: Querier, userQuery: LocalQuery): QueryResponse {
  const { start = ALL_TIME.start, end = ALL_TIME.end, around } = userQuery;
  const request = {
    ...buildLogRequest({ start, end }, userQuery),
    ...(around === undefined ? {} : { around }),
  };
  const startMs = runtime.clock.ticksMs();
  const { batches, scan } = querier.lines(
    [userQuery.tenant],
    request,
    userQuery.signal ?? NEVER_ABORTED,
  );
  const stats = () => {
    const execMs = runtime.clock.ticksMs() - startMs;
    return { scan, execMs, queueMs: 0, subqueries: 0, splits: 0, shards: 0 };
  };
  return {
    kind: "lines",
    lines: toOutputEntries(batches),
    diagnostics: createDiagnostics(scan.warnings, stats),
  };
}

async function queryMetric(querier: Querier, userQuery: LocalQuery): Promise<QueryResponse> {
  const prepared = querier.prepare([userQuery.tenant], await buildMetricRequest(userQuery));
  const { result, stats, warnings } = await prepared.run(userQuery.signal ?? NEVER_ABORTED);
  if (result.kind === "streams") throw new Error("a metric query returned log lines");
  return { kind: "metric", result, diagnostics: createDiagnostics(warnings, () => stats) };
}

async function explainQuery(
  querier: Querier,
  userQuery: LocalQuery,
  isLogQuery: boolean,
): Promise<QueryResponse> {
  const request = isLogQuery
    ? buildLogRequest(await userQuery.resolveWindow(userQuery), userQuery)
    : await buildMetricRequest(userQuery);
  const options = {
    analyze: userQuery.explain === "analyze",
    signal: userQuery.signal ?? NEVER_ABORTED,
  };
  const explanation = await querier.explain([userQuery.tenant], request, options);
  return { kind: "explanation", explanation, diagnostics: { warnings: [], stats: () => [] } };
}

/**
 * Builds the request for a log query. A step is required but ignored, so it is set to the whole
 * range.
 */
function buildLogRequest(
  { start, end }: { start: bigint; end: bigint },
  { text: query, limit, direction, interval }: UserQuery,
): RangeRequest {
  const stepMs = Math.max(1, Number((end - start) / 1_000_000n));
  return { kind: "range", query, start, end, stepMs, interval, limit, direction };
}

async function buildMetricRequest(userQuery: LocalQuery): Promise<RangeRequest | InstantRequest> {
  const { text: query, instantTime, direction } = userQuery;
  if (instantTime !== undefined)
    return { kind: "instant", query, time: instantTime, limit: 0, direction };
  const { start, end } = await userQuery.resolveWindow(userQuery);
  const step = userQuery.step ?? defaultStep(start, end);
  const stepMs = Math.max(1, Number(step / 1_000_000n));
  return { kind: "range", query, start, end, stepMs, interval: 0n, limit: 0, direction };
}

async function* toOutputEntries(
  batches: AsyncIterable<readonly LineEntry[]>,
): AsyncGenerator<readonly OutputEntry[]> {
  for await (const batch of batches) {
    yield batch.map((entry) => ({
      ...entry,
      labels: entry.labels.labels,
      metadata: entry.labels.metadata,
    }));
  }
}
