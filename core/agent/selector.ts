/** Compiles the selector of a `match` stage: a LogQL log query that is evaluated per line. */

import { rawBytes } from "../lib/bytes/raw-text.ts";
import { createLabels } from "../lib/labels/labels.ts";
import { type CompiledMatcher, compileMatcher } from "../lib/labels/matcher.ts";
import { compileLineFilter, type LineFilter } from "../logql/stages/line-filter.ts";
import { compilePipeline } from "../logql/stages/pipeline.ts";
import type { LogExpr } from "../logql/syntax/ast.ts";
import type { LineFilterStage } from "../logql/syntax/ast-stages.ts";
import { withLiteralEmptyRegexes } from "../logql/syntax/empty-regex.ts";
import { parseMatchAllLogQuery } from "../logql/syntax/parse.ts";
import { wrapLine } from "../model/build-block.ts";
import type { Entry } from "./entry.ts";
import type { LabelSet } from "./label-set.ts";

export type EntryPredicate = (entry: Entry) => boolean;

/** Throws BadRequest if the text is not a log query. */
export function compileSelector(text: string): EntryPredicate {
  const query = withLiteralEmptyRegexes(parseMatchAllLogQuery(text));
  const matchers = query.matchers.map(compileMatcher);
  const matchesLabels = compileLabelPredicate(matchers);
  const filters = query.stages.filter((stage) => stage.kind === "line-filter");
  if (filters.length < query.stages.length) {
    const passes = compilePipelinePredicate(query);
    return (entry) => matchesLabels(entry.labels) && passes(entry);
  }
  if (filters.length === 0) return (entry) => matchesLabels(entry.labels);
  const lineFilters = (filters as LineFilterStage[]).map((stage) => compileLineFilter(stage));
  return (entry) => matchesLabels(entry.labels) && passesAll(lineFilters, rawBytes(entry.line));
}

/**
 * Whether a line passes every filter. `keepsMatches` is false for a negated filter, such as `!=`.
 */
function passesAll(filters: readonly LineFilter[], text: Uint8Array): boolean {
  return filters.every(
    ({ predicate, keepsMatches }) => predicate.test(text, 0, text.length) === keepsMatches,
  );
}

/** Caches the result per label set, since there are far fewer sets than lines. */
function compileLabelPredicate(
  matchers: readonly CompiledMatcher[],
): (labels: LabelSet) => boolean {
  const cache = new WeakMap<LabelSet, boolean>();
  const matches = (labels: LabelSet) =>
    matchers.every(({ name, test }) => test(labels.get(name) ?? ""));
  return (labels) => cache.getOrInsertComputed(labels, matches);
}

/**
 * Compiles a query that has stages other than line filters, by running the full LogQL pipeline on a
 * block of one line.
 */
function compilePipelinePredicate(query: LogExpr): EntryPredicate {
  const pipeline = compilePipeline(query);
  const streams = new WeakMap<LabelSet, ReturnType<typeof pipeline.forStream>>();
  return ({ labels, line, time }) => {
    let stream = streams.get(labels);
    if (stream === undefined) {
      // The fingerprint is a placeholder, since only whether the line passes is of interest.
      stream = pipeline.forStream({ labels: createLabels(labels.labels), fingerprint: 0n });
      streams.set(labels, stream);
    }
    return stream.run(wrapLine(rawBytes(line), time), { first: 0, end: 1 }).rows.length > 0;
  };
}
