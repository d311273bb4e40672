/**
 * Evaluates the operators of a metric query, such as `sum` and `/`, once the scan has computed the
 * range aggregations below them. It walks the plan's tree and calls each node's implementation.
 */
import { byName, printLabels } from "../../../../lib/labels/labels.ts";
import type { Labels } from "../../../../model/labels.ts";
import type { AggregateNode, Node } from "../../plan/nodes.ts";
import type { LeafRun } from "../range/leaf.ts";
import { aggregate } from "./aggregate.ts";
import { applyScalar, joinVectors } from "./binary.ts";
import { replaceLabels } from "./label-replace.ts";
import { mapSeries, Points, type SeriesBatches, type VectorContext } from "./series.ts";
import { sortSeries, topSeries } from "./topk-sort.ts";

export interface EvaluationContext extends VectorContext {
  /** The range aggregations, computed here or by other queriers. */
  readonly leaves: readonly Pick<LeafRun, "series">[];
  readonly instant: boolean;
}

/** Returns the series that a node produces. They are computed lazily, as the caller iterates. */
export function evaluateNode(node: Node, context: EvaluationContext): SeriesBatches {
  const evaluate = (input: Node) => evaluateNode(input, context);
  switch (node.kind) {
    case "leaf":
      return context.leaves[node.leaf]!.series(context.pacer);
    case "absent":
      return fillSteps(node.labels, 1, context, evaluate({ kind: "leaf", leaf: node.leaf }));
    case "vector":
    case "constant":
      return fillSteps([], node.value, context);
    case "aggregate":
      return evaluateAggregate(node, context);
    case "scalar":
      return applyScalar(node, evaluate(node.inner));
    case "match":
    case "set":
      return joinVectors(node, evaluate(node.left), evaluate(node.right), context);
    case "label-replace":
      return replaceLabels(node, evaluate(node.inner), context);
    case "variants":
      return labelVariants(node.variants.map(evaluate));
  }
}

function evaluateAggregate(node: AggregateNode, context: EvaluationContext): SeriesBatches {
  const { op, grouping, inner } = node;
  let input = evaluateNode(inner, context);
  if (op === "topk" || op === "approx_topk" || op === "bottomk")
    return topSeries(node, input, context);
  // The series of a range query are returned in label order, so sorting has no effect.
  if (op === "sort" || op === "sort_desc")
    return context.instant ? sortSeries(node, input, context) : input;
  // Operators such as `label_replace` can produce series with equal labels. Merge them so that they
  // count once.
  if (op.endsWith("count_distinct") && inner.kind !== "leaf")
    input = aggregate("max", undefined, input, context);
  return aggregate(op, grouping, input, context);
}

/** Yields one series that has `value` at every step where `except` has no sample. */
async function* fillSteps(
  labels: Labels,
  value: number,
  { stepCount }: VectorContext,
  except?: SeriesBatches,
): SeriesBatches {
  const excluded = new Uint8Array(stepCount);
  for await (const batch of except ?? [])
    for (const { steps } of batch) for (const step of steps) excluded[step] = 1;
  const points = new Points();
  for (let step = 0; step < stepCount; step++) if (excluded[step] === 0) points.add(step, value);
  if (points.count > 0) yield [points.take(labels)];
}

const VARIANT = "__variant__";

async function* labelVariants(variants: readonly SeriesBatches[]): SeriesBatches {
  for (const [index, variant] of variants.entries()) {
    yield* mapSeries(variant, (series) => {
      const others = series.labels.filter(([name]) => name !== VARIANT);
      const labels = [...others, [VARIANT, `${index}`] as const].sort(byName);
      return { ...series, labels, key: printLabels(labels) };
    });
  }
}
