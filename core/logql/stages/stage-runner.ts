/**
 * Runs a query's compiled stages on blocks of log rows. For each block, the caller first calls
 * `trim`, then `select` to apply the filters that work on a whole block, and then `process` for
 * each selected row. The resulting line and labels are in `row` until the next row is processed.
 * All streams of a query share one runner, and pass their own labels as `base`.
 */
import { TemplateBudget } from "../../lib/template/limits.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { LabelFilter } from "../syntax/ast-stages.ts";
import { BaseLabels } from "./base-labels.ts";
import { compileStages, createBuilderHints, type Substitute } from "./compile.ts";
import { DETAILS, ERROR } from "./error-labels.ts";
import { LabelBuilder } from "./label-builder.ts";
import { LabelSetInterner } from "./label-set.ts";
import type { Projection } from "./label-set-cache.ts";
import { LabelSetCache } from "./label-set-cache.ts";
import type { LineFilter } from "./line-filter.ts";
import type { MetadataReader } from "./metadata.ts";
import { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import type { LokiStage } from "./reorder.ts";
import { Row, type RowStage } from "./row.ts";
import { Selection } from "./selection.ts";
import { GrowthLimiter } from "./template-growth.ts";

export interface StageRunnerOptions {
  /**
   * Returns the time for `now` in templates, in Unix nanoseconds. By default, the row's timestamp
   * is used.
   */
  readonly now?: () => bigint;
  /** Distinguishes equal labels of different origins (stream, metadata or parsed). */
  readonly categorize?: boolean;
  /** The memory limit for the query's distinct label sets. */
  readonly maxLabelBytes?: number;
  /** Lets the caller replace per-row stages with its own implementations. */
  readonly substitute?: Substitute;
}

/** Rows of a block: [first, end). */
export interface RowRange {
  readonly first: number;
  readonly end: number;
}

const ERROR_LABELS = [ERROR, DETAILS];
const MAX_LABEL_BYTES = 256 * 1024 * 1024;
const EMPTY_STREAM_LABELS = new BaseLabels([], new NameTable());

export class StageRunner {
  readonly names: NameTable;
  readonly row: Row;
  readonly sets: LabelSetInterner;
  /** The stages that run once per row, after the block-level filters. */
  readonly work: readonly RowStage[];
  /** The approximate number of operations per row. */
  readonly steps: number;
  /** True if rows with equal labels get the same result. */
  readonly labelsOnly: boolean;
  readonly #filters: readonly LineFilter[];
  readonly #selection = new Selection();
  /** Counts the templates' work on the current row. */
  readonly #templateBudget = new TemplateBudget();

  constructor(
    names: NameTable,
    stages: readonly LokiStage[],
    hints: ParserHints,
    options: StageRunnerOptions,
  ) {
    this.names = names;
    const { filters, rowStages } = compileStages(stages, {
      substitute: options.substitute,
      templates: {
        growth: new GrowthLimiter(),
        budget: this.#templateBudget,
        ...(options.now === undefined ? {} : { now: options.now }),
      },
      hints,
      names,
    });
    this.work = rowStages;
    this.steps = stages.reduce((sum, stage) => sum + estimateStageCost(stage), 0);
    this.labelsOnly = rowStages.every((stage) => stage.labelsOnly);
    this.#filters = filters;
    // Register the error labels before `pinAll`, because each stream's cache keeps their IDs.
    for (const name of ERROR_LABELS) names.id(name);
    this.row = new Row(
      new LabelBuilder(names, EMPTY_STREAM_LABELS, createBuilderHints(hints, names)),
    );
    this.sets = new LabelSetInterner({
      maxBytes: options.maxLabelBytes ?? MAX_LABEL_BYTES,
      categorize: options.categorize ?? false,
    });
    names.pinAll();
  }

  /**
   * Returns the rows that pass the block-level filters. The selection is valid until the next call.
   */
  select(block: Block, { first, end }: RowRange): Selection {
    const selection = this.#selection;
    selection.fill(first, end);
    for (const { predicate, keepsMatches } of this.#filters) {
      if (selection.count === 0) break;
      selection.narrow(block, predicate, keepsMatches);
    }
    return selection;
  }

  /** Runs the per-row stages on one row. Returns false if a stage drops it. */
  process(block: Block, index: number, base: BaseLabels, metadata?: MetadataReader): boolean {
    this.row.reset(block, index, base, metadata);
    return this.runStages();
  }

  /** Like `process`, for a row that the caller has set up. */
  runStages(): boolean {
    this.#templateBudget.startRow(this.row.storedSize);
    for (const stage of this.work) if (!stage.run(this.row)) return false;
    return true;
  }

  /** Evicts accumulated parsed names. Must be called before each block. */
  trim(): void {
    if (this.names.trim()) for (const stage of this.work) stage.clearNameCache?.();
  }
}

/** A query's per-stream state, retained between blocks. */
export class StreamState {
  readonly base: BaseLabels;
  readonly #runner: StageRunner;
  readonly #projection: Projection;
  #sets: LabelSetCache | undefined;
  #generation: number;

  constructor(runner: StageRunner, stream: StreamId, projection: Projection) {
    this.#runner = runner;
    this.#projection = projection;
    this.#generation = runner.names.generation;
    this.base = new BaseLabels(stream.labels, runner.names);
  }

  get sets(): LabelSetCache {
    this.#sets ??= new LabelSetCache(
      this.base,
      this.#runner.sets,
      this.#runner.names,
      this.#projection,
    );
    return this.#sets;
  }

  /** Clears the caches if label names have been evicted, which invalidates their IDs. */
  refresh(): void {
    if (this.#generation === this.#runner.names.generation) return;
    this.#generation = this.#runner.names.generation;
    this.base.refresh();
    this.#sets?.clear();
  }
}

/** Estimates a stage's operations per row, so that callers can size their batches. */
function estimateStageCost(stage: LokiStage): number {
  switch (stage.kind) {
    case "line-filter":
      return 1 + stage.or.length;
    case "json":
    case "logfmt":
      return 1 + stage.extractions.length;
    case "label-filter":
      return countFilters(stage.filter);
    case "label-format":
      return stage.formats.length;
    case "drop":
    case "keep":
      return 1 + stage.names.length;
    default:
      return 1;
  }
}

function countFilters(filter: LabelFilter): number {
  if (filter.kind !== "and" && filter.kind !== "or") return 1;
  return countFilters(filter.left) + countFilters(filter.right);
}
