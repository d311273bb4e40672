/**
 * Runs a LogQL pipeline over columns instead of line text. The columns hold the metadata and parsed
 * fields of log lines (rows), and are dictionary-encoded: each row has an integer code that
 * identifies its value. A shape column records which fields a parser finds in each line. They come
 * from the index (index-pipeline.ts) or from a pass over the text (../text/text-pipeline.ts).
 *
 * Rows with equivalent values form a group, called a tuple. The ordinary label stages run on one
 * representative row per tuple. If the columns lack something that a row needs, the row is left for
 * the stages that read its line.
 */

import { toDataView } from "../../../../lib/bytes/copy.ts";
import { Interner } from "../../../../lib/bytes/interner.ts";
import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import type { Steps } from "../../../../lib/concurrency/steps.ts";
import type { Substitute } from "../../../../logql/stages/compile.ts";
import { hashText, ValueCache } from "../../../../logql/stages/decode-text.ts";
import { DETAILS, ERROR } from "../../../../logql/stages/error-labels.ts";
import type { LabelBuilder } from "../../../../logql/stages/label-builder.ts";
import type { LabelSet } from "../../../../logql/stages/label-set.ts";
import { createProjection } from "../../../../logql/stages/label-set-cache.ts";
import { NameTable } from "../../../../logql/stages/name-table.ts";
import { logHints } from "../../../../logql/stages/parser-hints.ts";
import { splitTail } from "../../../../logql/stages/pipeline.ts";
import type { LokiStage } from "../../../../logql/stages/reorder.ts";
import type { RowStage } from "../../../../logql/stages/row.ts";
import { sampleHints, sampleStages } from "../../../../logql/stages/sample-extractor.ts";
import {
  createDigester,
  type Digest,
  type SeriesDigester,
} from "../../../../logql/stages/series-digest.ts";
import { StageRunner, StreamState } from "../../../../logql/stages/stage-runner.ts";
import { PLACEHOLDER_VALUE, StreamClasses } from "../../../../logql/stages/stream-classes.ts";
import { TRAITS } from "../../../../logql/stages/traits.ts";
import { UnwrapValue } from "../../../../logql/stages/unwrap.ts";
import type { StreamId } from "../../../../model/block.ts";
import { LimitExceeded } from "../../../../model/errors.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import {
  ABSENT,
  type Codes,
  type Column,
  FIRST_VALUE,
  type RowGroup,
  readCode,
} from "../../../../ports/chunk-index.ts";
import { templateMayReadAnything } from "../../plan/label-usage.ts";
import { describeTextNeed, type MetricConsumer, needsText } from "../../plan/physical.ts";
import type { RowFilters } from "../../plan/row-filters.ts";
import type { PipelineContext } from "../../runtime/context.ts";
import {
  type ColumnParser,
  EMPTY_VALUE,
  type FieldReader,
  type ParserContext,
  type ShapePlan,
} from "./parsers.ts";
import { ColumnRegexp } from "./regexp.ts";
import {
  type Dimension,
  flagCodesOfRuns,
  makeDimension,
  pickRepresentatives,
  refineTuples,
} from "./tuples.ts";
import { type ClassifiedColumn, classifyColumn, type LabelRequirements } from "./value-classes.ts";

/** Selected rows. Those of `streams[i]` are `rows.subarray(bounds[i], bounds[i + 1])`. */
export interface StreamRows {
  readonly rows: Uint32Array;
  readonly streams: readonly StreamId[];
  readonly bounds: readonly number[];
}

/** Selected rows of an index row group. */
export interface ColumnBatch extends StreamRows {
  readonly group: RowGroup;
}

/** Only templates need the clock. */
export type ColumnContext = Partial<Pick<PipelineContext, "clock">>;

/** What the pipeline needs of a consumer. */
export type ColumnConsumer = MetricConsumer | RowFilters;

/**
 * Returns what stands in for a stage that may read the line: a parser on columns, a `regexp` that
 * is decided without its captures, "nothing", or undefined to keep the stage. A kept stage that
 * needs the line's text ends the evaluation. It is called in the order of execution.
 */
export type CompileLineStage = (
  stage: LokiStage,
  context: ParserContext,
) => Pick<ColumnParser, "apply"> | ColumnRegexp | "nothing" | undefined;

/** The shape codes that one parser reads, from 0 to `size - 1`. */
export interface ShapeCodes {
  readonly codes: Codes;
  readonly size: number;
  /** Returns undefined for a shape that must be parsed from the line's text. */
  plan(code: number): ShapePlan | undefined;
}

/** How the parsers treat some rows, and the field columns that this takes, with their labels. */
export interface FieldPlan {
  readonly shapes: readonly ShapeColumn[];
  readonly labelsByColumn: ReadonlyMap<number, ReadonlySet<string>>;
}

export interface LoadedColumns extends FieldPlan {
  /** Only the names that some row has. */
  readonly metadata: ReadonlyMap<string, Column>;
  /** A column that is left out reads as a placeholder, for a label whose value does not matter. */
  readonly fields: ReadonlyMap<number, Column>;
  /** For each `regexp` stage, the rows that may match it. Empty until a row depends on one. */
  readonly candidates?: readonly Dimension[];
}

export interface Sample {
  readonly series: LabelSet;
  readonly value: number;
  readonly digest: Digest | undefined;
  /** If set, each row's sample value comes from this column's `numbers` instead of `value`. */
  readonly source: ClassifiedColumn | undefined;
  /** If set, the value of the series' only label differs by row, and comes from this column. */
  readonly labelColumn: Column | undefined;
}

/**
 * The pipeline's result for a row: a sample, a string that says why the line's text is needed, or
 * undefined if the row is filtered out.
 */
export type Outcome = Sample | string | undefined;

/** The row at position p of the batch has the outcome `outcomes[tuples[p]]`. */
export interface BatchResult {
  readonly tuples: Int32Array;
  readonly outcomes: readonly Outcome[];
}

/** This constant and the next three are reasons why a row needs its text. */
export const REASON_RETURNS_LINES = "the query returns lines";
export const REASON_NOT_INDEXED = "a value is not indexed";
const REASON_IRREGULAR = "a line has an irregular format";
export const REASON_REGEXP = "regexp reads the line";

/** Each presence test doubles the evaluations of a tuple. */
const MAX_PRESENCE_TESTS = 4;
/** The number of stage evaluations between clock checks. */
const STEPS_PER_CHECK = 1024;
/** The size limit of a key of the outcome cache. */
const MAX_CACHE_KEY_BYTES = 256;
/** Replaces the size of a cache key that cannot be written. */
const UNCACHEABLE = -1;
const NO_TEXT = new Uint8Array(0);

/**
 * The shape code of each row for one parser. `plans[code]` lists the labels that the parser sets
 * for that shape.
 */
interface ShapeColumn extends Dimension {
  readonly plans: readonly (ShapePlan | undefined)[];
  /**
   * For each shape code, an ID of its plan that ignores column numbers and is therefore comparable
   * across row groups.
   */
  readonly signatures: Int32Array;
}

interface Columns {
  readonly metadata: readonly { readonly name: string; readonly column: ClassifiedColumn }[];
  /** One element per parser stage. */
  readonly shapes: readonly ShapeColumn[];
  /** The columns of parsed fields, keyed by their column number in the row group. */
  readonly fields: ReadonlyMap<number, ClassifiedColumn>;
  /** For each `regexp` stage, the rows that may match it. Empty until a row depends on one. */
  readonly candidates: readonly Dimension[];
}

/** One pipeline of a query, compiled to read its labels from columns. */
export class ColumnPipeline implements FieldReader {
  /** The metadata that the stages may read, or "all". */
  readonly metadataNames: readonly string[] | "all";
  readonly regexps: ColumnRegexp[] = [];
  readonly #compileLineStage: CompileLineStage;
  readonly #runner: StageRunner;
  #parserCount = 0;
  #presenceTestCount = 0;
  readonly #labelRequirements: LabelRequirements;
  /**
   * If set, the reason why every row that passes needs its text. The columns are then used only to
   * filter rows out.
   */
  #textReason: string | undefined;
  /** Whether labels are left out only because a `keep` removes them, and not the grouping. */
  readonly #lacksKeptLabels: boolean;
  readonly #digester: SeriesDigester | undefined;
  readonly #unwrap: UnwrapValue | undefined;
  /** The unwrapped or ranked label, whose values are later read from its column; otherwise -1. */
  readonly #trackedId: number;
  readonly #strings = new ValueCache();
  /** Streams that differ only in labels which the pipeline ignores share one state. */
  readonly #states: StreamState[] = [];
  readonly #stateIds: StreamClasses<number>;
  readonly #signatures = new Map<string, number>();
  /** The outcome cache. Each distinct key is interned to an index into the outcomes. */
  #cacheKeys = new Interner();
  #outcomes: Outcome[] = [];
  readonly #keyBuffer = new Uint8Array(MAX_CACHE_KEY_BYTES);
  readonly #keyView = toDataView(this.#keyBuffer);
  /**
   * Becomes false during compilation once a stage needs the line's text, since later stages can
   * never run.
   */
  #isReachable = true;
  #hasFilter = false;

  // The row being evaluated.
  #columns!: Columns;
  #row = 0;
  #stopReason: string | undefined;
  /** One bit for each presence test that is assumed to match. */
  #assumedMatches = 0;
  #usedAssumption = false;
  #trackedColumn: ClassifiedColumn | undefined;
  /** Pairs of a label and the column that it was set from. */
  readonly #assignments: number[] = [];

  /** Throws BadRequest for an invalid stage. With a `textReason`, no row yields a sample. */
  constructor(
    consumer: ColumnConsumer,
    context: ColumnContext,
    compileLineStage: CompileLineStage,
    textReason?: string,
  ) {
    const metric = consumer.kind === "metric" ? consumer : undefined;
    const unwrap = metric?.aggregation.range.unwrap;
    const { required } = consumer.usage;
    this.metadataNames =
      required === "all" ? required : [...new Set([...required, ERROR, DETAILS])];
    this.#compileLineStage = compileLineStage;
    this.#labelRequirements = { usage: consumer.usage, unwrap };
    this.#textReason = metric ? textReason : REASON_RETURNS_LINES;
    const isLog = consumer.kind === "log";
    const stages = isLog
      ? splitTail(consumer.log.stages).stages
      : sampleStages(consumer.aggregation);
    const hints = isLog ? logHints(stages) : sampleHints(consumer.aggregation);
    this.#runner = new StageRunner(new NameTable(), stages, hints, {
      substitute: this.#substitute,
      ...(context.clock && { now: () => context.clock!.now() }),
    });
    const { names } = this.#runner;
    const projection = createProjection(metric?.output, names);
    this.#stateIds = new StreamClasses(
      consumer.usage.required,
      (stream) => this.#states.push(new StreamState(this.#runner, stream, projection)) - 1,
      required === "all" ? consumer.usage.inspected : required,
    );
    this.#lacksKeptLabels = required !== "all" && metric?.output?.without !== false;
    this.#digester = createDigester(metric?.output, names);
    this.#unwrap = unwrap && new UnwrapValue(unwrap, names);
    const trackedName = unwrap?.name ?? metric?.ranking?.label;
    this.#trackedId = trackedName === undefined ? -1 : names.id(trackedName);
  }

  /** The outcome of all rows, if it is known without any column. */
  get fixedOutcome(): string | undefined {
    return this.#hasFilter ? undefined : this.#textReason;
  }

  /** Whether the columns can give rows their samples, rather than only drop some. */
  get yieldsSamples(): boolean {
    return this.#textReason === undefined;
  }

  /**
   * Plans the shapes that the rows have, given the codes of each parser. Returns undefined if they
   * take too many columns. With `hasStableColumns`, a column has the same number in every call.
   */
  planFields(
    parsers: readonly ShapeCodes[],
    batch: StreamRows,
    { hasStableColumns = false } = {},
  ): FieldPlan | undefined {
    const labelsByColumn = new Map<number, Set<string>>();
    const shapes = parsers.map(({ codes, size, plan }): ShapeColumn => {
      const plans = new Array<ShapePlan | undefined>(size);
      const used = flagCodesOfRuns(codes, size, batch);
      const keys = new Int32Array(size);
      const signatures = new Int32Array(size);
      const distinct = new Map<string, number>();
      for (let code = used.indexOf(1); code >= 0; code = used.indexOf(1, code + 1)) {
        const shapePlan = plan(code);
        plans[code] = shapePlan;
        for (const { id, column } of shapePlan?.fields ?? []) {
          if (column >= 0)
            labelsByColumn
              .getOrInsertComputed(column, () => new Set())
              .add(this.#runner.names.text(id));
        }
        const text = printPlan(shapePlan);
        // Row groups share only the negative, special column numbers.
        const signature = hasStableColumns ? text : printPlan(shapePlan, 0);
        signatures[code] = this.#signatures.getOrInsert(signature, this.#signatures.size);
        keys[code] = distinct.getOrInsert(text, distinct.size);
      }
      return { ...makeDimension({ codes }, used, keys), plans, signatures };
    });
    const isTooMany = labelsByColumn.size > FAST_PATHS.columns.thresholds.maxColumns;
    return isTooMany ? undefined : { shapes, labelsByColumn };
  }

  /**
   * Computes each row's outcome. The caller must apply the filters of the stored line separately.
   * Several evaluations may be under way.
   */
  *evaluate(batch: StreamRows, loaded: LoadedColumns): Steps<BatchResult> {
    const classify = (column: Column, labels: Iterable<string>) =>
      classifyColumn(column, [...labels], batch.rows, this.#labelRequirements);
    const metadata = [];
    for (const [name, column] of loaded.metadata) {
      yield;
      metadata.push({ name, column: classify(column, [name]) });
    }
    const fields = new Map<number, ClassifiedColumn>();
    for (const [number, column] of loaded.fields) {
      yield;
      fields.set(number, classify(column, loaded.labelsByColumn.get(number)!));
    }
    const { shapes, candidates = [] } = loaded;
    return yield* this.#evaluateTuples(batch, { metadata, shapes, fields, candidates });
  }

  *#evaluateTuples(batch: StreamRows, columns: Columns): Steps<BatchResult> {
    const { rows } = batch;
    const tuples = new Int32Array(rows.length);
    const states = batch.streams.map((stream) => this.#stateIds.get(stream));
    // Group the rows by stream state first, and then subdivide the groups by each column.
    let count = fillKeyIds(states, batch.bounds, tuples);
    const metadata = columns.metadata.map(({ column }) => column);
    const { shapes, fields, candidates } = columns;
    for (const dimension of [...shapes, ...metadata, ...fields.values(), ...candidates])
      count = refineTuples(tuples, count, rows, dimension);
    const positions = pickRepresentatives(tuples, count);
    const outcomes: Outcome[] = [];
    const tuplesPerCheck = Math.ceil(STEPS_PER_CHECK / (1 + this.#runner.steps));
    const evaluate = (position: number) => {
      // Find the stream whose range of rows contains this position.
      const streamIndex = lowerBound(batch.bounds, position + 1, 0, states.length) - 1;
      outcomes.push(this.#getOutcome(columns, rows[position]!, states[streamIndex]!));
    };
    for (let first = 0; first < count; first += tuplesPerCheck) {
      yield;
      positions.subarray(first, first + tuplesPerCheck).forEach(evaluate);
    }
    return { tuples, outcomes };
  }

  readCode(column: number): number {
    const values = this.#columns.fields.get(column);
    return values === undefined ? FIRST_VALUE : readCode(values, this.#row);
  }

  readField(column: number): string | undefined {
    if (column === EMPTY_VALUE) return "";
    const values = this.#columns.fields.get(column);
    return values === undefined ? PLACEHOLDER_VALUE : this.#readValue(values);
  }

  onAssigned(id: number, column: number): void {
    if (id === this.#trackedId) this.#trackedColumn = this.#columns.fields.get(column);
    this.#assignments.push(id, column);
  }

  getAssignedColumn(id: number): number | undefined {
    for (let index = this.#assignments.length - 2; index >= 0; index -= 2)
      if (this.#assignments[index] === id) return this.#assignments[index + 1];
    return undefined;
  }

  /** Replaces each stage that reads the line, if need be with one that stops the evaluation. */
  readonly #substitute: Substitute = (stage, { hints, names }, compiled) => {
    const { required } = this.#labelRequirements.usage;
    const parser = this.#isReachable
      ? this.#compileLineStage(stage, { hints, names, required })
      : undefined;
    const readsLine = needsText(stage) || TRAITS[stage.kind].isParser;
    if (!this.#isReachable || (parser === undefined && readsLine)) {
      const reason = describeTextNeed(stage);
      this.#isReachable = false;
      this.#textReason ??= reason;
      return { labelsOnly: true, run: () => this.#deferToText(reason) };
    }
    this.#hasFilter ||= TRAITS[stage.kind].isFilter === true;
    if (parser === undefined) return this.#deferIfLineIsRead(stage, compiled);
    if (parser === "nothing") return { labelsOnly: true, run: () => true };
    if (parser instanceof ColumnRegexp) return this.#addRegexp(parser);
    const index = this.#parserCount++;
    return {
      labelsOnly: true,
      run: ({ labels }) => {
        const { codes, plans } = this.#columns.shapes[index]!;
        const plan = plans[codes[this.#row]!];
        return (plan && parser.apply(plan, labels, this)) ?? this.#deferToText(REASON_IRREGULAR);
      },
    };
  };

  /** The row has no line, so a template's result is wrong if it asks for one. */
  #deferIfLineIsRead(stage: LokiStage, compiled: RowStage | undefined): RowStage | undefined {
    if (compiled === undefined || !templateMayReadAnything(stage)) return undefined;
    return {
      labelsOnly: true,
      run: (row) => {
        const { lineReads } = row;
        const passes = compiled.run(row);
        return row.lineReads === lineReads ? passes : this.#deferToText(describeTextNeed(stage));
      },
    };
  }

  #addRegexp(regexp: ColumnRegexp): ReturnType<Substitute> {
    const index = this.regexps.push(regexp) - 1;
    const canAssume = regexp.isPresenceTest && this.#presenceTestCount < MAX_PRESENCE_TESTS;
    const bit = canAssume ? 1 << this.#presenceTestCount++ : 0;
    return {
      labelsOnly: true,
      run: ({ labels }) => {
        const isRuledOut = this.#columns.candidates[index]?.codes[this.#row] === 0;
        if (isRuledOut || regexp.isRedundant(labels)) return true;
        if (!canAssume) return this.#deferToText(REASON_REGEXP);
        this.#usedAssumption = true;
        return (this.#assumedMatches & bit) === 0 || regexp.assumeMatch(labels);
      },
    };
  }

  #deferToText(reason: string): false {
    this.#stopReason ??= reason;
    return false;
  }

  #readValue(column: Column): string | undefined {
    const { text, offsets } = column;
    const code = readCode(column, this.#row);
    if (code >= FIRST_VALUE)
      return this.#strings.getVerbatim(text, offsets[code]!, offsets[code + 1]!);
    this.#deferToText(REASON_NOT_INDEXED);
    return undefined;
  }

  /**
   * Evaluates a row through the outcome cache. The cache is keyed by values rather than codes, so
   * it works across row groups.
   */
  #getOutcome(columns: Columns, row: number, state: number): Outcome {
    // A sample that refers to a column of one row group cannot be cached.
    const size =
      this.#trackedId >= 0 || !FAST_PATHS.outcomeCache.isEnabled
        ? UNCACHEABLE
        : this.#writeCacheKey(columns, row, state);
    if (size === UNCACHEABLE) return this.#evaluate(columns, row, this.#states[state]!);
    if (this.#cacheKeys.bytes.length > FAST_PATHS.outcomeCache.thresholds.maxBytes) {
      this.#cacheKeys = new Interner();
      this.#outcomes = [];
    }
    // The key is the first `size` bytes of the buffer. The last argument is a tag, which is not
    // needed here.
    const id = this.#cacheKeys.intern(this.#keyView, 0, size, 0);
    // IDs are consecutive, so an ID past the end is a cache miss.
    if (id >= this.#outcomes.length)
      this.#outcomes[id] = this.#evaluate(columns, row, this.#states[state]!);
    else FAST_PATHS.outcomeCache.uses++;
    return this.#outcomes[id];
  }

  /**
   * Writes the row's cache key, which contains every value that its outcome depends on. Returns the
   * key's size, or UNCACHEABLE.
   */
  #writeCacheKey(
    { metadata, shapes, fields, candidates }: Columns,
    row: number,
    state: number,
  ): number {
    let size = this.#appendNumber(0, state);
    for (let regexp = 0; regexp < this.regexps.length; regexp++)
      size = this.#appendNumber(size, candidates[regexp]?.codes[row] ?? 1);
    for (let parser = 0; parser < shapes.length; parser++) {
      const { codes, plans, signatures } = shapes[parser]!;
      size = this.#appendNumber(size, signatures[codes[row]!]!);
      for (const { column } of plans[codes[row]!]?.fields ?? []) {
        const values = fields.get(column);
        if (values !== undefined) size = this.#appendValue(size, values, row);
      }
    }
    for (const { name, column } of metadata) {
      if (column.codes[row] === ABSENT) continue;
      size = this.#appendValue(this.#appendNumber(size, this.#runner.names.id(name)), column, row);
    }
    return size;
  }

  #appendNumber(size: number, value: number): number {
    if (size === UNCACHEABLE || size + 4 > MAX_CACHE_KEY_BYTES) return UNCACHEABLE;
    this.#keyView.setInt32(size, value, true);
    return size + 4;
  }

  /** Appends the row's value after one length byte. Returns the key's new size, or UNCACHEABLE. */
  #appendValue(size: number, column: Column, row: number): number {
    const { text, offsets } = column;
    const code = readCode(column, row);
    // No value is so long that its length byte has all bits set.
    if (code === ABSENT) return this.#appendNumber(size, -1);
    if (size === UNCACHEABLE || code < FIRST_VALUE) return UNCACHEABLE;
    const end = offsets[code + 1]!;
    if (size + end - offsets[code]! >= MAX_CACHE_KEY_BYTES) return UNCACHEABLE;
    this.#keyBuffer[size++] = end - offsets[code]!;
    for (let offset = offsets[code]!; offset < end; offset++)
      this.#keyBuffer[size++] = text[offset]!;
    return size;
  }

  /** A presence test needs no text if the outcome is the same whether or not it matches. */
  #evaluate(columns: Columns, index: number, stream: StreamState): Outcome {
    this.#assumedMatches = 0;
    this.#usedAssumption = false;
    const outcome = this.#runStages(columns, index, stream);
    while (this.#usedAssumption && ++this.#assumedMatches < 1 << this.#presenceTestCount) {
      if (!isSameOutcome(outcome, this.#runStages(columns, index, stream))) return REASON_REGEXP;
    }
    return outcome;
  }

  #runStages(columns: Columns, index: number, stream: StreamState): Outcome {
    const { row } = this.#runner;
    const { labels } = row;
    this.#beginRow(columns, index);
    labels.reset(stream.base, NO_TEXT);
    try {
      if (!this.#addMetadata(labels) || !this.#runner.runStages()) return this.#stopReason;
    } catch (error) {
      if (!(error instanceof LimitExceeded)) throw error;
      return "the limits of a template depend on the line";
    }
    const value = this.#unwrap === undefined ? 1 : this.#unwrap.read(row);
    if (value === undefined) return undefined;
    if (this.#textReason !== undefined) return this.#textReason;
    if (labels.error !== "" || (labels.details !== "" && this.#lacksKeptLabels))
      return "a line with an error keeps all its labels";
    const source = this.#trackedColumn?.numbers ? this.#trackedColumn : undefined;
    const labelColumn = this.#unwrap ? undefined : this.#findLabelColumn(labels);
    return {
      series: stream.sets.resolve(labels),
      value,
      digest: this.#digester?.digest(labels),
      source,
      labelColumn,
    };
  }

  /** Returns the column of the ranked label, unless the label is empty or a stage has changed it. */
  #findLabelColumn(labels: LabelBuilder): Column | undefined {
    const column = this.#trackedColumn;
    if (column === undefined) return undefined;
    const value = labels.get(this.#trackedId);
    return value && value === this.#readValue(column) ? column : undefined;
  }

  #beginRow(columns: Columns, row: number): void {
    this.#columns = columns;
    this.#row = row;
    this.#stopReason = undefined;
    this.#trackedColumn = undefined;
    this.#assignments.length = 0;
  }

  /** Adds the current row's metadata to `labels`. Returns false if the line's text is needed. */
  #addMetadata(labels: LabelBuilder): boolean {
    const { names, base } = labels;
    for (const { name, column } of this.#columns.metadata) {
      if (column.codes[this.#row] === ABSENT) continue;
      const value = this.#readValue(column);
      if (value === undefined) return false;
      const id = names.id(name);
      const before = labels.count;
      labels.setMetadata(id, value, hashText(value));
      // An unchanged count means that the metadata did not become a new label.
      if (labels.count === before || name === ERROR || name === DETAILS)
        return this.#deferToText("metadata has a reserved or colliding name");
      // Metadata that has the name of a stream label gets the suffix `_extracted`.
      if ((base.has(id) ? names.getExtractedId(id) : id) === this.#trackedId)
        this.#trackedColumn = column;
    }
    return true;
  }
}

function isSameOutcome(a: Outcome, b: Outcome): boolean {
  if (typeof a !== "object" || typeof b !== "object") return a === b;
  return (Object.keys(a) as (keyof Sample)[]).every((key) => a[key] === b[key]);
}

/** Returns a text that identifies the plan. Column numbers are capped at `maxColumn`. */
function printPlan(plan: ShapePlan | undefined, maxColumn = Infinity): string {
  if (plan === undefined) return "";
  if (plan.isDropped) return "dropped";
  let text = `${plan.isLoose ? "loose" : "exact"} ${plan.isUnordered}`;
  if (plan.isObject) text += " object";
  if (plan.isColoured) text += " coloured";
  for (const { id, column } of plan.fields) text += ` ${id}=${Math.min(column, maxColumn)}`;
  return plan.error === undefined ? text : `${text}:${plan.error}`;
}

/**
 * Fills `out`, which has only zeros, from `bounds[i]` to `bounds[i + 1]` with the ID of `keys[i]`.
 * Returns the number of distinct keys.
 */
function fillKeyIds(keys: readonly number[], bounds: readonly number[], out: Int32Array): number {
  const ids = new Map<number, number>();
  for (let index = 0; index < keys.length; index++) {
    const id = bounds[index]! < bounds[index + 1]! ? ids.getOrInsert(keys[index]!, ids.size) : 0;
    if (id > 0) out.fill(id, bounds[index], bounds[index + 1]);
  }
  return ids.size;
}
