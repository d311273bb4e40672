/**
 * Logs one line per query with its parameters, statistics and `X-Query-Tags`, and records the query
 * metrics. The keys match Loki's `metrics.go` line.
 */

import { printByteSize } from "../../lib/go/byte-size.ts";
import { printGoDuration } from "../../lib/go/duration.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type {
  QueryKind,
  QueryOutput,
  QueryRequest,
  QueryService,
} from "../../ports/query-service.ts";
import { hashQueryText } from "../../query/engine/limits/admission.ts";
import { getCredential } from "./auth-middleware.ts";
import { countResultEntries } from "./encode-json.ts";
import { toHttpError, unwrapDownstreamError } from "./errors.ts";

/** Queries that take at least this long are logged with `latency=slow`. */
const SLOW_MS = 10_000;
/** Logged queries are truncated to this many characters. */
const MAX_QUERY_CHARS = 8192;
const MAX_TAGS = 16;
const MAX_TAG_CHARS = 256;

export interface QueryLogDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  /**
   * Queries slower than this get an extra log line with their plan. 0 disables that line, and a
   * negative value logs it for every query.
   */
  readonly slowMs?: number;
  readonly explain?: QueryService["explain"];
  /** Receives each query that has ended, with the bytes of text that it read. */
  readonly onFinished?: (info: QueryInfo, tookMs: number, bytes: number) => void;
}

export interface QueryInfo {
  readonly http: Request;
  readonly tenants: readonly Tenant[];
  readonly request: QueryRequest;
  readonly kind: QueryKind;
}

export interface QuerySummary {
  readonly stats: Pick<QueryOutput["stats"], "scan" | "queueMs" | "splits" | "shards">;
  readonly warnings: readonly string[];
  /** The number of log lines returned; 0 for a metric query. */
  readonly lines: number;
  /** The number of lines in a log result, or of samples in a metric result. */
  readonly entries: number;
}

/** Runs a query and logs it, whether it succeeds or fails. */
export type QueryLog = <T>(
  info: QueryInfo,
  run: () => Promise<T>,
  summarize?: (output: T) => QuerySummary,
) => Promise<T>;

export function createQueryLog(deps: QueryLogDeps): QueryLog {
  const { clock, meter, slowMs = 0 } = deps;
  let running = 0;
  const adjustRunning = (change: number) => {
    running += change;
    // Loki's frontend (2.x and 3.x) and querier have separate gauges, which are equal here.
    meter.gauge("cortex_query_frontend_queries_in_progress", running);
    meter.gauge("loki_query_frontend_queries_in_progress", running);
    meter.gauge("loki_querier_worker_inflight_queries", running);
  };
  return async (info, run, summarize) => {
    const startMs = clock.ticksMs();
    adjustRunning(1);
    const record = (status: number, summary?: QuerySummary) => {
      const tookMs = clock.ticksMs() - startMs;
      const outcome = { status, tookMs, summary };
      logQuery(info, outcome, deps);
      if (slowMs !== 0 && tookMs > slowMs) void logSlowQuery(info, tookMs, deps);
      recordQueryMetrics(info, outcome, meter);
      const scan = summary?.stats.scan;
      deps.onFinished?.(info, tookMs, scan ? scan.headBytes + scan.decompressedBytes : 0);
    };
    try {
      const response = await run();
      record(200, summarize?.(response));
      return response;
    } catch (error) {
      record(toHttpError(unwrapDownstreamError(error)).status);
      throw error;
    } finally {
      adjustRunning(-1);
    }
  };
}

interface QueryOutcome {
  readonly status: number;
  readonly tookMs: number;
  readonly summary: QuerySummary | undefined;
}

function logQuery(
  { http, tenants, request, kind }: QueryInfo,
  { status, tookMs, summary }: QueryOutcome,
  { clock, logger }: QueryLogDeps,
): void {
  const fields = {
    caller: "metrics.go",
    component: "querier",
    org_id: tenants.join("|"),
    ...actorField(http),
    ...traceField(http.headers.get("traceparent")),
    latency: tookMs >= SLOW_MS ? "slow" : "fast",
    ...requestFields(request, clock.now()),
    query_type: kind,
    duration: formatMs(tookMs),
    status,
    ...responseFields(summary, tookMs),
  };
  logger.log("info", "query", withTags(fields, http.headers.get("x-query-tags")));
}

function recordQueryMetrics(
  { request, kind }: QueryInfo,
  { status, tookMs, summary }: QueryOutcome,
  meter: Meter,
): void {
  const seconds = tookMs / 1000;
  meter.observe("logql_query_duration_seconds", seconds, { query_type: kind });
  const labels = { type: kind, range: request.kind, status_code: String(status) };
  meter.observe("loki_logql_querystats_latency_seconds", seconds, labels);
  const method = request.kind === "range" ? "query_range" : "query";
  const requestLabels = { method, status_code: String(status) };
  meter.observe("cortex_frontend_query_range_duration_seconds", seconds, requestLabels);
  // Report each query as one partition without retries, which is how a single process runs it.
  meter.observe("loki_query_frontend_partitions", 1);
  meter.observe("cortex_query_frontend_retries", 0);
  if (summary !== undefined) recordScanMetrics(meter, summary, { tookMs, labels });
}

/** Logs a slow query as Loki's frontend does, and adds its plan. */
async function logSlowQuery(
  { http, tenants, request }: QueryInfo,
  tookMs: number,
  { logger, explain }: QueryLogDeps,
): Promise<void> {
  const { pathname, host, searchParams } = new URL(http.url);
  const params = [...searchParams].map(([name, value]) => [`param_${name}`, value] as const);
  const signal = AbortSignal.timeout(EXPLAIN_TIMEOUT_MS);
  const plan = await explain?.(tenants, request, { analyze: false, signal }).catch(() => undefined);
  logger.log("info", "slow query detected", {
    method: http.method,
    host,
    path: pathname,
    time_taken: formatMs(tookMs),
    org_id: tenants.join("|"),
    ...actorField(http),
    ...Object.fromEntries(params),
    param_query: request.query.slice(0, MAX_QUERY_CHARS),
    ...(plan !== undefined && { plan: plan.text.slice(0, MAX_QUERY_CHARS) }),
  });
}

function actorField(request: Request): Record<string, unknown> {
  const credential = getCredential(request);
  return credential === undefined ? {} : { actor: credential.name };
}

/** The timeout for explaining a slow query. */
const EXPLAIN_TIMEOUT_MS = 5000;

/** Extracts the trace id from the W3C header, so that Grafana can link the line to its trace. */
function traceField(traceparent: string | null): Record<string, unknown> {
  // The header is `version-traceId-parentId-flags` in hex. An ID of all zeros is invalid.
  const [, traceID] = /^[\da-f]{2}-([\da-f]{32})-[\da-f]{16}-/.exec(traceparent ?? "") ?? [];
  return traceID === undefined || /^0+$/.test(traceID) ? {} : { traceID };
}

function recordScanMetrics(
  meter: Meter,
  { stats: { scan } }: QuerySummary,
  { tookMs, labels }: { tookMs: number; labels: Readonly<Record<string, string>> },
): void {
  const name = "loki_logql_querystats";
  const bytes = scan.headBytes + scan.decompressedBytes;
  if (tookMs > 0) {
    const perSecond = (bytes * 1000) / tookMs;
    meter.observe(`${name}_bytes_processed_per_seconds`, perSecond, labels);
  }
  meter.count(`${name}_downloaded_chunk_total`, scan.chunksDownloaded);
  meter.count(`${name}_duplicates_total`, scan.duplicates);
  meter.count(`${name}_ingester_sent_lines_total`, scan.headLines);
}

function requestFields(request: QueryRequest, now: bigint): Record<string, unknown> {
  const { query, limit } = request;
  const isRange = request.kind === "range";
  const [start, end] = isRange ? [request.start, request.end] : [request.time, request.time];
  return {
    query: query.slice(0, MAX_QUERY_CHARS),
    query_hash: hashQueryText(query),
    range_type: request.kind,
    length: printGoDuration(end - start),
    start_delta: printGoDuration(now - start),
    end_delta: printGoDuration(now - end),
    step: printGoDuration(isRange ? BigInt(request.stepMs) * NS_PER_MS : 0n),
    // An unlimited streamed query is logged with a limit of 0, as it was requested.
    limit: Number.isFinite(limit) ? limit : 0,
  };
}

function responseFields(
  response: QuerySummary | undefined,
  tookMs: number,
): Record<string, unknown> {
  if (response === undefined) return {};
  const { scan, queueMs, splits, shards } = response.stats;
  const bytes = scan.headBytes + scan.decompressedBytes;
  const lines = scan.headLines + scan.decompressedLines;
  const perSecond = (total: number) => (tookMs > 0 ? Math.trunc((total * 1000) / tookMs) : 0);
  return {
    returned_lines: response.lines,
    throughput: printByteSize(perSecond(bytes)),
    total_bytes: printByteSize(bytes),
    total_bytes_structured_metadata: printByteSize(scan.decompressedMetadataBytes),
    lines_per_second: perSecond(lines),
    total_lines: lines,
    post_filter_lines: scan.postFilterLines,
    total_entries: response.entries,
    store_chunks_download_time: formatMs(scan.chunksDownloadMs),
    queue_time: formatMs(queueMs),
    splits,
    shards,
    chunk_refs: scan.chunksRef,
    store_chunks_downloaded: scan.chunksDownloaded,
    ingester_chunk_refs: scan.ingesterChunks,
    duplicates: scan.duplicates,
    warnings: response.warnings.length,
  };
}

export function summarizeOutput({ result, stats, warnings, encoded }: QueryOutput): QuerySummary {
  const entries = encoded?.entries ?? countResultEntries(result);
  return { stats, warnings, entries, lines: result.kind === "streams" ? entries : 0 };
}

/**
 * Adds the tags of an `X-Query-Tags` header to the log fields, with lowercased names. A tag never
 * overwrites an existing field.
 */
export function withTags(
  fields: Readonly<Record<string, unknown>>,
  header: string | null,
): Readonly<Record<string, unknown>> {
  const taggedFields: Record<string, unknown> = { ...fields };
  // The logger itself writes `level`, `ts` and `msg`.
  const reserved = new Set([...Object.keys(fields), "level", "ts", "msg", "__proto__"]);
  for (const tag of (header ?? "").split(",").slice(0, MAX_TAGS)) {
    const separator = tag.indexOf("=");
    if (separator <= 0) continue;
    const name = tag.slice(0, separator).trim().toLowerCase().replace(/\W/g, "_");
    if (name === "" || reserved.has(name)) continue;
    taggedFields[name] = tag.slice(separator + 1, separator + 1 + MAX_TAG_CHARS).trim();
    reserved.add(name);
  }
  return taggedFields;
}

function formatMs(ms: number): string {
  return printGoDuration(BigInt(Math.round(ms * 1e6)));
}
