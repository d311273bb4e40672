/** Builds the result of a metric query from its finished range aggregations. */
import { compareText } from "../../../../lib/bytes/text.ts";
import type { MemoryReservation } from "../../../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { compareLabels } from "../../../../lib/labels/labels.ts";
import type { MatrixSeries, QueryResult } from "../../../../model/result.ts";
import type { ScanStats } from "../../../../model/stats.ts";
import { addWarning } from "../../../../model/stats.ts";
import { PARTIAL_SERIES_SUFFIX } from "../../../../model/warnings.ts";
import type { MetricPlan } from "../../plan/plan.ts";
import { stepTimeMs } from "../../plan/steps.ts";
import { sortCooperatively } from "../cooperative-sort.ts";
import { createSeriesLimitError } from "../range/series-limit.ts";
import { type EvaluationContext, evaluateNode } from "./evaluate-node.ts";
import { type Series, seriesBytes } from "./series.ts";

interface ResultOptions {
  readonly budget: MemoryReservation;
  readonly context: { readonly partialSeries?: boolean; readonly stats: ScanStats };
  readonly pacer: Pacer;
}

/**
 * Evaluates the plan's operators over its range aggregations (`leaves`). Returns a scalar or vector
 * for an instant query, and a matrix for a range query.
 */
export async function buildMetricResult(
  plan: MetricPlan,
  leaves: EvaluationContext["leaves"],
  { budget, context, pacer }: ResultOptions,
): Promise<QueryResult> {
  const { root, steps, instant, order } = plan;
  const timeMs = stepTimeMs(steps, 0);
  // A step is a whole number of milliseconds.
  const stepMs = stepTimeMs(steps, 1) - timeMs;
  const times = Array.from({ length: steps.count }, (_, step) => timeMs + step * stepMs);
  if (instant && root.kind === "constant") return { kind: "scalar", timeMs, value: root.value };

  // A range query merges series with equal labels, whereas an instant query keeps them separate.
  const groups = new Map<string | Series, Series[]>();
  const batches = evaluateNode(root, { leaves, stepCount: steps.count, instant, budget, pacer });
  for await (const batch of batches) {
    for (const series of batch) {
      if (series.steps.length === 0) continue;
      const key = instant ? series : series.key;
      const group = groups.get(key);
      if (group === undefined && exceedsSeriesLimit(groups.size + 1, plan.seriesMax, context))
        continue;
      budget.reserve(seriesBytes(series));
      if (group === undefined) groups.set(key, [series]);
      else group.push(series);
    }
  }
  const sorted = await sortCooperatively([...groups.values()], COMPARATORS[order], pacer);
  if (instant) {
    const samples = sorted
      .flat()
      .map((series) => ({ labels: series.labels, timeMs, value: series.values[0]! }));
    return { kind: "vector", samples };
  }
  const series: MatrixSeries[] = [];
  for (const group of sorted) {
    series.push(mergePoints(group, times));
    const pause = pacer.step();
    if (pause !== undefined) await pause;
  }
  return { kind: "matrix", series };
}

/**
 * The orders of a result: by label set, by printed labels, or as the operators produced the series.
 */
const COMPARATORS: Record<MetricPlan["order"], (a: Series[], b: Series[]) => number> = {
  labels: (a, b) => compareLabels(a[0]!.labels, b[0]!.labels),
  text: (a, b) => compareText(a[0]!.key, b[0]!.key),
  evaluation: () => 0,
};

/** Merges series with equal labels into one, sorted by time. Duplicate timestamps are kept. */
function mergePoints(group: readonly Series[], stepTimes: readonly number[]): MatrixSeries {
  const { labels } = group[0]!;
  const times: number[] = [];
  const values: number[] = [];
  for (const series of group) {
    for (let index = 0; index < series.steps.length; index++) {
      times.push(stepTimes[series.steps[index]!]!);
      values.push(series.values[index]!);
    }
  }
  if (group.length === 1) return { labels, times, values };
  const order = [...times.keys()].sort((a, b) => times[a]! - times[b]!);
  return {
    labels,
    times: order.map((index) => times[index]!),
    values: order.map((index) => values[index]!),
  };
}

/** Logs Drilldown groups by any field, and relies on the limit to get no more than it can draw. */
const MAX_PARTIAL_SERIES = 5000;

/** Returns the number of series that a result may have; 0 means any. */
export function getSeriesLimit(maxSeries: number, partialSeries = false): number {
  return partialSeries ? Math.min(maxSeries || Infinity, MAX_PARTIAL_SERIES) : maxSeries;
}

/**
 * Returns false within the limit. Past it, throws LimitExceeded, or warns and returns true if the
 * client accepts partial results.
 */
export function exceedsSeriesLimit(
  count: number,
  configured: number,
  { partialSeries = false, stats }: ResultOptions["context"],
): boolean {
  const maxSeries = getSeriesLimit(configured, partialSeries);
  if (maxSeries <= 0 || count <= maxSeries) return false;
  if (partialSeries) {
    addWarning(
      stats,
      `maximum number of series (${maxSeries}) reached for a single query; ${PARTIAL_SERIES_SUFFIX}`,
    );
    return true;
  }
  throw createSeriesLimitError(maxSeries);
}
