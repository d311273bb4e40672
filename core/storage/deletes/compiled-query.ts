/**
 * Compiles a delete request's query into a predicate on streams and rows. It builds no output lines
 * or labels.
 */

import { type CompiledMatcher, compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import { BaseLabels } from "../../logql/stages/base-labels.ts";
import { NameTable } from "../../logql/stages/name-table.ts";
import { logHints } from "../../logql/stages/parser-hints.ts";
import { splitTail } from "../../logql/stages/pipeline.ts";
import { type RowRange, StageRunner } from "../../logql/stages/stage-runner.ts";
import { withLiteralEmptyRegexes } from "../../logql/syntax/empty-regex.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import type { Block } from "../../model/block.ts";
import { wrapLine } from "../../model/build-block.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";

export class CompiledQuery {
  /** True if the query has no pipeline, so the selector alone decides. */
  readonly matchesAllLines: boolean;
  readonly #hasOnlyLineFilters: boolean;
  readonly #matchers: readonly CompiledMatcher[];
  readonly #runner: StageRunner | undefined;

  /** Throws BadRequest unless this is a log query that evaluates each line independently. */
  constructor(query: string) {
    const { matchers, stages } = withLiteralEmptyRegexes(parseLogQuery(query));
    const { stages: lineStages, tail } = splitTail(stages);
    if (tail.length > 0) throw new BadRequest(`${tail[0]!.kind} looks at more than one line`);
    this.#matchers = matchers.map(compileMatcher);
    this.#hasOnlyLineFilters = lineStages.every(({ kind }) => kind === "line-filter");
    this.matchesAllLines = lineStages.length === 0;
    this.#runner = this.matchesAllLines
      ? undefined
      : new StageRunner(new NameTable(), lineStages, logHints(lineStages), {});
  }

  /** Whether the query's stream selector matches the labels. */
  selects(labels: Labels): boolean {
    return matchesAll(this.#matchers, labels);
  }

  /** Returns the row matcher for a stream, or undefined if every row matches. */
  forStream(labels: Labels): RowMatcher | undefined {
    return this.#runner && new RowMatcher(this.#runner, labels, this.#hasOnlyLineFilters);
  }
}

/** Runs the query's pipeline on the rows of one stream. */
export class RowMatcher {
  readonly #runner: StageRunner;
  readonly #streamLabels: BaseLabels;
  readonly #hasOnlyLineFilters: boolean;

  constructor(runner: StageRunner, labels: Labels, hasOnlyLineFilters: boolean) {
    this.#hasOnlyLineFilters = hasOnlyLineFilters;
    this.#runner = runner;
    this.#streamLabels = new BaseLabels(labels, runner.names);
  }

  /** Returns false only if no row with this line can match, regardless of its metadata. */
  mayMatch(text: Uint8Array): boolean {
    if (!this.#hasOnlyLineFilters) return true;
    let matches = false;
    this.run(wrapLine(text), { first: 0, end: 1 }, () => {
      matches = true;
    });
    return matches;
  }

  /** Calls `onMatch` for each matching row of the range, in order. */
  run(block: Block, range: RowRange, onMatch: (row: number) => void): void {
    const runner = this.#runner;
    const streamLabels = this.#streamLabels;
    // The name table may evict label names between blocks, which invalidates the stream's cache by
    // name ID.
    runner.trim();
    streamLabels.refresh();
    const selection = runner.select(block, range);
    if (selection.count === 0) return;
    // If the result cannot depend on the individual row, evaluating one row is enough.
    const isUniform = runner.work.length === 0 || (runner.labelsOnly && !block.metadata);
    if (isUniform && !runner.process(block, selection.row(0), streamLabels)) return;
    for (let index = 0; index < selection.count; index++) {
      const row = selection.row(index);
      if (isUniform || runner.process(block, row, streamLabels)) onMatch(row);
    }
  }
}
