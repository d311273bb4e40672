/**
 * Implements the metric operators that rank samples by value: `sort`, `sort_desc`, `topk` and
 * `bottomk`. NaN ranks last in both directions.
 */
import { compareLabels, printLabels } from "../../../../lib/labels/labels.ts";
import { Heap } from "../../../../lib/spill/heap.ts";
import type { AggregateNode } from "../../plan/nodes.ts";
import { sortCooperatively } from "../cooperative-sort.ts";
import { groupLabels } from "./aggregate.ts";
import {
  collectSeries,
  inBatches,
  Points,
  type Series,
  type SeriesBatches,
  type VectorContext,
} from "./series.ts";

/** The estimated heap size of a `Sample`. */
const SAMPLE_BYTES = 48;

interface Sample {
  readonly value: number;
  readonly series: Series;
}

type IsWorse = (a: number, b: number) => boolean;

const isSmaller: IsWorse = (a, b) => a < b || Number.isNaN(a);
const isLarger: IsWorse = (a, b) => a > b || Number.isNaN(a);

/** `sort` and `sort_desc` of an instant vector. Equal values are ordered by their labels. */
export async function* sortSeries(
  { op }: AggregateNode,
  input: SeriesBatches,
  { budget, pacer }: VectorContext,
): SeriesBatches {
  const isWorse = op === "sort" ? isLarger : isSmaller;
  const compare = (a: Series, b: Series) =>
    bestFirst(a.values[0]!, b.values[0]!, isWorse) || byLabels(a, b);
  const sorted = await sortCooperatively(await collectSeries(input, budget), compare, pacer);
  yield* inBatches(sorted, (series) => series, pacer);
}

/**
 * Implements `topk` and `bottomk`. It uses Loki's algorithm so that ties are broken the same way:
 * series are fed in label order into one binary heap per group and step, whose root is the worst
 * sample.
 */
export async function* topSeries(
  { op, parameter: k = 0, grouping }: AggregateNode,
  input: SeriesBatches,
  { budget, pacer }: VectorContext,
): SeriesBatches {
  const isWorse = op === "bottomk" ? isLarger : isSmaller;
  const worstFirst = (a: Sample, b: Sample) => isWorse(a.value, b.value);
  const isUngrouped = !grouping.without && grouping.names.length === 0;
  const groups = new Map<string, Map<number, Heap<Sample>>>();
  const createHeapsByStep = () => new Map<number, Heap<Sample>>();
  const createHeap = () => new Heap(worstFirst);
  const add = (series: Series) => {
    const { labels, steps, values } = series;
    const key = isUngrouped ? "" : printLabels(groupLabels(labels, grouping));
    const heaps = groups.getOrInsertComputed(key, createHeapsByStep);
    for (let index = 0; index < steps.length; index++) {
      const value = values[index]!;
      const heap = heaps.getOrInsertComputed(steps[index]!, createHeap);
      const { items } = heap;
      // A full heap takes a sample only in exchange for a worse one.
      if (items.length < k) budget.reserve(SAMPLE_BYTES);
      else if (isWorse(items[0]!.value, value)) heap.pop();
      else continue;
      heap.push({ value, series });
    }
  };
  const all = await sortCooperatively(await collectSeries(input, budget), byLabels, pacer);
  // The batching serves only to yield to the event loop.
  for await (const batch of inBatches(all, (series) => series, pacer)) batch.forEach(add);
  for (const heaps of groups.values()) {
    const winners = new Map<Series, Points>();
    for (const [step, { items }] of [...heaps].sort(([a], [b]) => a - b)) {
      const ranked = items.toSorted((a, b) => bestFirst(a.value, b.value, isWorse));
      for (const { value, series } of ranked) {
        if (!winners.has(series)) winners.set(series, new Points());
        winners.get(series)!.add(step, value);
      }
      const pause = pacer.step();
      if (pause !== undefined) await pause;
    }
    yield* inBatches(winners, ([{ labels, key }, points]) => points.take(labels, key), pacer);
  }
}

function byLabels(a: Series, b: Series): number {
  return compareLabels(a.labels, b.labels);
}

function bestFirst(a: number, b: number, isWorse: IsWorse): number {
  return Number(isWorse(a, b)) - Number(isWorse(b, a));
}
