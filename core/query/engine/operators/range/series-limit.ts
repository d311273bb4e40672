/**
 * `max_query_series`. Where the answer will have a series for each that is found, the query ends at the first that is too many: over
 * lines with trace ids it would else fill its memory with a series for each line, and fail with other words.
 */
import { printLabels } from "../../../../lib/labels/labels.ts";
import { LimitExceeded } from "../../../../model/errors.ts";
import type { Labels } from "../../../../model/labels.ts";
import type { MetricPlan } from "../../plan/plan.ts";
import type { Leaf } from "../../plan/scans.ts";
import { groupLabels, isFolding } from "../vector/aggregate.ts";

export function tooManySeries(allowed: number): LimitExceeded {
  return new LimitExceeded(
    "max_query_series",
    `maximum of series (${allowed}) reached for a single query`,
  );
}

/** The leaves of a plan, which know of the limit where they can keep it. */
export function limitedLeaves({ root, leaves, seriesMax }: MetricPlan): readonly Leaf[] {
  const isGrouped = root.kind === "aggregate" && isFolding(root.op) && !root.grouping.without;
  const [node, grouping] = isGrouped ? [root.inner, root.grouping] : [root, undefined];
  if (seriesMax <= 0 || node.kind !== "leaf" || grouping?.names.length === 0) return leaves;
  return leaves.with(node.leaf, { ...leaves[node.leaf]!, answer: { seriesMax, grouping } });
}

/** To be told of each new series of a leaf. Throws LimitExceeded. */
export function seriesCounter({
  seriesMax,
  grouping,
}: NonNullable<Leaf["answer"]>): (key: string, labels: Labels) => void {
  const keys = new Set<string>();
  return (key, labels) => {
    keys.add(grouping === undefined ? key : printLabels(groupLabels(labels, grouping)));
    if (keys.size > seriesMax) throw tooManySeries(seriesMax);
  };
}
