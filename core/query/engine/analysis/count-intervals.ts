/** Evaluates a count in each of several intervals, as metric queries that can use the index. */
import { type Interval, lengthMs } from "../../../analysis/sampling/line-set.ts";
import type { MetricExpr } from "../../../logql/syntax/ast.ts";
import type { Labels } from "../../../model/labels.ts";
import { resultSeries } from "../../../model/result.ts";
import { msToNs } from "../../../model/time.ts";
import { runPlan } from "../execute.ts";
import { makePlan } from "../plan/plan.ts";
import { type AnalysisContext, groupAdjacent } from "./sample-lines.ts";

/** Marks each series with the index of its expression. */
const INDEX_LABEL = "__expression__";
/** The memory limit still applies. Without time splitting, steps are not aligned. */
const LIMIT_OVERRIDES = {
  maxQuerySeries: Number.MAX_SAFE_INTEGER,
  maxQueryRangeMs: 0,
  splitQueriesByIntervalMs: 0,
};

export interface IntervalCount {
  readonly labels: Labels;
  /** The index of the interval. */
  readonly interval: number;
  readonly count: number;
}

/** Returns the counts of each expression. Each is built for an interval's length, and they share scans. */
export async function countInIntervals(
  builders: readonly ((range: bigint) => MetricExpr)[],
  intervals: readonly Interval[],
  context: AnalysisContext,
): Promise<IntervalCount[][]> {
  const counts = builders.map((): IntervalCount[] => []);
  if (builders.length === 0) return counts;
  const limits = { ...context.params.limits, ...LIMIT_OVERRIDES };
  const indexByEnd = new Map(intervals.map(({ endMs }, index) => [endMs, index]));
  for (const run of groupAdjacent(intervals, (a, b) => lengthMs(a) === lengthMs(b))) {
    const step = msToNs(lengthMs(run[0]!));
    if (step === 0n) continue;
    const expr = builders
      .map(
        (build, index): MetricExpr => ({
          kind: "label-replace",
          inner: build(step),
          target: INDEX_LABEL,
          replacement: `${index}`,
          source: "",
          pattern: "",
        }),
      )
      .reduce((left, right) => ({ kind: "binary", op: "or", bool: false, left, right }));
    const steps = {
      start: msToNs(run[0]!.endMs),
      end: msToNs(run.at(-1)!.endMs),
      step,
      instant: run.length === 1,
    };
    const result = await runPlan(
      makePlan(expr, { ...context.params, ...steps, limits }),
      limits,
      context,
    );
    for (const series of resultSeries(result)) {
      const position = series.labels.findIndex(([name]) => name === INDEX_LABEL);
      const target = counts[Number(series.labels[position]![1])]!;
      const labels = series.labels.toSpliced(position, 1);
      for (const [index, endMs] of series.times.entries())
        target.push({ labels, interval: indexByEnd.get(endMs)!, count: series.values[index]! });
    }
  }
  return counts;
}
