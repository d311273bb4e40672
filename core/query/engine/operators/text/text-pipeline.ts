/**
 * Splits a pipeline into an extraction, which reads the lines (extractor.ts), and the rest, which
 * runs on the extracted columns (../columns/column-pipeline.ts).
 *
 * `line_format "{{.log}}"` runs no template here. The extraction takes the next line from the field
 * that most likely sets `log`, and the label stages only confirm that it did. If the label came
 * from elsewhere, such as the stream, the row is left to the ordinary stages.
 */
import type { Steps } from "../../../../lib/concurrency/steps.ts";
import { getGroupNames, parseRegex } from "../../../../lib/regex/parse.ts";
import { findSelectedLabel } from "../../../../lib/template/template.ts";
import { parseJsonPath } from "../../../../logql/stages/path-parser.ts";
import { parsePatternParts } from "../../../../logql/stages/pattern-parts.ts";
import type { LokiStage } from "../../../../logql/stages/reorder.ts";
import { countsBytes } from "../../../../logql/syntax/ast.ts";
import type { LineFilterStage, ParserStage } from "../../../../logql/syntax/ast-stages.ts";
import { getOrInsert } from "../../../../model/maps.ts";
import type { Column } from "../../../../ports/chunk-index.ts";
import { unknownColumn } from "../../../../storage/segment/column.ts";
import { hasName, labelUsage, type NameSet, passesAllRows } from "../../plan/label-usage.ts";
import { ONE_GROUP, treeKey } from "../../plan/scans.ts";
import type { PipelineContext } from "../../runtime/context.ts";
import {
  type BatchResult,
  type ColumnConsumer,
  ColumnPipeline,
  type CompileLineStage,
  type ShapeCodes,
  type StreamRows,
} from "../columns/column-pipeline.ts";
import {
  type ColumnParser,
  createColumnParser,
  flattenPath,
  getLogfmtTargets,
  isUsedLabel,
  type ParserContext,
  type ShapePlan,
} from "../columns/parsers.ts";
import { type ExtractedColumns, FILTER_FAILS, FILTER_PASSES } from "./extracted-columns.ts";
import type { ExtractionStep, FilterStep, ParseStep } from "./extractor.ts";
import { compileKernelParser } from "./kernel-parsers.ts";
import { type LineFormat, type Skeleton, SkeletonReader } from "./skeletons.ts";

/** A parser of the current line, whose values `line_format` may select. */
interface LineParser {
  readonly stage: ParserStage;
  readonly step: { -readonly [Key in keyof ParseStep]: ParseStep[Key] };
  /** The number of the step among those that read. */
  readonly number: number;
  readonly skeletons: SkeletonReader;
  /** The labels that `label_format` has set or removed since. */
  readonly formattedLabels: Set<string>;
}

/** Returns the shape codes for a stage, given the columns of all steps that read. */
type GetShapes = (columns: readonly ExtractedColumns[]) => ShapeCodes;

/** Longer pipelines are left to the ordinary stages, which can pause between shorter batches. */
const MAX_STEPS = 16;
const PASSED: ShapePlan = { fields: [] };
const DROPPED: ShapePlan = { fields: [], isDropped: true };

export function createFilterStep(stage: LineFilterStage, lineKey = ""): FilterStep {
  return { kind: "filter", key: lineKey + treeKey(stage), stage };
}

export class TextPipeline {
  readonly pipeline: ColumnPipeline;
  /** The extraction. It lacks the filters of the stored line. */
  readonly steps: ExtractionStep[] = [];
  /** The labels whose value matters, other than as the next line. */
  readonly #valueLabels: NameSet;
  readonly #countsBytes: boolean;
  readonly #shapeGetters: GetShapes[] = [];
  /** The step and name of each column number. */
  readonly #columns: { readonly step: number; readonly name: string }[] = [];
  readonly #columnNumbers = new Map<string, number>();

  // The state of the compilation.
  #readSteps = 0;
  /** Identifies how the current line derives from the stored one. */
  #lineKey = "";
  #lineParsers: LineParser[] = [];
  /** Adds the steps that replace the line. They are needed only if a later stage reads it. */
  #pendingChanges: (() => void)[] = [];

  /** Throws BadRequest for an invalid stage. */
  constructor(consumer: ColumnConsumer, context: PipelineContext) {
    const metric = consumer.kind === "metric" ? consumer : undefined;
    const log = consumer.kind === "log" ? consumer.log : consumer.aggregation.range.log;
    const unwrap = metric?.aggregation.range.unwrap;
    const labelStages = log.stages.filter(
      (stage) => stage.kind !== "line-format" && !passesAllRows(stage),
    );
    const output = metric === undefined ? ONE_GROUP : metric.output;
    const { required } =
      output?.without === false ? labelUsage(labelStages, output, unwrap) : consumer.usage;
    this.#valueLabels = required;
    this.#countsBytes = metric !== undefined && countsBytes(metric.aggregation.op);
    this.pipeline = new ColumnPipeline(consumer, context, this.#compileLineStage);
  }

  /** Returns undefined if the rows take too many columns. `columns` are those of `steps`. */
  *evaluate(
    batch: StreamRows,
    columns: readonly ExtractedColumns[],
    metadata: ReadonlyMap<string, Column>,
  ): Steps<BatchResult | undefined> {
    const shapes = this.#shapeGetters.map((getShapes) => getShapes(columns));
    const plan = this.pipeline.planFields(shapes, batch, { hasStableColumns: true });
    if (plan === undefined) return undefined;
    const fields = new Map<number, Column>();
    for (const [number, labels] of plan.labelsByColumn) {
      if (![...labels].some((label) => hasName(this.#valueLabels, label))) continue;
      const { step, name } = this.#columns[number]!;
      fields.set(number, columns[step]!.fields.get(name)?.snapshot() ?? unknownColumn(0));
    }
    return yield* this.pipeline.evaluate(batch, { ...plan, metadata, fields });
  }

  readonly #compileLineStage: CompileLineStage = (stage, context) => {
    if (stage.kind === "label-format") this.#noteFormats(stage);
    const changesLine = ["line-format", "unpack", "decolorize"].includes(stage.kind);
    // The columns do not have the size of a changed line.
    if (this.#shapeGetters.length === MAX_STEPS || (changesLine && this.#countsBytes))
      return undefined;
    switch (stage.kind) {
      case "line-filter":
        return this.#addFilter(stage);
      case "line-format":
        return this.#addSelection(stage.template, context);
      case "decolorize":
        this.#lineKey += "decolorize ";
        this.#pendingChanges.push(() => this.steps.push({ kind: "decolorize" }));
        return "nothing";
      case "label-filter":
      case "label-format":
      case "drop":
      case "keep":
        return undefined;
      default:
        return this.#addParser(stage, context);
    }
  };

  #noteFormats({ formats }: Extract<LokiStage, { kind: "label-format" }>): void {
    for (const { formattedLabels } of this.#lineParsers)
      for (const format of formats) {
        formattedLabels.add(format.name);
        if (format.kind === "rename") formattedLabels.add(format.source);
      }
  }

  #addReadStep(step: ExtractionStep): number {
    for (const change of this.#pendingChanges.splice(0)) change();
    this.steps.push(step);
    return this.#readSteps++;
  }

  #addFilter(stage: LineFilterStage): Pick<ColumnParser, "apply"> {
    const number = this.#addReadStep(createFilterStep(stage, this.#lineKey));
    const plans = { [FILTER_FAILS]: DROPPED, [FILTER_PASSES]: PASSED };
    this.#shapeGetters.push((columns) => ({
      codes: columns[number]!.skeletons.codes.slice(),
      size: columns[number]!.skeletons.size,
      plan: (code) => plans[code],
    }));
    return { apply: ({ isDropped }) => !isDropped };
  }

  #addParser(stage: ParserStage, context: ParserContext): ColumnParser | undefined {
    const format = getLineFormat(stage);
    const valueLabels = this.#valueLabels;
    const sources = [...listSources(stage)];
    const takesAnyKey = stage.kind === "unpack" || ("extractions" in stage && sources.length === 0);
    if (compileKernelParser(format) === undefined || (takesAnyKey && valueLabels === "all"))
      return undefined;
    const labels = takesAnyKey
      ? [...valueLabels].filter((label) => isUsedLabel(label, context))
      : sources.flatMap(([field, label]) => (hasName(valueLabels, label) ? [field] : []));
    const step = { kind: "parse" as const, key: this.#lineKey + treeKey(format), format, labels };
    const lineParser: LineParser = {
      stage,
      step,
      number: this.#addReadStep(step),
      skeletons: new SkeletonReader(format),
      formattedLabels: new Set(),
    };
    const parser = createColumnParser(stage, context);
    this.#addShapes(lineParser, ({ shape, columns }) => {
      const plan = parser.plan(shape as never);
      const renumber = ({ id, column }: ShapePlan["fields"][number]) => ({
        id,
        column: column < 0 ? column : this.#getColumnNumber(lineParser, columns[column]!),
      });
      return plan && { ...plan, fields: plan.fields.map(renumber) };
    });
    this.#lineParsers.push(lineParser);
    if (stage.kind === "unpack") this.#replaceLine(lineParser, "entry");
    return parser;
  }

  #addSelection(
    template: string,
    { names }: ParserContext,
  ): Pick<ColumnParser, "apply"> | undefined {
    const { label, hasFallback } = findSelectedLabel(template) ?? {};
    // Stages set the labels with two underscores.
    if (label === undefined || label.startsWith("__")) return undefined;
    const source = findSource(this.#lineParsers, label);
    if (source === undefined) return undefined;
    const { parser, column } = source;
    this.#addShapes(parser, ({ columns }) => ({
      fields: [],
      lineColumn: columns.includes(column) ? this.#getColumnNumber(parser, column) : undefined,
    }));
    this.#replaceLine(parser, { column });
    // The skeleton does not tell whether the value is empty.
    if (hasFallback) {
      this.#lineKey += "not empty ";
      this.#pendingChanges.push(() => this.steps.push({ kind: "skip-empty" }));
    }
    const id = names.id(label);
    return {
      apply({ lineColumn }, labels, row) {
        const labelColumn = labels.get(id) ? (row.getAssignedColumn(id) ?? "other") : undefined;
        if (hasFallback && labelColumn === undefined) return undefined;
        return labelColumn === lineColumn || undefined;
      },
    };
  }

  #replaceLine({ step }: LineParser, nextLine: NonNullable<ParseStep["nextLine"]>): void {
    this.#lineKey = `${step.key} ${treeKey(nextLine)} `;
    this.#lineParsers = [];
    this.#pendingChanges.push(() => {
      step.nextLine = nextLine;
      this.steps.push({ kind: "replace" });
    });
  }

  #addShapes(
    { number, skeletons }: LineParser,
    plan: (skeleton: Skeleton) => ShapePlan | undefined,
  ) {
    const plans = new WeakMap<Skeleton, ShapePlan | undefined>();
    this.#shapeGetters.push((columns) => {
      const column = columns[number]!.skeletons;
      return {
        codes: column.codes.slice(),
        size: column.size,
        plan(code) {
          const skeleton = skeletons.read(column, code);
          if (skeleton !== undefined && !plans.has(skeleton)) plans.set(skeleton, plan(skeleton));
          return skeleton && plans.get(skeleton);
        },
      };
    });
  }

  #getColumnNumber({ number: step }: LineParser, name: string): number {
    return getOrInsert(
      this.#columnNumbers,
      `${step} ${name}`,
      () => this.#columns.push({ step, name }) - 1,
    );
  }
}

function getLineFormat(stage: ParserStage): LineFormat {
  switch (stage.kind) {
    case "json": {
      const steps = stage.extractions.flatMap(({ path }) => parseJsonPath(path));
      const hasIndex = steps.some((step) => typeof step === "number");
      return { kind: "json", entersArrays: steps.length > 0 ? hasIndex : stage.arrays === true };
    }
    case "unpack":
      return { kind: "json", entersArrays: false };
    case "logfmt":
      return { kind: "logfmt", readsBareKeys: stage.extractions.length > 0 };
    default:
      return { kind: stage.kind, pattern: stage.pattern, names: listCaptures(stage) };
  }
}

function listCaptures({ kind, pattern }: Extract<ParserStage, { pattern: string }>): string[] {
  if (kind === "regexp") return getGroupNames(parseRegex(pattern)).filter((name) => name !== "");
  return parsePatternParts(pattern).flatMap((part) => ("name" in part && part.name) || []);
}

/** Lists the fields that a parser names, each with the label that it sets. */
function listSources(stage: ParserStage): Iterable<readonly [field: string, label: string]> {
  if (stage.kind === "unpack") return [];
  if (stage.kind === "logfmt") return getLogfmtTargets(stage);
  if (stage.kind !== "json") return listCaptures(stage).map((name) => [name, name]);
  return stage.extractions.map(({ name, path }) => [flattenPath(parseJsonPath(path)), name]);
}

/** Guesses where a label comes from: a parser that names it, or else the first that takes any key. */
function findSource(parsers: readonly LineParser[], label: string) {
  const candidates = parsers.filter(({ formattedLabels }) => !formattedLabels.has(label));
  for (const parser of candidates) {
    const source = [...listSources(parser.stage)].findLast(([, target]) => target === label);
    if (source !== undefined) return { parser, column: source[0] };
  }
  const parser = candidates.find(
    ({ stage }) => "extractions" in stage && stage.extractions.length === 0,
  );
  return parser && { parser, column: label };
}
