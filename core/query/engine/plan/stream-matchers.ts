/** Pushes label filters down into the stream selector. */

import { printMatchers } from "../../../lib/labels/matcher.ts";
import { escapeRegex } from "../../../lib/text/escape-regex.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import type { Matcher } from "../../../model/matcher.ts";

/** The selector that the pipelines share, narrowed by what all of them require of stream labels. */
export function scanMatchers(logs: readonly LogExpr[]): Matcher[] {
  const byText = (all: Matcher[]) => new Map(all.map((it) => [printMatchers([it]), it]));
  const implied = logs.map(({ matchers, stages }) =>
    byText([...matchers, ...indexMatchers(stages)]),
  );
  return [...implied[0]!].flatMap(([text, it]) =>
    implied.every((set) => set.has(text)) ? it : [],
  );
}

/**
 * Matchers that streams must pass for any of their lines to get through the stages. A label filter on
 * an untouched name is answered by the index where the stream has the label; a stream without it is
 * kept, since structured metadata or a parser may still bring it.
 */
function indexMatchers(stages: readonly Stage[]): Matcher[] {
  const matchers: Matcher[] = [];
  for (const stage of stages) {
    if (stage.kind === "label-filter") matchers.push(...toStreamMatchers(stage.filter));
    else if (!TRAITS[stage.kind].keepsStreamLabels) break;
  }
  return matchers;
}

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
