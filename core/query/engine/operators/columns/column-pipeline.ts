/**
 * Runs a LogQL pipeline over index columns instead of line text. The index stores the metadata and
 * parsed fields of log lines (rows) as columns, in units called row groups. Columns are
 * dictionary-encoded: each row has an integer code that identifies its value. A shape column
 * records which fields a parser would find in each line.
 *
 * `run` loads the columns that the pipeline needs, and puts rows with equivalent values in one
 * group, called a tuple. The ordinary label stages then run on one representative row per tuple. If
 * the index lacks something that a row needs, the row is left for the text scan, which reads the
 * line from its chunk.
 */

import { toDataView } from "../../../../lib/bytes/copy.ts";
import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import { Pacer } from "../../../../lib/concurrency/pacer.ts";
import type { Substitute } from "../../../../logql/stages/compile.ts";
import { hashText, ValueCache } from "../../../../logql/stages/decode-text.ts";
import { DETAILS, ERROR } from "../../../../logql/stages/error-labels.ts";
import type { LabelBuilder } from "../../../../logql/stages/label-builder.ts";
import type { LabelSet } from "../../../../logql/stages/label-set.ts";
import { createProjection } from "../../../../logql/stages/label-set-cache.ts";
import { type StageRunner, StreamState } from "../../../../logql/stages/stage-runner.ts";
import { PLACEHOLDER_VALUE, StreamClasses } from "../../../../logql/stages/stream-classes.ts";
import { UnwrapValue } from "../../../../logql/stages/unwrap.ts";
import type { StreamId } from "../../../../model/block.ts";
import { LimitExceeded } from "../../../../model/errors.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import { getOrInsert } from "../../../../model/maps.ts";
import {
  ABSENT,
  type Column,
  FIRST_VALUE,
  type RowGroup,
  readCode,
} from "../../../../ports/chunk-index.ts";
import { Interner } from "../../../../storage/segment/interner.ts";
import { type Consumer, describeTextNeed, needsText } from "../../plan/physical.ts";
import type { ScanContext } from "../../runtime/context.ts";
import { compileForColumns } from "../pipeline.ts";
import {
  type ColumnParser,
  createColumnParser,
  type FieldReader,
  NOT_EMPTY,
  type ShapePlan,
} from "./parsers.ts";
import { ColumnRegexp } from "./regexp.ts";
import {
  type Dimension,
  flagUsedCodes,
  makeDimension,
  pickRepresentatives,
  refineTuples,
} from "./tuples.ts";
import { type ClassifiedColumn, classifyColumn, type LabelRequirements } from "./value-classes.ts";

/**
 * Selected rows of an index row group. The rows of `streams[i]` are `rows.subarray(bounds[i],
 * bounds[i + 1])`.
 */
export interface ColumnBatch {
  readonly group: RowGroup;
  readonly rows: Uint32Array;
  readonly streams: readonly StreamId[];
  readonly bounds: readonly number[];
}

export interface Sample {
  readonly series: LabelSet;
  readonly value: number;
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

/** This constant and the next two are reasons why a row needs its text. */
export const REASON_RETURNS_LINES = "the query returns lines";
const REASON_NOT_INDEXED = "a value is not indexed";
const REASON_IRREGULAR = "a line has an irregular format";
const REASON_REGEXP = "regexp reads the line";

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
  readonly #context: ScanContext;
  readonly #pacer: Pacer;
  readonly #runner: StageRunner;
  readonly #parsers: ColumnParser[] = [];
  readonly #regexps: ColumnRegexp[] = [];
  #presenceTestCount = 0;
  readonly #labelRequirements: LabelRequirements;
  /**
   * If set, the reason why every row that passes needs its text. The columns are then used only to
   * filter rows out.
   */
  readonly #textReason: string | undefined;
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
  #hasLabelFilter = false;

  // The row being evaluated.
  #columns!: Columns;
  #row = 0;
  #stopReason: string | undefined;
  /** One bit for each presence test that is assumed to match. */
  #assumedMatches = 0;
  #usedAssumption = false;
  #trackedColumn: ClassifiedColumn | undefined;

  /** Throws BadRequest for an invalid stage. */
  constructor(consumer: Consumer, context: ScanContext) {
    const metric = consumer.kind === "metric" ? consumer : undefined;
    const unwrap = metric?.aggregation.range.unwrap;
    this.#context = context;
    this.#pacer = new Pacer(context.clock, context.signal);
    this.#labelRequirements = { usage: consumer.usage, unwrap };
    this.#textReason = metric ? metric.textReason : REASON_RETURNS_LINES;
    this.#runner = compileForColumns(consumer, context, this.#substitute);
    const { names } = this.#runner;
    const projection = createProjection(metric?.output, names);
    this.#stateIds = new StreamClasses(
      consumer.usage.required,
      (stream) => this.#states.push(new StreamState(this.#runner, stream, projection)) - 1,
      consumer.usage.inspected,
    );
    this.#unwrap = unwrap && new UnwrapValue(unwrap, names);
    const trackedName = unwrap?.name ?? metric?.ranking?.label;
    this.#trackedId = trackedName === undefined ? -1 : names.id(trackedName);
  }

  /** The outcome of all rows, if it is known without any column. */
  get fixedOutcome(): string | undefined {
    return this.#hasLabelFilter ? undefined : this.#textReason;
  }

  /**
   * Computes each row's outcome. The caller must apply line filters separately. Concurrent calls
   * are safe.
   */
  async run(batch: ColumnBatch): Promise<BatchResult> {
    const { rows } = batch;
    const columns = this.fixedOutcome ?? (await this.#loadColumns(batch));
    // A string is the reason why every row needs its text, so all rows form one tuple.
    if (typeof columns === "string")
      return { tuples: new Int32Array(rows.length), outcomes: [columns] };
    const result = await this.#evaluateBatch(batch, columns);
    if (this.#regexps.length === 0 || !result.outcomes.includes(REASON_REGEXP)) return result;
    const candidates = await Promise.all(
      this.#regexps.map((regexp) => regexp.findCandidates(batch.group, rows, this.#context)),
    );
    return await this.#evaluateBatch(batch, { ...columns, candidates });
  }

  async #evaluateBatch(batch: ColumnBatch, columns: Columns): Promise<BatchResult> {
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
      await this.#pacer.step();
      positions.subarray(first, first + tuplesPerCheck).forEach(evaluate);
    }
    return { tuples, outcomes };
  }

  readField(column: number): string | undefined {
    if (column === NOT_EMPTY) return PLACEHOLDER_VALUE;
    return this.#readValue(this.#columns.fields.get(column)!);
  }

  onAssigned(id: number, column: number): void {
    if (id === this.#trackedId) this.#trackedColumn = this.#columns.fields.get(column);
  }

  /**
   * Replaces `json` and `logfmt` with column parsers, and any stage that needs the line's text with
   * one that stops evaluation.
   */
  readonly #substitute: Substitute = (stage, { hints, names }) => {
    const followsParser = this.#isReachable && this.#parsers.length > 0;
    if (
      stage.kind === "regexp" &&
      followsParser &&
      this.#regexps.length < FAST_PATHS.columns.thresholds.maxColumns
    )
      return this.#addRegexp(new ColumnRegexp(stage.pattern, names, this.#labelRequirements));
    if (!this.#isReachable || needsText(stage)) {
      const reason = describeTextNeed(stage);
      this.#isReachable = false;
      return { labelsOnly: true, run: () => this.#deferToText(reason) };
    }
    this.#hasLabelFilter ||= stage.kind === "label-filter";
    if (stage.kind !== "json" && stage.kind !== "logfmt") return undefined;
    const { required, inspected } = this.#labelRequirements.usage;
    const parser = createColumnParser(stage, { hints, names, required, inspected });
    const index = this.#parsers.push(parser) - 1;
    return {
      labelsOnly: true,
      run: ({ labels }) => {
        const { codes, plans } = this.#columns.shapes[index]!;
        const plan = plans[codes[this.#row]!];
        return (plan && parser.apply(plan, labels, this)) ?? this.#deferToText(REASON_IRREGULAR);
      },
    };
  };

  #addRegexp(regexp: ColumnRegexp): ReturnType<Substitute> {
    const index = this.#regexps.push(regexp) - 1;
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

  async #loadColumns(batch: ColumnBatch): Promise<Columns | string> {
    if (!FAST_PATHS.columns.take()) return "columns are switched off";
    const [metadata, parsed] = await Promise.all([
      this.#loadMetadata(batch),
      this.#loadFields(batch),
    ]);
    return metadata && parsed
      ? { metadata, ...parsed, candidates: [] }
      : "the query needs too many columns";
  }

  async #loadMetadata({ group, rows }: ColumnBatch): Promise<Columns["metadata"] | undefined> {
    const { required } = this.#labelRequirements.usage;
    const names =
      required === "all"
        ? await group.metadataNames(this.#context)
        : [...new Set([...required, ERROR, DETAILS])];
    if (names === undefined || names.length > FAST_PATHS.columns.thresholds.maxColumns)
      return undefined;
    const found = await Promise.all(names.map((name) => group.metadata(name, this.#context, rows)));
    const columns = [];
    for (const [index, name] of names.entries()) {
      const column = found[index];
      if (column === undefined || name === "") continue;
      await this.#pacer.step();
      columns.push({ name, column: classifyColumn(column, [name], rows, this.#labelRequirements) });
    }
    return columns;
  }

  async #loadFields({
    group,
    rows,
  }: ColumnBatch): Promise<Pick<Columns, "shapes" | "fields"> | undefined> {
    const labelsByColumn = new Map<number, Set<string>>();
    const shapes: ShapeColumn[] = [];
    const loading = this.#parsers.map((parser) => parser.load(group, this.#context));
    for (const { codes, size, plan } of await Promise.all(loading)) {
      await this.#pacer.step();
      const plans = new Array<ShapePlan | undefined>(size);
      const used = flagUsedCodes({ codes }, size, rows);
      const keys = new Int32Array(size);
      const signatures = new Int32Array(size);
      const distinct = new Map<string, number>();
      for (let code = used.indexOf(1); code >= 0; code = used.indexOf(1, code + 1)) {
        const shapePlan = plan(code);
        plans[code] = shapePlan;
        for (const { id, column } of shapePlan?.fields ?? []) {
          if (column >= 0)
            getOrInsert(labelsByColumn, column, () => new Set()).add(this.#runner.names.text(id));
        }
        // A signature keeps only the negative, special column numbers, which all row groups share.
        signatures[code] = internKey(this.#signatures, printPlan(shapePlan, 0));
        keys[code] = internKey(distinct, printPlan(shapePlan));
      }
      shapes.push({ ...makeDimension({ codes }, used, keys), plans, signatures });
    }
    if (labelsByColumn.size > FAST_PATHS.columns.thresholds.maxColumns) return undefined;
    const requested = [...labelsByColumn];
    const found = await Promise.all(
      requested.map(([column]) => group.field(column, this.#context, rows)),
    );
    const fields = new Map<number, ClassifiedColumn>();
    for (const [index, [column, labels]] of requested.entries()) {
      await this.#pacer.step();
      fields.set(column, classifyColumn(found[index]!, [...labels], rows, this.#labelRequirements));
    }
    return { shapes, fields };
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
    for (let regexp = 0; regexp < this.#regexps.length; regexp++)
      size = this.#appendNumber(size, candidates[regexp]?.codes[row] ?? 1);
    for (let parser = 0; parser < shapes.length; parser++) {
      const { codes, plans, signatures } = shapes[parser]!;
      size = this.#appendNumber(size, signatures[codes[row]!]!);
      for (const { column } of plans[codes[row]!]?.fields ?? [])
        if (column >= 0) size = this.#appendValue(size, fields.get(column)!, row);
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
    if (labels.error !== "") return "a line with an error keeps all its labels";
    const source = this.#trackedColumn?.numbers ? this.#trackedColumn : undefined;
    const labelColumn = this.#unwrap ? undefined : this.#findLabelColumn(labels);
    return { series: stream.sets.resolve(labels), value, source, labelColumn };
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
  let text = plan.isLoose ? "loose" : "exact";
  for (const { id, column } of plan.fields) text += ` ${id}=${Math.min(column, maxColumn)}`;
  return plan.error === undefined ? text : `${text}:${plan.error}`;
}

/** Returns the key's ID. IDs are assigned in order of first appearance. */
function internKey<Key>(ids: Map<Key, number>, key: Key): number {
  if (!ids.has(key)) ids.set(key, ids.size);
  return ids.get(key)!;
}

/**
 * Fills `out` from `bounds[i]` to `bounds[i + 1]` with the ID of `keys[i]`. Returns the number of
 * distinct keys.
 */
function fillKeyIds(keys: readonly number[], bounds: readonly number[], out: Int32Array): number {
  const ids = new Map<number, number>();
  for (let index = 0; index < keys.length; index++)
    if (bounds[index]! < bounds[index + 1]!)
      out.fill(internKey(ids, keys[index]!), bounds[index], bounds[index + 1]);
  return ids.size;
}
