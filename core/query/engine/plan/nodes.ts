/**
 * Converts a parsed metric query to the tree of operators that the engine evaluates. A leaf node
 * refers to a range aggregation by its index in the plan. `sum(rate({a="b"}[1m])) > 5` becomes:
 *
 *     scalar (> 5)
 *       aggregate (sum)
 *         leaf 0 (rate)
 */
import { createLabels } from "../../../lib/labels/labels.ts";
import { isAdditiveOp, pushGrouping } from "../../../logql/stages/sample-extractor.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import { calculate, isSetOp, type NumberOp, type SetOp } from "../../../logql/syntax/arithmetic.ts";
import type {
  BinaryExpr,
  Grouping,
  LabelReplaceExpr,
  MetricExpr,
  RangeAggregation,
  VectorAggregation,
  VectorMatching,
  VectorOp,
} from "../../../logql/syntax/ast.ts";
import { ParseError } from "../../../logql/syntax/errors.ts";
import { NO_REAL_MATCHER } from "../../../logql/syntax/validate.ts";
import { Bug } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { type LeafSet, ONE_GROUP } from "./scans.ts";

export type Node = VectorNode | ConstantNode;

/** A node that produces series. */
export type VectorNode =
  | { readonly kind: "leaf"; readonly leaf: number }
  /** `absent_over_time`: produces 1 at each step where the leaf has no samples. */
  | { readonly kind: "absent"; readonly leaf: number; readonly labels: Labels }
  | AggregateNode
  | ScalarNode
  | MatchNode
  | SetNode
  | LabelReplaceNode
  | { readonly kind: "vector"; readonly value: number }
  /** Labels each variant's series with its index as `__variant__`. */
  | { readonly kind: "variants"; readonly variants: readonly VectorNode[] };

/** A number, the same at every step. */
export interface ConstantNode {
  readonly kind: "constant";
  readonly value: number;
}

export interface AggregateNode {
  readonly kind: "aggregate";
  readonly op: VectorOp;
  readonly parameter?: number;
  readonly grouping: Grouping;
  readonly inner: VectorNode;
}

/** A binary operation between a vector and a scalar. `side` says which operand is the scalar. */
export interface ScalarNode {
  readonly kind: "scalar";
  readonly op: NumberOp;
  readonly bool: boolean;
  readonly scalar: number;
  readonly side: "left" | "right";
  readonly inner: VectorNode;
}

/** An arithmetic or comparison operation between the matching samples of two vectors. */
export interface MatchNode {
  readonly kind: "match";
  readonly op: NumberOp;
  readonly bool: boolean;
  readonly matching: VectorMatching;
  readonly left: VectorNode;
  readonly right: VectorNode;
}

/** `and`, `or` or `unless` between two vectors. */
export interface SetNode extends Pick<MatchNode, "matching" | "left" | "right"> {
  readonly kind: "set";
  readonly op: SetOp;
}

export interface LabelReplaceNode extends Omit<LabelReplaceExpr, "inner"> {
  readonly inner: VectorNode;
}

/** Builds the operator tree of an expression, and registers its range aggregations in `leaves`. */
export function buildNode(expr: MetricExpr, leaves: LeafSet): Node {
  switch (expr.kind) {
    case "range":
      return buildRangeNode(expr, leaves);
    case "vector-aggregation":
      return buildAggregateNode(expr, leaves);
    case "binary":
      return buildBinaryNode(expr, leaves);
    case "literal":
      return { kind: "constant", value: expr.value };
    case "vector":
      return { kind: "vector", value: expr.value };
    case "label-replace":
      return { ...expr, inner: buildVectorNode(expr.inner, leaves) };
    case "variants":
      return {
        kind: "variants",
        variants: expr.variants.map((variant) => buildVectorNode(variant, leaves)),
      };
  }
}

function buildRangeNode(expr: RangeAggregation, leaves: LeafSet): VectorNode {
  const leaf = leaves.add(expr);
  if (expr.op !== "absent_over_time") return { kind: "leaf", leaf };
  return { kind: "absent", leaf, labels: absentLabels(expr.range.log.matchers) };
}

/**
 * Returns the labels of an `absent_over_time` result: those with a single matcher, which must be
 * `=`. For example, `{a="1", b=~"2"}` gives `{a="1"}`.
 */
function absentLabels(matchers: readonly Matcher[]): Labels {
  const hasUniqueName = ({ name }: Matcher) =>
    matchers.filter((other) => other.name === name).length === 1;
  const fixed = matchers.filter((matcher) => matcher.op === "=" && hasUniqueName(matcher));
  return createLabels(fixed.map(({ name, value }) => [name, value]));
}

/**
 * What a parent needs of a vector. Series that agree on `names` may be merged, by `merge`. With
 * "any", only the existence of the merged series matters.
 */
interface Need {
  readonly names: readonly string[] | "all";
  readonly merge: "sum" | "min" | "max" | "any";
}

/** The aggregations that yield one series for each group that has any. */
export const GROUPING_OPS: ReadonlySet<VectorOp> = new Set([
  "sum",
  "min",
  "max",
  "count",
  "avg",
  "stddev",
  "stdvar",
]);

function buildAggregateNode(expr: VectorAggregation, leaves: LeafSet, need?: Need): VectorNode {
  const { op, parameter, grouping = ONE_GROUP } = expr;
  return {
    kind: "aggregate",
    op,
    ...(parameter === undefined ? {} : { parameter }),
    grouping,
    inner: buildNeededNode(
      pushGrouping(expr) ?? expr.inner,
      leaves,
      getInnerNeed(expr, need),
      GROUPING_OPS.has(op) && !grouping.without ? grouping.names : undefined,
    ),
  };
}

function getInnerNeed(
  { op, grouping = ONE_GROUP }: VectorAggregation,
  need?: Need,
): Need | undefined {
  const mergesAlike = need?.merge === op || (need?.merge === "any" && GROUPING_OPS.has(op));
  if (mergesAlike && !grouping.without) return { ...need, names: keepNeeded(grouping.names, need) };
  if (op === "count") return { names: "all", merge: "any" };
  const merges = op === "sum" || op === "min" || op === "max";
  return merges && !grouping.without ? { names: grouping.names, merge: op } : undefined;
}

function keepNeeded(names: readonly string[], need: Need): string[] {
  return names.filter((name) => need.names === "all" || need.names.includes(name));
}

/**
 * Passes a need down to the range aggregation, which then tracks fewer labels, as in
 * `count(count by (a) (…))`, `max(max_over_time(…))` and `sum(rate(…) * 60)`. Unlike a `by` on the
 * range aggregation, this does not change what parsers extract or which lines fail. Where no series
 * can be merged, the parent may still read only `visibleNames`.
 */
function buildNeededNode(
  expr: MetricExpr,
  leaves: LeafSet,
  need: Need | undefined,
  visibleNames?: readonly string[],
): VectorNode {
  if (expr.kind === "vector-aggregation") return buildAggregateNode(expr, leaves, need);
  // Sharing a leaf, as a total does with its parts, is cheaper than a second one with fewer labels.
  const output =
    expr.kind === "range" &&
    !leaves.has(expr) &&
    ((need && findOutput(expr, need)) ?? (visibleNames && hideOtherLabels(expr, visibleNames)));
  if (output) return { kind: "leaf", leaf: leaves.add(expr, output) };
  if (
    expr.kind === "binary" &&
    (need?.merge === "sum" || visibleNames) &&
    (expr.op === "*" || expr.op === "/")
  ) {
    const side = expr.op === "*" && expr.left.kind === "literal" ? "left" : "right";
    const [factor, vector] = side === "left" ? [expr.left, expr.right] : [expr.right, expr.left];
    if (factor.kind === "literal" && vector.kind === "range" && isRegular(factor.value)) {
      const inner = buildNeededNode(
        vector,
        leaves,
        need?.merge === "sum" ? need : undefined,
        visibleNames,
      );
      return { kind: "scalar", op: expr.op, bool: expr.bool, scalar: factor.value, side, inner };
    }
  }
  return buildVectorNode(expr, leaves);
}

/** Whether multiplying or dividing by the number commutes with a sum. */
function isRegular(factor: number): boolean {
  return factor !== 0 && Number.isFinite(factor);
}

/** Returns the labels that the samples must keep, unless they cannot be fewer. */
function findOutput({ op, grouping, range }: RangeAggregation, need: Need): Grouping | undefined {
  const canMerge = {
    sum: isAdditiveOp(op),
    min: op === "min_over_time",
    max: op === "max_over_time",
    any: op !== "absent_over_time" && op !== "rate_counter",
  };
  if (need.names === "all" || !canMerge[need.merge] || grouping?.without) return undefined;
  // The unwrapped label is not part of the inner result, so it must not split the groups.
  if (grouping === undefined)
    return { without: false, names: need.names.filter((name) => name !== range.unwrap?.name) };
  const names = keepNeeded(grouping.names, need);
  return names.length < grouping.names.length ? { without: false, names } : undefined;
}

/** Without a parser, or after `keep`, the series are few and their labels cheap. */
function hideOtherLabels(
  { op, grouping, range }: RangeAggregation,
  names: readonly string[],
): Grouping | undefined {
  const last = range.log.stages.findLast(({ kind }) => kind === "keep" || TRAITS[kind].isParser);
  if (
    grouping !== undefined ||
    op === "absent_over_time" ||
    op === "rate_counter" ||
    last === undefined ||
    last.kind === "keep"
  )
    return undefined;
  if (names.some((name) => name.startsWith("__")) || !FAST_PATHS.seriesDigests.take())
    return undefined;
  const visibleNames = [...new Set(names)].filter((name) => name !== range.unwrap?.name);
  return { without: true, names: range.unwrap ? [range.unwrap.name] : [], visibleNames };
}

function buildBinaryNode({ op, bool, matching, ...sides }: BinaryExpr, leaves: LeafSet): Node {
  const left = buildNode(sides.left, leaves);
  const right = buildNode(sides.right, leaves);
  if (isSetOp(op)) {
    if (left.kind === "constant" || right.kind === "constant") {
      throw new Bug(`a number beside ${op} got past the parser`);
    }
    return { kind: "set", op, matching: matching ?? ALL_LABELS, left, right };
  }
  if (left.kind === "constant") {
    if (right.kind === "constant") {
      return { kind: "constant", value: calculate(op, left.value, right.value) };
    }
    return { kind: "scalar", op, bool, scalar: left.value, side: "left", inner: right };
  }
  if (right.kind === "constant") {
    return { kind: "scalar", op, bool, scalar: right.value, side: "right", inner: left };
  }
  return { kind: "match", op, bool, matching: matching ?? ALL_LABELS, left, right };
}

/** Samples match when all their labels are equal. */
const ALL_LABELS: VectorMatching = { on: false, names: [], card: "one-to-one", include: [] };

/** Rejects a constant where a vector is required, with Loki's error. */
function buildVectorNode(expr: MetricExpr, leaves: LeafSet): VectorNode {
  const node = buildNode(expr, leaves);
  if (node.kind === "constant") throw new ParseError(NO_REAL_MATCHER);
  return node;
}
