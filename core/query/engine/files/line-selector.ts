/**
 * Filters the raw text of log files early, so that timestamps and labels are detected only for
 * lines that may match a log query. `select` takes two steps. `findCandidates` searches a whole
 * buffer for the strings (needles) or the regex that the line filters require, with a WebAssembly
 * routine (the kernel) where possible. `narrow` then runs the query's leading filters and parsers
 * on the candidates.
 */

import { LINE_LABELS } from "../../../analysis/logfile/line-labels.ts";
import type { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { searchLines } from "../../../lib/bytes/scan-kernel.ts";
import { BaseLabels } from "../../../logql/stages/base-labels.ts";
import { getAlternatives } from "../../../logql/stages/line-filter.ts";
import { NameTable } from "../../../logql/stages/name-table.ts";
import { compileNeedleSearch, type NeedleSearch } from "../../../logql/stages/needle-search.ts";
import { logHints } from "../../../logql/stages/parser-hints.ts";
import { compilePipeline, splitTail } from "../../../logql/stages/pipeline.ts";
import type { LokiStage } from "../../../logql/stages/reorder.ts";
import { StageRunner } from "../../../logql/stages/stage-runner.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { Labels } from "../../../model/labels.ts";
import { createRowSelector, type RowSelector } from "../operators/text/block-pipeline.ts";
import { hasName, labelUsage, readsError, usedFields } from "../plan/label-usage.ts";
import type { LogConsumer } from "../plan/physical.ts";
import { splitLineFilters } from "../plan/rewrite.ts";
import { compileLabelNeedles } from "./label-needles.ts";
import { compilePrefilter, hasManyCandidates, type Prefilter } from "./prefilter.ts";
import { DROP_ERRORS, listValueFilters, takeWhileFieldsStay } from "./value-filters.ts";

/** A kernel search that finds too many candidates is turned off for this many buffers. */
const BUFFERS_TO_SKIP = 32;
const NO_TIMES = new BigInt64Array(0);

/**
 * Selects the lines that may match one query. In every method, `text` is a buffer of whole lines,
 * and `bounds` is updated in place to hold the start and end offsets of the selected lines.
 */
export class LineSelector {
  /** Whether the text alone decides which lines the query returns, so that `select` is exact. */
  readonly isExact: boolean;
  readonly #needles: NeedleSearch | undefined;
  /** Whether a line that contains one of the needles is certain to pass `#runner`. */
  readonly #needlesDecide: boolean;
  readonly #prefilter: Prefilter | undefined;
  /** Runs the leading stages that need only the text, and extracts only the fields that they test. */
  readonly #runner: StageRunner;
  /** Each sees only the rows that those before it leave. */
  readonly #earlySelectors: readonly RowSelector[];
  /** Undefined if only line filters drop rows. */
  readonly #selectRows: RowSelector | undefined;
  /** Returns the needles of the label filters, which depend on a stream's label names. */
  readonly #compileLabelNeedles: (labels: Labels) => NeedleSearch | undefined;
  readonly #labelNeedles = new Map<string, NeedleSearch | undefined>();
  #baseLabels: BaseLabels | undefined;
  #buffersLeftWithoutKernel = 0;

  constructor({ log, searches, labelPredicates }: LogConsumer) {
    // Validates all stages first, so that an error names its stage.
    compilePipeline(log);
    const allStages = splitTail(log.stages).stages;
    // A parser may evaluate a later filter early, which can set `__error__`. If only part of the
    // pipeline runs here, it must therefore end before the first stage that reads `__error__`.
    const end = allStages.findIndex((stage) => !needsOnlyText(stage) || readsError(stage));
    const leading = allStages.every(needsOnlyText) ? allStages : allStages.slice(0, end);
    // Stages after the last filter cannot drop a line, so they are left out.
    const stages = leading.slice(0, leading.findLastIndex(({ kind }) => TRAITS[kind].isFilter) + 1);
    const hints = logHints(stages, usedFields(stages, testedLabels(stages)));
    this.isExact = leading.length === log.stages.length;
    this.#runner = new StageRunner(new NameTable(), stages, hints, {});
    this.#needles = findRarestNeedles(stages);
    this.#needlesDecide = stages.length === 1 && this.#needles?.isExact === true;
    this.#prefilter = compilePrefilter(searches);
    this.#earlySelectors = listEarlyPipelines(stages)
      .flatMap((stages) => createRowSelector({ ...log, stages }, {}) ?? [])
      .map(pauseWhileUseless);
    this.#selectRows = createRowSelector({ ...log, stages }, {});
    this.#compileLabelNeedles = (labels) =>
      this.#prefilter === undefined ? compileLabelNeedles(labelPredicates, labels) : undefined;
  }

  /**
   * Replaces `bounds` with the lines that may pass the line filters. Returns true if `narrow` would
   * keep all of them.
   */
  findCandidates(text: Uint8Array, bounds: LineBounds, { labels }: StreamId): boolean {
    const key = labels.map(([name]) => name).join();
    if (!this.#labelNeedles.has(key))
      this.#labelNeedles.set(key, this.#compileLabelNeedles(labels));
    if (this.#searchWithKernel(text, bounds, this.#needles ?? this.#labelNeedles.get(key)))
      return this.#needlesDecide;
    if (this.#prefilter === undefined) bounds.split(text);
    else this.#prefilter(text, bounds);
    return false;
  }

  /** Returns false if the kernel does not apply. */
  #searchWithKernel(
    text: Uint8Array,
    bounds: LineBounds,
    needles: NeedleSearch | undefined,
  ): boolean {
    if (this.#buffersLeftWithoutKernel-- > 0 || !needles?.appliesTo(text)) return false;
    bounds.count = 0;
    if (!searchLines(needles.encoded, text, (lines) => bounds.addAll(lines))) return false;
    // A native regex over the whole text is faster than testing many candidates one by one.
    if (!needles.isExact && hasManyCandidates(text, bounds))
      this.#buffersLeftWithoutKernel = BUFFERS_TO_SKIP;
    return true;
  }

  /**
   * Removes from `bounds` the lines that the query would drop, and returns the original indexes of
   * the remaining lines.
   */
  narrow(text: Uint8Array, bounds: LineBounds, stream: StreamId): Uint32Array {
    const rows = this.#filterRows(text, bounds, stream).slice();
    bounds.keep(rows);
    return rows;
  }

  /** Replaces `bounds` with the lines that pass the leading filters. */
  select(text: Uint8Array, bounds: LineBounds, stream: StreamId): void {
    const areCertain = this.findCandidates(text, bounds, stream);
    if (!areCertain && bounds.count > 0) this.narrow(text, bounds, stream);
  }

  #filterRows(
    text: Uint8Array,
    { starts, ends, count }: LineBounds,
    stream: StreamId,
  ): Uint32Array {
    const runner = this.#runner;
    runner.trim();
    if (this.#baseLabels?.labels !== stream.labels)
      this.#baseLabels = new BaseLabels(stream.labels, runner.names);
    const base = this.#baseLabels;
    base.refresh();
    const block: Block = { rows: count, times: NO_TIMES, text, starts, ends };
    let rows = runner.select(block, { first: 0, end: count }).view();
    for (const select of this.#earlySelectors) rows = select(stream, block, rows, () => true);
    return (
      this.#selectRows?.(stream, block, rows, (row) => runner.process(block, row, base)) ?? rows
    );
  }
}

/**
 * A search tries several parsers in turn, of which one usually finds the field. Returns a pipeline
 * for each leading `json` or `logfmt` that another parser follows, which tests the fields so far.
 */
function listEarlyPipelines(stages: readonly LokiStage[]): Stage[][] {
  const { rest } = splitLineFilters(stages);
  const pipelines: Stage[][] = [];
  for (const [index, stage] of rest.slice(0, 2).entries()) {
    if (!("extractions" in stage) || stage.extractions.length > 0) break;
    const later = takeWhileFieldsStay(rest.slice(index + 1));
    if (later.some(({ kind }) => TRAITS[kind].isParser))
      pipelines.push([...rest.slice(0, index + 1), DROP_ERRORS, ...listValueFilters(later, [])]);
  }
  return pipelines;
}

function pauseWhileUseless(select: RowSelector): RowSelector {
  let buffersToSkip = 0;
  return (stream, block, rows, test) => {
    if (rows.length < FAST_PATHS.textColumns.thresholds.minRows || buffersToSkip-- > 0) return rows;
    const kept = select(stream, block, rows, test);
    if (kept.length === rows.length) buffersToSkip = BUFFERS_TO_SKIP;
    return kept;
  };
}

/** Returns the most selective search among the line filters that are not negated. */
function findRarestNeedles(stages: readonly LokiStage[]): NeedleSearch | undefined {
  return splitLineFilters(stages)
    .filters.filter(({ op }) => op.startsWith("|"))
    .flatMap((filter) => compileNeedleSearch(filter.op, getAlternatives(filter)) ?? [])
    .sort((a, b) => b.rarity - a.rarity)[0];
}

/** Whether a stage can run before per-line labels, such as the level, have been detected. */
function needsOnlyText(stage: LokiStage): boolean {
  const { isFilter, values } = TRAITS[stage.kind];
  // `values` is set only for the parsers that leave the line unchanged.
  if (!isFilter && stage.kind !== "drop") return values !== undefined;
  const tested = testedLabels([stage]);
  return !LINE_LABELS.some((name) => hasName(tested, name));
}

function testedLabels(stages: readonly LokiStage[]) {
  // With an empty `by ()` the output needs no labels, so only those that the stages read remain.
  return labelUsage(stages, { without: false, names: [] }).required;
}
