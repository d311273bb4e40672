/**
 * Runs a pipeline on the rows of a block as columns: the kernels parse all lines at once, and the
 * label stages run once for each combination of values that matters. It serves lines that no index
 * describes, and keeps nothing from one block to the next but the outcomes.
 */

import { toDataView } from "../../../../lib/bytes/copy.ts";
import { getExtractKernel } from "../../../../lib/bytes/extract-kernel.ts";
import { utf8 } from "../../../../lib/bytes/text.ts";
import { runStepsSync } from "../../../../lib/concurrency/steps.ts";
import { metadataName } from "../../../../lib/labels/metadata-name.ts";
import type { MarkDropped } from "../../../../logql/stages/pipeline.ts";
import { listPositions } from "../../../../logql/stages/selection.ts";
import type { LogExpr } from "../../../../logql/syntax/ast.ts";
import type { Block, MetadataColumn, StreamId } from "../../../../model/block.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import { ABSENT, type Column, UNKNOWN } from "../../../../ports/chunk-index.ts";
import { readsError } from "../../plan/label-usage.ts";
import { withoutRanking } from "../../plan/ranking.ts";
import { findRowFilters, findSampleFilters } from "../../plan/row-filters.ts";
import {
  type BatchResult,
  type ColumnConsumer,
  type ColumnContext,
  REASON_RETURNS_LINES,
} from "../columns/column-pipeline.ts";
import { GrowingColumn } from "./extracted-columns.ts";
import { Extractor } from "./extractor.ts";
import { TextPipeline } from "./text-pipeline.ts";

/** After this many rows, the path is given up if the stages ran for too many of them anyway. */
const TRIAL_ROWS = 4096;
const MAX_EVALUATED_FRACTION = 0.7;
const SAMPLED_ROWS = 48;

/** Returns a filter for the rows of a log query, unless no stage after its line filters drops any. */
export function createRowFilter(log: LogExpr, context: ColumnContext): MarkDropped | undefined {
  const consumer = findRowFilters(log);
  if (consumer === undefined) return undefined;
  const pipeline = new BlockPipeline(consumer, context);
  return (stream, block, rows, marks) => {
    const { tuples, outcomes = [] } = pipeline.run(stream, block, rows) ?? {};
    if (tuples === undefined) return;
    for (let index = 0; index < rows.length; index++)
      if (outcomes[tuples[index]!] === undefined) marks[index] = 1;
  };
}

/**
 * Takes rows that have passed the filters of the stored line, and returns those that pass the other
 * stages. `test` decides the rows that the columns cannot.
 */
export type RowSelector = (
  stream: StreamId,
  block: Block,
  rows: Uint32Array,
  test: (row: number) => boolean,
) => Uint32Array;

/** Like `createRowFilter`, for a caller that needs no labels of the rows that pass. */
export function createRowSelector(log: LogExpr, context: ColumnContext): RowSelector | undefined {
  const consumer = findRowFilters(log);
  if (consumer === undefined) return undefined;
  const pipeline = new BlockPipeline(consumer, context, REASON_RETURNS_LINES);
  return (stream, block, rows, test) => {
    const result = pipeline.run(stream, block, rows);
    if (result === undefined) return rows.filter(test);
    const { tuples, outcomes } = result;
    const kept = listUndropped(result);
    let count = 0;
    for (let index = 0; index < kept.length; index++) {
      const position = kept[index]!;
      if (outcomes[tuples[position]!] === REASON_RETURNS_LINES || test(rows[position]!))
        kept[count++] = rows[position]!;
    }
    return kept.subarray(0, count);
  };
}

function listUndropped({ tuples, outcomes }: BatchResult): Uint32Array {
  const positions = new Uint32Array(tuples.length);
  let count = 0;
  for (let position = 0; position < tuples.length; position++)
    if (outcomes[tuples[position]!] !== undefined) positions[count++] = position;
  return positions.subarray(0, count);
}

export class BlockPipeline {
  readonly #consumer: ColumnConsumer;
  readonly #context: ColumnContext;
  /** Compiled for the first large batch, since many pipelines never see one. Null if it is no use. */
  #compiled:
    | { text: TextPipeline; extractor: Extractor; metadata: MetadataColumns }
    | null
    | undefined;
  readonly #finalReason: string | undefined;
  #rows = 0;
  #evaluatedRows = 0;

  /** The caller runs no stages for the rows whose outcome is `finalReason`. */
  constructor(consumer: ColumnConsumer, context: ColumnContext, finalReason?: string) {
    this.#finalReason = finalReason;
    this.#consumer =
      consumer.kind === "metric"
        ? (findSampleFilters(consumer) ?? withoutRanking(consumer))
        : consumer;
    this.#context = context;
  }

  /**
   * Computes the outcomes of rows that have passed the filters of the stored line. The result
   * numbers them from 0. It is undefined if the ordinary stages should take them all.
   */
  run(stream: StreamId, block: Block, rows: Uint32Array): BatchResult | undefined {
    const path = FAST_PATHS.textColumns;
    if (rows.length < Math.max(1, path.thresholds.minRows) || !path.isEnabled) return undefined;
    if (this.#compiled === undefined) this.#compiled = this.#compile();
    if (this.#compiled === null) return undefined;
    path.uses++;
    const { text, extractor, metadata } = this.#compiled;
    const columns = extractor.createColumns(rows.length);
    if (columns.length > 0) extractor.extract([{ block, rows }], columns, 0);
    const batch = { rows: listPositions(rows.length), streams: [stream], bounds: [0, rows.length] };
    const result = runStepsSync(
      text.evaluate(
        batch,
        columns.map((step) => step.pack()),
        metadata.read(block.metadata, rows),
      ),
    );
    this.#rows += rows.length;
    this.#evaluatedRows +=
      result === undefined ? rows.length : estimateEvaluations(result, this.#finalReason);
    if (this.#rows > TRIAL_ROWS && this.#evaluatedRows > MAX_EVALUATED_FRACTION * this.#rows)
      this.#compiled = null;
    return result;
  }

  #compile() {
    const kernel = getExtractKernel();
    if (kernel === null) return null;
    const text = new TextPipeline(this.#consumer, this.#context);
    const { fixedOutcome, metadataNames } = text.pipeline;
    if (fixedOutcome !== undefined || metadataNames === "all") return null;
    if (metadataNames.length > FAST_PATHS.columns.thresholds.maxColumns) return null;
    const consumer = this.#consumer;
    // A log query only drops rows here, and an error drops none by itself.
    const ignoresErrors = consumer.kind === "log" && !consumer.log.stages.some(readsError);
    const steps = text.steps.map((step) => ({ ...step, ignoresErrors }));
    const extractor = new Extractor(kernel, steps);
    return { text, extractor, metadata: new MetadataColumns(metadataNames) };
  }
}

/** Estimates the runs of the stages: one for each tuple, and one for each row that needs its text. */
function estimateEvaluations({ tuples, outcomes }: BatchResult, final: string | undefined): number {
  const samples = Math.min(tuples.length, SAMPLED_ROWS);
  let hits = 0;
  for (let sample = 0; sample < samples; sample++) {
    // Steps of the golden ratio are in phase with no pattern of lines.
    const outcome = outcomes[tuples[Math.floor(((sample * 0.618034) % 1) * tuples.length)]!];
    if (typeof outcome === "string" && outcome !== final) hits++;
  }
  return outcomes.length + (hits * tuples.length) / samples;
}

const UNRESOLVED = -2;

/** Turns some names of a block's structured metadata into columns. */
class MetadataColumns {
  readonly #names: readonly string[];
  #symbols: readonly string[] | undefined;
  /** For each symbol, the index of the name that it spells, or -1. */
  #nameBySymbol = new Int8Array(0);

  constructor(names: readonly string[]) {
    this.#names = names;
  }

  read(metadata: MetadataColumn | undefined, rows: Uint32Array): Map<string, Column> {
    const found = new Map<string, Column>();
    if (metadata === undefined) return found;
    if (metadata.symbols !== this.#symbols) {
      this.#symbols = metadata.symbols;
      this.#nameBySymbol = new Int8Array(metadata.symbols.length).fill(UNRESOLVED);
    }
    for (const [index, writer] of this.#fill(metadata, rows).entries())
      if (writer !== undefined) found.set(this.#names[index]!, writer.column.snapshot());
    return found;
  }

  #fill({ symbols, pairStarts, pairs }: MetadataColumn, rows: Uint32Array) {
    const nameBySymbol = this.#nameBySymbol;
    const writers: ({ column: GrowingColumn; codes: Map<number, number> } | undefined)[] = [];
    for (let position = 0; position < rows.length; position++) {
      const row = rows[position]!;
      for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
        const symbol = pairs[2 * pair]!;
        if (nameBySymbol[symbol] === UNRESOLVED)
          nameBySymbol[symbol] =
            symbols[symbol] === "" ? -1 : this.#names.indexOf(metadataName(symbols[symbol]!));
        // A symbol past the table reads as "", which is not a name.
        const name = nameBySymbol[symbol] ?? -1;
        if (name < 0) continue;
        writers[name] ??= { column: new GrowingColumn(rows.length), codes: new Map() };
        const { column, codes } = writers[name];
        const value = pairs[2 * pair + 1]!;
        let code = codes.get(value);
        if (code === undefined) {
          code = internText(column, symbols[value] ?? "");
          codes.set(value, code);
        }
        // As in the index, a row that has a name twice is left to the stages.
        column.codes[position] = column.codes[position] === ABSENT ? code : UNKNOWN;
      }
    }
    return writers;
  }
}

function internText(column: GrowingColumn, text: string): number {
  const bytes = utf8(text);
  return text.isWellFormed() ? column.intern(toDataView(bytes), 0, bytes.length) : UNKNOWN;
}
