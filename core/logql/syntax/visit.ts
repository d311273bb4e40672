/** Traversal of the query AST. */
import type { Matcher } from "../../model/matcher.ts";
import type { Expr, LogExpr, LogRange, MetricExpr } from "./ast.ts";
import type { LabelFilter } from "./ast-stages.ts";

export function isLogExpr(expr: Expr): expr is LogExpr {
  return expr.kind === "log";
}

/** Returns the direct children of a metric expression, from left to right. */
export function getSubexpressions(expr: MetricExpr): readonly MetricExpr[] {
  switch (expr.kind) {
    case "vector-aggregation":
    case "label-replace":
      return [expr.inner];
    case "binary":
      return [expr.left, expr.right];
    case "variants":
      return expr.variants;
    case "range":
    case "literal":
    case "vector":
      return [];
  }
}

/** Yields the expression and its subexpressions in pre-order. */
export function* walk(expr: Expr): Generator<Expr> {
  const stack: Expr[] = [expr];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    yield next;
    if (next.kind !== "log") stack.push(...getSubexpressions(next).toReversed());
  }
}

/** The ranges of all range aggregations and of `variants`, from left to right. */
export function collectRanges(expr: Expr): LogRange[] {
  return [...walk(expr)].flatMap((node) => {
    if (node.kind === "range") return [node.range];
    return node.kind === "variants" ? [node.of] : [];
  });
}

/** Returns the log queries inside an expression, from left to right. A log query returns itself. */
export function collectLogExprs(expr: Expr): LogExpr[] {
  return isLogExpr(expr) ? [expr] : collectRanges(expr).map(({ log }) => log);
}

/** Returns the stream selectors of an expression. A query such as `1+1` has none. */
export function collectSelectors(expr: Expr): (readonly Matcher[])[] {
  return collectLogExprs(expr).map(({ matchers }) => matchers);
}

/** The longest range in nanoseconds, 0 when there is none. */
export function longestRange(expr: Expr): bigint {
  return largest(collectRanges(expr).map(({ range }) => range));
}

/**
 * Returns the largest range plus offset in nanoseconds, which is how far before its evaluation time
 * the query reads.
 */
export function longestLookback(expr: Expr): bigint {
  return largest(collectRanges(expr).map(({ range, offset }) => range + offset));
}

function largest(values: readonly bigint[]): bigint {
  let max = 0n;
  for (const value of values) if (value > max) max = value;
  return max;
}

/**
 * Returns the maximum nesting of expressions and filters. It must not recurse, because the parser
 * uses it to reject trees that would overflow the stack.
 */
export function measureDepth(expr: Expr): number {
  type NestedNode = MetricExpr | LabelFilter;
  let deepest = 1;
  const stack: { node: NestedNode; depth: number }[] = [];
  const push = (node: NestedNode, depth: number) => stack.push({ node, depth });
  for (const filter of collectLabelFilters(expr)) push(filter, 1);
  if (expr.kind !== "log") push(expr, 1);
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const { node, depth } = next;
    deepest = Math.max(deepest, depth);
    for (const child of getNestedNodes(node)) push(child, depth + 1);
  }
  return deepest;
}

function getNestedNodes(node: MetricExpr | LabelFilter): readonly (MetricExpr | LabelFilter)[] {
  switch (node.kind) {
    case "and":
    case "or":
      return [node.left, node.right];
    case "string":
    case "number":
    case "duration":
    case "bytes":
    case "ip":
      return [];
    default:
      return getSubexpressions(node);
  }
}

/** The top-level label filters of all stages and unwraps. */
export function collectLabelFilters(expr: Expr): LabelFilter[] {
  const stages = collectLogExprs(expr).flatMap((log) => log.stages);
  return [
    ...stages.flatMap((stage) => (stage.kind === "label-filter" ? [stage.filter] : [])),
    ...collectRanges(expr).flatMap(({ unwrap }) => unwrap?.filters ?? []),
  ];
}
