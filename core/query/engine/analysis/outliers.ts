/** Runs the search for outliers on the lines of a log query. */

import { compareMatches } from "../../../analysis/outliers/filter-comparison.ts";
import { findOutliers } from "../../../analysis/outliers/outliers.ts";
import { compareTimes } from "../../../analysis/outliers/time-comparison.ts";
import { createFirstLineFilter } from "../../../analysis/sampling/first-lines.ts";
import type { Interval, LineSet } from "../../../analysis/sampling/line-set.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import { compileMatcher } from "../../../lib/labels/matcher.ts";
import { escapeRegex } from "../../../lib/text/escape-regex.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import { printStage } from "../../../logql/syntax/print.ts";
import type { StreamBlock } from "../../../model/block.ts";
import { BadRequest } from "../../../model/errors.ts";
import { LEVEL_LABELS } from "../../../model/line-level.ts";
import { ALL_LABEL } from "../../../model/matcher.ts";
import { nsToMs } from "../../../model/time.ts";
import type { AnalyzedRange, FieldValue, Outliers } from "../../../ports/analysis.ts";
import { groupingForLabels } from "../lines/unordered-rows.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { countBy, TOTAL_LABEL } from "../plan/counts.ts";
import { countInIntervals, type IntervalCount } from "./count-intervals.ts";
import { type AnalysisContext, sampleLines } from "./sample-lines.ts";

const PARSERS: readonly Stage[] = [
  { kind: "json", extractions: [] },
  { kind: "logfmt", strict: false, keepEmpty: false, extractions: [], dropsNoise: true },
];

export async function analyzeOutliers(
  query: LogExpr,
  baseline: AnalyzedRange | undefined,
  context: AnalysisContext,
): Promise<Outliers> {
  // Stages such as `sort` and `first` choose the lines to show, not those that match.
  const log = { ...query, stages: query.stages.filter((stage) => !isExtensionStage(stage)) };
  const pacer = new Pacer(context.clock, context.signal);
  const matching = openLineSet(log, context);
  const range = toInterval(context.params);
  if (baseline !== undefined)
    return await findOutliers(await compareTimes(matching, range, toInterval(baseline)), pacer);

  const unfiltered = removeFilters(log);
  const filter = new LinePipeline(log, context, groupingForLabels([]));
  const levelTests = log.matchers.filter(isLevel).map((matcher) => compileMatcher(matcher));
  const excludes = (input: StreamBlock, row: number) =>
    levelTests.every(({ name, test }) => test(labelValue(input.stream.labels, name))) &&
    filter.runSync(input, { first: row, end: row + 1 }).count > 0;
  const comparison = await compareMatches(
    {
      matching,
      all: openLineSet(unfiltered, context),
      sampleOthers: (strata) =>
        sampleLines(addParsers(unfiltered), strata, context, { excludes, traces: "once" }),
    },
    range,
  );
  return await findOutliers(comparison, pacer, listFilteredFields(log));
}

function toInterval({ start, end }: AnalyzedRange): Interval {
  return { startMs: nsToMs(start), endMs: nsToMs(end) };
}

function openLineSet(log: LogExpr, context: AnalysisContext): LineSet {
  const parsing = addParsers(log);
  /** The values belong to one field, and share a pipeline so that its column is evaluated once. */
  function countField(values: readonly FieldValue[]) {
    const { name } = values[0]!;
    const alternatives = values.map(({ value }) => escapeRegex(value)).join("|");
    const filter: LabelFilter = {
      kind: "string",
      matcher: { name, op: "=~", value: alternatives },
    };
    const { stages } = values.every(({ isStreamLabel }) => isStreamLabel) ? log : parsing;
    const filtered: LogExpr = { ...log, stages: [...stages, { kind: "label-filter", filter }] };
    return (range: bigint) => countBy(filtered, [name], range);
  }
  return {
    async countLines(intervals) {
      // No line has this label, so grouping by it gives one series.
      const build = (range: bigint) => countBy(log, [TOTAL_LABEL], range);
      return sumByInterval((await countInIntervals([build], intervals, context))[0]!, intervals);
    },
    async countValues(values, intervals) {
      const byField = Map.groupBy(values, ({ name }) => name);
      const counts = await countInIntervals(
        [...byField.values()].map(countField),
        intervals,
        context,
      );
      const byValue = new Map(
        Array.from(byField.keys(), (name, index) => [
          name,
          Map.groupBy(counts[index]!, ({ labels }) => labelValue(labels, name)),
        ]),
      );
      return values.map(({ name, value }) =>
        sumByInterval(byValue.get(name)!.get(value) ?? [], intervals),
      );
    },
    async countPatterns(patterns, intervals) {
      const builders = patterns.map((pattern) => {
        const stages = [...log.stages, ...buildPatternFilters(pattern)];
        return (range: bigint) => countBy({ ...log, stages }, [TOTAL_LABEL], range);
      });
      const counts = await countInIntervals(builders, intervals, context);
      return counts.map((ofPattern) => sumByInterval(ofPattern, intervals));
    },
    sample: (strata) => sampleLines(parsing, strata, context, { traces: "once" }),
    sampleFirstLines(stratum) {
      const isFirst = createFirstLineFilter();
      const excludes = (input: StreamBlock, row: number) => !isFirst(input, row);
      return sampleLines(log, [stratum], context, { excludes, traces: "any line" });
    },
  };
}

/** The index can search for the pattern's literal parts, so that few lines have to be read. */
function buildPatternFilters(pattern: string): Stage[] {
  const literals = pattern.split("<_>").filter((literal) => literal !== "");
  return literals.map((match) => ({ kind: "line-filter", op: "|=", match, ip: false, or: [] }));
}

function sumByInterval(counts: readonly IntervalCount[], intervals: readonly Interval[]): number[] {
  const sums = intervals.map(() => 0);
  for (const { interval, count } of counts) sums[interval]! += count;
  return sums;
}

function addParsers(log: LogExpr): LogExpr {
  const isMissing = (parser: Stage) =>
    !log.stages.some((stage) => printStage(stage) === printStage(parser));
  return { ...log, stages: [...log.stages, ...PARSERS.filter(isMissing)] };
}

/**
 * Returns the query for both sides of a comparison by filter. It keeps the parsers, so that both
 * have the same fields. A level counts as a filter even if it is a stream label.
 */
export function removeFilters(log: LogExpr): LogExpr {
  const matchers = log.matchers.filter((matcher) => !isLevel(matcher));
  const stages = log.stages.filter(({ kind }) => !TRAITS[kind].isFilter);
  if (matchers.length === log.matchers.length && stages.length === log.stages.length)
    throw new BadRequest(
      "there is nothing to compare with: add a filter to the query, or set baseline_start and baseline_end",
    );
  const needsMatcher = matchers.every(
    (matcher) => matcher.name !== ALL_LABEL && compileMatcher(matcher).matchesEmpty,
  );
  if (needsMatcher) matchers.push({ name: ALL_LABEL, op: "=~", value: ".*" });
  return { ...log, matchers, stages };
}

function isLevel({ name }: { readonly name: string }): boolean {
  return LEVEL_LABELS.includes(name);
}

/** Lists the fields that the filters test, and those from which such a field is computed. */
function listFilteredFields({ matchers, stages }: LogExpr): Set<string> {
  const names = matchers.filter(isLevel).map(({ name }) => name);
  for (const stage of stages.toReversed()) {
    if (stage.kind === "label-filter") names.push(...listNames(stage.filter));
    for (const format of stage.kind === "label-format" ? stage.formats : []) {
      if (!names.includes(format.name)) continue;
      names.push(
        ...(format.kind === "rename"
          ? [format.source]
          : (format.template.match(/(?<=\.)\w+/g) ?? [])),
      );
    }
  }
  if (names.some((name) => isLevel({ name }))) names.push(...LEVEL_LABELS);
  return new Set(names.flatMap((name) => [name, `${name}_extracted`]));
}

function listNames(filter: LabelFilter): string[] {
  if ("left" in filter) return [...listNames(filter.left), ...listNames(filter.right)];
  return [filter.kind === "string" ? filter.matcher.name : filter.name];
}
