/** From the stages of a query to what runs: line filters for blocks first, then work row by row. */
import type { ByteSearch } from "../../ports/byte-search.ts";
import { DecolorizeStage } from "./decolorize.ts";
import { DropStage, KeepStage } from "./drop-keep.ts";
import type { Hints } from "./hints.ts";
import { JsonStage } from "./json.ts";
import { JsonExpressionStage } from "./json-expressions.ts";
import type { BuilderHints, EarlyTests, LabelTest } from "./label-builder.ts";
import { compileLabelFilter, LabelFilterStage } from "./label-filter.ts";
import { LabelFormatStage } from "./label-format.ts";
import { compileLineFilter, type LineFilter, LineFilterRun } from "./line-filter.ts";
import { LineFormatStage } from "./line-format.ts";
import { LogfmtStage } from "./logfmt.ts";
import { LogfmtExpressionStage } from "./logfmt-expressions.ts";
import type { Names } from "./names.ts";
import { PatternStage } from "./pattern.ts";
import { RegexpStage } from "./regexp.ts";
import { type LokiStage, reorder, type Segment, type WorkStage } from "./reorder.ts";
import type { Row, RowStage } from "./row.ts";
import { makeOf } from "./stage-error.ts";
import type { StageTemplateOptions } from "./template.ts";
import { TRAITS } from "./traits.ts";
import { UnpackStage } from "./unpack.ts";

export interface Program {
  /** For the lines as they are stored, a block at a time. */
  readonly filters: readonly LineFilter[];
  /** For each row that is left. */
  readonly work: readonly RowStage[];
}

/** Replaces a stage that runs row by row; undefined keeps it. Called in the order of execution. */
export type Substitute = (
  stage: LokiStage,
  context: { readonly hints: Hints; readonly names: Names },
) => RowStage | undefined;

interface Context {
  readonly substitute: Substitute | undefined;
  readonly search: ByteSearch;
  readonly hints: Hints;
  readonly names: Names;
  readonly templates: StageTemplateOptions;
}

/** Throws BadRequest in Loki's words when a stage cannot be built. */
export function compileStages(stages: readonly LokiStage[], context: Context): Program {
  const [first, ...rest] = reorder(stages);
  const filters = filtersOf(first!, context);
  const work = workOf(first!, context);
  for (const segment of rest) {
    for (const [at, filter] of filtersOf(segment, context).entries())
      work.push(context.substitute?.(segment.filters[at]!, context) ?? new LineFilterRun(filter));
    work.push(...workOf(segment, context));
  }
  return { filters, work };
}

function filtersOf({ filters }: Segment, { search }: Context): LineFilter[] {
  return makeOf(filters, () => filters.map((stage) => compileLineFilter(stage, search)));
}

function workOf({ work }: Segment, context: Context): RowStage[] {
  return work.flatMap((stage) => {
    const built = makeOf([stage], () => build(stage, context));
    const { isParser } = TRAITS[stage.kind];
    // Parsers whose labels nobody asks for are built, to see whether they can be, and left out.
    if (isParser && context.hints.skip) return [];
    const own = context.substitute?.(stage, context) ?? built;
    return isParser ? [new EarlyFilters(earlyTests(stage, context)), own] : [own];
  });
}

/** Stands before a parser and tells the builder which filters its labels must pass at once. */
class EarlyFilters implements RowStage {
  readonly labelsOnly = true;
  readonly #tests: EarlyTests;

  constructor(tests: EarlyTests) {
    this.#tests = tests;
  }

  run({ labels }: Row): boolean {
    labels.early = this.#tests;
    return true;
  }
}

function earlyTests(parser: WorkStage, { hints, names }: Context): EarlyTests {
  const tests: (LabelTest | undefined)[] = [];
  for (const [name, filter] of hints.early(parser)) {
    const test = compileLabelFilter(filter, names);
    tests[names.id(name)] = hints.earlyErrors || filter.kind === "string" ? test : quiet(test);
  }
  return Array.from(tests);
}

/** The same test without its error: the filter will find that again in its own place. */
function quiet(test: LabelTest): LabelTest {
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

/** The hints as the builder wants them: by number of name. */
export function builderHints(hints: Hints, names: Names): BuilderHints {
  const ids = [...(hints.wanted ?? [])].map((name) => names.id(name));
  const wanted = new Uint8Array(Math.max(0, ...ids) + 1);
  for (const id of ids) wanted[id] = 1;
  return {
    wanted,
    wantedCount: hints.stopsEarly ? ids.length : 0,
    preserveErrors: hints.preserveErrors,
  };
}

function build(stage: WorkStage, { hints, names, templates }: Context): RowStage {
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
