/**
 * Recognizes queries such as `topk(10, sum by (user) (count_over_time(…)))`, which need only the
 * most frequent values of one label, or with `count` in place of `topk`, only their number.
 * The label and the limit, together called a ranking, are added
 * to the plan. The scan can then count the values without creating a series for each (see
 * ../operators/columns/top-values.ts).
 */

import type { Grouping } from "../../../logql/syntax/ast.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { labelUsage } from "./label-usage.ts";
import { GROUPING_OPS, type Node } from "./nodes.ts";
import type { MetricConsumer, MetricScan, Ranking } from "./physical.ts";
import { ONE_GROUP } from "./scans.ts";

/**
 * Gives the scan's pipeline a ranking, if the query has one. This is valid only where the final
 * result is computed, since a value that is rare in one part of the data may be frequent overall.
 */
export function withRanking(scan: MetricScan, root: Node): MetricScan {
  const ranking = findRanking(root, scan);
  if (ranking === undefined || !FAST_PATHS.topValues.isEnabled) return scan;
  const consumer = scan.consumers[0]!;
  // The stages need not run once per value of the label, unless they read its exact value.
  const { verbatim } = labelUsage(consumer.aggregation.range.log.stages, ONE_GROUP);
  const usage = { ...consumer.usage, verbatim };
  return { ...scan, consumers: [{ ...consumer, usage, ranking }] };
}

/** Undoes `withRanking`, for a reader that needs a series for each sample. */
export function withoutRanking(ranked: MetricConsumer): MetricConsumer {
  const { ranking, ...consumer } = ranked;
  if (ranking === undefined) return ranked;
  const { verbatim } = labelUsage(consumer.aggregation.range.log.stages, consumer.output);
  return { ...consumer, usage: { ...consumer.usage, verbatim } };
}

/** Corrects a count of values by those that the scan has made no series for. */
export function addToCount(node: Node, omitted: number): Node {
  if (omitted === 0 || !("inner" in node)) return node;
  if (
    node.kind === "aggregate" &&
    node.inner.kind === "aggregate" &&
    node.inner.inner.kind === "leaf"
  )
    return { kind: "scalar", op: "+", bool: false, scalar: omitted, side: "right", inner: node };
  return { ...node, inner: addToCount(node.inner, omitted) as typeof node.inner };
}

/**
 * Matches `topk(k, sum by (label) (count_over_time(…)))` and `count(sum by (label) (…))` at a single
 * step, also with `rate` and below operators that have one input. Such a query has one scan and one
 * leaf.
 */
function findRanking(node: Node, scan: MetricScan): Ranking | undefined {
  if (scan.steps.count !== 1 || !("inner" in node)) return undefined;
  const sum = node.inner;
  if (node.kind !== "aggregate" || sum.kind !== "aggregate" || sum.inner.kind !== "leaf")
    return findRanking(sum, scan);
  const { op, grouping, parameter = 0 } = node;
  const isTop = (op === "topk" || op === "approx_topk") && parameter >= 1 && sum.op === "sum";
  const isDistinct = op === "count" && GROUPING_OPS.has(sum.op);
  if (grouping.without || grouping.names.length > 0 || !(isTop || isDistinct)) return undefined;
  const limit = isTop ? parameter : "count";
  const { aggregation, output } = scan.consumers[0]!;
  const isCount = aggregation.op === "count_over_time" || aggregation.op === "rate";
  if (!isCount || aggregation.range.unwrap !== undefined) return undefined;
  const label = getOnlyName(sum.grouping);
  // Reserved labels such as `__error__` do not come from columns.
  if (label === undefined || label.startsWith("__")) return undefined;
  return label === getOnlyName(output) ? { label, limit } : undefined;
}

function getOnlyName(grouping: Grouping | undefined): string | undefined {
  return grouping?.without === false && grouping.names.length === 1 ? grouping.names[0] : undefined;
}
