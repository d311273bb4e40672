/** Applies a log query's filters to the text of files, before lines get timestamps and labels. */

import { LINE_LABELS } from "../../../analysis/logfile/line-labels.ts";
import type { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { BaseLabels } from "../../../logql/stages/base-labels.ts";
import { NameTable } from "../../../logql/stages/name-table.ts";
import { logHints } from "../../../logql/stages/parser-hints.ts";
import { compilePipeline, splitTail } from "../../../logql/stages/pipeline.ts";
import type { LokiStage } from "../../../logql/stages/reorder.ts";
import { StageRunner } from "../../../logql/stages/stage-runner.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import { hasName, labelUsage, readsError, usedFields } from "../plan/label-usage.ts";
import type { LogConsumer } from "../plan/physical.ts";
import { compilePrefilter, type Prefilter } from "./prefilter.ts";

/** After most lines of a text passed, this many texts are left to the pipeline alone. */
const SKIPPED_TEXTS = 32;
const NO_TIMES = new BigInt64Array(0);

export class LineSelector {
  /** Whether the text alone decides which lines the query returns, so that `count` is exact. */
  readonly isExact: boolean;
  readonly #prefilter: Prefilter | undefined;
  /** Runs the leading stages that need only the text, and extracts only the fields that they test. */
  readonly #runner: StageRunner;
  #base: BaseLabels | undefined;
  #skippedTexts = 0;

  constructor({ log, searches }: LogConsumer, search: ByteSearch) {
    // Validates all stages first, so that an error names its stage.
    compilePipeline(log, { search });
    const all = splitTail(log.stages).stages;
    // A later filter may set its error as early as the parser, so errors depend on all stages.
    const end = all.findIndex((stage) => !needsOnlyText(stage) || readsError(stage));
    const leading = all.every(needsOnlyText) ? all : all.slice(0, end);
    const stages = leading.slice(0, leading.findLastIndex(({ kind }) => TRAITS[kind].isFilter) + 1);
    const hints = logHints(stages, usedFields(stages, testedLabels(stages)));
    this.isExact = leading.length === log.stages.length;
    this.#runner = new StageRunner(new NameTable(), stages, hints, { search });
    this.#prefilter = compilePrefilter(searches, search);
  }

  /** Replaces `bounds` with the lines that may pass the line filters. */
  findCandidates(text: Uint8Array, bounds: LineBounds): void {
    if (this.#prefilter === undefined) bounds.split(text);
    else this.#prefilter(text, bounds);
  }

  /**
   * Removes lines that the query drops, and returns the previous indexes of the others. The
   * pipeline tests those again, so this does nothing while most lines pass.
   */
  narrow(text: Uint8Array, bounds: LineBounds, stream: StreamId): Uint32Array | undefined {
    if (bounds.count === 0 || this.#skippedTexts-- > 0) return undefined;
    const rows = this.#select(text, bounds, stream).slice();
    this.#skippedTexts = 2 * rows.length > bounds.count ? SKIPPED_TEXTS : 0;
    bounds.keep(rows);
    return rows;
  }

  /** Counts the lines of a text that pass. `bounds` is overwritten. */
  count(text: Uint8Array, bounds: LineBounds, stream: StreamId): number {
    this.findCandidates(text, bounds);
    return bounds.count === 0 ? 0 : this.#select(text, bounds, stream).length;
  }

  #select(text: Uint8Array, { starts, ends, count }: LineBounds, stream: StreamId): Uint32Array {
    const runner = this.#runner;
    runner.trim();
    if (this.#base?.labels !== stream.labels)
      this.#base = new BaseLabels(stream.labels, runner.names);
    const base = this.#base;
    base.refresh();
    const block: Block = { rows: count, times: NO_TIMES, text, starts, ends };
    const rows = runner.select(block, { first: 0, end: count }, base).view();
    return runner.work.length === 0 ? rows : rows.filter((row) => runner.process(block, row, base));
  }
}

function needsOnlyText(stage: LokiStage): boolean {
  const { isFilter, values } = TRAITS[stage.kind];
  if (!isFilter) return values !== undefined;
  const tested = testedLabels([stage]);
  return !LINE_LABELS.some((name) => hasName(tested, name));
}

function testedLabels(stages: readonly LokiStage[]) {
  return labelUsage(stages, { without: false, names: [] }).required;
}
