/** Builds the cost report: which streams, patterns and labels account for a selector's bytes. */
import {
  buildDropQuery,
  formatDropStage,
  listSentLabels,
  listServiceLabels,
} from "../../../analysis/cost/drop-stage.ts";
import { rankLabels } from "../../../analysis/cost/label-cost.ts";
import { groupByPattern } from "../../../analysis/patterns/group-lines.ts";
import { type SampledLine, sum } from "../../../analysis/sampling/line-set.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { labelValue, printLabels } from "../../../lib/labels/labels.ts";
import type { LogExpr, MetricExpr, RangeOp } from "../../../logql/syntax/ast.ts";
import { printExpr } from "../../../logql/syntax/print.ts";
import type { Labels } from "../../../model/labels.ts";
import { LEVEL_LABELS, normalizeLevel } from "../../../model/line-level.ts";
import { nsToMs } from "../../../model/time.ts";
import type { CostReport, DropStage } from "../../../ports/analysis.ts";
import { DETECT_LEVEL } from "../plan/counts.ts";
import { countInIntervals, type IntervalCount } from "./count-intervals.ts";
import { type AnalysisContext, sampleLines } from "./sample-lines.ts";

const SAMPLE_SIZE = 10_000;
const MAX_ROWS = 10;
const ERROR_LEVELS = ["error", "critical", "fatal"];

export interface SelectedStreams {
  readonly labelNames: readonly string[];
  /** If so, time without lines was quiet, and not before the logs began. */
  readonly hasEarlierLines: boolean;
}

export async function analyzeCost(
  log: LogExpr,
  { labelNames, hasEarlierLines }: SelectedStreams,
  context: AnalysisContext,
): Promise<CostReport> {
  const pacer = new Pacer(context.clock, context.signal);
  const range = { startMs: nsToMs(context.params.start), endMs: nsToMs(context.params.end) };
  const names = labelNames.filter((name) => !name.startsWith("__"));
  const [byStream = [], lineCounts = []] = await countInIntervals(
    [sumBy(names, "bytes_over_time", log), sumBy([], "count_over_time", log)],
    [range],
    context,
  );
  const [bytes, lines] = [total(byStream), total(lineCounts)];
  // Bytes are sampled, not lines, so that a rare but long line is as visible as its cost.
  const strata = bytes === 0 ? [] : [{ ...range, stride: lines / SAMPLE_SIZE }];
  const sample = await sampleLines(log, strata, context, { meanLineBytes: bytes / lines });

  const largestStreams = byStream
    .filter(({ labels }) => labels.length > 0)
    .sort((a, b) => b.count - a.count)
    .slice(0, MAX_ROWS);
  const largestPatterns = (await listPatterns(sample, pacer)).slice(0, MAX_ROWS);
  async function measureDrops(queries: readonly LogExpr[]): Promise<DropStage[]> {
    const builders = queries.map((query) => sumBy(LEVEL_LABELS, "bytes_over_time", query));
    const stored = await countInIntervals(builders, [range], context);
    // Detecting levels reads the text, so it is done only where some were not stored.
    const unknown = queries.filter((_, index) => stored[index]!.some(lacksLevel));
    const detected = await countInIntervals(unknown.map(sumByDetectedLevel), [range], context);
    return stored.map((counts, index) => {
      const byLevel = detected[unknown.indexOf(queries[index]!)] ?? counts;
      const query = printExpr(queries[index]!);
      return {
        query,
        stage: formatDropStage(query),
        bytes: total(counts),
        errorBytes: total(byLevel.filter(isError)),
      };
    });
  }
  const streamDrops = await measureDrops(
    largestStreams.map(({ labels }) => buildDropQuery(listSentLabels(labels), log.matchers)),
  );
  const patternDrops = await measureDrops(
    largestPatterns.map(({ service, pattern }) => buildDropQuery(service, log.matchers, pattern)),
  );
  const patterns = largestPatterns.map(({ service, pattern, share }, index) => ({
    selector: printLabels(service),
    pattern,
    bytes: Math.floor(share * bytes),
    drop: patternDrops[index]!,
  }));
  const timesMs = sample.map(({ timeMs }) => timeMs).sort((a, b) => a - b);
  const [firstMs = 0, lastMs = 0] = [timesMs[0], timesMs.at(-1)];
  return {
    bytes,
    lines,
    coveredMs: hasEarlierLines
      ? Math.max(0, Math.min(range.endMs, Math.max(lastMs, context.clock.nowMs())) - range.startMs)
      : lastMs - firstMs,
    streamCount: byStream.length,
    streams: largestStreams.map(({ labels, count }, index) => ({
      selector: printLabels(labels),
      bytes: count,
      drop: streamDrops[index]!,
    })),
    patterns,
    otherPatternBytes: bytes - sum(patterns.map((pattern) => pattern.bytes)),
    labels: (
      await rankLabels(
        byStream.map(({ labels }) => labels),
        pacer,
      )
    ).slice(0, MAX_ROWS),
  };
}

/** Returns the patterns of each service, the largest first. */
async function listPatterns(sample: readonly SampledLine[], pacer: Pacer) {
  const patterns: { service: Labels; pattern: string; share: number }[] = [];
  const byStream = [...Map.groupBy(sample, ({ stream }) => stream)].map(([stream, lines]) => ({
    service: listServiceLabels(stream),
    lines,
  }));
  for (const streams of Map.groupBy(byStream, ({ service }) => printLabels(service)).values()) {
    const { service } = streams[0]!;
    if (service.length === 0) continue;
    for (const [pattern, { length }] of await groupByPattern(
      streams.flatMap(({ lines }) => lines),
      pacer,
    ))
      patterns.push({ service, pattern, share: length / sample.length });
  }
  return patterns.sort((a, b) => b.share - a.share);
}

function sumBy(names: readonly string[], op: RangeOp, log: LogExpr) {
  return (range: bigint): MetricExpr => ({
    kind: "vector-aggregation",
    op: "sum",
    grouping: { without: false, names },
    // The offset makes the range include its start and exclude its end, as a log query does.
    inner: { kind: "range", op, range: { log, range, offset: 1n } },
  });
}

function sumByDetectedLevel(log: LogExpr) {
  return sumBy(LEVEL_LABELS, "bytes_over_time", { ...log, stages: [...log.stages, DETECT_LEVEL] });
}

function lacksLevel({ labels }: IntervalCount): boolean {
  return LEVEL_LABELS.every((name) => labelValue(labels, name) === "");
}

function total(counts: readonly IntervalCount[]): number {
  return sum(counts.map(({ count }) => count));
}

function isError({ labels }: IntervalCount): boolean {
  return LEVEL_LABELS.some((name) =>
    ERROR_LEVELS.includes(normalizeLevel(labelValue(labels, name))),
  );
}
