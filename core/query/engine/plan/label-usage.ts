/**
 * Analyzes which labels a pipeline depends on, so that a scan can avoid parsing or loading the
 * others.
 */

import { simplifyRegex } from "../../../lib/regex/simplify.ts";
import type { TemplateUsage } from "../../../lib/template/usage.ts";
import { DETAILS, ERROR, PRESERVE } from "../../../logql/stages/error-labels.ts";
import { bareName } from "../../../logql/stages/name-table.ts";
import type { UsedFields } from "../../../logql/stages/parser-hints.ts";
import { templateFields, templateUsages } from "../../../logql/stages/template.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { Grouping, Unwrap } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import { unlessInvalid } from "../../../model/errors.ts";
import { ANY_METADATA } from "../../../model/matcher.ts";

export type NameSet = ReadonlySet<string> | "all";

/** A label filter that tests one label. */
export type Comparison = Exclude<LabelFilter, { kind: "and" | "or" }>;

/**
 * The labels that a pipeline uses. A set that contains `x_extracted` also contains `x`, because `x`
 * is renamed to `x_extracted` when it collides with a stream label.
 */
export interface LabelUsage {
  /**
   * The labels that can affect whether a row passes, its series or its value. The exception is a
   * row with an error, whose series keeps all labels.
   */
  readonly required: NameSet;
  /** The required labels whose value matters. Of the others, it only matters whether they are empty. */
  readonly inspected: NameSet;
  /** The labels whose exact value matters. Other inspected labels are only compared or unwrapped. */
  readonly verbatim: NameSet;
  readonly comparisons: readonly Comparison[];
}

/**
 * Returns the labels that the stages, the `unwrap` and the result depend on. `output` is the
 * grouping of the result; undefined keeps every label. `parsed` are further labels that decide when
 * a parser stops.
 */
export function labelUsage(
  stages: readonly Stage[],
  output: Grouping | undefined,
  unwrap?: Unwrap,
  parsed: readonly string[] = [],
): LabelUsage {
  const filters = stages.flatMap((stage) => (stage.kind === "label-filter" ? [stage.filter] : []));
  const comparisons = [...filters, ...(unwrap?.filters ?? [])].flatMap(collectComparisons);
  const readsAllMetadata = comparisons.map(comparedName).includes(ANY_METADATA);
  // A grouping `bySource` is the exception here: it needs to know which labels exist, but not their
  // values.
  if (output === undefined || (output.without && !output.bySource) || readsAllMetadata)
    return { required: "all", inspected: "all", verbatim: "all", comparisons };
  const verbatim = [...output.names, ...stages.flatMap(verbatimNames)];
  const inspected = [
    ...verbatim,
    ...comparisons.filter((comparison) => !testsOnlyEmptiness(comparison)).map(comparedName),
    ...(unwrap ? [unwrap.name] : []),
  ];
  const required = [...inspected, ...comparisons.map(comparedName), ...parsed];
  return {
    required: output.bySource ? "all" : new Set(required.flatMap(sourceNames)),
    inspected: new Set(inspected.flatMap(sourceNames)),
    verbatim: new Set(verbatim.flatMap(sourceNames)),
    comparisons,
  };
}

/**
 * Returns a grouping with all labels that can be left after the last `keep`, unless a parser follows
 * it. Unlike a real grouping, it does not account for the details of a dropped error.
 */
export function findKeptLabels(stages: readonly Stage[]): Grouping | undefined {
  const index = stages.findLastIndex(({ kind }) => kind === "keep" || TRAITS[kind].isParser);
  const keep = stages[index];
  if (keep?.kind !== "keep" || stages.some(readsUnnamedLabels)) return undefined;
  // Later `label_format` stages are among the verbatim names anyway.
  return { without: false, names: [...keep.names.map(({ name }) => name), PRESERVE] };
}

/** Whether the filter treats all values alike but the empty one, as do those for a dashboard's "All". */
export function testsOnlyEmptiness(comparison: Comparison): boolean {
  if (comparison.kind !== "string") return false;
  const { op, value } = comparison.matcher;
  if (!op.endsWith("~")) return value === "";
  return /^(\(\?[is]+\))?(\.\+|\(\.\+\))$/.test(value) || matchesAnyValue(value);
}

/** Whether the stage is a label filter that every row passes. */
export function passesAllRows(stage: Stage): boolean {
  if (stage.kind !== "label-filter" || stage.filter.kind !== "string") return false;
  const { name, op, value } = stage.filter.matcher;
  return op === "=~" && name !== ANY_METADATA && matchesAnyValue(value);
}

function matchesAnyValue(pattern: string): boolean {
  if (!pattern.includes(".*")) return false;
  // An invalid pattern is reported when the stage is built.
  return unlessInvalid(() => simplifyRegex(pattern, "label"), []).some(
    (filter) => filter.kind !== "regex" && filter.kind !== "equals" && filter.literal === "",
  );
}

export function hasName(names: NameSet, name: string): boolean {
  return names === "all" || names.has(name);
}

/**
 * Returns the field names that can supply a label. For `x_extracted`, these are `x_extracted` and
 * `x`.
 */
export function sourceNames(name: string): string[] {
  const bare = bareName(name);
  return bare === name ? [name] : [name, ...sourceNames(bare)];
}

export function comparedName(comparison: Comparison): string {
  return comparison.kind === "string" ? comparison.matcher.name : comparison.name;
}

/** The functions that may leave an argument unevaluated. */
const CONDITIONAL = ["and", "or", "logLevel"];
const TIME = ["__timestamp__", "now"];

function callsAny({ functions }: TemplateUsage, names: readonly string[]): boolean {
  return names.some((name) => functions.has(name));
}

/**
 * Whether a template in the stage may read the line, the time, or labels that it does not name.
 * False positives are possible.
 */
export function templateMayReadAnything(stage: Stage): boolean {
  return templateUsages(stage).some(
    (usage) => usage.readsAllLabels || callsAny(usage, ["__line__", ...TIME]),
  );
}

/**
 * Whether a template needs more than named labels for every row. If it reads the line only under a
 * condition, that is found out row by row.
 */
export function templateNeedsRow(stage: Stage): boolean {
  return templateUsages(stage).some((usage) => {
    const isConditional = usage.hasBranches || callsAny(usage, CONDITIONAL);
    return usage.readsAllLabels || callsAny(usage, isConditional ? TIME : ["__line__", ...TIME]);
  });
}

/** Whether a template may use the current time, as `date` does for a value that is not a time. */
export function readsClock(stage: Stage): boolean {
  return templateUsages(stage).some((usage) => callsAny(usage, ["now", "date"]));
}

function readsUnnamedLabels(stage: Stage): boolean {
  return templateUsages(stage).some(({ readsAllLabels }) => readsAllLabels);
}

/** Whether the stage may treat a row differently because an earlier stage failed on it. */
export function readsError(stage: Stage): boolean {
  const isErrorLabel = (name: string) => name === ERROR || name === DETAILS;
  if (stage.kind !== "label-filter")
    return readsUnnamedLabels(stage) || verbatimNames(stage).some(isErrorLabel);
  // `ip()` passes every row that has an error.
  return collectComparisons(stage.filter).some(
    (comparison) => comparison.kind === "ip" || isErrorLabel(comparedName(comparison)),
  );
}

/**
 * Returns the fields that parsers must extract, or undefined for all. Valid only for a pipeline
 * that ends by dropping its errors.
 */
export function usedFields(stages: readonly Stage[], required: NameSet): UsedFields | undefined {
  const lastParser = stages.findLastIndex(({ kind }) => TRAITS[kind].isParser);
  if (lastParser < 0 || required === "all" || stages.some(readsUnnamedLabels)) return undefined;
  // Parsing cannot stop early if a stage may remove a field, because a later parser could extract
  // it again.
  const keepsFields = stages
    .slice(0, lastParser)
    .every(({ kind }) => TRAITS[kind].keepsStreamLabels);
  return { names: required, stopsEarly: keepsFields && !stages.some(readsError) };
}

function collectComparisons(filter: LabelFilter): Comparison[] {
  return "left" in filter
    ? [...collectComparisons(filter.left), ...collectComparisons(filter.right)]
    : [filter];
}

function verbatimNames(stage: Stage): readonly string[] {
  switch (stage.kind) {
    case "label-format":
      return [
        ...templateFields(stage),
        ...stage.formats.flatMap((format) =>
          format.kind === "rename" ? [format.name, format.source] : [format.name],
        ),
      ];
    case "drop":
    case "keep":
      return stage.names.flatMap(({ name, matcher }) => (matcher === undefined ? [] : [name]));
    default:
      return templateFields(stage);
  }
}
