/** Which accumulator each range aggregation has. */
import type { Leaf } from "../../plan/scans.ts";
import type { Accumulator, Hold } from "./accumulator.ts";
import {
  deviationFold,
  type Fold,
  firstFold,
  lastFold,
  maxFold,
  meanFold,
  minFold,
  sumFold,
  varianceFold,
} from "./fold.ts";
import { FoldColumn } from "./fold-column.ts";
import { QuantileColumn } from "./quantile.ts";
import { CounterColumn } from "./rate-counter.ts";

/** Makes one for each series. */
export function accumulatorsOf({ op, parameter, range }: Leaf, hold: Hold): () => Accumulator {
  const folding = (fold: Fold) => () => new FoldColumn(fold, hold);
  switch (op) {
    case "rate":
    case "bytes_rate":
    case "count_over_time":
    case "bytes_over_time":
    case "sum_over_time":
    case "absent_over_time":
      return folding(sumFold);
    case "avg_over_time":
      return folding(meanFold);
    case "min_over_time":
      return folding(minFold);
    case "max_over_time":
      return folding(maxFold);
    case "stdvar_over_time":
      return folding(varianceFold);
    case "stddev_over_time":
      return folding(deviationFold);
    case "first_over_time":
      return folding(firstFold);
    case "last_over_time":
      return folding(lastFold);
    case "quantile_over_time":
      return () => new QuantileColumn(parameter ?? 0, hold);
    case "rate_counter":
      return () => new CounterColumn(secondsOf(range), hold);
  }
}

export function secondsOf(nanoseconds: bigint): number {
  return Number(nanoseconds) / 1e9;
}
