/**
 * Analyses a rule's LogQL expression for the ruler: which streams it reads, and whether it ends in
 * a threshold. Rules that read the same streams can then share a query. Only these facts are
 * cached, and not the syntax trees, since there may be thousands of rules.
 */
import { printMatchers } from "../../lib/labels/matcher.ts";
import type { Expr } from "../../logql/syntax/ast.ts";
import type { CompareOp } from "../../logql/syntax/ast-stages.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import { collectRanges, collectSelectors } from "../../logql/syntax/visit.ts";
import type { Selector } from "../../model/label-policy.ts";

export interface Expression {
  readonly text: string;
  /** The canonical form that Loki prints. */
  readonly printed: string;
  readonly kind: Expr["kind"];
  /** Every stream selector in the expression. */
  readonly selectors: readonly Selector[];
  /** The first stream selector, or "" if there is no range. */
  readonly firstSelector: string;
  /** A key that is equal for expressions that read the same streams over the same time range. */
  readonly scanKey: string;
  /** Set for expressions of the form `X > 5`. */
  readonly threshold: Threshold | undefined;
}

export interface Threshold {
  readonly operand: string;
  readonly op: CompareOp;
  readonly value: number;
}

/** Rules are read again at every poll, and parsing is most of that work. */
const cache = new Map<string, Expression>();
const MAX_CACHED_CHARS = 4_000_000;
let cachedChars = 0;

/** Returns the summary of an expression. Throws BadRequest if it is not valid LogQL. */
export function parseExpression(text: string): Expression {
  const cached = cache.get(text);
  if (cached !== undefined) return cached;
  const tree = parseRuleQuery(text);
  const ranges = collectRanges(tree);
  const scans = ranges.map(
    ({ log, range, offset }) => `${printMatchers(log.matchers)} ${range} ${offset}`,
  );
  const expression = {
    text,
    printed: printExpr(tree),
    kind: tree.kind,
    selectors: collectSelectors(tree),
    firstSelector: ranges[0] === undefined ? "" : printMatchers(ranges[0].log.matchers),
    scanKey: [...new Set(scans)].sort().join(),
    threshold: extractThreshold(tree, text),
  };
  cachedChars += text.length;
  if (cachedChars > MAX_CACHED_CHARS) {
    cache.clear();
    cachedChars = text.length;
  }
  cache.set(text, expression);
  return expression;
}

/**
 * Returns undefined for an invalid expression. Each evaluation of its rule then reports the error.
 */
export function tryParseExpression(text: string): Expression | undefined {
  try {
    return parseExpression(text);
  } catch {
    return undefined;
  }
}

/**
 * Parses a rule's query. `approx_topk` is always accepted here, because the querier checks whether
 * the tenant may use it.
 */
export function parseRuleQuery(text: string): Expr {
  return parseQuery(text, { approxTopk: true });
}

/** The operand is sliced from the text, since printing the tree would round some numbers. */
function extractThreshold(tree: Expr, text: string): Threshold | undefined {
  if (tree.kind !== "binary" || tree.bool || tree.right.kind !== "literal") return undefined;
  // Matches a comparison with a plain number at the end of the text.
  const end = /(>=|<=|==|!=|>|<)\s*[\d.]+\s*$/.exec(text);
  if (end === null || end[1] !== tree.op) return undefined;
  const operand = text.slice(0, end.index);
  // The apparent threshold may be inside a comment.
  if (/#|\/\//.test(operand.slice(operand.lastIndexOf("\n") + 1))) return undefined;
  return { operand: operand.trim(), op: tree.op as CompareOp, value: tree.right.value };
}
