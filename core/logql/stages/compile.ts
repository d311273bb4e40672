/**
 * Compiles the stages of a LogQL pipeline, such as `|= "GET" | json | status >= 500`, into objects
 * that run them on log entries (rows). The result has two parts:
 *
 *   1. Line filters that see the stored line, here `|= "GET"`, run on a whole block of rows at once.
 *   2. The other stages run on each remaining row.
 *
 * Each parser also gets early filters, which are copies of later label filters. Here `json` tests
 * `status >= 500` as soon as it has read that field, and abandons the line if it fails.
 */

import { BadRequest } from "../../model/errors.ts";
import type { Stage } from "../syntax/ast-stages.ts";
import { printStage } from "../syntax/print.ts";
import { DecolorizeStage } from "./decolorize.ts";
import { DropStage, KeepStage } from "./drop-keep.ts";
import { JsonStage } from "./json.ts";
import { JsonExpressionStage } from "./json-expressions.ts";
import type { BuilderHints, EarlyFilters, LabelPredicate } from "./label-builder.ts";
import { compileLabelFilter, LabelFilterStage } from "./label-filter.ts";
import { LabelFormatStage } from "./label-format.ts";
import { compileLineFilter, type LineFilter, RowLineFilter } from "./line-filter.ts";
import { LineFormatStage } from "./line-format.ts";
import { LogfmtStage } from "./logfmt.ts";
import { LogfmtExpressionStage } from "./logfmt-expressions.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { PatternStage } from "./pattern.ts";
import { RegexpStage } from "./regexp.ts";
import { type LokiStage, type NonLineFilterStage, reorder, type StageGroup } from "./reorder.ts";
import type { Row, RowStage } from "./row.ts";
import type { StageTemplateOptions } from "./template.ts";
import { TRAITS } from "./traits.ts";
import { UnpackStage } from "./unpack.ts";

export interface Program {
  /** The line filters that run on the stored lines, a block at a time. */
  readonly filters: readonly LineFilter[];
  /** The stages that run, in order, on each row that passes `filters`. */
  readonly rowStages: readonly RowStage[];
}

/**
 * A hook that returns a replacement for a per-row stage, or undefined to keep the stage. It is
 * called in execution order.
 */
export type Substitute = (
  stage: LokiStage,
  context: { readonly hints: ParserHints; readonly names: NameTable },
  compiled?: RowStage,
) => RowStage | undefined;

interface Context {
  readonly substitute: Substitute | undefined;
  readonly hints: ParserHints;
  readonly names: NameTable;
  readonly templates: StageTemplateOptions;
}

/** Throws BadRequest with Loki's error message if a stage is invalid. */
export function compileStages(stages: readonly LokiStage[], context: Context): Program {
  const [first, ...rest] = reorder(stages);
  const filters = compileFilters(first!);
  const rowStages = compileRowStages(first!, context);
  for (const group of rest) {
    for (const [index, filter] of compileFilters(group).entries())
      rowStages.push(
        context.substitute?.(group.filters[index]!, context) ?? new RowLineFilter(filter),
      );
    rowStages.push(...compileRowStages(group, context));
  }
  return { filters, rowStages };
}

function compileFilters({ filters }: StageGroup): LineFilter[] {
  return withStageContext(filters, () => filters.map((stage) => compileLineFilter(stage)));
}

function compileRowStages({ rowStages }: StageGroup, context: Context): RowStage[] {
  return rowStages.flatMap((stage) => {
    const built = withStageContext([stage], () => buildStage(stage, context));
    const { isParser } = TRAITS[stage.kind];
    // If the query needs no parsed label, the parser was built only to validate it.
    if (isParser && context.hints.skipsParsers) return [];
    const compiled = context.substitute?.(stage, context, built) ?? built;
    return isParser
      ? [new SetEarlyFiltersStage(compileEarlyFilters(stage, context)), compiled]
      : [compiled];
  });
}

/** Precedes a parser and sets the filters that each label must pass as soon as it is parsed. */
class SetEarlyFiltersStage implements RowStage {
  readonly labelsOnly = true;
  readonly #filters: EarlyFilters;

  constructor(predicates: EarlyFilters) {
    this.#filters = predicates;
  }

  run({ labels }: Row): boolean {
    labels.earlyFilters = this.#filters;
    return true;
  }
}

/** Compiles the early filters of a parser into an array indexed by label name ID. */
function compileEarlyFilters(parser: NonLineFilterStage, { hints, names }: Context): EarlyFilters {
  const predicates: (LabelPredicate | undefined)[] = [];
  for (const [name, filter] of hints.getEarlyFilters(parser)) {
    const test = compileLabelFilter(filter, names);
    predicates[names.id(name)] =
      // A string filter never sets an error, so it needs no wrapper.
      (hints.allowsEarlyErrors && filter.kind !== "or") || filter.kind === "string"
        ? test
        : suppressErrors(test);
  }
  // Copying replaces the holes of the sparse array with undefined.
  return Array.from(predicates);
}

/**
 * Keeps an early filter from setting the row's error. The original filter sets it later, at its own
 * position in the pipeline.
 */
function suppressErrors(test: LabelPredicate): LabelPredicate {
  return {
    test(labels) {
      const { error, details } = labels;
      const passes = test.test(labels);
      labels.error = error;
      labels.details = details;
      return passes;
    },
  };
}

/** Converts hints to name IDs for the label builder. */
export function createBuilderHints(hints: ParserHints, names: NameTable): BuilderHints {
  const ids = [...(hints.neededNames ?? [])].map((name) => names.id(name));
  const isNeededById = new Uint8Array(Math.max(0, ...ids) + 1);
  for (const id of ids) isNeededById[id] = 1;
  return {
    isNeededById,
    neededCount: hints.stopsEarly ? ids.length : 0,
    preserveErrors: hints.preserveErrors,
  };
}

function buildStage(stage: NonLineFilterStage, { hints, names, templates }: Context): RowStage {
  switch (stage.kind) {
    case "json":
      return stage.extractions.length > 0
        ? new JsonExpressionStage(stage.extractions, names)
        : new JsonStage(hints, names, { arrays: stage.arrays ?? false });
    case "logfmt":
      return stage.extractions.length > 0
        ? new LogfmtExpressionStage(stage.extractions, names, stage)
        : new LogfmtStage(hints, names, stage);
    case "regexp":
      return new RegexpStage(stage.pattern, hints, names);
    case "pattern":
      return new PatternStage(stage.pattern, hints, names);
    case "unpack":
      return new UnpackStage(hints, names);
    case "label-filter":
      return new LabelFilterStage(compileLabelFilter(stage.filter, names));
    case "line-format":
      return new LineFormatStage(stage.template, templates);
    case "label-format":
      return new LabelFormatStage(stage.formats, names, templates);
    case "decolorize":
      return new DecolorizeStage();
    case "drop":
      return new DropStage(stage, names);
    case "keep":
      return new KeepStage(stage, names);
  }
}

/**
 * Runs `build` and adds the stages' text to a BadRequest. Loki reports adjacent line filters as one
 * stage.
 */
function withStageContext<T>(stages: readonly Stage[], build: () => T): T {
  try {
    return build();
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new BadRequest(
      `parse error : stage '${stages.map(printStage).join(" ")}' : ${error.message}`,
      {
        cause: error,
      },
    );
  }
}
