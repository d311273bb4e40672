/**
 * Pushes label filters down into the stream selector, so that fewer streams are read. For example,
 * `{app="a"} | pod!="x"` only needs to scan the streams that match `{app="a", pod!="x"}`.
 */

import { printMatchers } from "../../../lib/labels/matcher.ts";
import { escapeRegex } from "../../../lib/text/escape-regex.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import type { Matcher } from "../../../model/matcher.ts";

/**
 * Returns the selector for a scan that several pipelines share: the matchers that every one of them
 * implies.
 */
export function scanMatchers(logs: readonly LogExpr[]): Matcher[] {
  const byText = (all: Matcher[]) =>
    new Map(all.map((matcher) => [printMatchers([matcher]), matcher]));
  const matchersByPipeline = logs.map(({ matchers, stages }) =>
    byText([...matchers, ...deriveMatchers(stages)]),
  );
  const isCommon = (text: string) => matchersByPipeline.every((matchers) => matchers.has(text));
  return [...matchersByPipeline[0]!]
    .filter(([text]) => isCommon(text))
    .map(([, matcher]) => matcher);
}

/**
 * Converts label filters to stream matchers, up to the first stage that may change stream labels.
 * The matchers also accept streams that lack the label, because structured metadata or a parser may
 * supply it.
 */
function deriveMatchers(stages: readonly Stage[]): Matcher[] {
  const matchers: Matcher[] = [];
  for (const stage of stages) {
    if (stage.kind === "label-filter") matchers.push(...toStreamMatchers(stage.filter));
    else if (!TRAITS[stage.kind].keepsStreamLabels) break;
  }
  return matchers;
}

/**
 * For example, `| pod="x"` becomes `pod=~"x|"`, whose empty alternative accepts streams without a
 * `pod` label.
 */
function toStreamMatchers(filter: LabelFilter): Matcher[] {
  if (filter.kind === "and")
    return [...toStreamMatchers(filter.left), ...toStreamMatchers(filter.right)];
  if (filter.kind !== "string") return [];
  const { name, op, value } = filter.matcher;
  if (name.startsWith("__")) return [];
  if (op === "!=" && value !== "") return [{ name, op, value }];
  if (op !== "=") return [];
  if (value === "") return [{ name, op, value }];
  return [{ name, op: "=~", value: `${escapeRegex(value)}|` }];
}
