/**
 * An empty regular expression in a label filter matches every value, as in Loki, because dashboards
 * put empty text boxes there. The parser replaces it with `.*`, so no later step needs a special case.
 */
import { lokiRewrite } from "../../lib/regex/loki-rewrite.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { LogExpr } from "./ast.ts";
import type { LabelFilter } from "./ast-stages.ts";

/** Flags, groups and bars, which are what remains of `(?i)($a|$b)` if the boxes are empty. */
const STRUCTURE = /\(\?[a-zA-Z-]*[:)]|[()|]/g;

/** The matcher's pattern must be valid. */
export function createStringFilter(matcher: Matcher): LabelFilter {
  if (!hasEmptyRegex(matcher)) return { kind: "string", matcher };
  return { kind: "string", matcher: { ...matcher, value: ".*" }, emptyRegex: matcher.value };
}

/** Returns a filter that means what the matcher does in a selector, also when printed and parsed. */
export function createLiteralFilter(matcher: Matcher): LabelFilter {
  if (!hasEmptyRegex(matcher)) return { kind: "string", matcher };
  const op = matcher.op === "=~" ? "=" : "!=";
  return { kind: "string", matcher: { name: matcher.name, op, value: "" } };
}

/** Lets empty patterns match only the empty value. A query that deletes or drops lines needs this. */
export function withLiteralEmptyRegexes(log: LogExpr): LogExpr {
  const restore = (filter: LabelFilter): LabelFilter => {
    if ("left" in filter)
      return { ...filter, left: restore(filter.left), right: restore(filter.right) };
    if (filter.kind !== "string" || filter.emptyRegex === undefined) return filter;
    return createLiteralFilter({ ...filter.matcher, value: filter.emptyRegex });
  };
  const stages = log.stages.map((stage) =>
    stage.kind === "label-filter" ? { ...stage, filter: restore(stage.filter) } : stage,
  );
  return { ...log, stages };
}

function hasEmptyRegex({ op, value }: Matcher): boolean {
  return (
    op.endsWith("~") &&
    value.replace(STRUCTURE, "") === "" &&
    lokiRewrite(value, "label")?.kind === "true"
  );
}
