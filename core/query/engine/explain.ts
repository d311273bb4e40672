/**
 * Implements `explain`, which reports a query's plan and an estimate of the data it would read.
 * With `analyze`, it also runs the query and reports timings and the line count after each stage.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { printBinarySize } from "../../lib/go/byte-size.ts";
import { printPromDuration } from "../../lib/go/duration.ts";
import { pluralize } from "../../lib/text/pluralize.ts";
import { printStage } from "../../logql/syntax/print.ts";
import { maxBigInt, minBigInt } from "../../model/bigints.ts";
import type { StreamBlock } from "../../model/block.ts";
import { LimitExceeded } from "../../model/errors.ts";
import type { QueryResult } from "../../model/result.ts";
import { addStats, newScanStats, type ScanStats } from "../../model/stats.ts";
import { msToNs } from "../../model/time.ts";
import type { Explanation, IndexStats } from "../../ports/query-service.ts";
import { rowsWithin } from "../../storage/chunk/merge.ts";
import { runPlan } from "./execute.ts";
import { planWithinLimits } from "./limits/admission.ts";
import { checkBytesRead, estimateScanSize, listScans } from "./limits/estimate.ts";
import { lokiDifferences } from "./loki-differences.ts";
import { LinePipeline } from "./operators/pipeline.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import { getDistributableStages } from "./plan/distribution.ts";
import type { MetricScan } from "./plan/physical.ts";
import type { LogPlan, Plan } from "./plan/plan.ts";
import { planToJson, planToText } from "./plan/print.ts";
import type { ScanContext } from "./runtime/context.ts";
import type { QueryContext, Scanner } from "./scan/query-context.ts";
import type { ScanRequest } from "./spans/scan-request.ts";
import type { ValidatedQuery } from "./validate-query.ts";

/**
 * The longest pipeline that can be analyzed. Every prefix of the pipeline is run, so the cost is
 * quadratic.
 */
const MAX_ANALYZED_STAGES = 100;

/** A scan with its pipelines as the user wrote them, before optimization. */
interface OriginalScan extends Pick<ScanRequest, "matchers" | "from" | "through"> {
  readonly pipelines: readonly Pick<LogPlan, "log" | "from" | "through">[];
}

/** Returns the explanation both as text and as JSON. The query runs only if `analyze` is set. */
export async function explainQuery(
  { expr, params, scope }: ValidatedQuery,
  analyze: boolean,
  context: QueryContext & { readonly signal: AbortSignal },
): Promise<Explanation> {
  const { clock, signal } = context;
  const plan = planWithinLimits(expr, params, clock.now());
  const estimates: IndexStats[] = [];
  for (const scan of listScans(plan))
    estimates.push(await estimateScanSize(scan, { ...scope, signal }));
  const notes = estimates.map((stats) => [printEstimate(stats)]);
  const differences = await lokiDifferences(expr, new Pacer(clock, signal));
  const footnotes = differences.map((difference) => `differs from Loki: ${difference}`);
  const lookback = msToNs(params.limits.maxQueryLookbackMs);
  const isRangeCut = lookback > 0n && params.start <= clock.now() - lookback;
  const restrictions = isRangeCut
    ? [
        `max_query_lookback (or max_look_back_period) hides lines older than ${printPromDuration(lookback)}`,
      ]
    : [];
  footnotes.push(...restrictions);
  const json = {
    plan: planToJson(plan),
    estimates,
    ...(isRangeCut && { restrictions }),
    ...(differences.length > 0 && { lokiDifferences: differences }),
  };
  if (!analyze) return { text: [planToText(plan, notes), ...footnotes].join("\n"), json };

  await checkBytesRead(listScans(plan), params.limits, { ...scope, signal });
  const originalScans = listOriginalScans(plan);
  const scanner = new MeasuringScanner(context.scanner);
  const startMs = clock.ticksMs();
  const found = printResultSize(await runPlan(plan, params.limits, { ...context, scanner }));
  scanner.finishLines?.();
  const ms = clock.ticksMs() - startMs;
  const scans: (ScanMeasurement & StageCounts)[] = [];
  for (const [index, measure] of scanner.measurements.entries()) {
    // A log query runs its pipeline outside the scanner, so copy the count from the query's
    // statistics.
    if (plan.kind === "log") measure.stats.postFilterLines = context.stats.postFilterLines;
    const counts = await countStages(
      { ...originalScans[index]!, ...scanner.scannedRange },
      context,
    );
    scans.push({ ...measure, ...counts });
  }
  for (const [index, note] of notes.entries())
    note.push(...(scans[index] ? printMeasurement(scans[index]) : ["not executed"]));
  const { warnings } = context.stats;
  const text = [
    planToText(plan, notes),
    `returned ${found} in ${printMs(ms)}`,
    ...warnings.map((warning) => `warning: ${warning}`),
    ...footnotes,
  ].join("\n");
  return { text, json: { ...json, analysis: { ms, found, warnings, scans } } };
}

/** Measurements of one scan, taken while the query ran. */
export interface ScanMeasurement {
  readonly stats: ScanStats;
  readonly streams: number;
  /** Stored blocks that were decoded. */
  readonly blocks: number;
  /**
   * `readMs` is the time spent waiting for data, and `workMs` is the rest of the scan's duration.
   */
  readonly readMs: number;
  readonly workMs: number;
}

/** Wraps a scanner to record separate statistics for each scan. */
class MeasuringScanner implements Scanner {
  readonly measurements: ScanMeasurement[] = [];
  /** The time range that a log query has scanned. It may stop early. */
  scannedRange: Pick<ScanRequest, "from" | "through"> | undefined;
  readonly sequences: Scanner["sequences"];
  /** Finishes the measurement that all scans of a log query share. Call it when the query ends. */
  finishLines: (() => void) | undefined;
  readonly #scanner: Scanner;
  #lineStats: ScanStats | undefined;
  readonly #streams = new Set<bigint>();

  constructor(scanner: Scanner) {
    this.#scanner = scanner;
    const { sequences } = scanner;
    if (sequences === undefined) return;
    this.sequences = (request, context) =>
      sequences(request, { ...context, stats: this.#measureLines(context) });
  }

  async *scan(request: ScanRequest, context: ScanContext): AsyncIterable<StreamBlock> {
    const stats = this.#measureLines(context);
    const isForward = request.direction === "forward";
    // A long range is scanned in windows, each of which continues the previous one.
    const { from, through } = this.scannedRange ?? request;
    for await (const next of this.#scanner.scan(request, { ...context, stats })) {
      stats.streams = this.#streams.add(next.stream.fingerprint).size;
      const { times, rows } = next.block;
      // Record how far the scan has come, in case the consumer stops at this block.
      this.scannedRange = isForward
        ? { from, through: next.watermark ?? times[0]! }
        : { from: (next.watermark ?? times[rows - 1]!) + 1n, through };
      yield next;
    }
    this.scannedRange = isForward
      ? { from, through: request.through }
      : { from: request.from, through };
  }

  #measureLines(context: ScanContext): ScanStats {
    if (this.#lineStats === undefined)
      ({ stats: this.#lineStats, finish: this.finishLines } = this.#startMeasuring(context));
    return this.#lineStats;
  }

  async aggregate(plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext) {
    const { stats, finish } = this.#startMeasuring(context);
    await this.#scanner.aggregate(plan, leaves, { ...context, stats });
    finish();
  }

  #startMeasuring({ clock, stats: total }: ScanContext) {
    const stats = newScanStats();
    const startMs = clock.ticksMs();
    const finish = () => {
      const ms = clock.ticksMs() - startMs;
      // Downloads overlap, so their sum may exceed the elapsed time.
      const readMs = Math.min(ms, stats.chunksDownloadMs);
      addStats(total, stats);
      const { streams, blocksRead: blocks } = stats;
      this.measurements.push({ stats, streams, blocks, readMs, workMs: ms - readMs });
    };
    return { stats, finish };
  }
}

/** Lists the plan's scans. Throws LimitExceeded if a pipeline has too many stages to analyze. */
function listOriginalScans(plan: Plan): OriginalScan[] {
  const scans: OriginalScan[] =
    plan.kind === "log"
      ? [{ ...plan, pipelines: [plan] }]
      : plan.scans.map((scan) => ({
          ...scan,
          pipelines: scan.reads.map((read) => ({ ...read, log: read.aggregation.range.log })),
        }));
  for (const { log } of scans.flatMap(({ pipelines }) => pipelines)) {
    if (log.stages.length <= MAX_ANALYZED_STAGES) continue;
    throw new LimitExceeded(
      "explain_stages",
      `too many stages to measure each of them (explain_stages: ${log.stages.length}, limit: ${MAX_ANALYZED_STAGES})`,
    );
  }
  return scans;
}

type StageCounts = Awaited<ReturnType<typeof countStages>>;

/**
 * Counts the lines in a scan's time range and the lines that remain after each stage. This needs a
 * separate pass, because normal execution reorders stages and skips most lines.
 */
async function countStages(
  { matchers, from, through, pipelines }: OriginalScan,
  context: QueryContext,
) {
  const pacer = new Pacer(context.clock, context.signal);
  const counters = pipelines.map(({ log, ...range }) => {
    const { stages } = getDistributableStages(log);
    const prefix = (stageIndex: number) => ({ ...log, stages: stages.slice(0, stageIndex + 1) });
    return {
      from: maxBigInt(range.from, from),
      through: minBigInt(range.through, through),
      prefixes: stages.map((_, stageIndex) => new LinePipeline(prefix(stageIndex), context)),
      stages: stages.map((stage) => ({ stage: printStage(stage), lines: 0 })),
    };
  });
  const request = { matchers, from, through, direction: "forward" } as const;
  let lines = 0;
  for await (const input of context.scanner.scan(request, { ...context, stats: newScanStats() })) {
    const { first, end } = rowsWithin(input.block, from, through);
    lines += end - first;
    for (const counter of counters) {
      const rows = rowsWithin(input.block, counter.from, counter.through);
      for (const [stageIndex, prefix] of counter.prefixes.entries()) {
        const { count } = await prefix.run(input, rows);
        counter.stages[stageIndex]!.lines += count;
        await pacer.step();
        if (count === 0) break;
      }
    }
  }
  return { lines, pipelines: counters.map(({ stages }) => ({ stages })) };
}

function printEstimate({ streams, chunks, entries, bytes }: IndexStats): string {
  const size = printBinarySize(bytes);
  return `estimated: ${pluralize(streams, "stream")}, ${pluralize(chunks, "chunk")}, ${pluralize(entries, "line")}, ${size}`;
}

function* printMeasurement(measure: ScanMeasurement & StageCounts): Generator<string> {
  const { stats, streams, blocks, lines, readMs, workMs, pipelines } = measure;
  const chunks = stats.chunksDownloaded + stats.ingesterChunks;
  const bytes = printBinarySize(stats.headBytes + stats.decompressedBytes);
  const fetched = printBinarySize(stats.compressedBytes);
  const skipped = stats.blocksSkipped > 0 ? ` (${stats.blocksSkipped} skipped)` : "";
  yield `actual: ${pluralize(streams, "stream")}, ${pluralize(chunks, "chunk")}, ${pluralize(blocks, "block")}${skipped}, ` +
    `${pluralize(stats.headLines + stats.decompressedLines + stats.indexedLines, "line")}, ${bytes} (${fetched} compressed), ` +
    `${pluralize(stats.duplicates, "duplicate")}; ${printMs(readMs)} reading, ${printMs(workMs)} processing`;
  for (const { stages } of pipelines) {
    const stageCounts = stages.map((stage) => `${stage.lines} after ${stage.stage}`);
    yield [`${pluralize(lines, "line")} in the time range`, ...stageCounts].join(", ");
  }
  if (stats.chunksRef > 0 || stats.indexedLines > 0) {
    yield `index: ${pluralize(stats.indexedLines, "line")} evaluated without text; ` +
      printRequests(stats.segmentRequests, stats.segmentRequestBytes, stats.segmentCacheHits);
    yield `chunks: ${printRequests(stats.chunkRequests, stats.chunkRequestBytes, stats.chunkCacheHits)}`;
  }
  for (const [reason, count] of Object.entries(stats.textReasons))
    yield `text read from ${pluralize(count, "chunk")}: ${reason}`;
}

function printRequests(requests: number, bytes: number, cacheHits: number): string {
  return `${pluralize(requests, "object request")}, ${printBinarySize(bytes)}, ${pluralize(cacheHits, "cache hit")}`;
}

function printResultSize(result: QueryResult): string {
  if (result.kind === "scalar") return "a number";
  if (result.kind === "matrix") return `${result.series.length} series`;
  if (result.kind === "vector") return `${result.samples.length} series`;
  return `${result.streams.reduce((sum, { entries }) => sum + entries.length, 0)} lines`;
}

function printMs(ms: number): string {
  return `${ms.toFixed(1)}ms`;
}
