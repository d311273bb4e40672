/**
 * The entry point for running a log query's pipeline, such as `|= "GET" | json | status >= 500`, on
 * blocks of stored log entries (rows):
 *
 *     const matched = compilePipeline(query, options).forStream(stream).run(block, rowRange);
 *
 * Line filters process a whole block, and the remaining rows go through the other stages one by
 * one. Metric queries use sample-extractor.ts instead.
 */

import { truncateArray } from "../../lib/bytes/copy.ts";
import type { Block, StreamId } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Grouping, LogExpr } from "../syntax/ast.ts";
import type { ExtensionStage, Stage } from "../syntax/ast-stages.ts";
import type { LabelSet } from "./label-set.ts";
import { createProjection, type Projection } from "./label-set-cache.ts";
import { MatchedRows, NO_ROWS } from "./matched-rows.ts";
import { NameTable } from "./name-table.ts";
import { logHints } from "./parser-hints.ts";
import { isExtensionStage, type LokiStage } from "./reorder.ts";
import type { Selection } from "./selection.ts";
import {
  type RowRange,
  StageRunner,
  type StageRunnerOptions,
  StreamState,
} from "./stage-runner.ts";

export type { MatchedRows } from "./matched-rows.ts";

export interface PipelineOptions extends StageRunnerOptions {
  /** If set, rows keep only these labels, unless they have an error. */
  readonly output?: Grouping | undefined;
  readonly markDropped?: MarkDropped | undefined;
}

/**
 * A faster way to drop rows that have passed the line filters. It sets `marks[i]` to 1 if the other
 * stages would certainly drop `rows[i]`.
 */
export type MarkDropped = (
  stream: StreamId,
  block: Block,
  rows: Uint32Array,
  marks: Uint8Array,
) => void;

/**
 * Label sets and stream states are dropped when they exceed these sizes. A log query shares them
 * only to save work, and with a unique field there is a set for every line.
 */
const MAX_LABEL_SET_BYTES = 2 << 20;
const MAX_STREAM_STATES = 2048;
/** `markDropped` costs about this fraction of what the stages do for a row. */
const DROPS_PER_PASSED_ROW = 1 / 4;
/** Bounds how long `markDropped` stays in use after the rows have begun to pass. */
const MAX_BALANCE = 1024;

export interface RunOptions {
  /** Stops after this many matching rows. */
  readonly limit?: number;
  /** Scans from the end of the block. The result is still in ascending order. */
  readonly backward?: boolean;
}

/**
 * Compiles a log query's stages. Throws BadRequest with Loki's error message if a stage is invalid.
 */
export function compilePipeline(log: LogExpr, options: PipelineOptions = {}): Pipeline {
  const { stages, tail } = splitTail(log.stages);
  const names = new NameTable();
  const projection = createProjection(options.output, names);
  const runner = new StageRunner(names, stages, logHints(stages), options);
  return new Pipeline(runner, projection, tail, options.markDropped);
}

export class Pipeline {
  /** Stages that operate on the whole result. The caller applies them. */
  readonly tail: readonly ExtensionStage[];
  readonly #runner: StageRunner;
  readonly #projection: Projection;
  readonly #filter: EarlyFilter | undefined;
  readonly #streams = new Map<StreamId, StreamPipeline>();

  constructor(
    runner: StageRunner,
    projection: Projection,
    tail: readonly ExtensionStage[],
    markDropped?: MarkDropped,
  ) {
    this.#runner = runner;
    this.#projection = projection;
    this.tail = tail;
    this.#filter = markDropped && new EarlyFilter(markDropped);
  }

  forStream(stream: StreamId): StreamPipeline {
    const { sets } = this.#runner;
    if (sets.bytes > MAX_LABEL_SET_BYTES || this.#streams.size > MAX_STREAM_STATES) {
      sets.clear();
      this.#streams.clear();
    }
    let pipeline = this.#streams.get(stream);
    if (pipeline === undefined) {
      pipeline = new StreamPipeline(this.#runner, stream, this.#projection, this.#filter);
      this.#streams.set(stream, pipeline);
    }
    return pipeline;
  }
}

/**
 * Decides when `markDropped` pays. The index has often left only rows that pass, and those would be
 * parsed twice, so it starts only after the stages have dropped enough rows themselves.
 */
class EarlyFilter {
  readonly #markDropped: MarkDropped;
  /** The dropped rows, less a fraction of the passed ones. */
  #balance = 0;

  constructor(markDropped: MarkDropped) {
    this.#markDropped = markDropped;
  }

  get isWorthwhile(): boolean {
    return this.#balance >= FAST_PATHS.textColumns.thresholds.minRows;
  }

  count(droppedRows: number, passedRows: number): void {
    const balance = this.#balance + droppedRows - DROPS_PER_PASSED_ROW * passedRows;
    this.#balance = Math.max(0, Math.min(balance, MAX_BALANCE));
  }

  narrow(stream: StreamId, block: Block, selection: Selection): void {
    const { count } = selection;
    selection.narrow(block, { mark: (...args) => this.#markDropped(stream, ...args) }, false);
    this.count(count - selection.count, 0);
  }
}

class StreamPipeline {
  readonly #runner: StageRunner;
  readonly #stream: StreamId;
  readonly #state: StreamState;
  readonly #filter: EarlyFilter | undefined;

  constructor(
    runner: StageRunner,
    stream: StreamId,
    projection: Projection,
    filter: EarlyFilter | undefined,
  ) {
    this.#runner = runner;
    this.#stream = stream;
    this.#filter = filter;
    this.#state = new StreamState(runner, stream, projection);
  }

  /** The approximate number of operations per row. */
  get steps(): number {
    return this.#runner.steps;
  }

  run(block: Block, range: RowRange, options: RunOptions = {}): MatchedRows {
    this.#runner.trim();
    this.#state.refresh();
    const selection = this.#runner.select(block, range);
    if (selection.count === 0) return new MatchedRows(block, NO_ROWS, []);
    const { limit = selection.count, backward = false } = options;
    const { row } = this.#runner;
    const rows = new Uint32Array(Math.min(limit, selection.count));
    const labels: LabelSet[] = [];
    const changed: (string | undefined)[] = [];
    let isChanged = false;
    let unusedFilter = this.#filter;
    for (let step = 0; step < selection.count && labels.length < limit; step++) {
      if (unusedFilter?.isWorthwhile) {
        selection.skip(step, backward);
        unusedFilter.narrow(this.#stream, block, selection);
        unusedFilter = undefined;
        step = 0;
        if (selection.count === 0) break;
      }
      const index = selection.row(backward ? selection.count - 1 - step : step);
      const set = this.#process(block, index);
      this.#filter?.count(Number(set === undefined), Number(set !== undefined));
      if (set === undefined) continue;
      rows[labels.length] = index;
      labels.push(set);
      changed.push(row.changed ? row.line : undefined);
      isChanged ||= row.changed;
    }
    const kept = truncateArray(rows, labels.length);
    if (backward) {
      kept.reverse();
      labels.reverse();
      changed.reverse();
    }
    return new MatchedRows(block, kept, labels, isChanged ? changed : undefined);
  }

  /** The final labels of a row, undefined when it is dropped. */
  #process(block: Block, index: number): LabelSet | undefined {
    const { row } = this.#runner;
    if (!this.#runner.process(block, index, this.#state.base)) return undefined;
    return this.#state.sets.resolve(row.labels);
  }
}

/**
 * Splits off the tail: the stages that Loki does not have, such as `sort`. They operate on the
 * whole result, so an ordinary stage after them throws BadRequest.
 */
export function splitTail(stages: readonly Stage[]): {
  stages: LokiStage[];
  tail: ExtensionStage[];
} {
  const first = stages.findIndex(isExtensionStage);
  const cut = first < 0 ? stages.length : first;
  const tail = stages.slice(cut);
  const misplaced = tail.find((stage) => !isExtensionStage(stage));
  if (misplaced !== undefined) {
    throw new BadRequest(
      `a ${misplaced.kind} stage cannot come after ${tail[0]!.kind}, which applies to the whole result`,
    );
  }
  return { stages: stages.slice(0, cut) as LokiStage[], tail: tail.filter(isExtensionStage) };
}
