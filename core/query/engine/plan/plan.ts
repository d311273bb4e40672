/**
 * Builds the logical plan of a query: its scans, pipelines and operators. A plan is plain data that
 * tests and `explain` can inspect. physical.ts refines its scans, and ../execute.ts runs it.
 */

import { printPromDuration } from "../../../lib/go/duration.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import type { Expr, LogExpr, MetricExpr } from "../../../logql/syntax/ast.ts";
import { collectRanges, longestRange, walk } from "../../../logql/syntax/visit.ts";
import { BadRequest, LimitExceeded } from "../../../model/errors.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { msToNs } from "../../../model/time.ts";
import type { Direction } from "../../../ports/query-service.ts";
import { buildNode, type Node } from "./nodes.ts";
import { checkParams, type QueryParams } from "./params.ts";
import { type Leaf, LeafSet, type Scan } from "./scans.ts";
import { computeSteps, type Steps } from "./steps.ts";
import { scanMatchers } from "./stream-matchers.ts";
import { stepsCrossSplits } from "./time-splits.ts";

export type Plan = LogPlan | MetricPlan;

export interface LogPlan {
  readonly kind: "log";
  /** The selector, narrowed by the pipeline's filters on stream labels. */
  readonly matchers: readonly Matcher[];
  /** Unix nanoseconds, `through` exclusive. */
  readonly from: bigint;
  readonly through: bigint;
  readonly log: LogExpr;
  readonly direction: Direction;
  readonly limit: number;
  /** The minimum time between returned entries, in nanoseconds; 0 returns every entry. */
  readonly interval: bigint;
  /** The length of a time split. `interval` sampling restarts in each. */
  readonly splitMs: number;
}

export interface MetricPlan {
  readonly kind: "metric";
  readonly steps: Steps;
  readonly instant: boolean;
  readonly scans: readonly Scan[];
  /** The range aggregations, which `root` and `scans` refer to by index. */
  readonly leaves: readonly Leaf[];
  readonly root: Node;
  /** Result series are ordered by labels, by printed labels, or as evaluated. */
  readonly order: "labels" | "text" | "evaluation";
  /** The maximum number of result series; 0 is no limit. */
  readonly seriesMax: number;
}

/**
 * Plans a log or metric query. Throws BadRequest or LimitExceeded, with Loki's messages, for errors
 * that can be detected without reading data.
 */
export function makePlan(expr: Expr, params: QueryParams): Plan {
  checkParams(params);
  return expr.kind === "log" ? logPlan(expr, params) : metricPlan(expr, params);
}

export function logPlan(log: LogExpr, params: QueryParams): LogPlan {
  if (params.instant) {
    throw new BadRequest(
      "log queries are not supported as an instant query type, please change your query to a range query type",
    );
  }
  return {
    kind: "log",
    matchers: scanMatchers([log]),
    from: params.start,
    through: params.end,
    log,
    direction: params.direction,
    limit: params.limit,
    interval: params.interval,
    splitMs: params.limits.splitQueriesByIntervalMs,
  };
}

function metricPlan(expr: MetricExpr, params: QueryParams): MetricPlan {
  checkMetric(expr, params);
  const steps = computeSteps(params);
  const leaves = new LeafSet(steps);
  const root = buildNode(expr, leaves);
  return {
    kind: "metric",
    steps,
    instant: params.instant,
    scans: leaves.scans(),
    leaves: leaves.leaves,
    root,
    order: chooseSeriesOrder(expr, { ...params, steps }),
    seriesMax: params.limits.maxQuerySeries,
  };
}

/** Rejects disabled variants, global stages and ranges over `max_query_range`. */
function checkMetric(expr: MetricExpr, { limits }: QueryParams): void {
  if (expr.kind === "variants" && !limits.enableMultiVariantQueries) {
    throw new BadRequest("multi variant queries are disabled for this instance");
  }
  const allowed = msToNs(limits.maxQueryRangeMs);
  for (const { log, range } of collectRanges(expr)) {
    const globalStage = log.stages.find(isExtensionStage);
    if (globalStage !== undefined) {
      throw new BadRequest(
        `${globalStage.kind} is for log queries and cannot be used in a range aggregation`,
      );
    }
    if (allowed > 0n && range > allowed) {
      throw new LimitExceeded(
        "max_query_range",
        `[interval] value exceeds limit: [${printPromDuration(range)}] > [${printPromDuration(allowed)}]`,
      );
    }
  }
}

/**
 * Chooses the order in which Loki would return the series. The default is by labels. An instant
 * query with a sort keeps its sorted order, and a query that spans several time splits is ordered
 * by printed labels.
 */
function chooseSeriesOrder(
  expr: MetricExpr,
  { instant, steps, limits }: QueryParams & { steps: Steps },
): MetricPlan["order"] {
  if (instant) return [...walk(expr)].some(isSort) ? "evaluation" : "labels";
  const longest = longestRange(expr);
  return stepsCrossSplits(steps, limits.splitQueriesByIntervalMs, longest) ? "text" : "labels";
}

function isSort(part: Expr): boolean {
  return part.kind === "vector-aggregation" && (part.op === "sort" || part.op === "sort_desc");
}
