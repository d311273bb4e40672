/** Finds rules that are valid but probably do not do what was intended. */

import { printPromDuration } from "../../lib/go/duration.ts";
import { findAdditions } from "../../logql/syntax/additions.ts";
import type { MetricExpr } from "../../logql/syntax/ast.ts";
import { longestRange } from "../../logql/syntax/visit.ts";
import { msToNs } from "../../model/time.ts";
import { parseRuleQuery } from "../rules/expression.ts";
import {
  getRuleIdentity,
  getRuleName,
  type Rule,
  type RuleProblem,
  resolveRules,
} from "../rules/group.ts";
import type { RuleFile } from "../rules/parse.ts";

export interface LintOptions {
  /** The interval of groups that set none. */
  readonly intervalMs: number;
  readonly path: string;
  /** Where each rule was seen first, over all files. */
  readonly seen: Map<string, string>;
}

/** Returns the warnings for a rule file, which must have parsed without errors. */
export function lintRules(
  { groups, positions }: RuleFile,
  { intervalMs, path, seen }: LintOptions,
): RuleProblem[] {
  const warnings: RuleProblem[] = [];
  for (const group of groups) {
    resolveRules(group).forEach((rule, index) => {
      const { line, column } = positions.get(group.rules[index]!)!;
      const texts = [...lintRule(rule, group.intervalMs || intervalMs)];
      const first = seen.get(getRuleIdentity(rule));
      if (first === undefined) seen.set(getRuleIdentity(rule), `${path}:${line}`);
      else texts.push(`the rule at ${first} has the same name and labels`);
      for (const text of texts)
        warnings.push({
          kind: "rule",
          line,
          column,
          text,
          group: group.name,
          rule: getRuleName(rule),
        });
    });
  }
  return warnings;
}

/** Lists what would fail in Loki's ruler, which matters for a rollback. */
export function findLokiIncompatibilities({ groups, positions }: RuleFile): RuleProblem[] {
  return groups.flatMap((group) => {
    const fields = [
      ...(group.labels.length > 0 ? ["labels"] : []),
      ...(group.queryOffsetMs > 0 ? ["query_offset"] : []),
    ];
    const found = [
      ...fields.map((field) => ({
        ...positions.get(group)!,
        text: `Loki 2.9 rejects a group's ${field}`,
      })),
      ...group.rules.flatMap((rule) =>
        listAdditions(rule).map((name) => ({
          ...positions.get(rule)!,
          rule: getRuleName(rule),
          text: `Loki lacks ${name}`,
        })),
      ),
    ];
    return found.map((problem): RuleProblem => ({ ...problem, kind: "rule", group: group.name }));
  });
}

function listAdditions({ expr, labels, annotations }: Rule): string[] {
  const templates = [...labels, ...annotations].flatMap(([, text]) =>
    text.includes("{{") ? text : [],
  );
  const fields = new Set(templates.join(" ").match(/(?<!\w)\.(?:Lines|PageURL|GrafanaURL)\b/g));
  return [
    ...findAdditions(parseRuleQuery(expr), expr),
    ...[...fields].map((field) => `the template field ${field}`),
  ];
}

function* lintRule(rule: Rule, intervalMs: number): Generator<string> {
  const expr = parseRuleQuery(rule.expr);
  if (expr.kind === "log") {
    yield "a log query returns no samples, so every evaluation fails: count its lines with count_over_time(… [5m])";
    return;
  }
  const range = longestRange(expr);
  const interval = msToNs(intervalMs);
  if (range > 0n && range < interval) {
    yield `it looks at ${printPromDuration(range)} of every ${printPromDuration(interval)}: the lines in between are never seen`;
  }
  if (rule.alert === "") return;
  if (expr.kind === "binary" && expr.bool)
    yield "with bool the comparison keeps every series, so the alert fires whatever the value";
  if (comparesCountToZero(expr))
    yield "without lines there is no series, not a 0, so this never fires: use absent_over_time";
  for (const [name, text] of rule.labels) {
    // A template with `if` is exempt, since it may only use the value to choose among fixed texts.
    if (/\$value\b|\.Value\b/.test(text) && !/\bif\b/.test(text))
      yield `label ${name} contains the value, so each new value is a new alert: make it an annotation`;
    if (/\.Lines\b/.test(text)) yield `label ${name}: .Lines is available only in annotations`;
  }
  const resultLabelNames = resultLabels(expr);
  const texts = [...rule.labels, ...rule.annotations].map(([, text]) => text).join(" ");
  for (const name of new Set(texts.match(/(?<=\$labels\.)\w+/g))) {
    if (resultLabelNames?.includes(name) === false)
      yield `$labels.${name} is always empty: the expression does not group by it`;
  }
}

function comparesCountToZero(expr: MetricExpr): boolean {
  if (expr.kind !== "binary" || expr.right.kind !== "literal") return false;
  const inner =
    expr.left.kind === "vector-aggregation" && expr.left.op === "sum" ? expr.left.inner : expr.left;
  if (inner.kind !== "range" || inner.range.unwrap !== undefined) return false;
  const test = `${expr.op} ${expr.right.value}`;
  return (
    (["count_over_time", "rate"].includes(inner.op) && ["== 0", "<= 0"].includes(test)) ||
    (inner.op === "count_over_time" && test === "< 1")
  );
}

/** Returns the labels of the result, or undefined if they depend on the data. */
function resultLabels(expr: MetricExpr): readonly string[] | undefined {
  if (expr.kind === "binary")
    return expr.right.kind === "literal" ? resultLabels(expr.left) : undefined;
  if (
    expr.kind !== "vector-aggregation" ||
    /topk|bottomk|sort/.test(expr.op) ||
    expr.grouping?.without
  )
    return undefined;
  return expr.grouping?.names ?? [];
}
