/** Finds the parts of a query that are additions of lokits, which Loki rejects or never matches. */
import { ALL_LABEL, ANY_METADATA } from "../../model/matcher.ts";
import type { Expr } from "./ast.ts";
import type { LabelFilter, Stage } from "./ast-stages.ts";
import { collectLabelFilters, collectLogExprs, walk } from "./visit.ts";

const STRING_OR_COMMENT = /"(?:[^"\\]|\\.)*"|`[^`]*`|#.*/g;

/** Returns their names. The query's text is needed too, because the tree normalizes some of them. */
export function findAdditions(expr: Expr, text: string): string[] {
  const found = new Set<string>();
  for (const { matchers, stages } of collectLogExprs(expr)) {
    if (matchers.some(({ name }) => name === ALL_LABEL)) found.add(`the label ${ALL_LABEL}`);
    for (const name of stages.flatMap((stage) => nameAddedStage(stage) ?? [])) found.add(name);
  }
  if (collectLabelFilters(expr).some(testsAnyMetadata)) found.add(`the label ${ANY_METADATA}`);
  for (const node of walk(expr)) {
    if (node.kind === "vector-aggregation" && node.op.endsWith("count_distinct"))
      found.add(`the function ${node.op}`);
  }
  const code = text.replace(STRING_OR_COMMENT, " ");
  if (/\bapprox_count_distinct\s*\(/i.test(code)) found.add("the function approx_count_distinct");
  for (const number of code.match(/\b0(?:x[\da-f]+|o[0-7]+|b[01]+)\b/gi) ?? [])
    found.add(`the number ${number}`);
  return [...found];
}

function nameAddedStage(stage: Stage): string | undefined {
  switch (stage.kind) {
    case "distinct":
    case "sort":
    case "first":
    case "last":
      return `the stage ${stage.kind}`;
    case "json":
      return stage.arrays ? "json --arrays" : undefined;
    case "line-format":
      return nameAddedFunction(stage.template);
    case "label-format":
      return nameAddedFunction(
        stage.formats.map((format) => (format.kind === "template" ? format.template : "")).join(""),
      );
    default:
      return undefined;
  }
}

function nameAddedFunction(template: string): string | undefined {
  const actions = template
    .split("{{")
    .slice(1)
    .map((action) => action.split("}}", 1)[0]!);
  const callsLogLevel = actions.some((action) =>
    /(?<![\w.$])logLevel\b/.test(action.replace(STRING_OR_COMMENT, " ")),
  );
  return callsLogLevel ? "the template function logLevel" : undefined;
}

function testsAnyMetadata(filter: LabelFilter): boolean {
  if ("left" in filter) return testsAnyMetadata(filter.left) || testsAnyMetadata(filter.right);
  return filter.kind === "string" && filter.matcher.name === ANY_METADATA;
}
