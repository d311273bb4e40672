/**
 * Declares which query operators can run in parallel on partitions of their input, split by time or
 * by stream. The tables are exhaustive, so a new operator does not compile until it is listed here.
 */
import type { LogExpr, RangeOp } from "../../../logql/syntax/ast.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import type { Node } from "./nodes.ts";
import type { Plan } from "./plan.ts";

export type Dimension = "time" | "stream";

/**
 * For each dimension, whether concatenating the results of disjoint partitions gives the correct
 * overall result.
 */
type Splittability = Readonly<Record<Dimension, boolean>>;

const PER_ROW: Splittability = { time: true, stream: true };
const PER_STEP: Splittability = { time: true, stream: false };
const GLOBAL: Splittability = { time: false, stream: false };

const STAGE_SPLITTABILITY: Readonly<Record<Stage["kind"], Splittability>> = {
  "line-filter": PER_ROW,
  "label-filter": PER_ROW,
  json: PER_ROW,
  logfmt: PER_ROW,
  regexp: PER_ROW,
  pattern: PER_ROW,
  unpack: PER_ROW,
  "line-format": PER_ROW,
  "label-format": PER_ROW,
  decolorize: PER_ROW,
  drop: PER_ROW,
  keep: PER_ROW,
  distinct: GLOBAL,
  sort: GLOBAL,
  first: GLOBAL,
  last: GLOBAL,
};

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

/** Vector operators need all series of a step, so they can be split by time but not by stream. */
const NODE_SPLITTABILITY: Readonly<Record<Node["kind"], Splittability>> = {
  leaf: PER_STEP,
  absent: PER_STEP,
  aggregate: PER_STEP,
  scalar: PER_STEP,
  match: PER_STEP,
  set: PER_STEP,
  "label-replace": PER_STEP,
  vector: PER_STEP,
  variants: PER_STEP,
  constant: PER_STEP,
};

/**
 * Whether a frontend can split the plan along a dimension and merge the results. When splitting a
 * metric plan by stream, only its leaves (range aggregations) are sharded, so the operators above
 * them do not matter.
 */
export function canSplitPlan(plan: Plan, by: Dimension): boolean {
  if (plan.kind === "log")
    return plan.log.stages.every(({ kind }) => STAGE_SPLITTABILITY[kind][by]);
  if (by === "time") return canSplitNode(plan.root, by);
  return (
    plan.leaves.length > 0 && plan.leaves.every(({ op }) => getShardCombiner(op) !== undefined)
  );
}

function canSplitNode(node: Node, by: Dimension): boolean {
  return (
    NODE_SPLITTABILITY[node.kind][by] &&
    getChildNodes(node).every((input) => canSplitNode(input, by))
  );
}

/** The leading stages that a thread or an ingester may run over its own part of the rows. */
export function getDistributableStages(log: LogExpr): LogExpr {
  const end = log.stages.findIndex(
    ({ kind }) => !STAGE_SPLITTABILITY[kind].time || !STAGE_SPLITTABILITY[kind].stream,
  );
  return end < 0 ? log : { ...log, stages: log.stages.slice(0, end) };
}

/** Returns the function that combines two shards' final values, or undefined if there is none. */
export function getShardCombiner(op: RangeOp): Combine | undefined {
  const combine = SHARD_COMBINERS[op];
  return combine === "partial state" ? undefined : combine;
}

function getChildNodes(node: Node): readonly Node[] {
  if ("inner" in node) return [node.inner];
  if ("left" in node) return [node.left, node.right];
  return "variants" in node ? node.variants : [];
}
