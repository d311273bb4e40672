/** Loads the columns of an index row group that a pipeline needs, and runs it on them. */
import { getExtractKernel } from "../../../../lib/bytes/extract-kernel.ts";
import { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { runStepsPaced } from "../../../../lib/concurrency/steps.ts";
import type { PathStep } from "../../../../logql/stages/path-parser.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import { type Column, readCode, type Shapes, UNKNOWN } from "../../../../ports/chunk-index.ts";
import { hasName } from "../../plan/label-usage.ts";
import { findSampleFilters } from "../../plan/row-filters.ts";
import type { ScanContext } from "../../runtime/context.ts";
import { readArrayPath } from "./array-paths.ts";
import {
  type BatchResult,
  type ColumnBatch,
  type ColumnConsumer,
  ColumnPipeline,
  type CompileLineStage,
  type LoadedColumns,
  REASON_NOT_INDEXED,
  REASON_REGEXP,
  type ShapeCodes,
} from "./column-pipeline.ts";
import { createColumnParser, NOT_EMPTY, type ShapePlan } from "./parsers.ts";
import { ColumnRegexp } from "./regexp.ts";

/** From this number on, a column is a path within the arrays of one of the index. */
const FIRST_ARRAY_PATH = 1 << 20;

interface IndexParser {
  readonly kind: "json" | "logfmt";
  readonly planShapes: (shapes: Shapes<unknown>) => ShapeCodes;
}

export class IndexPipeline {
  readonly #consumer: ColumnConsumer;
  readonly #context: ScanContext;
  readonly #pacer: Pacer;
  readonly #pipeline: ColumnPipeline;
  readonly #parsers: IndexParser[] = [];
  /** Drops rows where the samples need more labels than the columns can give. */
  #filters: IndexPipeline | undefined;
  readonly #arrayPaths: { column: number; steps: readonly PathStep[] }[] = [];
  readonly #arrayPathNumbers = new Map<string, number>();
  #regexpCount = 0;

  /** Throws BadRequest for an invalid stage. */
  constructor(consumer: ColumnConsumer, context: ScanContext) {
    this.#consumer = consumer;
    this.#context = context;
    this.#pacer = new Pacer(context.clock, context.signal);
    const textReason = consumer.kind === "metric" ? consumer.textReason : undefined;
    this.#pipeline = new ColumnPipeline(consumer, context, this.#compileLineStage, textReason);
  }

  /** The outcome of all rows, if it is known without any column. */
  get fixedOutcome(): string | undefined {
    return this.#pipeline.fixedOutcome;
  }

  /**
   * Computes each row's outcome. The caller must apply line filters separately. Concurrent calls
   * are safe.
   */
  async run(batch: ColumnBatch): Promise<BatchResult> {
    const result = await this.#evaluate(batch);
    const { tuples, outcomes } = result;
    const filters = this.#consumer.kind === "metric" && findSampleFilters(this.#consumer);
    if (!filters || !outcomes.some((outcome) => typeof outcome === "string")) return result;
    this.#filters ??= new IndexPipeline(filters, this.#context);
    const filtered = await this.#filters.run(batch);
    for (let position = 0; position < tuples.length; position++)
      if (filtered.outcomes[filtered.tuples[position]!] === undefined)
        tuples[position] = outcomes.length;
    return { tuples, outcomes: [...outcomes, undefined] };
  }

  async #evaluate(batch: ColumnBatch): Promise<BatchResult> {
    const { group, rows } = batch;
    const pipeline = this.#pipeline;
    const columns = this.fixedOutcome ?? (await this.#loadColumns(batch));
    // A string is the reason why every row needs its text, so all rows form one tuple.
    if (typeof columns === "string")
      return { tuples: new Int32Array(rows.length), outcomes: [columns] };
    const result = await runStepsPaced(pipeline.evaluate(batch, columns), this.#pacer);
    if (this.#regexpCount === 0 || !result.outcomes.includes(REASON_REGEXP)) return result;
    const candidates = await Promise.all(
      pipeline.regexps.map((regexp) => regexp.findCandidates(group, rows, this.#context)),
    );
    return await runStepsPaced(pipeline.evaluate(batch, { ...columns, candidates }), this.#pacer);
  }

  readonly #compileLineStage: CompileLineStage = (stage, context) => {
    const consumer = this.#consumer;
    const { usage } = consumer;
    if (stage.kind === "regexp" && this.#parsers.length > 0) {
      if (this.#regexpCount++ >= FAST_PATHS.columns.thresholds.maxColumns) return undefined;
      if (!FAST_PATHS.regexpFallback.take()) return undefined;
      const unwrap = consumer.kind === "metric" ? consumer.aggregation.range.unwrap : undefined;
      return new ColumnRegexp(stage.pattern, context.names, { usage, unwrap });
    }
    if (stage.kind !== "json" && stage.kind !== "logfmt") return undefined;
    const parser = createColumnParser(stage, { ...context, getArrayPath: this.#getArrayPath });
    const planShapes = ({ codes, shapes, columnsWithEmptyValues }: Shapes<unknown>) => {
      // A column can stay unread if it has no empty values and the query only tests for the
      // label's presence.
      const canSkip = ({ id, column }: ShapePlan["fields"][number]) =>
        column >= 0 &&
        column < FIRST_ARRAY_PATH &&
        columnsWithEmptyValues?.includes(column) === false &&
        !hasName(usage.inspected, context.names.text(id));
      const plan = (code: number) => {
        const found = shapes[code] === undefined ? undefined : parser.plan(shapes[code] as never);
        if (usage.inspected === "all" || !found?.fields.some(canSkip)) return found;
        const fields = found.fields.map((field) =>
          canSkip(field) ? { id: field.id, column: NOT_EMPTY } : field,
        );
        return { ...found, fields };
      };
      return { codes, size: shapes.length, plan };
    };
    this.#parsers.push({ kind: stage.kind, planShapes });
    return parser;
  };

  readonly #getArrayPath = (column: number, steps: readonly PathStep[]) => {
    if (getExtractKernel() === null) return undefined;
    const add = () => FIRST_ARRAY_PATH + this.#arrayPaths.push({ column, steps }) - 1;
    return this.#arrayPathNumbers.getOrInsertComputed(JSON.stringify([column, steps]), add);
  };

  async #loadArrayPath(number: number, { group, rows }: ColumnBatch): Promise<Column> {
    const { column, steps } = this.#arrayPaths[number - FIRST_ARRAY_PATH]!;
    const arrays = await group.field(column, this.#context);
    await this.#pacer.step();
    return readArrayPath(arrays, steps, rows);
  }

  async #loadColumns(batch: ColumnBatch): Promise<LoadedColumns | string> {
    if (!FAST_PATHS.columns.take()) return "columns are switched off";
    const [metadata, parsed] = await Promise.all([
      loadMetadata(this.#pipeline, batch, this.#context),
      this.#loadFields(batch),
    ]);
    if (!metadata || !parsed) return "the query needs too many columns";
    // If every label counts, one unique ID sends the rows to the text scan, after a run of the stages each.
    const isFutile =
      this.#consumer.kind === "metric" &&
      this.#consumer.output?.visibleNames !== undefined &&
      [...parsed.fields.values()].some((column) => isMostlyUnknown(column, batch.rows));
    return isFutile ? REASON_NOT_INDEXED : { metadata, ...parsed };
  }

  async #loadFields(batch: ColumnBatch) {
    const { group } = batch;
    const context = this.#context;
    const loading = this.#parsers.map(async ({ kind, planShapes }) =>
      planShapes(await (kind === "json" ? group.jsonShapes(context) : group.logfmtShapes(context))),
    );
    const shapes = await Promise.all(loading);
    await this.#pacer.step();
    const plan = this.#pipeline.planFields(shapes, batch);
    if (plan === undefined) return undefined;
    const numbers = [...plan.labelsByColumn.keys()];
    const found = await Promise.all(
      numbers.map((column) =>
        column < FIRST_ARRAY_PATH
          ? group.field(column, context)
          : this.#loadArrayPath(column, batch),
      ),
    );
    return { ...plan, fields: new Map(numbers.map((column, index) => [column, found[index]!])) };
  }
}

function isMostlyUnknown(column: Column, rows: Uint32Array): boolean {
  if (!column.codes.includes(UNKNOWN)) return false;
  let count = 0;
  for (let index = 0; index < rows.length; index++)
    if (readCode(column, rows[index]!) === UNKNOWN) count++;
  return 2 * count > rows.length;
}

/** Returns the metadata columns that the pipeline may read, or undefined if they are too many. */
export async function loadMetadata(
  { metadataNames }: ColumnPipeline,
  { group }: ColumnBatch,
  context: ScanContext,
): Promise<Map<string, Column> | undefined> {
  const names = metadataNames === "all" ? await group.metadataNames(context) : metadataNames;
  if (names === undefined || names.length > FAST_PATHS.columns.thresholds.maxColumns)
    return undefined;
  const found = await Promise.all(names.map((name) => group.metadata(name, context)));
  const columns = new Map<string, Column>();
  for (const [index, name] of names.entries())
    if (found[index] !== undefined && name !== "") columns.set(name, found[index]);
  return columns;
}
