/** Which labels a pipeline depends on, and in what way. */
import { DETAILS, ERROR } from "../../../logql/stages/error-labels.ts";
import { bareName } from "../../../logql/stages/name-table.ts";
import type { UsedFields } from "../../../logql/stages/parser-hints.ts";
import { templateFields, templateTexts } from "../../../logql/stages/template.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { Grouping, Unwrap } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";

export type NameSet = ReadonlySet<string> | "all";

/** A label filter that tests one label. */
export type Comparison = Exclude<LabelFilter, { kind: "and" | "or" }>;

/** Every set that has `x_extracted` also has `x`, from which a name collision produces it. */
export interface LabelUsage {
  /** No other label affects whether a row passes, nor its series or value unless it has an error. */
  readonly required: NameSet;
  /** Labels whose text matters. The others matter only through `comparisons` and `unwrap`. */
  readonly verbatim: NameSet;
  readonly comparisons: readonly Comparison[];
}

/** `output` is the grouping of the result; undefined keeps every label. */
export function labelUsage(
  stages: readonly Stage[],
  output: Grouping | undefined,
  unwrap?: Unwrap,
): LabelUsage {
  const filters = stages.flatMap((stage) => (stage.kind === "label-filter" ? [stage.filter] : []));
  const comparisons = [...filters, ...(unwrap?.filters ?? [])].flatMap(flatten);
  if (output === undefined || output.without)
    return { required: "all", verbatim: "all", comparisons };
  const verbatim = [...output.names, ...stages.flatMap(verbatimNames)];
  const required = [
    ...verbatim,
    ...comparisons.map(comparedName),
    ...(unwrap ? [unwrap.name] : []),
  ];
  return {
    required: new Set(required.flatMap(sourceNames)),
    verbatim: new Set(verbatim.flatMap(sourceNames)),
    comparisons,
  };
}

export function hasName(names: NameSet, name: string): boolean {
  return names === "all" || names.has(name);
}

/** The names under which a label's value can arrive: `x_extracted` and `x` for `x_extracted`. */
export function sourceNames(name: string): string[] {
  const bare = bareName(name);
  return bare === name ? [name] : [name, ...sourceNames(bare)];
}

export function comparedName(comparison: Comparison): string {
  return comparison.kind === "string" ? comparison.matcher.name : comparison.name;
}

/** A variable, or `.` by itself, which is all labels. */
const UNNAMED_LABELS = /\$|\.(?![A-Za-z_])/;
const LINE_OR_TIME = /__line__|__timestamp__|\bnow\b/;

/** Whether a template of the stage may read more than the labels it names. Errs toward true. */
export function hasOpenTemplate(stage: Stage): boolean {
  return readsUnnamedLabels(stage) || templateTexts(stage).some((text) => LINE_OR_TIME.test(text));
}

function readsUnnamedLabels(stage: Stage): boolean {
  return templateTexts(stage).some((text) => UNNAMED_LABELS.test(text));
}

/** Whether the stage may treat a row differently because an earlier stage failed on it. */
export function readsError(stage: Stage): boolean {
  const isErrorLabel = (name: string) => name === ERROR || name === DETAILS;
  if (stage.kind !== "label-filter")
    return readsUnnamedLabels(stage) || verbatimNames(stage).some(isErrorLabel);
  // `ip()` passes every row that has an error.
  return flatten(stage.filter).some((it) => it.kind === "ip" || isErrorLabel(comparedName(it)));
}

/** What parsers must extract in a pipeline that ends by dropping its errors; undefined for everything. */
export function usedFields(stages: readonly Stage[], required: NameSet): UsedFields | undefined {
  const lastParser = stages.findLastIndex(({ kind }) => TRAITS[kind].isParser);
  if (lastParser < 0 || required === "all" || stages.some(readsUnnamedLabels)) return undefined;
  // A field that was found and then removed can be found again.
  const keepsFields = stages
    .slice(0, lastParser)
    .every(({ kind }) => TRAITS[kind].keepsStreamLabels);
  return { names: required, stopsEarly: keepsFields && !stages.some(readsError) };
}

function flatten(filter: LabelFilter): Comparison[] {
  return "left" in filter ? [...flatten(filter.left), ...flatten(filter.right)] : [filter];
}

function verbatimNames(stage: Stage): readonly string[] {
  switch (stage.kind) {
    case "label-format":
      return [
        ...templateFields(stage),
        ...stage.formats.flatMap((it) => (it.kind === "rename" ? [it.name, it.source] : [it.name])),
      ];
    case "drop":
    case "keep":
      return stage.names.flatMap(({ name, matcher }) => (matcher === undefined ? [] : [name]));
    default:
      return templateFields(stage);
  }
}
