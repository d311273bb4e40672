/** Metric queries: samples of all blocks into range aggregations, and those through the tree of the plan. */

import { Pacer } from "../concurrency/pacer.ts";
import { Bug } from "../model/errors.ts";
import type { QueryResult } from "../model/result.ts";
import { collect } from "./collect.ts";
import { LeafRun } from "./operators/range/leaf.ts";
import { limitedLeaves } from "./operators/range/series-limit.ts";
import { constantSeries, evaluateNode, type LeafSeries } from "./operators/vector/evaluate-node.ts";
import { matrixOf, type ResultParts, vectorOf } from "./operators/vector/result.ts";
import type { MetricPlan } from "./plan/plan.ts";
import { stepTimeMs } from "./plan/steps.ts";
import type { Budget } from "./runtime/budget.ts";
import type { QueryContext } from "./runtime/context.ts";

export async function runMetrics(
  plan: MetricPlan,
  context: QueryContext,
  budget: Budget,
): Promise<QueryResult> {
  const { root, steps, instant } = plan;
  const pacer = new Pacer(context.clock, context.signal);
  if (root.kind === "constant") {
    if (instant) return { kind: "scalar", timeMs: stepTimeMs(steps, 0), value: root.value };
    return matrixOf(plan, constantSeries(root.value, steps.count), { budget, context, pacer });
  }
  const planned = context.partialSeries ? plan.leaves : limitedLeaves(plan);
  const leaves = planned.map((leaf) => new LeafRun(leaf, steps, (bytes) => budget.hold(bytes)));
  for (const scan of plan.scans) {
    if (context.gather === undefined) {
      await collect(scan, leaves, { context, pacer });
      continue;
    }
    for await (const collected of context.gather(
      { scan, leaves: planned, steps },
      context,
      leaves,
    )) {
      for (const [leaf, part] of collected) await leaves[leaf]!.join(part, pacer);
      await pacer.step();
    }
  }
  return await fromLeaves(plan, leaves, { context, budget, pacer });
}

/** The rest of a query, when the series of its leaves are known. */
export async function fromLeaves(
  plan: MetricPlan,
  leaves: readonly LeafSeries[],
  parts: ResultParts,
): Promise<QueryResult> {
  const { root, steps, instant } = plan;
  if (root.kind === "constant") throw new Bug("a number has no leaves");
  const { budget, pacer } = parts;
  const series = evaluateNode(root, { leaves, stepCount: steps.count, instant, budget, pacer });
  return instant ? vectorOf(plan, series, parts) : matrixOf(plan, series, parts);
}
