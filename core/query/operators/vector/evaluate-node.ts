/** Runs the tree of a metric plan: each node's series from those of the nodes below it. */

import type { Pacer } from "../../../concurrency/pacer.ts";
import { byName, printLabels } from "../../../labels/labels.ts";
import type { AggregateNode, MatchNode, SetNode, VectorNode } from "../../plan/nodes.ts";
import type { Budget } from "../../runtime/budget.ts";
import type { LeafRun } from "../range/leaf.ts";
import { absentSeries } from "./absent.ts";
import { replaceLabels } from "./label-replace.ts";
import { failingTogether } from "./legs.ts";
import { matchSeries } from "./matching.ts";
import { Points, type Series, type SeriesBatches } from "./series.ts";
import { combineSets } from "./sets.ts";
import { sortSeries } from "./sort.ts";
import { topSeries } from "./topk.ts";
import { aggregate } from "./vector.ts";
import { withScalar } from "./with-scalar.ts";

/** The series of a range aggregation: of samples that were collected here, or known from elsewhere. */
export type LeafSeries = Pick<LeafRun, "series">;

export interface Evaluation {
  readonly leaves: readonly LeafSeries[];
  readonly stepCount: number;
  readonly instant: boolean;
  readonly budget: Budget;
  readonly pacer: Pacer;
}

export function evaluateNode(node: VectorNode, evaluation: Evaluation): SeriesBatches {
  const { stepCount } = evaluation;
  const inner = (below: VectorNode) => evaluateNode(below, evaluation);
  const legs = ({ left, right }: MatchNode | SetNode) =>
    failingTogether({ left: inner(left), right: inner(right) });
  switch (node.kind) {
    case "leaf":
      return evaluation.leaves[node.leaf]!.series(evaluation.pacer);
    case "absent":
      return absentSeries(
        node.labels,
        evaluation.leaves[node.leaf]!.series(evaluation.pacer),
        stepCount,
      );
    case "aggregate":
      return aggregateNode(node, inner(node.inner), evaluation);
    case "scalar":
      return withScalar(node, inner(node.inner));
    case "match":
      return matchSeries(node, legs(node), evaluation);
    case "set":
      return combineSets(node, legs(node), evaluation);
    case "label-replace":
      return replaceLabels(node, inner(node.inner), evaluation);
    case "vector":
      return constantSeries(node.value, stepCount);
    case "variants":
      return variantSeries(node.variants.map(inner));
  }
}

function aggregateNode(
  { op, parameter = 0, grouping }: AggregateNode,
  inner: SeriesBatches,
  evaluation: Evaluation,
): SeriesBatches {
  switch (op) {
    case "topk":
    case "approx_topk":
      return topSeries({ size: parameter, best: "largest", grouping }, inner, evaluation);
    case "bottomk":
      return topSeries({ size: parameter, best: "smallest", grouping }, inner, evaluation);
    case "sort":
    case "sort_desc":
      // The series of a range answer are put in the order of their labels, so sorting has no effect.
      if (!evaluation.instant) return inner;
      return sortSeries(op === "sort" ? "ascending" : "descending", inner, evaluation);
    default:
      return aggregate(op, grouping, inner, evaluation);
  }
}

/** `vector(s)`: s at every step, without labels. */
export async function* constantSeries(
  value: number,
  stepCount: number,
): AsyncGenerator<readonly Series[]> {
  const points = new Points();
  for (let step = 0; step < stepCount; step++) points.add(step, value);
  yield [points.take([])];
}

async function* variantSeries(
  variants: readonly SeriesBatches[],
): AsyncGenerator<readonly Series[]> {
  for (const [index, variant] of variants.entries()) {
    for await (const batch of variant) {
      yield batch.map((series) => {
        const others = series.labels.filter(([name]) => name !== VARIANT);
        const labels = [...others, [VARIANT, `${index}`] as const].sort(byName);
        return { ...series, labels, key: printLabels(labels) };
      });
    }
  }
}

const VARIANT = "__variant__";
