/**
 * Splits a pipeline into an extraction, which reads the lines (extractor.ts), and the rest, which
 * runs on the extracted columns (../columns/column-pipeline.ts).
 *
 * `line_format "{{.log}}"` runs no template here. The extraction takes the next line from the field
 * that most likely sets `log`, and the label stages only confirm that it did. If the label came
 * from elsewhere, such as the stream, the row is left to the ordinary stages.
 */

import { IRREGULAR } from "../../../../lib/bytes/field-scanner.ts";
import type { Steps } from "../../../../lib/concurrency/steps.ts";
import { findSelectedLabel } from "../../../../lib/template/template.ts";
import type { LokiStage } from "../../../../logql/stages/reorder.ts";
import { countsBytes } from "../../../../logql/syntax/ast.ts";
import type { LineFilterStage, ParserStage } from "../../../../logql/syntax/ast-stages.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import { ABSENT, type Column, FIRST_VALUE } from "../../../../ports/chunk-index.ts";
import { hasName, labelUsage, type NameSet, passesAllRows } from "../../plan/label-usage.ts";
import { ONE_GROUP, treeKey } from "../../plan/scans.ts";
import {
  type BatchResult,
  type ColumnConsumer,
  type ColumnContext,
  ColumnPipeline,
  type CompileLineStage,
  type ShapeCodes,
  type StreamRows,
} from "../columns/column-pipeline.ts";
import {
  type ColumnParser,
  createColumnParser,
  ENTRY_COLUMN,
  type ParserContext,
  type ShapePlan,
} from "../columns/parsers.ts";
import {
  FILTER_FAILS,
  FILTER_PASSES,
  type PackedColumns,
  PRESENCE_SUFFIX,
} from "./extracted-columns.ts";
import type { ExtractionStep, FilterStep, ParseStep } from "./extractor.ts";
import { compileKernelParser } from "./kernel-parsers.ts";
import {
  createShape,
  getLineFormat,
  listStageFields,
  type StageField,
  takesAnyKey,
} from "./stage-fields.ts";

interface ColumnField extends StageField {
  readonly column: number;
}

/** A parser of the current line, whose values `line_format` may select. */
interface LineParser {
  readonly stage: ParserStage;
  readonly step: { -readonly [Key in keyof ParseStep]: ParseStep[Key] };
  /** The number of the step among those that read. */
  readonly number: number;
  readonly fields: readonly ColumnField[];
  /** The labels that `label_format` has set or removed since. */
  readonly formattedLabels: Set<string>;
}

/** Returns the shape codes for a stage, given the columns of all steps that read. */
type GetShapes = (columns: readonly PackedColumns[]) => ShapeCodes;

/** Longer pipelines are left to the ordinary stages, which can pause between shorter batches. */
const MAX_STEPS = 16;
const PASSED: ShapePlan = { fields: [] };
const DROPPED: ShapePlan = { fields: [], isDropped: true };

export function createFilterStep(stage: LineFilterStage, lineKey = ""): FilterStep {
  return { kind: "filter", key: lineKey + treeKey(stage), stage, columns: [] };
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

  // The state of the compilation.
  #readSteps = 0;
  /** Identifies how the current line derives from the stored one. */
  #lineKey = "";
  #lineParsers: LineParser[] = [];
  /** Adds the steps that replace the line. They are needed only if a later stage reads it. */
  #pendingChanges: (() => void)[] = [];

  /** Throws BadRequest for an invalid stage. */
  constructor(consumer: ColumnConsumer, context: ColumnContext) {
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
    columns: readonly PackedColumns[],
    metadata: ReadonlyMap<string, Column>,
  ): Steps<BatchResult | undefined> {
    const shapes = this.#shapeGetters.map((getShapes) => getShapes(columns));
    const plan = this.pipeline.planFields(shapes, batch, { hasStableColumns: true });
    if (plan === undefined) return undefined;
    const fields = new Map<number, Column>();
    for (const number of plan.labelsByColumn.keys()) {
      const { step, name } = this.#columns[number]!;
      fields.set(number, columns[step]!.fields.get(name)!);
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
      codes: columns[number]!.outcomes,
      size: FILTER_PASSES + 1,
      plan: (code) => plans[code],
    }));
    return { apply: ({ isDropped }) => !isDropped };
  }

  #addParser(stage: ParserStage, context: ParserContext): ColumnParser | undefined {
    const format = getLineFormat(stage);
    const valueLabels = this.#valueLabels;
    const used = listStageFields(stage, context);
    if (used === undefined || used.length > FAST_PATHS.columns.thresholds.maxColumns)
      return undefined;
    if (compileKernelParser(format, []) === undefined) return undefined;
    const columns: string[] = [];
    const step = { kind: "parse" as const, key: this.#lineKey + treeKey(format), format, columns };
    const number = this.#addReadStep(step);
    const firstColumn = this.#columns.length;
    const fields = used.map((field) => {
      const needsValue = used.some(
        ({ name, label }) => name === field.name && hasName(valueLabels, label),
      );
      const name = needsValue ? field.name : field.name + PRESENCE_SUFFIX;
      if (!columns.includes(name)) {
        columns.push(name);
        this.#columns.push({ step: number, name });
      }
      return { ...field, column: firstColumn + columns.indexOf(name) };
    });
    const lineParser: LineParser = { stage, step, number, fields, formattedLabels: new Set() };
    const parser = createColumnParser(stage, context);
    this.#addShapes(number, fields, (outcome, found) =>
      parser.plan(createShape(stage, outcome, found) as never),
    );
    this.#lineParsers.push(lineParser);
    if (stage.kind === "unpack") this.#replaceLine(lineParser, ENTRY_COLUMN);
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
    const { parser, field } = source;
    const id = names.id(label);
    this.#addShapes(parser.number, [field], (_, found) => ({
      fields: found.map(({ column }) => ({ id, column })),
    }));
    this.#replaceLine(parser, field.name);
    return {
      apply({ fields }, labels, row) {
        if (labels.get(id)) return row.getAssignedColumn(id) === field.column || undefined;
        const isLineEmpty = fields.every(
          ({ column }) => row.readCode(column) === ABSENT || row.readField(column) === "",
        );
        return (isLineEmpty && !hasFallback) || undefined;
      },
    };
  }

  #replaceLine({ step }: LineParser, nextLine: string): void {
    this.#lineKey = `${step.key} ${treeKey(nextLine)} `;
    this.#lineParsers = [];
    this.#pendingChanges.push(() => {
      step.nextLine = nextLine;
      this.steps.push({ kind: "replace" });
    });
  }

  /** `plan` gets only the fields that some row has. */
  #addShapes(
    step: number,
    fields: readonly ColumnField[],
    plan: (outcome: number, found: readonly ColumnField[]) => ShapePlan | undefined,
  ) {
    let planned: readonly ColumnField[] = [];
    const plans = new Map<number, ShapePlan | undefined>();
    this.#shapeGetters.push((columns) => {
      const { outcomes, fields: values } = columns[step]!;
      const found = fields.filter(({ column }) => values.has(this.#columns[column]!.name));
      if (found.length !== planned.length || found.some((field, index) => field !== planned[index]))
        plans.clear();
      planned = found;
      return {
        codes: outcomes,
        size: FIRST_VALUE + IRREGULAR,
        plan: (code) =>
          code < FIRST_VALUE
            ? undefined
            : plans.getOrInsertComputed(code, () => plan(code - FIRST_VALUE, found)),
      };
    });
  }
}

/** Guesses where a label comes from: a parser that names it, or else the first that takes any key. */
function findSource(parsers: readonly LineParser[], label: string) {
  const sources = parsers.flatMap((parser) => {
    const field = parser.fields.findLast((candidate) => candidate.label === label);
    return field === undefined || parser.formattedLabels.has(label) ? [] : [{ parser, field }];
  });
  return sources.find(({ parser }) => !takesAnyKey(parser.stage)) ?? sources[0];
}
