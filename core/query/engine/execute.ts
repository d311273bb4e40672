/** Executes the plan of a log or metric query and builds its result. */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Limits } from "../../model/limits.ts";
import type { QueryResult } from "../../model/result.ts";
import type { LineEntry } from "../../ports/query-service.ts";
import { groupLines } from "./lines/group-by-stream.ts";
import { LogQuery } from "./lines/log-query.ts";
import { collectLines } from "./lines/ordered-rows.ts";
import { createRankedSeries } from "./operators/columns/top-values.ts";
import { createLeafRuns } from "./operators/partial-aggregate.ts";
import { attachSeriesLimit } from "./operators/range/series-limit.ts";
import { buildMetricResult } from "./operators/vector/result.ts";
import { planMetricScan } from "./plan/physical.ts";
import type { LogPlan, MetricPlan, Plan } from "./plan/plan.ts";
import { addToCount, withRanking } from "./plan/ranking.ts";
import { addPaneGrids } from "./plan/reusable-panes.ts";
import { rangeCrossesSplits } from "./plan/time-splits.ts";
import { createBudget } from "./runtime/budget.ts";
import type { QueryContext } from "./scan/query-context.ts";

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
  const limited = context.partialSeries ? plan.leaves : attachSeriesLimit(plan);
  const leaves = context.scanner.cachesPanes ? addPaneGrids(plan, limited) : limited;
  const leafRuns = createLeafRuns({ leaves, steps }, budget);
  const pacer = new Pacer(context.clock, context.signal);
  let { root } = plan;
  for (const scan of plan.scans) {
    const scanPlan = withRanking(planMetricScan({ scan, leaves, steps }), root);
    await context.scanner.aggregate(scanPlan, leafRuns, context);
    const { ranking } = scanPlan.consumers[0]!;
    if (ranking) root = addToCount(root, await createRankedSeries(leafRuns[0]!, ranking, pacer));
  }
  return await buildMetricResult({ ...plan, root }, leafRuns, { budget, context, pacer });
}
