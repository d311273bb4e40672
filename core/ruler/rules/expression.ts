/** What the ruler has to know of an expression. The tree is not kept: there may be thousands of rules. */
import { printMatchers } from "../../labels/matcher.ts";
import type { Expr } from "../../logql/syntax/ast.ts";
import type { CompareOp } from "../../logql/syntax/ast-stages.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import { rangesOf } from "../../logql/syntax/visit.ts";

export interface Expression {
  readonly text: string;
  /** As Loki prints it. */
  readonly printed: string;
  readonly kind: Expr["kind"];
  /** Its first selector; "" when it has no range. */
  readonly streams: string;
  /** Equal for expressions that read the same streams over the same time. */
  readonly scan: string;
  /** Of `X > 5`. */
  readonly threshold: Threshold | undefined;
}

export interface Threshold {
  readonly measure: string;
  readonly op: CompareOp;
  readonly value: number;
}

/** Rules are read again at every poll, and parsing is most of that work. */
const known = new Map<string, Expression>();
const KNOWN_CHARS_MAX = 4_000_000;
let knownChars = 0;

/** Throws BadRequest. */
export function expressionOf(text: string): Expression {
  const before = known.get(text);
  if (before !== undefined) return before;
  const tree = parseRuleQuery(text);
  const ranges = rangesOf(tree);
  const scans = ranges.map(
    ({ log, range, offset }) => `${printMatchers(log.matchers)} ${range} ${offset}`,
  );
  const expression = {
    text,
    printed: printExpr(tree),
    kind: tree.kind,
    streams: ranges[0] === undefined ? "" : printMatchers(ranges[0].log.matchers),
    scan: [...new Set(scans)].sort().join(),
    threshold: thresholdOf(tree, text),
  };
  knownChars += text.length;
  if (knownChars > KNOWN_CHARS_MAX) {
    known.clear();
    knownChars = text.length;
  }
  known.set(text, expression);
  return expression;
}

/** Undefined where it does not parse; every evaluation of its rule then says why. */
export function soundExpression(text: string): Expression | undefined {
  try {
    return expressionOf(text);
  } catch {
    return undefined;
  }
}

/** Whether a tenant may use `approx_topk` is for the querier to say. */
export function parseRuleQuery(text: string): Expr {
  return parseQuery(text, { approxTopk: true });
}

/** The measure is cut from the text, since printing a tree rounds some of its numbers. */
function thresholdOf(tree: Expr, text: string): Threshold | undefined {
  if (tree.kind !== "binary" || tree.bool || tree.right.kind !== "literal") return undefined;
  const end = /(>=|<=|==|!=|>|<)\s*[\d.]+\s*$/.exec(text);
  if (end === null || end[1] !== tree.op) return undefined;
  const measure = text.slice(0, end.index);
  // What looks like the end may be a comment.
  if (/#|\/\//.test(measure.slice(measure.lastIndexOf("\n") + 1))) return undefined;
  return { measure: measure.trim(), op: tree.op as CompareOp, value: tree.right.value };
}
