/**
 * Executes count requests, such as those of the UI's field sidebar: the top values of a field, line
 * counts per level over time, and line counts per field. `runCount` is the entry point. A request
 * runs as the metric queries that plan/counts.ts builds where possible, and otherwise by reading
 * every matching line.
 */

import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import { assert, BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL } from "../../model/levels.ts";
import type { Limits } from "../../model/limits.ts";
import { normalizeLevel } from "../../model/line-level.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type {
  CountRequest,
  Counts,
  FieldCounts,
  LineCounts,
  TopValues,
} from "../../ports/counts.ts";
import type { QueryRequest, QueryService, Warn } from "../../ports/query-service.ts";
import { runPlan } from "./execute.ts";
import { byFrequency, FieldTally, LevelTally } from "./operators/tallies.ts";
import {
  type CountQuery,
  type FieldCountsPlan,
  type LineCountsPlan,
  planCount,
  TOTAL_LABEL,
  type TopValuesPlan,
} from "./plan/counts.ts";
import type { QueryParams } from "./plan/params.ts";
import { makePlan } from "./plan/plan.ts";
import { lastStep } from "./plan/steps.ts";
import { createBudget } from "./runtime/budget.ts";
import type { QueryContext } from "./scan/query-context.ts";

export interface CountContext {
  readonly service: QueryService;
  readonly tenants: readonly Tenant[];
  /** The merged limits of the tenants. */
  readonly limits: Limits;
  /** Holds the counts while the queries run. */
  readonly memory: MemoryReservation;
  /** Unix nanoseconds. */
  readonly now: bigint;
  readonly warn: Warn;
  readonly signal: AbortSignal;
}

/**
 * Matches the errors of `max_query_series`, `max_query_range` and the memory limits. Reading the
 * lines avoids the first two and needs far less memory. The message is matched because a query
 * frontend does not preserve the limit's name.
 */
const METRIC_LIMIT_ERROR =
  /^(maximum (number )?of series|\[interval\] value exceeds limit|the query holds too much|the label sets of the query)/;

/** Whether a count that failed as a metric query may succeed by reading the lines. */
export function exceedsMetricLimit(error: unknown): boolean {
  return error instanceof BadRequest && METRIC_LIMIT_ERROR.test(error.message);
}

/**
 * Executes a count request. It tries metric queries first, which a frontend can split and cache. If
 * the request has no such form or exceeds their limits, a single querier counts it.
 */
export async function runCount(request: CountRequest, context: CountContext): Promise<Counts> {
  const { service, tenants, warn, signal } = context;
  const { aggregation } = planCount(parseLogQuery(request.query), request);
  try {
    if (aggregation?.kind === "top_values") return await aggregateValues(aggregation, context);
    if (aggregation?.kind === "line_counts" && !mayShiftSteps(request, context))
      return await aggregateLevels(aggregation, context);
  } catch (error) {
    if (!exceedsMetricLimit(error)) throw error;
  }
  return await service.count(tenants, request, { warn, signal });
}

/**
 * Whether `max_query_lookback` could move the query's start time before the query finishes. With
 * time splitting disabled, steps are counted from the start time, so they would all shift.
 */
function mayShiftSteps({ start }: CountRequest, { limits, now }: CountContext): boolean {
  const { splitQueriesByIntervalMs, maxQueryLookbackMs, queryTimeoutMs } = limits;
  if (splitQueriesByIntervalMs > 0 || maxQueryLookbackMs <= 0) return false;
  return start < now + msToNs(queryTimeoutMs) - msToNs(maxQueryLookbackMs);
}

async function aggregateValues(
  { field, query }: TopValuesPlan,
  context: CountContext,
): Promise<TopValues> {
  const values: { value: string; lines: number }[] = [];
  const totals = new Map<string, number>();
  await visitSamples(query, context, (labels, lines) => {
    // A sample with this label is an overall total: "sum" for lines, or "count" for distinct
    // values. Any other sample counts one value of the field.
    const total = labelValue(labels, TOTAL_LABEL);
    if (total === "") values.push({ value: labelValue(labels, field), lines });
    else totals.set(total, lines);
  });
  return {
    lines: totals.get("sum") ?? 0,
    distinct: totals.get("count") ?? 0,
    values: values.sort(byFrequency),
  };
}

/** With more combinations of fields than this, reading the lines is cheaper. */
const MAX_FIELD_COMBINATIONS = 20_000;

/** Counts the fields in a querier, from the index where it can. `params` are the log query's. */
export async function aggregateFields(
  { expr }: FieldCountsPlan,
  params: QueryParams,
  context: QueryContext,
): Promise<FieldCounts> {
  const limits = { ...params.limits, maxQuerySeries: MAX_FIELD_COMBINATIONS, maxQueryRangeMs: 0 };
  const plan = makePlan(expr, { ...params, start: params.end, instant: true, limits });
  const result = await runPlan(plan, limits, context);
  assert(result.kind === "vector", "an instant count did not return a vector");
  const tally = new FieldTally(createBudget(limits.maxQueryMemoryBytes, context.memory));
  for (const { labels, value } of result.samples) tally.add(labels, value);
  return tally.result();
}

/**
 * Counts lines by their stored level. If some lines have no stored level, a second set of queries
 * detects their level from the text.
 */
async function aggregateLevels(plan: LineCountsPlan, context: CountContext): Promise<LineCounts> {
  const { by, stepMs } = plan;
  const tally = new LevelTally(
    createBudget(context.limits.maxQueryMemoryBytes, context.memory),
    stepMs,
  );
  let storedLevels = true;
  for (const query of plan.stored) {
    await visitSamples(query, context, (labels, lines, startMs) => {
      const level = labelValue(labels, DETECTED_LEVEL);
      if (level === "") storedLevels = false;
      else tally.add(startMs, normalizeLevel(level), labelValue(labels, by), lines);
    });
  }
  for (const query of storedLevels ? [] : plan.detected) {
    await visitSamples(query, context, (labels, lines, startMs) => {
      // These lines have no stored `detected_level`, so their value for that label is empty.
      const value = by === DETECTED_LEVEL ? "" : labelValue(labels, by);
      tally.add(startMs, labelValue(labels, DETECTED_LEVEL), value, lines);
    });
  }
  return { storedLevels, series: tally.result() };
}

/**
 * Runs a metric query and calls `visit` for each sample. `startMs` is the start of the interval
 * whose lines the sample counts.
 */
async function visitSamples(
  { expr, steps }: CountQuery,
  { service, tenants, warn, signal }: CountContext,
  visit: (labels: Labels, lines: number, startMs: number) => void,
): Promise<void> {
  const stepMs = nsToMs(steps.step);
  // The request type requires a limit and a direction, although metric queries do not use them.
  const baseRequest = { query: printExpr(expr), limit: 1, direction: "backward" } as const;
  const request: QueryRequest =
    steps.count === 1
      ? { ...baseRequest, kind: "instant", time: steps.first }
      : {
          ...baseRequest,
          kind: "range",
          start: steps.first,
          end: lastStep(steps),
          stepMs,
          interval: 0n,
        };
  const { result, warnings } = await service.prepare(tenants, request).run(signal);
  for (const text of warnings) warn(text);
  if (result.kind === "vector") {
    for (const { labels, value } of result.samples)
      visit(labels, value, nsToMs(steps.first) - stepMs);
  } else if (result.kind === "matrix") {
    for (const { labels, times, values } of result.series)
      for (const [index, ms] of times.entries()) visit(labels, values[index]!, ms - stepMs);
  }
}
