/**
 * Adapts compiled LogQL pipelines to the query engine. The wrappers run a pipeline over a block in
 * short batches, so that a slow pipeline does not block the event loop.
 */

import { concatMatchedRows, type MatchedRows } from "../../../logql/stages/matched-rows.ts";
import { compilePipeline, type Pipeline } from "../../../logql/stages/pipeline.ts";
import {
  compileExtractor,
  type Extractor,
  type ExtractorOptions,
} from "../../../logql/stages/sample-extractor.ts";
import { concatSamples, type Samples } from "../../../logql/stages/samples.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { Grouping, LogExpr, RangeAggregation } from "../../../logql/syntax/ast.ts";
import type { ExtensionStage } from "../../../logql/syntax/ast-stages.ts";
import type { StreamBlock } from "../../../model/block.ts";
import type { PipelineContext } from "../runtime/context.ts";
import { createRowFilter } from "./text/block-pipeline.ts";
import { TimeSlicer } from "./time-slices.ts";

/**
 * Runs the stages of a log query over blocks. The constructor throws BadRequest for an invalid
 * stage.
 */
export class LinePipeline {
  /** Stages that need all lines; the caller applies them after the merge. */
  readonly globalStages: readonly ExtensionStage[];
  readonly #pipeline: Pipeline;
  readonly #slicer: TimeSlicer;

  /** With `output`, the rows may lack the labels that it does not keep. */
  constructor(log: LogExpr, context: PipelineContext, output?: Grouping) {
    const { clock, signal } = context;
    const markDropped = createRowFilter(log, context);
    const now = () => clock.now();
    this.#pipeline = compilePipeline(log, { now, output, categorize: true, markDropped });
    this.#slicer = new TimeSlicer(clock, signal);
    this.globalStages = this.#pipeline.tail;
  }

  async run(
    { stream, block }: StreamBlock,
    rows: RowRange = { first: 0, end: block.rows },
    options: { readonly limit?: number; readonly backward?: boolean } = {},
  ): Promise<MatchedRows> {
    const batches = await this.#slicer.run(this.#pipeline.forStream(stream), block, rows, options);
    return concatMatchedRows(block, batches);
  }

  /** Like `run`, but never yields to the event loop. Use it only for short work. */
  runSync({ stream, block }: StreamBlock, rows = { first: 0, end: block.rows }): MatchedRows {
    return this.#pipeline.forStream(stream).run(block, rows);
  }
}

/**
 * Extracts the samples of a range aggregation from blocks. The constructor throws BadRequest for an
 * invalid stage.
 */
export class SamplePipeline {
  readonly #extractor: Extractor;
  readonly #slicer: TimeSlicer;

  constructor(
    aggregation: RangeAggregation,
    { clock, signal }: PipelineContext,
    options: Pick<
      ExtractorOptions,
      "isInWindow" | "keepsFailures" | "output" | "metadataNames" | "usedFields" | "precompute"
    >,
  ) {
    this.#extractor = compileExtractor(aggregation, { ...options, now: () => clock.now() });
    this.#slicer = new TimeSlicer(clock, signal);
  }

  async run(input: StreamBlock, rows: RowRange): Promise<Samples> {
    return concatSamples(await this.runBatches(input, rows));
  }

  /**
   * Like `run`, but returns each batch's samples separately, which avoids the cost of concatenating
   * them.
   */
  runBatches({ stream, block }: StreamBlock, rows: RowRange): Promise<Samples[]> {
    return this.#slicer.run(this.#extractor.forStream(stream), block, rows);
  }
}
