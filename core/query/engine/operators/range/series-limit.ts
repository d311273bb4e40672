/**
 * Enforces `max_query_series` early, during the scan, for queries in which every scanned series or
 * group ends up in the result. Without this, a query over lines with unique trace IDs would build
 * one series per line and fail with a misleading memory error.
 */
import { printLabels } from "../../../../lib/labels/labels.ts";
import { LimitExceeded } from "../../../../model/errors.ts";
import type { Labels } from "../../../../model/labels.ts";
import type { MetricPlan } from "../../plan/plan.ts";
import type { Leaf } from "../../plan/scans.ts";
import { groupLabels, isReducingOp } from "../vector/aggregate.ts";

export function createSeriesLimitError(allowed: number): LimitExceeded {
  return new LimitExceeded(
    "max_query_series",
    `maximum of series (${allowed}) reached for a single query`,
  );
}

/**
 * Returns the plan's leaves (range aggregations). If the query is one leaf, or an aggregation such
 * as `sum by (x)` directly over one, that leaf gets an `answer` field: the series limit, and the
 * grouping that maps its series to those of the result.
 */
export function attachSeriesLimit({ root, leaves, seriesMax }: MetricPlan): readonly Leaf[] {
  const isGrouped = root.kind === "aggregate" && isReducingOp(root.op) && !root.grouping.without;
  const node = isGrouped ? root.inner : root;
  const grouping = isGrouped ? root.grouping : undefined;
  // Grouping by no labels gives a single series, which cannot exceed the limit.
  if (seriesMax <= 0 || node.kind !== "leaf" || grouping?.names.length === 0) return leaves;
  return leaves.with(node.leaf, { ...leaves[node.leaf]!, answer: { seriesMax, grouping } });
}

/** Returns a callback for each new series of a leaf. It throws LimitExceeded past the limit. */
export function createSeriesCounter({
  seriesMax,
  grouping,
}: NonNullable<Leaf["answer"]>): (key: string, labels: Labels) => void {
  const keys = new Set<string>();
  return (key, labels) => {
    keys.add(grouping === undefined ? key : printLabels(groupLabels(labels, grouping)));
    if (keys.size > seriesMax) throw createSeriesLimitError(seriesMax);
  };
}
