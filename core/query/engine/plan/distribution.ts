/**
 * How each operator splits its input by time and by stream. The tables are total: a new operator
 * does not compile until it is declared here.
 */
import type { LogExpr, RangeOp } from "../../../logql/syntax/ast.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import type { Node } from "./nodes.ts";
import type { Plan } from "./plan.ts";

export type Dimension = "time" | "stream";

/** Whether the results over disjoint partitions, put together, are the result over the whole. */
type Split = Readonly<Record<Dimension, boolean>>;

const PER_ROW: Split = { time: true, stream: true };
const PER_STEP: Split = { time: true, stream: false };
const GLOBAL: Split = { time: false, stream: false };

const STAGES: Readonly<Record<Stage["kind"], Split>> = {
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

export type Combine = (a: number, b: number) => number;

export const ADD: Combine = (a, b) => a + b;

/**
 * Every range aggregation splits both ways as partial state (`Accumulator.join`), which threads and
 * ingesters return. Shards behind a frontend return finished values, and only some of those combine.
 */
const RANGE_AGGREGATIONS: Readonly<Record<RangeOp, Combine | "partial state">> = {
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

/** Vector operators need all series of a step, so a split by stream always ends at the leaves. */
const NODES: Readonly<Record<Node["kind"], Split>> = {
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

/** Whether a frontend can merge the finished results of time splits, or of shards. */
export function planSplits(plan: Plan, by: Dimension): boolean {
  if (plan.kind === "log") return plan.log.stages.every(({ kind }) => STAGES[kind][by]);
  if (by === "time") return nodeSplits(plan.root, by);
  return plan.leaves.length > 0 && plan.leaves.every(({ op }) => shardCombiner(op) !== undefined);
}

function nodeSplits(node: Node, by: Dimension): boolean {
  return NODES[node.kind][by] && inputs(node).every((input) => nodeSplits(input, by));
}

/** The leading stages that a thread or an ingester may run over its own part of the rows. */
export function partialPipeline(log: LogExpr): LogExpr {
  const end = log.stages.findIndex(({ kind }) => !STAGES[kind].time || !STAGES[kind].stream);
  return end < 0 ? log : { ...log, stages: log.stages.slice(0, end) };
}

/** Combines the finished values of two shards; undefined where that is not possible. */
export function shardCombiner(op: RangeOp): Combine | undefined {
  const combine = RANGE_AGGREGATIONS[op];
  return combine === "partial state" ? undefined : combine;
}

function inputs(node: Node): readonly Node[] {
  if ("inner" in node) return [node.inner];
  if ("left" in node) return [node.left, node.right];
  return "variants" in node ? node.variants : [];
}
