/**
 * Optimizes a pipeline so that equivalent queries are equally fast: it moves filters forward, turns
 * simple regexes into literals and drops unused stages. No rewrite changes a query's result.
 */

import { getGroupNames, parseRegex } from "../../../lib/regex/parse.ts";
import { type Simplified, simplifyRegex } from "../../../lib/regex/simplify.ts";
import { DETAILS, ERROR, PRESERVE } from "../../../logql/stages/error-labels.ts";
import { compileLineFilter, getAlternatives } from "../../../logql/stages/line-filter.ts";
import { parsePatternParts } from "../../../logql/stages/pattern-parts.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { Grouping } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, LineFilterStage, Stage } from "../../../logql/syntax/ast-stages.ts";
import { unlessInvalid } from "../../../model/errors.ts";
import { hasName, type NameSet, sourceNames, templateMayReadAnything } from "./label-usage.ts";

/**
 * The parts of the pipeline's output that the query uses: which labels, and whether it uses the
 * line.
 */
export interface OutputUsage {
  readonly labels: NameSet;
  readonly line: boolean;
}

/** Returns the optimized stages. Line filters that test the original line come first. */
export function rewriteStages(stages: readonly Stage[], usage: OutputUsage): readonly Stage[] {
  const { filters, rest } = splitLineFilters(stages);
  // Leave an invalid pipeline unchanged, so that the compiler's error quotes the original query.
  return unlessInvalid(() => {
    // The filters are compiled only to validate them.
    for (const filter of filters) compileLineFilter(filter);
    const labelStages = dropUnusedStages(rest, usage).map(simplifyLabelStage);
    return [...filters.flatMap(simplifyLineFilter), ...hoistLabelFilters(labelStages)];
  }, stages);
}

/**
 * Turns a final `keep` into the grouping of the samples, so that no other label has to be produced.
 * The stage before it must drop the error labels, because a row with an error is not grouped.
 */
export function convertKeepToGrouping(
  stages: readonly Stage[],
  grouping: Grouping | undefined,
): { stages: readonly Stage[]; output: Grouping } | undefined {
  const drop = stages.at(-2);
  const keep = stages.at(-1);
  if (grouping?.without === false || drop?.kind !== "drop" || keep?.kind !== "keep")
    return undefined;
  if ([...drop.names, ...keep.names].some(({ matcher }) => matcher !== undefined)) return undefined;
  const dropped = drop.names.map(({ name }) => name);
  if (![ERROR, DETAILS, PRESERVE].every((name) => dropped.includes(name))) return undefined;
  const names = keep.names
    .map(({ name }) => name)
    .filter((name) => !grouping?.names.includes(name));
  return { stages: stages.slice(0, -1), output: { without: false, names } };
}

/** Separates the line filters that see the original, unmodified line from all other stages. */
export function splitLineFilters(stages: readonly Stage[]): {
  filters: LineFilterStage[];
  rest: Stage[];
} {
  const filters: LineFilterStage[] = [];
  const rest: Stage[] = [];
  let isStoredLine = true;
  for (const stage of stages) {
    if (isStoredLine && stage.kind === "line-filter") filters.push(stage);
    else rest.push(stage);
    if (TRAITS[stage.kind].replacesLine || TRAITS[stage.kind].isExtension) isStoredLine = false;
  }
  return { filters, rest };
}

/** Turns literal regexes into literals, and drops a filter that every line passes. */
function simplifyLineFilter(filter: LineFilterStage): LineFilterStage[] {
  const { op } = filter;
  const alternatives = getAlternatives(filter);
  if (op === "|>" || op === "!>" || alternatives.some(({ ip }) => ip)) return [filter];
  const literals = alternatives.flatMap(({ match }) =>
    op.endsWith("~") ? simplifyRegex(match, "line").map(exactLiteral) : [match],
  );
  if (!literals.every((literal) => literal !== undefined)) return [filter];
  const isNegated = op.startsWith("!");
  if (!isNegated && literals.includes("")) return [];
  const [first, ...or] = literals.map((match) => ({ match, ip: false }));
  return [{ kind: "line-filter", op: isNegated ? "!=" : "|=", ...first!, or }];
}

function exactLiteral(filter: Simplified<"line">): string | undefined {
  return filter.kind === "contains" && !filter.fold ? filter.literal : undefined;
}

function simplifyLabelStage(stage: Stage): Stage {
  if (stage.kind !== "label-filter") return stage;
  return { kind: "label-filter", filter: simplifyLabelFilter(stage.filter) };
}

function simplifyLabelFilter(filter: LabelFilter): LabelFilter {
  if ("left" in filter) {
    const { kind, left, right } = filter;
    return { kind, left: simplifyLabelFilter(left), right: simplifyLabelFilter(right) };
  }
  if (filter.kind !== "string" || !filter.matcher.op.endsWith("~")) return filter;
  const { name, op, value } = filter.matcher;
  const [only, ...others] = simplifyRegex(value, "label");
  if (only?.kind !== "equals" || others.length > 0) return filter;
  return { kind: "string", matcher: { name, op: op === "=~" ? "=" : "!=", value: only.literal } };
}

/**
 * Drops stages whose output is unused. Stages that can fail are kept, because their errors affect
 * the result.
 */
function dropUnusedStages(stages: readonly Stage[], usage: OutputUsage): readonly Stage[] {
  if (stages.some(templateMayReadAnything)) return stages;
  // A `line_format` runs, and may fail, only if a later stage reads the line.
  const firstFormat = stages.findIndex(({ kind }) => kind === "line-format");
  const lastReader = stages.findLastIndex(({ kind }) => TRAITS[kind].readsLine);
  return stages.filter((stage, index) => {
    if (firstFormat >= 0 && index > firstFormat) return true;
    if (stage.kind === "decolorize") return usage.line || index < lastReader;
    return getCaptureNames(stage)?.some((name) => hasName(usage.labels, name)) ?? true;
  });
}

/** Moves string filters in front of a `pattern` or `regexp` that cannot set their label. */
function hoistLabelFilters(stages: readonly Stage[]): Stage[] {
  const result: Stage[] = [];
  const captured = new Map(stages.map((stage) => [stage, getCaptureNames(stage)]));
  for (const stage of stages) {
    let position = result.length;
    // A filter on `__error__` must stay in place: any parser can set the error when it applies a
    // later filter early.
    if (
      stage.kind === "label-filter" &&
      stage.filter.kind === "string" &&
      stage.filter.matcher.name !== ERROR
    ) {
      const names = sourceNames(stage.filter.matcher.name);
      const canPrecede = (earlier: Stage) =>
        captured.get(earlier)?.every((name) => !names.includes(name));
      while (position > 0 && canPrecede(result[position - 1]!)) position--;
    }
    result.splice(position, 0, stage);
  }
  return result;
}

/** Returns the labels that a `regexp` or `pattern` stage sets, or undefined for any other stage. */
function getCaptureNames(stage: Stage): readonly string[] | undefined {
  if (stage.kind === "regexp") return getGroupNames(parseRegex(stage.pattern));
  if (stage.kind !== "pattern") return undefined;
  // Literal parts and unnamed captures set no label.
  return parsePatternParts(stage.pattern).flatMap((part) => ("name" in part && part.name) || []);
}
