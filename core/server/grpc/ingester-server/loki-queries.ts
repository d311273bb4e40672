/**
 * Lets queriers read an ingester's recent lines through Loki's three streaming gRPC methods:
 * `Query` for log queries, `QuerySample` for metric queries, and `Tail` for live tailing.
 *
 * Each handler runs the LogQL query locally and yields the response messages. A querier may be real
 * Loki, and merges the responses of several replicas, so order and hashes must match Loki's.
 */

import { getCallTenant, isLokitsQuerier } from "../../../cluster/rpc/call-metadata.ts";
import {
  DIRECTIONS,
  type QUERY_REQUEST,
  type SAMPLE_QUERY_REQUEST,
  type TAIL_REQUEST,
} from "../../../cluster/rpc/logproto.ts";
import type { MessageOf } from "../../../lib/bytes/proto-message.ts";
import { ByteWriter } from "../../../lib/bytes/writer.ts";
import { xxhash64 } from "../../../lib/bytes/xxhash64.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { pushGrouping } from "../../../logql/stages/sample-extractor.ts";
import type { Expr, RangeAggregation } from "../../../logql/syntax/ast.ts";
import { parseLogQuery, parseQuery } from "../../../logql/syntax/parse.ts";
import { BadRequest } from "../../../model/errors.ts";
import { newScanStats, type ScanStats } from "../../../model/stats.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { ServerCallContext } from "../../../ports/rpc.ts";
import { LogQuery } from "../../../query/engine/lines/log-query.ts";
import { type OrderedLine, readOrderedSamples } from "../../../query/engine/lines/ordered-rows.ts";
import { LinePipeline } from "../../../query/engine/operators/pipeline.ts";
import { logPlan } from "../../../query/engine/plan/plan.ts";
import type { PipelineContext } from "../../../query/engine/runtime/context.ts";
import { SourceScanner } from "../../../query/engine/scan/scanner.ts";
import { createTailFilter, type SubscribeToTail } from "../../../query/engine/tail.ts";
import { entryMessage } from "../../../query/frontend/protobuf.ts";
import { createSourceRestrictor, type IngesterQueryDeps, type ScopedRequest } from "./scope.ts";

/** The batch sizes of Loki's ingesters. */
const LINES_PER_RESPONSE = 128;
const SAMPLES_PER_RESPONSE = 512;
/** Keeps the report of dropped lines below the size limit of a message. */
const DROPS_PER_RESPONSE = 512;

/** A line or sample, with the stream it came from and its labels after the query's pipeline. */
type LabelledRow = Pick<OrderedLine, "stream" | "labels">;

/** The number that a metric query extracts from one log line. */
interface Sample extends LabelledRow {
  readonly timestamp: bigint;
  readonly value: number;
  /** Identifies the line, so that the querier can drop the copies from other replicas. */
  readonly hash: bigint;
}

/** Handles `Query`: streams the matching log lines in batches. */
export async function* serveLogQuery(
  request: MessageOf<typeof QUERY_REQUEST>,
  call: ServerCallContext,
  deps: IngesterQueryDeps & { readonly memory: MemoryReservation },
) {
  const expr = parseLogQuery(request.selector);
  const { start = 0n, end = 0n } = request;
  const limit = request.limit || Infinity;
  const direction: Direction = request.direction === DIRECTIONS.forward ? "forward" : "backward";
  const limits = deps.limits.forTenant(getCallTenant(call));
  const params = { start, end, step: 1n, interval: 0n, limit, direction, instant: false, limits };
  const context = createQueryContext(request, call, deps);
  const takeStats = createStatsReporter(context.stats);
  const toResponse = (lines: readonly OrderedLine[]) => ({
    stats: takeStats({ totalLinesSent: lines.length }),
    streams: toStreamMessages(lines),
  });
  const query = new LogQuery(logPlan(expr, params), limits, context, { skipsHasMoreCheck: true });

  let batch: OrderedLine[] = [];
  let lineCount = 0;
  for await (const lines of query.lines()) {
    lineCount += lines.length;
    for (const line of lines) {
      batch.push(line);
      if (batch.length === LINES_PER_RESPONSE) {
        yield toResponse(batch);
        batch = [];
      }
    }
  }
  if (batch.length > 0) yield toResponse(batch);
  // Loki's ingesters end with an empty batch unless they have reached the limit.
  if (lineCount < limit) yield toResponse([]);
}

/** Handles `QuerySample`: streams one sample per matching line. The querier aggregates them. */
export async function* serveSampleQuery(
  request: MessageOf<typeof SAMPLE_QUERY_REQUEST>,
  call: ServerCallContext,
  deps: IngesterQueryDeps & { readonly memory: MemoryReservation },
) {
  const aggregation = extractRangeAggregation(parseQuery(request.selector));
  const { start: from = 0n, end: through = 0n } = request;
  const context = createQueryContext(request, call, deps);
  const takeStats = createStatsReporter(context.stats);
  const toResponse = (samples: readonly Sample[]) => ({
    stats: takeStats({ totalLinesSent: 0 }),
    series: toSeriesMessages(samples),
  });
  // Loki versions differ in how they hash a sample. Ours must match the other ingesters' hashes,
  // or the querier counts each line twice. Only Loki 3 sends a query plan.
  const isFromLoki3 = request.plan.length > 0;
  const includesLabels = deps.includesLabelsInHash?.(isFromLoki3) ?? isFromLoki3;

  let batch: Sample[] = [];
  for await (const sample of readOrderedSamples(aggregation, { from, through }, context)) {
    const { stream, labels, time: timestamp, value, line } = sample;
    const hash = includesLabels ? hashWithLabels(labels.key, line) : xxhash64(line);
    batch.push({ stream, labels, timestamp, value, hash });
    if (batch.length === SAMPLES_PER_RESPONSE) {
      yield toResponse(batch);
      batch = [];
    }
  }
  if (batch.length > 0) yield toResponse(batch);
  // End with an empty batch, which carries the remaining statistics.
  yield toResponse([]);
}

/**
 * Handles `Tail`: sends one message per stream for each new push. The querier fetches earlier lines
 * separately.
 */
export async function* serveTail(
  request: MessageOf<typeof TAIL_REQUEST>,
  call: ServerCallContext,
  deps: IngesterQueryDeps,
  subscribe: SubscribeToTail,
) {
  const { signal } = call;
  const expr = parseLogQuery(request.query);
  const pipeline = new LinePipeline(expr, { ...deps, signal });
  const filter = parseTailFilter(request.filter || request.query, { ...deps, signal });
  const subscription = subscribe(getCallTenant(call), { matchers: expr.matchers, filter });
  try {
    while (!signal.aborted) {
      await subscription.wait(signal);
      const { rows, dropped } = subscription.take();
      const droppedStreams = dropped.map(({ stream, time }) => {
        return { from: time, to: time, labels: printLabels(stream.labels) };
      });
      while (droppedStreams.length > 0)
        yield { droppedStreams: droppedStreams.splice(0, DROPS_PER_RESPONSE) };
      for (const { stream, block } of rows) {
        const matches = await pipeline.run({ stream, block });
        const lines = Array.from({ length: matches.count }, (_, i) => {
          return {
            time: matches.time(i),
            line: matches.line(i),
            labels: matches.labelsOf(i),
            stream,
          };
        });
        for (const message of toStreamMessages(lines)) yield { stream: message };
      }
    }
  } finally {
    subscription.close();
  }
}

function parseTailFilter(query: string, context: PipelineContext) {
  try {
    return createTailFilter(query, parseLogQuery(query), context);
  } catch (error) {
    // A querier of a later release may know more syntax. It also filters the lines itself.
    if (!(error instanceof BadRequest)) throw error;
    return undefined;
  }
}

/** Creates the query engine's context: the data to scan, and the counters that the scan updates. */
function createQueryContext(
  request: ScopedRequest,
  call: ServerCallContext,
  deps: IngesterQueryDeps & { readonly memory: MemoryReservation },
) {
  const { source: inMemory, store } = deps;
  // Only Loki's queriers rely on ingesters for recently stored lines.
  const sources = store && !isLokitsQuerier(call) ? [inMemory, store] : [inMemory];
  const scanner = new SourceScanner(
    getCallTenant(call),
    sources.map(createSourceRestrictor(request, call, deps)),
  );
  return {
    ...deps,
    scanner,
    stats: newScanStats(),
    signal: call.signal,
  };
}

/**
 * Returns a function that builds the statistics of one response. The querier adds them up, so each
 * call reports only how much `stats` has grown since the previous call.
 */
function createStatsReporter(stats: ScanStats) {
  let reported = newScanStats();
  return ({ totalLinesSent }: { totalLinesSent: number }) => {
    const chunk = {
      headChunkBytes: stats.headBytes - reported.headBytes,
      headChunkLines: stats.headLines - reported.headLines,
      decompressedBytes: stats.decompressedBytes - reported.decompressedBytes,
      decompressedLines: stats.decompressedLines - reported.decompressedLines,
      compressedBytes: stats.compressedBytes - reported.compressedBytes,
      totalDuplicates: stats.duplicates - reported.duplicates,
      postFilterLines: stats.postFilterLines - reported.postFilterLines,
    };
    const totalChunksMatched = stats.ingesterChunks - reported.ingesterChunks;
    reported = { ...stats };
    return { totalChunksMatched, totalBatches: 1, totalLinesSent, store: { chunk } };
  };
}

/**
 * Groups rows by both source stream and result labels. Pipeline stages can give two streams the
 * same labels, but queriers deduplicate by the source stream's hash.
 */
function groupByStream<Row extends LabelledRow>(batch: readonly Row[]) {
  const groups = Map.groupBy(batch, ({ stream, labels }) => `${stream.fingerprint} ${labels.key}`);
  return Array.from(groups.values(), (rows) => {
    const { stream, labels } = rows[0]!;
    return { labelText: labels.key, streamHash: stream.fingerprint, rows };
  });
}

function toStreamMessages(lines: readonly OrderedLine[]) {
  return groupByStream(lines).map(({ labelText, streamHash, rows }) => ({
    labels: labelText,
    hash: streamHash,
    entries: rows.map(toEntryMessage),
  }));
}

function toEntryMessage({ time, line, labels }: OrderedLine) {
  return entryMessage({ time, line, metadata: labels.metadata, parsed: labels.parsed });
}

function toSeriesMessages(samples: readonly Sample[]) {
  return groupByStream(samples).map(({ labelText, streamHash, rows }) => ({
    labels: labelText,
    streamHash,
    samples: rows,
  }));
}

/**
 * Returns the part of a metric query that produces samples, such as the `rate(…)` in `sum by (app)
 * (rate(…))`. It takes over the sum's grouping if that does not change the result.
 */
function extractRangeAggregation(expr: Expr): RangeAggregation {
  if (expr.kind === "range") return expr;
  if (expr.kind === "vector-aggregation")
    return pushGrouping(expr) ?? extractRangeAggregation(expr.inner);
  throw new BadRequest("only a range aggregation, or an aggregation of one, has samples");
}

const hashInput = new ByteWriter();
const COLON = 0x3a;

/** Hashes `<labels>:<line>`, as Loki 3.6 and later do. Earlier versions hash only the line. */
function hashWithLabels(labels: string, line: Uint8Array): bigint {
  hashInput.reset();
  hashInput.text(labels);
  hashInput.u8(COLON);
  hashInput.raw(line);
  return xxhash64(hashInput.view());
}
