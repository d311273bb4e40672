/** The answer of a metric query, put together of the series of the plan's root. */
import { compareText } from "../../../bytes/text.ts";
import type { Pacer } from "../../../concurrency/pacer.ts";
import { compareLabels } from "../../../labels/labels.ts";
import type { Labels } from "../../../model/labels.ts";
import type { MatrixResult, MatrixSeries, VectorResult } from "../../../model/result.ts";
import { addWarning } from "../../../model/stats.ts";
import type { MetricPlan } from "../../plan/plan.ts";
import { stepTimeMs } from "../../plan/steps.ts";
import type { Budget } from "../../runtime/budget.ts";
import type { QueryContext } from "../../runtime/context.ts";
import { tooManySeries } from "../range/series-limit.ts";
import { sortInTurns } from "../sort-in-turns.ts";
import { type Series, type SeriesBatches, seriesBytes } from "./series.ts";

export interface ResultParts {
  readonly budget: Budget;
  readonly context: Pick<QueryContext, "partialSeries" | "stats">;
  readonly pacer: Pacer;
}

/** Series by labels. Those of equal labels become one, in which times may repeat. */
export async function matrixOf(
  plan: MetricPlan,
  root: SeriesBatches,
  { budget, context, pacer }: ResultParts,
): Promise<MatrixResult> {
  const byKey = new Map<string, Series[]>();
  for await (const batch of root) {
    for (const series of batch) {
      if (series.steps.length === 0) continue;
      const same = byKey.get(series.key);
      if (same === undefined && isOverSeries(byKey.size + 1, plan.seriesMax, context)) continue;
      budget.hold(seriesBytes(series));
      if (same !== undefined) same.push(series);
      else byKey.set(series.key, [series]);
    }
  }
  const times = Array.from({ length: plan.steps.count }, (_, step) => stepTimeMs(plan.steps, step));
  const all: { key: string; series: MatrixSeries }[] = [];
  for (const [key, same] of byKey) {
    all.push({ key, series: joined(same, times) });
    const turn = pacer.step();
    if (turn !== undefined) await turn;
  }
  const sorted = await sortInTurns(
    all,
    plan.order === "text"
      ? (a, b) => compareText(a.key, b.key)
      : (a, b) => compareLabels(a.series.labels, b.series.labels),
    pacer,
  );
  return { kind: "matrix", series: sorted.map(({ series }) => series) };
}

function joined(same: readonly Series[], times: readonly number[]): MatrixSeries {
  const [{ labels, steps, values }] = same as readonly [Series, ...Series[]];
  if (same.length === 1) {
    const series = { labels, times: [] as number[], values: [] as number[] };
    for (let index = 0; index < steps.length; index++) {
      series.times.push(times[steps[index]!]!);
      series.values.push(values[index]!);
    }
    return series;
  }
  const points = same
    .flatMap((series) =>
      Array.from(series.steps, (step, index) => ({ step, value: series.values[index]! })),
    )
    .sort((a, b) => a.step - b.step);
  return {
    labels,
    times: points.map(({ step }) => times[step]!),
    values: points.map(({ value }) => value),
  };
}

/** The samples of the only step. Equal labels may come twice. */
export async function vectorOf(
  plan: MetricPlan,
  root: SeriesBatches,
  { budget, context, pacer }: ResultParts,
): Promise<VectorResult> {
  const timeMs = stepTimeMs(plan.steps, 0);
  const samples: { labels: Labels; timeMs: number; value: number }[] = [];
  for await (const batch of root) {
    for (const series of batch) {
      for (const value of series.values) {
        if (isOverSeries(samples.length + 1, plan.seriesMax, context)) continue;
        samples.push({ labels: series.labels, timeMs, value });
      }
      budget.hold(seriesBytes(series));
    }
  }
  if (plan.order === "evaluation") return { kind: "vector", samples };
  const sorted = await sortInTurns(samples, (a, b) => compareLabels(a.labels, b.labels), pacer);
  return { kind: "vector", samples: sorted };
}

/** Throws LimitExceeded, or tells of it where the first series are wanted all the same. */
export function isOverSeries(
  count: number,
  allowed: number,
  { partialSeries = false, stats }: Pick<ResultParts["context"], "partialSeries" | "stats">,
): boolean {
  if (allowed <= 0 || count <= allowed) return false;
  if (partialSeries) {
    addWarning(
      stats,
      `maximum number of series (${allowed}) reached for a single query; returning partial results`,
    );
    return true;
  }
  throw tooManySeries(allowed);
}
