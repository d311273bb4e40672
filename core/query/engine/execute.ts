/** Executes the plan of a log or metric query and builds its result. */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Limits } from "../../model/limits.ts";
import type { QueryResult } from "../../model/result.ts";
import type { LineEntry } from "../../ports/query-service.ts";
import { groupLines } from "./operators/group-by-stream.ts";
import { LogQuery } from "./operators/log-query.ts";
import { collectLines } from "./operators/ordered-rows.ts";
import { createLeafRuns } from "./operators/partial-aggregate.ts";
import { attachSeriesLimit } from "./operators/range/series-limit.ts";
import { buildMetricResult } from "./operators/vector/result.ts";
import { planMetricScan } from "./plan/physical.ts";
import type { LogPlan, MetricPlan, Plan } from "./plan/plan.ts";
import { withRanking } from "./plan/ranking.ts";
import { rangeCrossesSplits } from "./plan/time-splits.ts";
import { createBudget } from "./runtime/budget.ts";
import type { QueryContext } from "./runtime/context.ts";

/**
 * Runs a plan to completion. Rejects with BadRequest, LimitExceeded, a data source's error, or the
 * abort signal's reason.
 */
export function runPlan(plan: Plan, limits: Limits, context: QueryContext): Promise<QueryResult> {
  return plan.kind === "log" ? runLogs(plan, limits, context) : runMetrics(plan, limits, context);
}

async function runLogs(plan: LogPlan, limits: Limits, context: QueryContext): Promise<QueryResult> {
  const query = new LogQuery(plan, limits, context, { skipsHasMoreCheck: true });
  return buildLogResult(plan, await collectLines(query.lines(), query.budget));
}

/** The result of a log query, from its lines in query order. */
export function buildLogResult(plan: LogPlan, lines: readonly LineEntry[]): QueryResult {
  const { from: start, through: end, direction, splitMs, limit } = plan;
  const isSorted = plan.log.stages.some(({ kind }) => kind === "sort");
  const streams = groupLines(lines, !isSorted);
  // Loki reverses the streams when it merges the time splits of a backward query.
  const isSplit = rangeCrossesSplits({ start, end, direction }, splitMs, lines[limit - 1]?.time);
  if (!isSorted && direction === "backward" && isSplit) streams.reverse();
  return { kind: "streams", streams };
}

/**
 * Scans the input into the plan's leaves (its range aggregations), then evaluates the rest of the
 * expression over them.
 */
async function runMetrics(plan: MetricPlan, limits: Limits, context: QueryContext) {
  const { steps } = plan;
  const budget = createBudget(limits.maxQueryMemoryBytes, context.memory);
  const leaves = context.partialSeries ? plan.leaves : attachSeriesLimit(plan);
  const leafRuns = createLeafRuns({ leaves, steps }, budget);
  for (const scan of plan.scans) {
    const scanPlan = withRanking(planMetricScan({ scan, leaves, steps }), plan.root);
    await context.scanner.aggregate(scanPlan, leafRuns, context);
  }
  const pacer = new Pacer(context.clock, context.signal);
  return await buildMetricResult(plan, leafRuns, { budget, context, pacer });
}
