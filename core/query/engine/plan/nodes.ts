/** The operator tree of a metric plan. Its leaves are range aggregations and constants. */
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
  /** 1 at each step at which the leaf has no samples at all. */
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

/** A vector and a number; `side` is where the number stands. */
export interface ScalarNode {
  readonly kind: "scalar";
  readonly op: NumberOp;
  readonly bool: boolean;
  readonly scalar: number;
  readonly side: "left" | "right";
  readonly inner: VectorNode;
}

/** Two vectors, sample by sample. */
export interface MatchNode {
  readonly kind: "match";
  readonly op: NumberOp;
  readonly bool: boolean;
  readonly matching: VectorMatching;
  readonly left: VectorNode;
  readonly right: VectorNode;
}

export interface SetNode extends Pick<MatchNode, "matching" | "left" | "right"> {
  readonly kind: "set";
  readonly op: SetOp;
}

export interface LabelReplaceNode extends Omit<LabelReplaceExpr, "inner"> {
  readonly inner: VectorNode;
}

/** The node of an expression; its range aggregations go into `leaves`. */
export function buildNode(expr: MetricExpr, leaves: LeafSet): Node {
  switch (expr.kind) {
    case "range":
      return rangeNode(expr, leaves);
    case "vector-aggregation":
      return aggregateNode(expr, leaves);
    case "binary":
      return binaryNode(expr, leaves);
    case "literal":
      return { kind: "constant", value: expr.value };
    case "vector":
      return { kind: "vector", value: expr.value };
    case "label-replace":
      return { ...expr, inner: buildVectorNode(expr.inner, leaves) };
    case "variants":
      return { kind: "variants", variants: expr.variants.map((it) => buildVectorNode(it, leaves)) };
  }
}

function rangeNode(expr: RangeAggregation, leaves: LeafSet): VectorNode {
  const leaf = leaves.add(expr);
  if (expr.op !== "absent_over_time") return { kind: "leaf", leaf };
  return { kind: "absent", leaf, labels: absentLabels(expr.range.log.matchers) };
}

/** The labels of `absent_over_time`: the names that have exactly one matcher, an equality. */
function absentLabels(matchers: readonly Matcher[]): Labels {
  const isOnly = ({ name }: Matcher) => matchers.filter((it) => it.name === name).length === 1;
  const fixed = matchers.filter((matcher) => matcher.op === "=" && isOnly(matcher));
  return createLabels(fixed.map(({ name, value }) => [name, value]));
}

function aggregateNode(expr: VectorAggregation, leaves: LeafSet): VectorNode {
  const { op, parameter, grouping = ONE_GROUP } = expr;
  return {
    kind: "aggregate",
    op,
    ...(parameter === undefined ? {} : { parameter }),
    grouping,
    // Adding up by stream and then by group is adding up by group, which needs fewer labels.
    inner: extremeLeaf(expr, leaves) ?? buildVectorNode(pushGrouping(expr) ?? expr.inner, leaves),
  };
}

/**
 * The maximum of maxima is the maximum, so the leaf can group its samples at once. Unlike a written
 * `by`, this does not change what parsers extract, and so not which lines fail.
 */
function extremeLeaf(expr: VectorAggregation, leaves: LeafSet): VectorNode | undefined {
  const { op, inner, grouping = ONE_GROUP } = expr;
  if ((op !== "min" && op !== "max") || inner.kind !== "range") return undefined;
  if (inner.op !== `${op}_over_time` || inner.grouping || grouping.without) return undefined;
  const names = grouping.names.filter((name) => name !== inner.range.unwrap?.name);
  return { kind: "leaf", leaf: leaves.add(inner, { without: false, names }) };
}

function binaryNode({ op, bool, matching, ...sides }: BinaryExpr, leaves: LeafSet): Node {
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
