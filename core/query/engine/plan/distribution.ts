/**
 * Decides which query operators can run in parallel on partitions of their input, split by time or
 * by stream.
 */
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import type { LogExpr, RangeOp } from "../../../logql/syntax/ast.ts";
import type { Plan } from "./plan.ts";

export type Dimension = "time" | "stream";

/** Combines the values that two shards computed for the same series and step. */
export type Combine = (a: number, b: number) => number;

export const ADD: Combine = (a, b) => a + b;

/**
 * How to combine the values that two shards return for a range aggregation. "partial state" means
 * that final values cannot be combined, so a frontend cannot shard the aggregation. Threads and
 * ingesters can split any aggregation, because they return their accumulators' state instead of
 * final values.
 */
const SHARD_COMBINERS: Readonly<Record<RangeOp, Combine | "partial state">> = {
  rate: ADD,
  bytes_rate: ADD,
  count_over_time: ADD,
  bytes_over_time: ADD,
  sum_over_time: ADD,
  // NaN is the result only when there is no other value.
  max_over_time: (a, b) => (b > a || Number.isNaN(a) ? b : a),
  min_over_time: (a, b) => (b < a || Number.isNaN(a) ? b : a),
  avg_over_time: "partial state",
  stdvar_over_time: "partial state",
  stddev_over_time: "partial state",
  quantile_over_time: "partial state",
  first_over_time: "partial state",
  last_over_time: "partial state",
  rate_counter: "partial state",
  absent_over_time: "partial state",
};

/**
 * Whether a frontend can split the plan along a dimension and merge the results. When splitting a
 * metric plan by stream, only its leaves (range aggregations) are sharded, so the operators above
 * them do not matter.
 */
export function canSplitPlan(plan: Plan, by: Dimension): boolean {
  // Loki's stages work on single rows, while the extensions work on the whole result.
  if (plan.kind === "log") return !plan.log.stages.some(isExtensionStage);
  // Vector operators need all series of a step, so they can be split by time but not by stream.
  if (by === "time") return true;
  return (
    plan.leaves.length > 0 && plan.leaves.every(({ op }) => getShardCombiner(op) !== undefined)
  );
}

/** The leading stages that a thread or an ingester may run over its own part of the rows. */
export function getDistributableStages(log: LogExpr): LogExpr {
  const end = log.stages.findIndex(isExtensionStage);
  return end < 0 ? log : { ...log, stages: log.stages.slice(0, end) };
}

/** Returns the function that combines two shards' final values, or undefined if there is none. */
export function getShardCombiner(op: RangeOp): Combine | undefined {
  const combine = SHARD_COMBINERS[op];
  return combine === "partial state" ? undefined : combine;
}
