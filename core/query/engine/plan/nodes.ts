/**
 * Converts a parsed metric query to the tree of operators that the engine evaluates. A leaf node
 * refers to a range aggregation by its index in the plan. `sum(rate({a="b"}[1m])) > 5` becomes:
 *
 *     scalar (> 5)
 *       aggregate (sum)
 *         leaf 0 (rate)
 */
import { createLabels } from "../../../lib/labels/labels.ts";
import { pushGrouping } from "../../../logql/stages/sample-extractor.ts";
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

function buildAggregateNode(expr: VectorAggregation, leaves: LeafSet): VectorNode {
  const { op, parameter, grouping = ONE_GROUP } = expr;
  return {
    kind: "aggregate",
    op,
    ...(parameter === undefined ? {} : { parameter }),
    grouping,
    // Push the grouping down into the range aggregation where possible, so that it tracks fewer
    // labels.
    inner:
      pushDownMinMax(expr, leaves) ??
      pushDownExistence(expr, leaves) ??
      buildVectorNode(pushGrouping(expr) ?? expr.inner, leaves),
  };
}

/**
 * Pushes the grouping of `max(max_over_time(...))`, or its `min` equivalent, down into the leaf.
 * Unlike an explicit `by` on the range aggregation, this does not change what parsers extract or
 * which lines fail. Returns undefined for other expressions.
 */
function pushDownMinMax(expr: VectorAggregation, leaves: LeafSet): VectorNode | undefined {
  const { op, inner, grouping = ONE_GROUP } = expr;
  if ((op !== "min" && op !== "max") || inner.kind !== "range") return undefined;
  if (inner.op !== `${op}_over_time` || inner.grouping || grouping.without) return undefined;
  // The unwrapped label is not part of the inner result, so it must not split the groups.
  const names = grouping.names.filter((name) => name !== inner.range.unwrap?.name);
  return { kind: "leaf", leaf: leaves.add(inner, { without: false, names }) };
}

/**
 * In `count(count by (a) (count_over_time(...)))`, only the existence of each inner group matters,
 * so the leaf needs no other labels. Like `pushDownMinMax`, this does not affect the parsers. Returns
 * the inner aggregation, or undefined for other expressions.
 */
function pushDownExistence(
  { op, inner }: VectorAggregation,
  leaves: LeafSet,
): VectorNode | undefined {
  if (op !== "count" || inner.kind !== "vector-aggregation" || inner.op !== "count")
    return undefined;
  const { inner: range, grouping = ONE_GROUP } = inner;
  if (range.kind !== "range" || range.op === "absent_over_time") return undefined;
  if (range.range.unwrap || range.grouping || grouping.without) return undefined;
  const leaf = leaves.add(range, grouping);
  return { kind: "aggregate", op, grouping, inner: { kind: "leaf", leaf } };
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
