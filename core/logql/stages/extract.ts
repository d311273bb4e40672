/**
 * From blocks to the samples of a range aggregation: each row that the stages leave gives a value, and
 * of its labels what the grouping asks for.
 */
import { shortened } from "../../bytes/copy.ts";
import type { Block, StreamId } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Grouping, RangeAggregation, RangeOp, VectorAggregation } from "../syntax/ast.ts";
import { countsBytes } from "../syntax/ast.ts";
import type { Hints, UsedFields } from "./hints.ts";
import { logHints, metricHints } from "./hints.ts";
import type { LabelSet } from "./label-set.ts";
import type { Projection } from "./label-shape.ts";
import { Machine, type MachineOptions, type RowRange, StreamState } from "./machine.ts";
import { MetadataNeed, MetadataReader } from "./metadata.ts";
import { Names } from "./names.ts";
import { splitTail } from "./pipeline.ts";
import { PipelineError } from "./pipeline-error.ts";
import type { LokiStage } from "./reorder.ts";
import { withoutIdleFormats } from "./reorder.ts";
import type { Row } from "./row.ts";
import { lineSizes, NO_SAMPLES, ones, type Samples } from "./samples.ts";
import type { Selection } from "./selection.ts";
import { templateFields } from "./template.ts";
import { TRAITS } from "./traits.ts";
import { UnwrapValue } from "./unwrap.ts";

/** Whether a row is in a window of the query. */
type Counts = (block: Block, row: number) => boolean;

export interface ExtractorOptions extends MachineOptions {
  /** Without it every row counts, and its error ends the query. */
  readonly counts?: Counts;
  /** A row that failed in a stage gives a sample all the same: the failure is in its labels. */
  readonly keepsFailures?: boolean;
  /** The labels that samples keep, in place of the aggregation's grouping. Parsers are not affected. */
  readonly output?: Grouping | undefined;
  /** No other structured metadata affects a row, unless it ends with an error. */
  readonly metadataNames?: ReadonlySet<string> | undefined;
  /** Narrows the parsers of an aggregation that would extract everything. */
  readonly usedFields?: UsedFields | undefined;
}

const PUSHED: ReadonlySet<RangeOp> = new Set<RangeOp>([
  "rate",
  "count_over_time",
  "bytes_rate",
  "bytes_over_time",
  "sum_over_time",
]);

/**
 * The inner aggregation of a `sum` with the grouping of the `sum` in it, undefined when it cannot be
 * there. The sum itself must still be taken: each group then has one series.
 */
export function pushGrouping(outer: VectorAggregation): RangeAggregation | undefined {
  const { op, inner } = outer;
  if (op !== "sum" || inner.kind !== "range") return undefined;
  if (inner.grouping !== undefined || !PUSHED.has(inner.op)) return undefined;
  return { ...inner, grouping: outer.grouping ?? { without: false, names: [] } };
}

/** Throws BadRequest in Loki's words when a stage cannot be built. */
export function compileExtractor(
  aggregation: RangeAggregation,
  options: ExtractorOptions,
): Extractor {
  return new Extractor(aggregation, options);
}

type Value = "one" | "bytes" | UnwrapValue;

export class Extractor {
  readonly #machine: Machine;
  readonly #projection: Projection;
  readonly #value: Value;
  readonly #metadata: MetadataNeed;
  readonly #counts: Counts;
  readonly #keepsFailures: boolean;
  readonly #projected: MetadataReader | undefined;
  readonly #streams = new WeakMap<StreamId, StreamExtractor>();

  constructor(aggregation: RangeAggregation, options: ExtractorOptions) {
    const { unwrap } = aggregation.range;
    const isBytes = countsBytes(aggregation.op);
    const stages = sampleStages(aggregation);
    const names = new Names();
    const hints = options.usedFields
      ? logHints(stages, options.usedFields)
      : sampleHints(aggregation);
    this.#value = unwrap !== undefined ? new UnwrapValue(unwrap, names) : isBytes ? "bytes" : "one";
    this.#projection = projectionOf(options.output ?? sampleGrouping(aggregation), names);
    this.#machine = new Machine(names, stages, hints, options);
    const onlyFilters = stages.every(({ kind }) => TRAITS[kind].isFilter);
    this.#metadata = new MetadataNeed(onlyFilters ? hints.wanted : undefined);
    this.#projected = options.metadataNames && new MetadataReader(options.metadataNames);
    this.#counts = options.counts ?? (() => true);
    this.#keepsFailures = options.keepsFailures ?? false;
  }

  forStream(stream: StreamId): StreamExtractor {
    let extractor = this.#streams.get(stream);
    if (extractor === undefined) {
      const state = new StreamState(this.#machine, stream, this.#projection);
      extractor = new StreamExtractor(this.#machine, state, {
        value: this.#value,
        metadata: this.#metadata,
        projected: this.#projected,
        counts: this.#counts,
        keepsFailures: this.#keepsFailures,
      });
      this.#streams.set(stream, extractor);
    }
    return extractor;
  }
}

interface ExtractorParts {
  readonly value: Value;
  readonly metadata: MetadataNeed;
  readonly projected: MetadataReader | undefined;
  readonly counts: Counts;
  readonly keepsFailures: boolean;
}

export class StreamExtractor {
  readonly #machine: Machine;
  readonly #state: StreamState;
  readonly #projected: MetadataReader | undefined;
  readonly #value: Value;
  readonly #metadata: MetadataNeed;
  readonly #counts: Counts;
  readonly #keepsFailures: boolean;

  constructor(
    machine: Machine,
    state: StreamState,
    { value, metadata, projected, counts, keepsFailures }: ExtractorParts,
  ) {
    this.#machine = machine;
    this.#state = state;
    this.#projected = projected;
    this.#value = value;
    this.#metadata = metadata;
    this.#counts = counts;
    this.#keepsFailures = keepsFailures;
  }

  /** Roughly how many things the stages do with a row. */
  get steps(): number {
    return this.#machine.steps;
  }

  /** Throws PipelineError for a row that failed in a stage and would count. */
  run(block: Block, rows: RowRange): Samples {
    this.#machine.trim();
    this.#state.refresh();
    const selection = this.#machine.select(block, rows, this.#state.base);
    if (selection.count === 0) return NO_SAMPLES;
    const value = this.#value;
    const isAlike = this.#machine.labelsOnly && !this.#metadata.of(block.metadata);
    if (isAlike && typeof value === "string") return this.#runOnce(block, selection, value);
    return this.#runEach(block, selection, value);
  }

  /** Rows of a stream without labels of their own fare alike: one of them is enough. */
  #runOnce(block: Block, selection: Selection, value: "one" | "bytes"): Samples {
    const { row } = this.#machine;
    if (!this.#machine.process(block, selection.row(0), this.#state.base)) return NO_SAMPLES;
    // Of rows that failed it is each one's time that decides.
    if (hasFailed(row)) return this.#runEach(block, selection, value);
    const labels = this.#state.sets.of(row.labels);
    const rows = selection.copy();
    const values = value === "one" ? ones(rows.length) : lineSizes(block, rows);
    return { count: rows.length, rows, labels, values };
  }

  #runEach(block: Block, selection: Selection, value: Value): Samples {
    const { row } = this.#machine;
    const rows = new Uint32Array(selection.count);
    const values = new Float64Array(selection.count);
    const labels: LabelSet[] = [];
    for (let step = 0; step < selection.count; step++) {
      const index = selection.row(step);
      if (!this.#machine.process(block, index, this.#state.base, this.#projected)) continue;
      const number = sampleValue(row, value);
      if (number === undefined) continue;
      if (
        row.labels.error !== "" &&
        this.#projected !== undefined &&
        block.metadata !== undefined
      ) {
        // A row with an error keeps all its labels.
        this.#machine.process(block, index, this.#state.base);
        sampleValue(row, value);
      }
      if (hasFailed(row) && !this.#keepsFailures) {
        if (!this.#counts(block, index)) continue;
        throw new PipelineError(row.labels.error, this.#state.sets.of(row.labels).key);
      }
      rows[labels.length] = index;
      values[labels.length] = number;
      labels.push(this.#state.sets.of(row.labels));
    }
    const count = labels.length;
    return { count, rows: shortened(rows, count), labels, values: shortened(values, count) };
  }
}

/** Whether a stage failed with a row whose error the query does not ask for. */
function hasFailed({ labels }: Row): boolean {
  return labels.error !== "" && !labels.isPreserved;
}

function sampleValue(row: Row, value: Value): number | undefined {
  if (value === "one") return 1;
  return value === "bytes" ? row.lineSize() : value.of(row);
}

/** The grouping that samples get: absence has no labels, and an unwrapped label is none any more. */
export function sampleGrouping({ op, grouping, range }: RangeAggregation): Grouping | undefined {
  if (op === "absent_over_time") return { without: false, names: [] };
  if (range.unwrap === undefined || grouping?.without === false) return grouping;
  return { without: true, names: [...(grouping?.names ?? []), range.unwrap.name] };
}

/** The stages that run for an aggregation. */
export function sampleStages({ op, range }: RangeAggregation): LokiStage[] {
  const { stages, tail } = splitTail(range.log.stages);
  if (tail.length > 0) throw new BadRequest(`${tail[0]!.kind} cannot be part of a metric query`);
  return countsBytes(op) ? stages : withoutIdleFormats(stages);
}

export function sampleHints(aggregation: RangeAggregation): Hints {
  return metricHints({
    stages: sampleStages(aggregation),
    unwrap: aggregation.range.unwrap,
    grouping: sampleGrouping(aggregation),
    fieldsOf: templateFields,
  });
}

export function projectionOf(grouping: Grouping | undefined, names: Names): Projection {
  if (grouping === undefined) return { kind: "all" };
  const ids = grouping.names.map((name) => names.id(name));
  return grouping.without
    ? { kind: "without", ids: new Set(ids) }
    : { kind: "by", ids: [...new Set(ids)] };
}
