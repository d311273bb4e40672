/**
 * A search in lines with prefixes removes the prefix for `| json`, restores the line, and then tries
 * `| logfmt`. Only a line with a brace can give JSON fields, so text without one needs none of that.
 */

import { SAVED_LINE_LABEL } from "../../../analysis/logfile/line-labels.ts";
import type { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { searchBytes } from "../../../lib/bytes/search.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { findSelectedLabel, printsLine } from "../../../lib/template/template.ts";
import { compilePipeline } from "../../../logql/stages/pipeline.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import type { StreamId } from "../../../model/block.ts";
import { planLogScan } from "../plan/physical.ts";
import { ONE_GROUP } from "../plan/scans.ts";
import { ParallelSelector, type ParallelSelectorOptions } from "./parallel-selector.ts";
import { createRecordSelector, type RecordSelector, readsRecords } from "./record-selector.ts";
import { dropsErrors, dropsOnly } from "./value-filters.ts";

const BRACE = utf8("{");

type StageTest = (stage: Stage) => boolean;

/** The stages that save the line, strip it, parse it and restore it. */
const JSON_STAGES: readonly StageTest[] = [
  savesLine,
  (stage) => stage.kind === "line-format" && !readsRecords({ stages: [stage] }),
  (stage) => stage.kind === "json" && stage.extractions.length === 0,
  restoresLine,
  (stage) => dropsOnly(stage, [SAVED_LINE_LABEL]),
];
const SEARCH_STAGES: readonly StageTest[] = [
  ...JSON_STAGES,
  (stage) => stage.kind === "logfmt" && stage.extractions.length === 0,
  // The error of `| json` must be dropped before a stage reads it.
  dropsErrors,
];

function savesLine(stage: Stage): boolean {
  if (stage.kind !== "label-format" || stage.formats.length !== 1) return false;
  const format = stage.formats[0]!;
  return (
    format.name === SAVED_LINE_LABEL && format.kind === "template" && printsLine(format.template)
  );
}

function restoresLine(stage: Stage): boolean {
  const selection = stage.kind === "line-format" ? findSelectedLabel(stage.template) : undefined;
  return selection?.label === SAVED_LINE_LABEL && !selection.hasFallback;
}

export function mayHaveJson(text: Uint8Array): boolean {
  return searchBytes(text, BRACE, 0) >= 0;
}

/** If the query is such a search, returns an exact selector whose query replaces it on that text. */
export function createSelectorWithoutJson(
  log: LogExpr,
  options: ParallelSelectorOptions,
): ParallelSelector | undefined {
  const first = log.stages.findIndex(({ kind }) => kind === "line-format") - 1;
  if (first < 0) return undefined;
  const found = log.stages.slice(first, first + SEARCH_STAGES.length);
  if (!SEARCH_STAGES.every((matches, index) => found[index] && matches(found[index])))
    return undefined;
  const stages = log.stages.toSpliced(first, JSON_STAGES.length);
  const selector = new ParallelSelector(planLogScan({ ...log, stages }), options);
  return selector.local.isExact ? selector : undefined;
}

/** Replaces `bounds` with exactly the lines of the text that a query returns. */
export type ExactSelector = Pick<ParallelSelector, "select">;

/** Returns undefined unless the text of a line decides whether the query returns it. */
export function createExactSelector(
  log: LogExpr,
  options: ParallelSelectorOptions,
): ExactSelector | undefined {
  const withoutJson = createSelectorWithoutJson(log, options);
  if (withoutJson === undefined) {
    const selector = new ParallelSelector(planLogScan(log), options);
    return selector.local.isExact ? selector : undefined;
  }
  let withJson: ExactSelector | undefined;
  return {
    select(text, bounds, stream) {
      if (!mayHaveJson(text)) return withoutJson.select(text, bounds, stream);
      withJson ??= createSelectorWithJson(log, options);
      return withJson.select(text, bounds, stream);
    },
  };
}

function createSelectorWithJson(log: LogExpr, options: ParallelSelectorOptions): ExactSelector {
  const leading = new ParallelSelector(planLogScan(log), options);
  const pipeline = compilePipeline(log, { output: ONE_GROUP });
  const byFields = new Map<StreamId, RecordSelector | undefined>();
  return {
    async select(text: Uint8Array, bounds: LineBounds, stream: StreamId) {
      await leading.select(text, bounds, stream);
      const create = () => createRecordSelector(leading.log, undefined, stream);
      byFields.getOrInsertComputed(stream, create)?.(text, bounds);
      const { starts, ends, count } = bounds;
      const block = { rows: count, times: new BigInt64Array(count), text, starts, ends };
      bounds.keep(pipeline.forStream(stream).run(block, { first: 0, end: count }).rows);
    },
  };
}
