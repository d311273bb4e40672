/**
 * The second pass of a query's index scan. It takes the rows for which the index lacks a
 * value or cannot decide a line filter, and evaluates them on columns that are extracted from their
 * text and cached (column-cache.ts). What it leaves undecided goes to the text scan, as before.
 */
import { getExtractKernel } from "../../../lib/bytes/extract-kernel.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { runStepsPaced } from "../../../lib/concurrency/steps.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { hasRow, newBitmap, union } from "../../../storage/segment/row-set.ts";
import type { Evaluation } from "../groups/group-evaluator.ts";
import { isIndexFailure } from "../groups/index-failure.ts";
import type {
  BatchResult,
  ColumnBatch,
  ColumnConsumer,
} from "../operators/columns/column-pipeline.ts";
import { loadMetadata } from "../operators/columns/index-pipeline.ts";
import {
  FILTER_FAILS,
  FILTER_PASSES,
  type PackedColumns,
} from "../operators/text/extracted-columns.ts";
import type { FilterStep } from "../operators/text/extractor.ts";
import { createFilterStep, TextPipeline } from "../operators/text/text-pipeline.ts";
import type { Consumer, MetricConsumer } from "../plan/physical.ts";
import { splitLineFilters } from "../plan/rewrite.ts";
import { findRowFilters } from "../plan/row-filters.ts";
import type { ScanContext } from "../runtime/context.ts";
import {
  type ColumnCacheOptions,
  ColumnLoader,
  mayHaveColumns,
  type WantedRows,
} from "./column-cache.ts";

/** The parts of an extraction that some rows need. */
const FILTERS = 1;
const FIELDS = 2;

/** Whether the second pass can give a consumer its samples. */
export function mayExtract({ needsExactTimes }: MetricConsumer): boolean {
  return !needsExactTimes && FAST_PATHS.cachedColumns.isEnabled;
}

export interface SecondPass {
  readonly yieldsSamples?: boolean;
  complete(evaluations: readonly Evaluation[]): Promise<void>;
}

export function createSecondPass(
  consumer: Consumer,
  context: ScanContext,
  options: ColumnCacheOptions,
): SecondPass | undefined {
  if (consumer.kind === "metric")
    return mayExtract(consumer) ? new ExtractedScan(consumer, context, options) : undefined;
  const filters = findRowFilters(consumer.log);
  return filters && new CachedRowFilter(filters, context, options);
}

class ExtractedScan {
  readonly #consumer: MetricConsumer;
  readonly #context: ScanContext;
  readonly #options: ColumnCacheOptions;
  readonly #pacer: Pacer;
  readonly #filters: readonly FilterStep[];
  /** By the parts of the extraction. */
  readonly #loaders: ColumnLoader[] = [];
  #lazyText: TextPipeline | undefined;

  constructor(consumer: MetricConsumer, context: ScanContext, options: ColumnCacheOptions) {
    this.#consumer = consumer;
    this.#context = context;
    this.#options = options;
    this.#pacer = new Pacer(context.clock, context.signal);
    const { filters } = splitLineFilters(consumer.aggregation.range.log.stages);
    this.#filters = filters.map((stage) => createFilterStep(stage));
  }

  /** Whether rows that the index cannot evaluate may get their samples here. */
  get yieldsSamples(): boolean {
    const { pipeline, steps } = this.#text;
    return pipeline.yieldsSamples && steps.length > 0 && getExtractKernel() !== null;
  }

  get #text(): TextPipeline {
    this.#lazyText ??= new TextPipeline(this.#consumer, this.#context);
    return this.#lazyText;
  }

  async complete(evaluations: readonly Evaluation[]): Promise<void> {
    const needs = evaluations.map((evaluation) => this.#findNeed(evaluation));
    for (const parts of [FILTERS, FIELDS, FILTERS | FIELDS]) {
      const indexes = [...needs.keys()].filter((index) => needs[index]?.parts === parts);
      if (indexes.length === 0 || this.#loaders[parts]?.isFutile) continue;
      FAST_PATHS.cachedColumns.uses++;
      const filters = parts & FILTERS ? this.#filters : [];
      const steps = [...filters, ...(parts & FIELDS ? this.#text.steps : [])];
      this.#loaders[parts] ??= new ColumnLoader(steps, this.#context, this.#options);
      const found = await this.#loaders[parts].load(indexes.map((index) => needs[index]!.wanted));
      const applying = found.map(async ({ columns, readRows }, position) => {
        const evaluation = evaluations[indexes[position]!]!;
        evaluation.readRows = readRows;
        if (parts & FIELDS)
          await applyFields(
            evaluation,
            this.#text,
            columns.slice(filters.length),
            this.#context,
            this.#pacer,
          );
        if (parts & FILTERS) applyFilters(evaluation, columns.slice(0, filters.length));
      });
      await Promise.all(applying);
    }
  }

  /** Returns undefined if too few rows would gain from columns. */
  #findNeed(evaluation: Evaluation): { parts: number; wanted: WantedRows } | undefined {
    const { runs, batch, match, result } = evaluation;
    const lacksValues = result.outcomes.some((outcome) => typeof outcome === "string");
    if (!lacksValues && match.possible === match.certain) return undefined;
    const minRows = Math.max(
      1,
      FAST_PATHS.cachedColumns.thresholds.minRowFraction * batch.group.rows,
    );
    if (batch.rows.length < minRows || getExtractKernel() === null) return undefined;
    const { needs, fieldRows, filterRows } = listNeeds(evaluation);
    // A filter is not worth a pass of its own over rows that the text scan will read anyway.
    if (fieldRows >= minRows && !this.yieldsSamples) return undefined;
    const fields = fieldRows >= minRows ? FIELDS : 0;
    const parts = fields | (filterRows >= (fields ? 1 : minRows) ? FILTERS : 0);
    if (parts === 0 || (parts & FILTERS && this.#filters.length > MAX_FILTERS)) return undefined;
    return { parts, wanted: { ...runs, ...selectNeeded(batch, needs, parts) } };
  }
}

/**
 * Drops the rows of a log query by the columns that metric queries have cached. It extracts none,
 * since the query may reach its limit after a few lines.
 */
class CachedRowFilter {
  readonly #consumer: ColumnConsumer;
  readonly #context: ScanContext;
  readonly #options: ColumnCacheOptions;
  #compiled: { text: TextPipeline; loader: ColumnLoader } | undefined;

  constructor(consumer: ColumnConsumer, context: ScanContext, options: ColumnCacheOptions) {
    this.#consumer = consumer;
    this.#context = context;
    this.#options = options;
  }

  async complete(evaluations: readonly Evaluation[]): Promise<void> {
    const context = this.#context;
    const pacer = new Pacer(context.clock, context.signal);
    for (const evaluation of evaluations) {
      const { group, rows } = evaluation.batch;
      const minRows = FAST_PATHS.cachedColumns.thresholds.minRowFraction * group.rows;
      if (rows.length < minRows || !mayHaveColumns(group)) continue;
      if (this.#compiled === undefined) {
        const text = new TextPipeline(this.#consumer, context);
        this.#compiled = { text, loader: new ColumnLoader(text.steps, context, this.#options) };
      }
      const { text, loader } = this.#compiled;
      const columns = text.pipeline.fixedOutcome === undefined ? loader.peek(group) : undefined;
      if (columns?.length && FAST_PATHS.cachedColumns.take())
        await applyFields(evaluation, text, columns, context, pacer);
    }
  }
}

async function applyFields(
  evaluation: Evaluation,
  text: TextPipeline,
  columns: readonly PackedColumns[],
  context: ScanContext,
  pacer: Pacer,
): Promise<void> {
  const { batch } = evaluation;
  const metadata = await loadMetadata(text.pipeline, batch, context).catch((error) => {
    if (!isIndexFailure(error)) throw error;
    return undefined;
  });
  const result = metadata && (await runStepsPaced(text.evaluate(batch, columns, metadata), pacer));
  if (result !== undefined) evaluation.result = replaceUndecided(evaluation.result, result);
}

/** Each filter takes a cache entry for every row group. */
const MAX_FILTERS = 8;

/** Returns the parts of the extraction that the row at each position needs. */
function listNeeds({ batch: { rows }, match: { possible, certain }, marks, result }: Evaluation) {
  const { tuples, outcomes } = result;
  const needByTuple = Int8Array.from(outcomes, (outcome) =>
    outcome === undefined ? -1 : FIELDS * Number(typeof outcome === "string"),
  );
  const needs = new Uint8Array(rows.length);
  let fieldRows = 0;
  let filterRows = 0;
  for (let position = 0; position < rows.length; position++) {
    let need = needByTuple[tuples[position]!]!;
    if (need < 0 || (marks !== undefined && marks[position] !== 0)) continue;
    if (possible !== "all" && !hasRow(possible, rows[position]!)) continue;
    if (need === FIELDS) fieldRows++;
    if (certain !== possible && !hasRow(certain, rows[position]!)) {
      need |= FILTERS;
      filterRows++;
    }
    needs[position] = need;
  }
  return { needs, fieldRows, filterRows };
}

function selectNeeded({ rows, bounds }: ColumnBatch, needs: Uint8Array, parts: number) {
  const selected = new Uint32Array(rows.length);
  const newBounds = [0];
  let count = 0;
  for (let run = 1; run < bounds.length; run++) {
    for (let position = bounds[run - 1]!; position < bounds[run]!; position++)
      if ((needs[position]! & parts) !== 0) selected[count++] = rows[position]!;
    newBounds.push(count);
  }
  return { rows: selected.subarray(0, count), bounds: newBounds };
}

/** Takes the second outcome for the rows that needed their text in the first. */
function replaceUndecided(first: BatchResult, second: BatchResult): BatchResult {
  const isUndecided = first.outcomes.map((outcome) => typeof outcome === "string");
  if (!isUndecided.includes(false)) return second;
  const tuples = first.tuples.slice();
  const shift = first.outcomes.length;
  for (let position = 0; position < tuples.length; position++)
    if (isUndecided[tuples[position]!]) tuples[position] = shift + second.tuples[position]!;
  return { tuples, outcomes: [...first.outcomes, ...second.outcomes] };
}

/** Drops the rows that fail a filter, and makes those certain that pass all. */
function applyFilters(evaluation: Evaluation, filters: readonly PackedColumns[]): void {
  const { batch, match, result } = evaluation;
  const { rows } = batch;
  const { tuples, outcomes } = result;
  const codes = filters.map((filter) => filter.outcomes);
  const passed = newBitmap(batch.group.rows);
  for (let position = 0; position < rows.length; position++) {
    const row = rows[position]!;
    let passedFilters = 0;
    while (passedFilters < codes.length && codes[passedFilters]![row] === FILTER_PASSES)
      passedFilters++;
    if (passedFilters === codes.length) passed[row >> 5]! |= 1 << (row & 31);
    else if (codes[passedFilters]![row] === FILTER_FAILS) tuples[position] = outcomes.length;
  }
  evaluation.result = { tuples, outcomes: [...outcomes, undefined] };
  evaluation.match = { possible: match.possible, certain: union(match.certain, passed) };
}
