/**
 * Extracts the samples of a range aggregation, such as `rate({app="x"} | json [5m])`, from blocks
 * of log rows. Each row that passes the stages yields a value and its grouping labels.
 */

import { truncateArray } from "../../lib/bytes/copy.ts";
import type { Block, StreamId } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Grouping, RangeAggregation, RangeOp, VectorAggregation } from "../syntax/ast.ts";
import { countsBytes } from "../syntax/ast.ts";
import type { LabelSet } from "./label-set.ts";
import { createProjection, type Projection } from "./label-set-cache.ts";
import { MetadataReader } from "./metadata.ts";
import { NameTable } from "./name-table.ts";
import type { ParserHints, UsedFields } from "./parser-hints.ts";
import { logHints, metricHints } from "./parser-hints.ts";
import { splitTail } from "./pipeline.ts";
import { PipelineError } from "./pipeline-error.ts";
import type { LokiStage } from "./reorder.ts";
import { dropUnusedLineFormats } from "./reorder.ts";
import type { Row } from "./row.ts";
import type { KnownSamples } from "./samples.ts";
import { lineSizes, NO_SAMPLES, ones, type Samples } from "./samples.ts";
import type { Selection } from "./selection.ts";
import { createDigester, type Digest, type SeriesDigester } from "./series-digest.ts";
import {
  type RowRange,
  StageRunner,
  type StageRunnerOptions,
  StreamState,
} from "./stage-runner.ts";
import { templateFields } from "./template.ts";
import { UnwrapValue } from "./unwrap.ts";

/** Whether a row's timestamp lies in a time window that the query aggregates. */
type InWindow = (block: Block, row: number) => boolean;

export interface ExtractorOptions extends StageRunnerOptions {
  /** Only an error in a row inside a window fails the query. By default, every row is inside. */
  readonly isInWindow?: InWindow;
  /**
   * If true, a row with a pipeline error yields a sample with error labels instead of failing the
   * query.
   */
  readonly keepsFailures?: boolean;
  /** The labels that samples keep, in place of the aggregation's grouping. Parsers are not affected. */
  readonly output?: Grouping | undefined;
  /**
   * If set, only the structured metadata with these names is read, except for
   * rows that end up with an error.
   */
  readonly metadataNames?: ReadonlySet<string> | undefined;
  /**
   * Restricts parsers to these fields, for an aggregation that would otherwise extract all of them.
   */
  readonly usedFields?: UsedFields | undefined;
  /** A faster way to the samples of rows that have passed the line filters. */
  readonly precompute?: Precompute | undefined;
}

type Precompute = (stream: StreamId, block: Block, rows: Uint32Array) => KnownSamples | undefined;

const PUSHDOWN_OPS: ReadonlySet<RangeOp> = new Set<RangeOp>([
  "rate",
  "count_over_time",
  "bytes_rate",
  "bytes_over_time",
  "sum_over_time",
]);

/** Whether the result for several series together is the sum of their results. */
export function isAdditiveOp(op: RangeOp): boolean {
  return PUSHDOWN_OPS.has(op);
}

/**
 * Pushes the grouping of a `sum` into its inner range aggregation, or returns undefined if it
 * cannot. For `sum by (a) (rate(…))`, samples then keep only the label `a`. The caller must still
 * evaluate the sum, which now gets one series per group.
 */
export function pushGrouping(outer: VectorAggregation): RangeAggregation | undefined {
  const { op, inner } = outer;
  if (op !== "sum" || inner.kind !== "range") return undefined;
  if (inner.grouping !== undefined || !isAdditiveOp(inner.op)) return undefined;
  return { ...inner, grouping: outer.grouping ?? { without: false, names: [] } };
}

/** Throws BadRequest with Loki's error message if a stage is invalid. */
export function compileExtractor(
  aggregation: RangeAggregation,
  options: ExtractorOptions,
): Extractor {
  return new Extractor(aggregation, options);
}

/** The source of a sample's value: the constant 1, the line's size, or an unwrapped label. */
type ValueSource = "one" | "bytes" | UnwrapValue;

/** Compiled once per query. It creates a StreamExtractor for each stream, and they share its fields. */
export class Extractor {
  readonly runner: StageRunner;
  readonly valueSource: ValueSource;
  readonly digester: SeriesDigester | undefined;
  /** A reader of only the metadata names that the query needs, if those are known. */
  readonly metadataReader: MetadataReader | undefined;
  readonly options: ExtractorOptions;
  readonly #projection: Projection;
  #firstState: StreamState | undefined;
  readonly #streams = new WeakMap<StreamId, StreamExtractor>();

  constructor(aggregation: RangeAggregation, options: ExtractorOptions) {
    const { unwrap } = aggregation.range;
    const isBytes = countsBytes(aggregation.op);
    const stages = sampleStages(aggregation);
    const names = new NameTable();
    const hints = options.usedFields
      ? logHints(stages, options.usedFields)
      : sampleHints(aggregation);
    if (unwrap !== undefined) this.valueSource = new UnwrapValue(unwrap, names);
    else this.valueSource = isBytes ? "bytes" : "one";
    this.#projection = createProjection(options.output ?? sampleGrouping(aggregation), names);
    this.digester = createDigester(options.output, names);
    this.runner = new StageRunner(names, stages, hints, options);
    this.metadataReader = options.metadataNames && new MetadataReader(options.metadataNames);
    this.options = options;
  }

  forStream(stream: StreamId): StreamExtractor {
    let extractor = this.#streams.get(stream);
    if (extractor === undefined) {
      const state = new StreamState(this.runner, stream, this.#projection);
      this.#firstState ??= state;
      const groupState = this.#projection.kind === "by" ? this.#firstState : state;
      extractor = new StreamExtractor(this, stream, state, groupState);
      this.#streams.set(stream, extractor);
    }
    return extractor;
  }
}

/**
 * Turns a stream's blocks into samples. The stages run on every row whose sample is not
 * precomputed.
 */
export class StreamExtractor {
  readonly #query: Extractor;
  readonly #stream: StreamId;
  readonly #state: StreamState;
  /** Caches the label sets of rows without an error. A tiny stream would not repay its own cache. */
  readonly #groupState: StreamState;

  constructor(query: Extractor, stream: StreamId, state: StreamState, groupState: StreamState) {
    this.#query = query;
    this.#stream = stream;
    this.#state = state;
    this.#groupState = groupState;
  }

  /** The approximate number of operations per row. */
  get steps(): number {
    return this.#query.runner.steps;
  }

  /** Throws PipelineError if a row inside a query window has a pipeline error. */
  run(block: Block, rows: RowRange): Samples {
    this.#query.runner.trim();
    this.#state.refresh();
    this.#groupState.refresh();
    const selection = this.#query.runner.select(block, rows);
    if (selection.count === 0) return NO_SAMPLES;
    const value = this.#query.valueSource;
    const known = this.#query.options.precompute?.(this.#stream, block, selection.view());
    const only = known?.outcomes.length === 1 ? known.outcomes[0] : undefined;
    // A source that is not a string is an `unwrap`.
    if (typeof only !== "object" || typeof value !== "string" || only.digest)
      return this.#runPerRow(block, selection, value, known);
    const selected = selection.copy();
    const values = value === "one" ? ones(selected.length) : lineSizes(block, selected);
    return { count: selected.length, rows: selected, labels: only.series, values };
  }

  #runPerRow(
    block: Block,
    selection: Selection,
    value: ValueSource,
    known?: KnownSamples,
  ): Samples {
    const rows = new Uint32Array(selection.count);
    const values = new Float64Array(selection.count);
    const labels: LabelSet[] = [];
    const digests: Digest[] | undefined = this.#query.digester && [];
    for (let step = 0; step < selection.count; step++) {
      const index = selection.row(step);
      const outcome = known === undefined ? "" : known.outcomes[known.tuples[step]!];
      if (outcome === undefined) continue;
      rows[labels.length] = index;
      if (typeof outcome === "string") {
        this.#addRow(block, index, labels, values);
        if (digests !== undefined && digests.length < labels.length)
          digests.push(this.#query.digester!.digest(this.#query.runner.row.labels));
        continue;
      }
      const { source } = outcome;
      if (value === "bytes") values[labels.length] = block.ends[index]! - block.starts[index]!;
      else values[labels.length] = source ? source.numbers![source.codes[step]!]! : outcome.value;
      labels.push(outcome.series);
      digests?.push(outcome.digest!);
    }
    const count = labels.length;
    return {
      count,
      rows: truncateArray(rows, count),
      labels,
      values: truncateArray(values, count),
      digests,
    };
  }

  /** Runs the stages on a row, and appends its sample if it has one. */
  #addRow(block: Block, index: number, labels: LabelSet[], values: Float64Array): void {
    const { runner, valueSource, metadataReader, options } = this.#query;
    const { row } = runner;
    if (!runner.process(block, index, this.#state.base, metadataReader)) return;
    const number = sampleValue(row, valueSource);
    if (number === undefined) return;
    const state = this.#state;
    if (row.labels.error !== "" && metadataReader !== undefined) {
      // A row with an error keeps all its labels, so process it again with the unused ones.
      runner.process(block, index, state.base);
      // The value is already known. This call restores any error that `unwrap` sets on the row.
      sampleValue(row, valueSource);
    }
    if (hasFailed(row) && !options.keepsFailures) {
      if (options.isInWindow?.(block, index) === false) return;
      throw new PipelineError(row.labels.error, state.sets.resolve(row.labels).key);
    }
    values[labels.length] = number;
    labels.push((row.labels.error === "" ? this.#groupState : state).sets.resolve(row.labels));
  }
}

/** Whether the row has an error that the query does not explicitly preserve. */
function hasFailed({ labels }: Row): boolean {
  return labels.error !== "" && !labels.isPreserved;
}

function sampleValue(row: Row, value: ValueSource): number | undefined {
  if (value === "one") return 1;
  return value === "bytes" ? row.lineSize() : value.read(row);
}

/**
 * The grouping of samples: absent_over_time keeps no labels, and the unwrapped label is dropped.
 */
export function sampleGrouping({ op, grouping, range }: RangeAggregation): Grouping | undefined {
  if (op === "absent_over_time") return { without: false, names: [] };
  if (range.unwrap === undefined || grouping?.without === false) return grouping;
  return { without: true, names: [...(grouping?.names ?? []), range.unwrap.name] };
}

/** The stages that run for an aggregation. */
export function sampleStages({ op, range }: RangeAggregation): LokiStage[] {
  const { stages, tail } = splitTail(range.log.stages);
  if (tail.length > 0) throw new BadRequest(`${tail[0]!.kind} cannot be part of a metric query`);
  return countsBytes(op) ? stages : dropUnusedLineFormats(stages);
}

/** Determines which labels the parsers must extract for an aggregation. */
export function sampleHints(aggregation: RangeAggregation): ParserHints {
  return metricHints({
    stages: sampleStages(aggregation),
    unwrap: aggregation.range.unwrap,
    grouping: sampleGrouping(aggregation),
    getTemplateFields: templateFields,
  });
}
