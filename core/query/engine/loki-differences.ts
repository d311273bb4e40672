/**
 * Finds the regex filters in a query that Loki would evaluate differently, so that `explain` can
 * point them out.
 */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { quote } from "../../lib/go/quote.ts";
import { findLokiDifference } from "../../lib/regex/loki-rewrite.ts";
import type { SimplifyMode } from "../../lib/regex/simplify.ts";
import { getAlternatives } from "../../logql/stages/line-filter.ts";
import type { Expr } from "../../logql/syntax/ast.ts";
import type { LabelFilter } from "../../logql/syntax/ast-stages.ts";
import { collectLabelFilters, collectLogExprs } from "../../logql/syntax/visit.ts";
import { BadRequest, LimitExceeded } from "../../model/errors.ts";

/**
 * A regex filter of the query. `text` is its LogQL form, `patterns` are its `or` alternatives, and
 * `mode` says whether it tests lines or a label.
 */
interface RegexFilter {
  readonly text: string;
  readonly patterns: readonly string[];
  readonly mode: SimplifyMode;
}

/** Returns one message for each filter that behaves differently in Loki. */
export async function lokiDifferences(expr: Expr, pacer: Pacer): Promise<string[]> {
  const notes = new Set<string>();
  for (const filter of regexFilters(expr)) {
    const difference = describeDifference(filter);
    if (difference !== undefined) notes.add(`${filter.text}: ${difference}`);
    await pacer.step();
  }
  return [...notes];
}

function* regexFilters(expr: Expr): Generator<RegexFilter> {
  for (const stage of collectLogExprs(expr).flatMap(({ stages }) => stages)) {
    if (stage.kind !== "line-filter" || !stage.op.endsWith("~")) continue;
    const patterns = getAlternatives(stage).map(({ match }) => match);
    // Loki evaluates each operand of a negated filter separately.
    const groups = stage.op === "|~" ? [patterns] : patterns.map((pattern) => [pattern]);
    for (const group of groups)
      yield { text: `${stage.op} ${group.map(quote).join(" or ")}`, patterns: group, mode: "line" };
  }
  for (const { matcher } of collectLabelFilters(expr).flatMap(collectStringFilters)) {
    const { name, op, value } = matcher;
    if (op.endsWith("~"))
      yield { text: `| ${name}${op}${quote(value)}`, patterns: [value], mode: "label" };
  }
}

function collectStringFilters(filter: LabelFilter): Extract<LabelFilter, { kind: "string" }>[] {
  if ("left" in filter) return [filter.left, filter.right].flatMap(collectStringFilters);
  return filter.kind === "string" ? [filter] : [];
}

function describeDifference({ patterns, mode }: RegexFilter): string | undefined {
  try {
    const difference = findLokiDifference(patterns, mode);
    if (difference === undefined) return undefined;
    if (difference.kind === "folding") return "Loki misses some spellings of these letters";
    const { text, matchesInLoki } = difference;
    if (!matchesInLoki) return `the regex matches ${quote(text)} here, but not in Loki`;
    return `the regex matches ${quote(text)} in Loki, but not here`;
  } catch (error) {
    // Ignore an invalid or too expensive regex here. It is reported when the query runs.
    if (error instanceof BadRequest || error instanceof LimitExceeded) return undefined;
    throw error;
  }
}
