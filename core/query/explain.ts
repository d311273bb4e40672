/** Explains a query: its plan with what the index says it would touch, and on demand what it did touch. */
import { printBinarySize } from "../golang/bytes-size.ts";
import type { Expr } from "../logql/syntax/ast.ts";
import type { QueryResult } from "../model/result.ts";
import type { Explanation, IndexStats } from "../ports/query-service.ts";
import type { ScanMeasure, StageCounts } from "./analyze.ts";
import { countStages, MeasuringScanner, writtenScans } from "./analyze.ts";
import { runPlan } from "./execute.ts";
import { checkBytesRead, type EstimateParts, estimate, readingsOf } from "./limits/estimate.ts";
import { planWithin } from "./limits/querier-limits.ts";
import type { QueryParams } from "./plan/params.ts";
import { explainPlan, planToJson } from "./plan/print.ts";
import type { QueryContext } from "./runtime/context.ts";

export interface ExplainParts extends EstimateParts {
  readonly expr: Expr;
  readonly params: QueryParams;
  readonly context: QueryContext;
  readonly analyze: boolean;
}

export async function explainQuery(parts: ExplainParts): Promise<Explanation> {
  const { expr, params, context, analyze } = parts;
  const plan = planWithin(expr, params, context.clock.now());
  const estimates: IndexStats[] = [];
  for (const reading of readingsOf(plan)) estimates.push(await estimate(reading, parts));
  const hints = estimates.map((hint) => [printEstimate(hint)]);
  const json = { plan: planToJson(plan), estimates };
  if (!analyze) return { text: explainPlan(plan, hints), json };

  await checkBytesRead(readingsOf(plan), params.limits, parts);
  const { clock } = context;
  const scans = writtenScans(plan);
  const scanner = new MeasuringScanner(context.scanner);
  const started = clock.ticksMs();
  const result = await runPlan(plan, params.limits, { ...context, scanner });
  const ms = clock.ticksMs() - started;
  const measures: (ScanMeasure & StageCounts)[] = [];
  for (const [index, measure] of scanner.measures.entries()) {
    // The pipeline of a log query runs above its scan.
    if (plan.kind === "log") measure.stats.postFilterLines = context.stats.postFilterLines;
    const counts = await countStages({ ...scans[index]!, ...scanner.covered }, context);
    measures.push({ ...measure, ...counts });
  }
  const notes = hints.map((hint, index) => {
    const measure = measures[index];
    return measure === undefined ? [...hint, "did not read"] : [...hint, ...printMeasure(measure)];
  });
  const found = countOf(result);
  const { warnings } = context.stats;
  const text = [
    explainPlan(plan, notes),
    `gave ${found} in ${printMs(ms)}`,
    ...warnings.map((warning) => `warning: ${warning}`),
  ].join("\n");
  return { text, json: { ...json, analysis: { ms, found, warnings, scans: measures } } };
}

function printEstimate({ streams, chunks, entries, bytes }: IndexStats): string {
  const size = printBinarySize(bytes);
  return `would read ${streams} streams, ${chunks} chunks, ${entries} lines, ${size}`;
}

function* printMeasure(measure: ScanMeasure & StageCounts): Generator<string> {
  const { stats, streams, blocks, lines, readMs, workMs, pipelines } = measure;
  const chunks = stats.chunksDownloaded + stats.ingesterChunks;
  const bytes = printBinarySize(stats.headBytes + stats.decompressedBytes);
  const fetched = printBinarySize(stats.compressedBytes);
  const over = stats.blocksSkipped > 0 ? ` (${stats.blocksSkipped} passed over)` : "";
  yield `did read ${streams} streams, ${chunks} chunks, ${blocks} blocks${over}, ` +
    `${stats.headLines + stats.decompressedLines} lines, ${bytes} (${fetched} compressed), ` +
    `${stats.duplicates} repeats; ${printMs(readMs)} reading, ${printMs(workMs)} working`;
  for (const { stages } of pipelines) {
    const left = stages.map((stage) => `${stage.lines} after ${stage.stage}`);
    yield [`${lines} lines in time`, ...left].join(", ");
  }
  if (stats.chunksRef === 0) return;
  yield `index: ${stats.indexedLines} lines evaluated without text; ` +
    printRequests(stats.segmentRequests, stats.segmentRequestBytes, stats.segmentCacheHits);
  yield `chunks: ${printRequests(stats.chunkRequests, stats.chunkRequestBytes, stats.chunkCacheHits)}`;
  for (const [reason, count] of Object.entries(stats.textReasons))
    yield `${count} chunks need their text: ${reason}`;
}

function printRequests(requests: number, bytes: number, cacheHits: number): string {
  return `${requests} object requests, ${printBinarySize(bytes)}, ${cacheHits} cache hits`;
}

/** `12 lines`, `3 series`, `a number`. */
function countOf(result: QueryResult): string {
  switch (result.kind) {
    case "streams":
      return `${result.streams.reduce((sum, { entries }) => sum + entries.length, 0)} lines`;
    case "matrix":
      return `${result.series.length} series`;
    case "vector":
      return `${result.samples.length} series`;
    case "scalar":
      return "a number";
  }
}

function printMs(ms: number): string {
  return `${ms.toFixed(1)}ms`;
}
