/**
 * Applies operator precedence to metric expressions and label filters. The grammar reads
 * `a + b * c` as a flat list of operands and operators, which this file turns into a tree. It does
 * not recurse, since chains may be long.
 */
import { calculate, isSetOp } from "./arithmetic.ts";
import type { BinaryOp, Expr, MetricExpr, VectorMatching } from "./ast.ts";
import type { LabelFilter } from "./ast-stages.ts";
import { ParseError } from "./errors.ts";

export interface Operator {
  readonly op: BinaryOp;
  readonly bool: boolean;
  readonly matching?: VectorMatching;
}

const PRECEDENCE: Readonly<Record<BinaryOp, number>> = {
  or: 1,
  and: 2,
  unless: 2,
  "==": 3,
  "!=": 3,
  "<": 3,
  "<=": 3,
  ">": 3,
  ">=": 3,
  "+": 4,
  "-": 4,
  "*": 5,
  "/": 5,
  "%": 5,
  "^": 6,
};

/**
 * Builds the tree for `operands[0] operators[0] operands[1] …`. `^` is right-associative, and all
 * other operators are left-associative.
 */
export function foldOperators(operands: readonly Expr[], operators: readonly Operator[]): Expr {
  return fold(operands, operators, combine, (last, next) => bindsFirst(last.op, next.op));
}

/** Whether `a last b next c` groups as `(a last b) next c`. */
export function bindsFirst(last: BinaryOp, next: BinaryOp): boolean {
  if (last === "^" && next === "^") return false;
  return PRECEDENCE[last] >= PRECEDENCE[next];
}

/** The token between two label filters; "" means that they are merely adjacent. */
export type Connector = "and" | "or" | "," | "";

/**
 * Builds the tree for a chain of label filters. A comma or mere adjacency means `and`, but has no
 * precedence in Loki's grammar and groups to the right: `a, b or c` is `a and (b or c)`.
 */
export function foldFilters(
  filters: readonly LabelFilter[],
  connectors: readonly Connector[],
): LabelFilter {
  const isNamed = (connector: Connector) => connector === "and" || connector === "or";
  return fold(
    filters,
    connectors,
    (left, connector, right) => ({ kind: connector === "or" ? "or" : "and", left, right }),
    // A chain of `and` and `or` groups to the left, except that `and` binds tighter than `or`.
    (last, next) => isNamed(last) && isNamed(next) && !(last === "or" && next === "and"),
  );
}

/**
 * The shunting-yard algorithm. `isLastFirst` tells whether the operator on top of the stack applies
 * before the next one.
 */
function fold<Item, Connector>(
  items: readonly Item[],
  connectors: readonly Connector[],
  join: (left: Item, connector: Connector, right: Item) => Item,
  isLastFirst: (last: Connector, next: Connector) => boolean,
): Item {
  const operandStack: Item[] = [items[0]!];
  const operatorStack: Connector[] = [];
  const joinLast = () => {
    const right = operandStack.pop()!;
    operandStack.push(join(operandStack.pop()!, operatorStack.pop()!, right));
  };
  connectors.forEach((connector, index) => {
    while (operatorStack.length > 0 && isLastFirst(operatorStack.at(-1)!, connector)) joinLast();
    operatorStack.push(connector);
    operandStack.push(items[index + 1]!);
  });
  while (operatorStack.length > 0) joinLast();
  return operandStack[0]!;
}

function combine(left: Expr, operator: Operator, right: Expr): MetricExpr {
  const { op } = operator;
  const leftMetric = requireMetric(left, "left", op);
  const rightMetric = requireMetric(right, "right", op);
  if (isSetOp(op)) {
    rejectLiteral(leftMetric, "left", op);
    rejectLiteral(rightMetric, "right", op);
  } else if (leftMetric.kind === "literal" && rightMetric.kind === "literal") {
    return { kind: "literal", value: calculate(op, leftMetric.value, rightMetric.value) };
  }
  return { kind: "binary", ...operator, left: leftMetric, right: rightMetric };
}

function requireMetric(operand: Expr, side: "left" | "right", op: BinaryOp): MetricExpr {
  if (operand.kind !== "log") return operand;
  // The message names the Go type that Loki has for the operand.
  const type = operand.stages.length === 0 ? "MatchersExpr" : "PipelineExpr";
  throw new ParseError(
    `unexpected type for ${side} leg of binary operation (${op}): *syntax.${type}`,
  );
}

function rejectLiteral(operand: MetricExpr, side: "left" | "right", op: BinaryOp): void {
  if (operand.kind !== "literal") return;
  const value = operand.value.toFixed(6);
  throw new ParseError(
    `unexpected literal for ${side} leg of logical/set binary operation (${op}): ${value}`,
  );
}
