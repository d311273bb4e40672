/**
 * Runs a pipeline over index columns instead of text. Rows are grouped by the values that matter,
 * and the real label stages run once per group. A row that reaches a stage, shape or value that the
 * index cannot serve is left to the text scan.
 */

import { toDataView } from "../../../../lib/bytes/copy.ts";
import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { labelsKey } from "../../../../lib/labels/labels.ts";
import type { Substitute } from "../../../../logql/stages/compile.ts";
import { hashText, ValueCache } from "../../../../logql/stages/decode-text.ts";
import { DETAILS, ERROR } from "../../../../logql/stages/error-labels.ts";
import type { LabelBuilder } from "../../../../logql/stages/label-builder.ts";
import type { LabelSet } from "../../../../logql/stages/label-set.ts";
import type { Projection } from "../../../../logql/stages/label-set-cache.ts";
import { createProjection } from "../../../../logql/stages/sample-extractor.ts";
import { type StageRunner, StreamState } from "../../../../logql/stages/stage-runner.ts";
import { UnwrapValue } from "../../../../logql/stages/unwrap.ts";
import type { Unwrap } from "../../../../logql/syntax/ast.ts";
import type { StreamId } from "../../../../model/block.ts";
import { LimitExceeded } from "../../../../model/errors.ts";
import { ABSENT, type Column, FIRST_VALUE, type RowGroup } from "../../../../ports/chunk-index.ts";
import { Interner } from "../../../../storage/segment/interner.ts";
import { hasName, type LabelUsage } from "../../plan/label-usage.ts";
import { type Consumer, needsText, stageReason } from "../../plan/physical.ts";
import type { ScanContext } from "../../runtime/context.ts";
import { compileForColumns } from "../pipeline.ts";
import { type ColumnParser, columnParser, type FieldReader, type ShapePlan } from "./parsers.ts";
import {
  type Dimension,
  makeDimension,
  refineTuples,
  representatives,
  usedCodes,
} from "./tuples.ts";
import { type ClassifiedColumn, classifyColumn } from "./value-classes.ts";

/** Selected rows of a row group. Those of `streams[i]` are `rows[bounds[i], bounds[i + 1])`. */
export interface ColumnBatch {
  readonly group: RowGroup;
  readonly rows: Uint32Array;
  readonly streams: readonly StreamId[];
  readonly bounds: readonly number[];
}

export interface Sample {
  readonly series: LabelSet;
  readonly value: number;
  /** If set, each row has its own value in this column's `numbers`. */
  readonly source: ClassifiedColumn | undefined;
}

/** A sample, the reason why the text is needed, or undefined for a row that is dropped. */
export type Outcome = Sample | string | undefined;

/** The row at position p of the batch has the outcome `outcomes[tuples[p]]`. */
export interface BatchResult {
  readonly tuples: Int32Array;
  readonly outcomes: readonly Outcome[];
}

const RETURNS_LINES = "the query returns lines";
const NOT_INDEXED = "a value is not indexed";
const IRREGULAR = "a line has an irregular format";

/** Past this many columns, parsing the text is cheaper. */
const COLUMNS_MAX = 48;
/** The number of stage evaluations between clock checks. */
const STEPS_PER_CHECK = 1024;
/** Size limits of the outcome cache: for one input, and in total. */
const INPUT_BYTES_MAX = 256;
const INPUTS_BYTES_MAX = 2 << 20;
const NO_TEXT = new Uint8Array(0);

interface ShapeColumn extends Dimension {
  readonly plans: readonly (ShapePlan | undefined)[];
  /** By code, a number for the plan without its columns, which is the same in all row groups. */
  readonly signatures: Int32Array;
}

interface Columns {
  readonly metadata: readonly { readonly name: string; readonly column: ClassifiedColumn }[];
  /** By parser. */
  readonly shapes: readonly ShapeColumn[];
  readonly fields: ReadonlyMap<number, ClassifiedColumn>;
}

export class ColumnPipeline implements FieldReader {
  readonly #context: ScanContext;
  readonly #pacer: Pacer;
  readonly #machine: StageRunner;
  readonly #parsers: ColumnParser[] = [];
  readonly #demand: { readonly usage: LabelUsage; readonly unwrap: Unwrap | undefined };
  /** If set, the pipeline can only drop rows. */
  readonly #textReason: string | undefined;
  readonly #projection: Projection;
  readonly #unwrap: UnwrapValue | undefined;
  readonly #unwrapId: number;
  readonly #strings = new ValueCache();
  /** Streams that differ only in labels which the pipeline ignores share one state. */
  readonly #states: StreamState[] = [];
  readonly #stateByStream = new Map<StreamId, number>();
  readonly #stateByLabels = new Map<string, number>();
  readonly #signatures = new Map<string, number>();
  /** The distinct inputs of all batches so far, and their outcomes. */
  #inputs = new Interner();
  #outcomes: Outcome[] = [];
  readonly #input = new Uint8Array(INPUT_BYTES_MAX);
  readonly #inputView = toDataView(this.#input);
  /** False once a stage needs the text: no later one ever runs. */
  #isReachable = true;
  #canDrop = false;

  // The row being evaluated.
  #columns!: Columns;
  #row = 0;
  #stopReason: string | undefined;
  #source: ClassifiedColumn | undefined;

  /** Throws BadRequest for an invalid stage. */
  constructor(consumer: Consumer, context: ScanContext) {
    const metric = consumer.kind === "metric" ? consumer : undefined;
    const unwrap = metric?.aggregation.range.unwrap;
    this.#context = context;
    this.#pacer = new Pacer(context.clock, context.signal);
    this.#demand = { usage: consumer.usage, unwrap };
    this.#textReason = metric ? metric.textReason : RETURNS_LINES;
    this.#machine = compileForColumns(consumer, context, this.#substitute);
    const { names } = this.#machine;
    this.#projection = createProjection(metric?.output, names);
    this.#unwrap = unwrap && new UnwrapValue(unwrap, names);
    this.#unwrapId = unwrap ? names.id(unwrap.name) : -1;
  }

  /** The outcome of all rows, if it is known without any column. */
  get fixedOutcome(): string | undefined {
    return this.#canDrop ? undefined : this.#textReason;
  }

  /** Does not apply the filters on the stored line. Calls may overlap. */
  async run(batch: ColumnBatch): Promise<BatchResult> {
    const { rows } = batch;
    const columns = this.fixedOutcome ?? (await this.#load(batch));
    if (typeof columns === "string")
      return { tuples: new Int32Array(rows.length), outcomes: [columns] };
    const tuples = new Int32Array(rows.length);
    const states = batch.streams.map((stream) => this.#stateNumber(stream));
    let count = numberRuns(states, batch.bounds, tuples);
    const metadata = columns.metadata.map(({ column }) => column);
    for (const dimension of [...columns.shapes, ...metadata, ...columns.fields.values()])
      count = refineTuples(tuples, count, rows, dimension);
    const positions = representatives(tuples, count);
    const outcomes: Outcome[] = [];
    const stride = Math.ceil(STEPS_PER_CHECK / (1 + this.#machine.steps));
    const evaluate = (at: number) => {
      const state = states[lowerBound(batch.bounds, at + 1, 0, states.length) - 1]!;
      outcomes.push(this.#outcome(columns, rows[at]!, state));
    };
    for (let first = 0; first < count; first += stride) {
      await this.#pacer.step();
      positions.subarray(first, first + stride).forEach(evaluate);
    }
    return { tuples, outcomes };
  }

  value(column: number): string | undefined {
    return this.#read(this.#columns.fields.get(column)!);
  }

  assigned(id: number, column: number): void {
    if (id === this.#unwrapId) this.#source = this.#columns.fields.get(column);
  }

  readonly #substitute: Substitute = (stage, { hints, names }) => {
    if (!this.#isReachable || needsText(stage)) {
      const reason = stageReason(stage);
      this.#isReachable = false;
      return { labelsOnly: true, run: () => this.#stop(reason) };
    }
    this.#canDrop ||= stage.kind === "label-filter";
    if (stage.kind !== "json" && stage.kind !== "logfmt") return undefined;
    const parser = columnParser(stage, { hints, names, required: this.#demand.usage.required });
    const index = this.#parsers.push(parser) - 1;
    return {
      labelsOnly: true,
      run: ({ labels }) => {
        const { codes, plans } = this.#columns.shapes[index]!;
        const plan = plans[codes[this.#row]!];
        return (plan && parser.apply(plan, labels, this)) ?? this.#stop(IRREGULAR);
      },
    };
  };

  #stop(reason: string): false {
    this.#stopReason ??= reason;
    return false;
  }

  #read({ codes, text, offsets }: Column): string | undefined {
    const code = codes[this.#row]!;
    if (code >= FIRST_VALUE) return this.#strings.exact(text, offsets[code]!, offsets[code + 1]!);
    this.#stop(NOT_INDEXED);
    return undefined;
  }

  async #load(batch: ColumnBatch): Promise<Columns | string> {
    const [metadata, parsed] = await Promise.all([
      this.#loadMetadata(batch),
      this.#loadFields(batch),
    ]);
    return metadata && parsed ? { metadata, ...parsed } : "the query needs too many columns";
  }

  async #loadMetadata({ group, rows }: ColumnBatch): Promise<Columns["metadata"] | undefined> {
    const { required } = this.#demand.usage;
    const names =
      required === "all"
        ? await group.metadataNames(this.#context)
        : [...new Set([...required, ERROR, DETAILS])];
    if (names === undefined || names.length > COLUMNS_MAX) return undefined;
    const found = await Promise.all(names.map((name) => group.metadata(name, this.#context)));
    const columns = [];
    for (const [index, name] of names.entries()) {
      const column = found[index];
      if (column === undefined || name === "") continue;
      await this.#pacer.step();
      columns.push({ name, column: classifyColumn(column, [name], rows, this.#demand) });
    }
    return columns;
  }

  async #loadFields({ group, rows }: ColumnBatch): Promise<Omit<Columns, "metadata"> | undefined> {
    const labelsByColumn = new Map<number, Set<string>>();
    const shapes: ShapeColumn[] = [];
    const loading = this.#parsers.map((parser) => parser.load(group, this.#context));
    for (const { codes, size, plan } of await Promise.all(loading)) {
      await this.#pacer.step();
      const plans = new Array<ShapePlan | undefined>(size);
      const used = usedCodes(codes, size, rows);
      const keys = new Int32Array(size);
      const signatures = new Int32Array(size);
      const distinct = new Map<string, number>();
      for (let code = used.indexOf(1); code >= 0; code = used.indexOf(1, code + 1)) {
        const own = (plans[code] = plan(code));
        for (const { id, column } of own?.fields ?? []) {
          const labels = labelsByColumn.get(column) ?? new Set();
          if (column >= 0) labelsByColumn.set(column, labels.add(this.#machine.names.text(id)));
        }
        const fields = own?.fields.map(({ id, column }) => [id, Math.min(column, 0)]);
        signatures[code] = internKey(this.#signatures, JSON.stringify({ ...own, fields }));
        keys[code] = internKey(distinct, JSON.stringify(own ?? null));
      }
      shapes.push({ ...makeDimension(codes, used, keys), plans, signatures });
    }
    if (labelsByColumn.size > COLUMNS_MAX) return undefined;
    const wanted = [...labelsByColumn];
    const found = await Promise.all(wanted.map(([column]) => group.field(column, this.#context)));
    const fields = new Map<number, ClassifiedColumn>();
    for (const [index, [column, labels]] of wanted.entries()) {
      await this.#pacer.step();
      fields.set(column, classifyColumn(found[index]!, [...labels], rows, this.#demand));
    }
    return { shapes, fields };
  }

  #stateNumber(stream: StreamId): number {
    let number = this.#stateByStream.get(stream);
    if (number !== undefined) return number;
    const labels = stream.labels.filter((label) => hasName(this.#demand.usage.required, label[0]));
    number = internKey(this.#stateByLabels, labelsKey(labels));
    this.#states[number] ??= new StreamState(
      this.#machine,
      { labels, fingerprint: 0n },
      this.#projection,
    );
    this.#stateByStream.set(stream, number);
    return number;
  }

  /** Row groups have their own dictionaries but mostly the same values, which are evaluated once. */
  #outcome(columns: Columns, row: number, state: number): Outcome {
    // An unwrapped sample refers to a column of its own row group.
    const size = this.#unwrap ? -1 : this.#describe(columns, row, state);
    if (size < 0) return this.#evaluate(columns, row, this.#states[state]!);
    if (this.#inputs.bytes.length > INPUTS_BYTES_MAX) {
      this.#inputs = new Interner();
      this.#outcomes = [];
    }
    const id = this.#inputs.intern(this.#inputView, 0, size, 0);
    if (id >= this.#outcomes.length)
      this.#outcomes[id] = this.#evaluate(columns, row, this.#states[state]!);
    return this.#outcomes[id];
  }

  /** Writes all that the row's outcome depends on to `#input`. Returns the size, or -1 if it cannot. */
  #describe({ metadata, shapes, fields }: Columns, row: number, state: number): number {
    let size = this.#appendNumber(0, state);
    for (let parser = 0; parser < shapes.length; parser++) {
      const { codes, plans, signatures } = shapes[parser]!;
      size = this.#appendNumber(size, signatures[codes[row]!]!);
      for (const { column } of plans[codes[row]!]?.fields ?? [])
        if (column >= 0) size = this.#appendValue(size, fields.get(column)!, row);
    }
    for (const { name, column } of metadata) {
      if (column.codes[row] === ABSENT) continue;
      size = this.#appendValue(this.#appendNumber(size, this.#machine.names.id(name)), column, row);
    }
    return size;
  }

  #appendNumber(size: number, value: number): number {
    if (size < 0 || size + 4 > INPUT_BYTES_MAX) return -1;
    this.#inputView.setInt32(size, value, true);
    return size + 4;
  }

  #appendValue(size: number, { codes, text, offsets }: Column, row: number): number {
    const code = codes[row]!;
    if (size < 0 || code < FIRST_VALUE) return -1;
    const end = offsets[code + 1]!;
    if (size + end - offsets[code]! >= INPUT_BYTES_MAX) return -1;
    this.#input[size++] = end - offsets[code]!;
    for (let at = offsets[code]!; at < end; at++) this.#input[size++] = text[at]!;
    return size;
  }

  #evaluate(columns: Columns, index: number, stream: StreamState): Outcome {
    const { row } = this.#machine;
    const { labels } = row;
    this.#begin(columns, index);
    labels.reset(stream.base, NO_TEXT);
    try {
      if (!this.#addMetadata(labels) || !this.#machine.runStages()) return this.#stopReason;
    } catch (error) {
      if (!(error instanceof LimitExceeded)) throw error;
      return "the limits of a template depend on the line";
    }
    const value = this.#unwrap === undefined ? 1 : this.#unwrap.read(row);
    if (value === undefined) return undefined;
    if (this.#textReason !== undefined) return this.#textReason;
    if (labels.error !== "") return "a line with an error keeps all its labels";
    const source = this.#source?.numbers && this.#source;
    return { series: stream.sets.resolve(labels), value, source };
  }

  #begin(columns: Columns, row: number): void {
    this.#columns = columns;
    this.#row = row;
    this.#stopReason = undefined;
    this.#source = undefined;
  }

  #addMetadata(labels: LabelBuilder): boolean {
    const { names, base } = labels;
    for (const { name, column } of this.#columns.metadata) {
      if (column.codes[this.#row] === ABSENT) continue;
      const value = this.#read(column);
      if (value === undefined) return false;
      const id = names.id(name);
      const before = labels.count;
      labels.setMetadata(id, value, hashText(value));
      if (labels.count === before || name === ERROR || name === DETAILS)
        return this.#stop("metadata has a reserved or colliding name");
      if ((base.has(id) ? names.extracted(id) : id) === this.#unwrapId) this.#source = column;
    }
    return true;
  }
}

/** Numbers keys in the order of their first appearance. */
function internKey<Key>(numbers: Map<Key, number>, key: Key): number {
  if (!numbers.has(key)) numbers.set(key, numbers.size);
  return numbers.get(key)!;
}

/** Fills each run of `out` with the number of its key. Returns how many keys there are. */
function numberRuns(keys: readonly number[], bounds: readonly number[], out: Int32Array): number {
  const numbers = new Map<number, number>();
  for (let at = 0; at < keys.length; at++)
    if (bounds[at]! < bounds[at + 1]!)
      out.fill(internKey(numbers, keys[at]!), bounds[at], bounds[at + 1]);
  return numbers.size;
}
