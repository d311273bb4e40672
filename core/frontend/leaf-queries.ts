/**
 * The range aggregations of a metric query as queries of their own, where what several parts of the streams give can be
 * put together again: numbers that add up, the largest, the smallest.
 */

import type { Pacer } from "../concurrency/pacer.ts";
import { printLabels } from "../labels/labels.ts";
import type { RangeAggregation } from "../logql/syntax/ast.ts";
import { printExpr } from "../logql/syntax/print.ts";
import { assert } from "../model/errors.ts";
import type { Labels } from "../model/labels.ts";
import type { QueryResult } from "../model/result.ts";
import { sortInTurns } from "../query/operators/sort-in-turns.ts";
import type { LeafSeries } from "../query/operators/vector/evaluate-node.ts";
import { inBatches, Points } from "../query/operators/vector/series.ts";
import type { Combine } from "../query/plan/distribution.ts";
import { ADD, shardCombiner } from "../query/plan/distribution.ts";
import type { MetricPlan } from "../query/plan/plan.ts";
import { stepTimeMs } from "../query/plan/steps.ts";

export interface LeafQuery {
  readonly query: string;
  /** The value of a series that several shards have: stages may make streams of two shards the same. */
  readonly join: Combine;
}

/** One a leaf, in their order; undefined when there is one that only knows its value with all lines at hand. */
export function leafQueries({ leaves, scans }: MetricPlan): readonly LeafQuery[] | undefined {
  const reads = scans.flatMap((scan) => scan.reads);
  const queries = leaves.flatMap(({ op, range, offset }, index) => {
    const { aggregation } = reads.find((read) => read.leaves.includes(index))!;
    const join = shardCombiner(op);
    if (join === undefined) return [];
    const leaf = { ...aggregation, op, range: { ...aggregation.range, range, offset } };
    return [{ query: printExpr(join === ADD ? summed(leaf) : leaf), join }];
  });
  return leaves.length > 0 && queries.length === leaves.length ? queries : undefined;
}

/** A plan has the grouping of a sum in the aggregation below it, where LogQL does not let it stand. */
function summed({ grouping, ...inner }: RangeAggregation) {
  if (grouping === undefined) return inner;
  return { kind: "vector-aggregation", op: "sum", grouping, inner } as const;
}

/** What the shards gave for a leaf, as the series that it has. */
export async function leafSeries(
  { steps }: MetricPlan,
  { join }: LeafQuery,
  results: readonly QueryResult[],
  pacer: Pacer,
): Promise<LeafSeries> {
  const stepOf = new Map(
    Array.from({ length: steps.count }, (_, step) => [stepTimeMs(steps, step), step]),
  );
  const all = new Map<string, Joined>();
  const take = (labels: Labels, times: readonly number[], values: readonly number[]) => {
    const key = printLabels(labels);
    let series = all.get(key);
    if (series === undefined) all.set(key, (series = { labels, values: new Map() }));
    for (const [index, timeMs] of times.entries()) {
      const step = stepOf.get(timeMs);
      assert(step !== undefined, `a querier has a value of ${timeMs} ms, for which nobody asked`);
      const known = series.values.get(step);
      series.values.set(step, known === undefined ? values[index]! : join(known, values[index]!));
    }
    return pacer.step();
  };
  for (const result of results) {
    if (result.kind === "vector") {
      for (const { labels, timeMs, value } of result.samples) await take(labels, [timeMs], [value]);
    } else if (result.kind === "matrix") {
      for (const { labels, times, values } of result.series) await take(labels, times, values);
    }
  }
  return { series: () => inOrder(all, pacer) };
}

interface Joined {
  readonly labels: Labels;
  /** By step. */
  readonly values: Map<number, number>;
}

async function* inOrder(all: ReadonlyMap<string, Joined>, pacer: Pacer) {
  const points = new Points();
  const seriesOf = ([key, { labels, values }]: [string, Joined]) => {
    for (const step of Uint32Array.from(values.keys()).sort()) points.add(step, values.get(step)!);
    return points.take(labels, key);
  };
  yield* inBatches(
    await sortInTurns([...all], ([a], [b]) => (a < b ? -1 : 1), pacer),
    seriesOf,
    pacer,
  );
}
