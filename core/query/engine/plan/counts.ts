/**
 * Plans how to count a log query's lines exactly: by time step, by field name or by field value.
 * Where possible, a count is expressed as metric queries, which benefit from the index, worker
 * threads, sharding and caching.
 */

import { DETAILS, ERROR, PRESERVE } from "../../../logql/stages/error-labels.ts";
import { SOURCES_GROUPING } from "../../../logql/stages/label-set-cache.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr, MetricExpr, RangeAggregation } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import { RESERVED } from "../../../logql/syntax/tokens.ts";
import { DETECTED_LEVEL } from "../../../model/levels.ts";
import { DETECT_LEVEL_TEMPLATE } from "../../../model/line-level.ts";
import { msToNs, NS_PER_MS } from "../../../model/time.ts";
import type { CountRequest } from "../../../ports/counts.ts";
import { readsError, templateMayReadAnything } from "./label-usage.ts";
import { ceilTo, floorTo, type Steps } from "./steps.ts";

export interface CountPlan {
  /**
   * The log query to fall back to if there is no aggregation, or if a limit rejects the
   * aggregation.
   */
  readonly log: LogExpr;
  readonly aggregation: TopValuesPlan | LineCountsPlan | FieldCountsPlan | undefined;
}

export interface FieldCountsPlan {
  readonly kind: "field_counts";
  /**
   * Evaluated at the end of the range, it returns one series for each combination of fields, with
   * their sources as the values. It cannot be printed as LogQL, so only a querier can run it.
   */
  readonly expr: MetricExpr;
}

export interface TopValuesPlan {
  readonly kind: "top_values";
  readonly field: string;
  /**
   * Returns one series for each of the most frequent values, and two totals marked with
   * `TOTAL_LABEL`.
   */
  readonly query: CountQuery;
}

export interface LineCountsPlan {
  readonly kind: "line_counts";
  readonly by: string;
  readonly stepMs: number;
  /** Queries that count all lines by the level that was stored with them. */
  readonly stored: readonly CountQuery[];
  /**
   * Queries that count the lines without a stored level, by detecting the level from their text.
   */
  readonly detected: readonly CountQuery[];
}

/** A metric query whose sample at time t counts the lines with `t - steps.step <= time < t`. */
export interface CountQuery {
  readonly expr: MetricExpr;
  readonly steps: Steps;
}

/**
 * Marks the series that hold totals. Its value is "sum" for the number of lines, and "count" for
 * the number of distinct values.
 */
export const TOTAL_LABEL = "__total__";

export const DETECT_LEVEL: Stage = {
  kind: "label-format",
  formats: [{ kind: "template", name: DETECTED_LEVEL, template: DETECT_LEVEL_TEMPLATE }],
};
/** A filter that passes every line. Appending it forces an earlier `line_format` to run. */
const MATCH_ALL_FILTER: Stage = { kind: "line-filter", op: "|=", match: "", ip: false, or: [] };

/**
 * Plans a count request over a log query. The plan has no `aggregation` if metric queries cannot
 * give the exact count.
 */
export function planCount(original: LogExpr, request: CountRequest): CountPlan {
  // Drop trailing `sort` stages, which do not affect counts.
  const end = original.stages.findLastIndex(({ kind }) => kind !== "sort") + 1;
  const log =
    end < original.stages.length
      ? { ...original, stages: original.stages.slice(0, end) }
      : original;
  const isGlobal = log.stages.some(isExtensionStage);
  return { log, aggregation: isGlobal ? undefined : planAggregation(log, request) };
}

function planAggregation(log: LogExpr, request: CountRequest): CountPlan["aggregation"] {
  const { start, end } = request;
  // A metric query can only cover whole milliseconds.
  if (start >= end || start % NS_PER_MS !== 0n || end % NS_PER_MS !== 0n) return undefined;
  if (request.kind === "field_counts") {
    const counts = countOverTime({ ...log, stages: countingStages(log) }, end - start);
    return { kind: request.kind, expr: { ...counts, grouping: SOURCES_GROUPING } };
  }
  if (request.kind === "top_values" && canGroupBy(request.field)) {
    const { kind, field, limit } = request;
    const counts = countBy(withEmptinessFilter(log, field, "!="), [field], end - start);
    return {
      kind,
      field,
      query: { expr: topWithTotals(counts, limit), steps: oneStep(start, end) },
    };
  }
  if (request.kind === "line_counts" && canGroupBy(request.by)) {
    const { kind, by, stepMs } = request;
    // An empty `by` means that lines are grouped by level only.
    const names = [...new Set([DETECTED_LEVEL, by || DETECTED_LEVEL])];
    const queries = (lines: LogExpr) =>
      coveringSteps(start, end, msToNs(stepMs)).map((steps) => ({
        expr: countBy(lines, names, steps.step),
        steps,
      }));
    const detecting = append(withEmptinessFilter(log, DETECTED_LEVEL, "="), DETECT_LEVEL);
    return { kind, by, stepMs, stored: queries(log), detected: queries(detecting) };
  }
  return undefined;
}

/**
 * Keywords are excluded because the query is sent as LogQL text, where they are invalid label
 * names. Internal `__` labels are excluded because stages treat them specially.
 */
function canGroupBy(name: string): boolean {
  return !RESERVED.has(name.toLowerCase()) && !name.startsWith("__");
}

/**
 * Builds a metric query that counts exactly the lines that the log query returns, grouped by
 * `names`. An ordinary metric query could see different lines and labels, because it skips fields
 * and stages that appear unused, as in Loki.
 */
export function countBy(log: LogExpr, names: readonly string[], range: bigint): MetricExpr {
  const stages = countingStages(log);
  // Group with `keep` instead of `by`, because `by` changes which fields parsers extract and which
  // lines they fail on. `convertKeepToGrouping` makes `keep` equally fast. `without ()` stops an
  // outer `sum` from pushing its grouping down to the parsers.
  const hasParser = stages.some(({ kind }) => TRAITS[kind].isParser);
  if (hasParser) stages.push({ kind: "keep", names: names.map((name) => ({ name })) });
  return {
    kind: "vector-aggregation",
    op: "sum",
    grouping: hasParser ? { without: true, names: [] } : { without: false, names },
    inner: countOverTime({ ...log, stages }, range),
  };
}

/** Returns stages with which a metric query sees the same lines as the log query. */
function countingStages(log: LogExpr): Stage[] {
  const stages = [...log.stages];
  if (needsSkippedFormat(stages)) stages.push(MATCH_ALL_FILTER);
  // Drop pipeline errors: a log query returns lines that have one, but a metric query would fail.
  if (stages.some(({ kind }) => kind !== "line-filter"))
    stages.push({ kind: "drop", names: [ERROR, DETAILS, PRESERVE].map((name) => ({ name })) });
  return stages;
}

function countOverTime(log: LogExpr, range: bigint): RangeAggregation {
  // A range selector covers (start, end] and a log query [start, end). An offset of 1 ns aligns
  // them.
  return { kind: "range", op: "count_over_time", range: { log, range, offset: 1n } };
}

/**
 * Whether a later stage uses the output or error of a `line_format` that a metric query would skip.
 * Metric queries skip a `line_format` unless a parser or line filter follows it.
 */
function needsSkippedFormat(stages: readonly Stage[]): boolean {
  const tail = stages.slice(stages.findLastIndex(({ kind }) => TRAITS[kind].readsLine) + 1);
  const skipped = tail.findIndex(({ kind }) => TRAITS[kind].replacesLine);
  if (skipped < 0) return false;
  return tail
    .slice(skipped + 1)
    .some((stage) => templateMayReadAnything(stage) || readsError(stage));
}

/** Adds a filter that compares the final value of a label with "". */
function withEmptinessFilter(log: LogExpr, name: string, op: "=" | "!="): LogExpr {
  const test: LabelFilter = { kind: "string", matcher: { name, op, value: "" } };
  // Parsers apply a simple filter while parsing, and `unpack` could apply it to a value that a
  // repeated key later replaces. Doubling the test with `and` disables that optimization.
  const mustRunAfterParser = log.stages.some(({ kind }) => kind === "unpack");
  const filter: LabelFilter = mustRunAfterParser ? { kind: "and", left: test, right: test } : test;
  return append(log, { kind: "label-filter", filter });
}

function append(log: LogExpr, stage: Stage): LogExpr {
  return { ...log, stages: [...log.stages, stage] };
}

/**
 * Builds an expression for the top `limit` series and the two totals. Its three uses of `counts`
 * share one scan.
 */
function topWithTotals(counts: MetricExpr, limit: number): MetricExpr {
  let expr: MetricExpr = {
    kind: "vector-aggregation",
    op: "topk",
    parameter: limit,
    inner: counts,
  };
  for (const op of ["sum", "count"] as const) {
    // The empty pattern matches the missing source label, so the target label is always set.
    const total: MetricExpr = {
      kind: "label-replace",
      inner: { kind: "vector-aggregation", op, inner: counts },
      target: TOTAL_LABEL,
      replacement: op,
      source: "",
      pattern: "",
    };
    expr = { kind: "binary", op: "or", bool: false, left: expr, right: total };
  }
  return expr;
}

/** Covers a time range with aligned full steps, plus a shorter step at each end where needed. */
function coveringSteps(start: bigint, end: bigint, step: bigint): Steps[] {
  const first = ceilTo(start, step);
  const last = floorTo(end, step);
  // The whole range lies inside one step.
  if (first > last) return [oneStep(start, end)];
  const fullSteps = { first: first + step, step, count: Number((last - first) / step) };
  return [oneStep(start, first), fullSteps, oneStep(last, end)].filter(
    (steps) => steps.step > 0n && steps.count > 0,
  );
}

function oneStep(start: bigint, end: bigint): Steps {
  return { first: end, step: end - start, count: 1 };
}
