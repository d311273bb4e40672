/** `sort` and `sort_desc` of an instant vector. NaN goes last in both; equal values go by their labels. */

import type { Pacer } from "../../../concurrency/pacer.ts";
import { compareLabels } from "../../../labels/labels.ts";
import type { Budget } from "../../runtime/budget.ts";
import { sortInTurns } from "../sort-in-turns.ts";
import { allSeries, batchesOf, type Series, type SeriesBatches } from "./series.ts";

export async function* sortSeries(
  direction: "ascending" | "descending",
  inner: SeriesBatches,
  { budget, pacer }: { budget: Budget; pacer: Pacer },
): AsyncGenerator<readonly Series[]> {
  const sign = direction === "ascending" ? 1 : -1;
  const compare = (a: Series, b: Series) =>
    order(a.values[0]!, b.values[0]!, sign) || compareLabels(a.labels, b.labels);
  yield* batchesOf(await sortInTurns(await allSeries(inner, budget), compare, pacer), pacer);
}

function order(a: number, b: number, sign: number): number {
  if (Number.isNaN(a) || Number.isNaN(b)) return Number(Number.isNaN(a)) - Number(Number.isNaN(b));
  return a === b ? 0 : a < b ? -sign : sign;
}
