/**
 * Plans exact counts over the lines of a log query. Where it can, it expresses them as metric queries,
 * which use the index, threads, shards and caches. As in Loki, a metric query skips the fields and stages
 * that look unused, and so may see other lines and labels; `countBy` writes one that does not.
 */
import { DETAILS, ERROR, PRESERVE } from "../../../logql/stages/error-labels.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr, MetricExpr } from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import { RESERVED } from "../../../logql/syntax/tokens.ts";
import { DETECTED_LEVEL } from "../../../model/levels.ts";
import { DETECT_LEVEL_TEMPLATE } from "../../../model/line-level.ts";
import { msToNs, NS_PER_MS } from "../../../model/time.ts";
import type { CountRequest } from "../../../ports/counts.ts";
import { hasOpenTemplate, readsError } from "./label-usage.ts";
import { floorTo, type Steps } from "./steps.ts";

export interface CountPlan {
  /** The lines to scan when there is no aggregation, or when a limit refuses it. */
  readonly log: LogExpr;
  /** A stage needs all lines in one process. */
  readonly isGlobal: boolean;
  readonly aggregation: TopValuesPlan | LineCountsPlan | undefined;
}

export interface TopValuesPlan {
  readonly kind: "top_values";
  readonly field: string;
  /** Its series are the most frequent values, and two totals that have `TOTAL_LABEL`. */
  readonly query: CountQuery;
}

export interface LineCountsPlan {
  readonly kind: "line_counts";
  readonly by: string;
  readonly stepMs: number;
  /** All lines, by their stored level. */
  readonly stored: readonly CountQuery[];
  /** The lines without a stored level, by the level in their text. Only these need to be read. */
  readonly detected: readonly CountQuery[];
}

/** A sample at the time t counts the lines with `t - steps.step <= time < t`. */
export interface CountQuery {
  readonly expr: MetricExpr;
  readonly steps: Steps;
}

/** Is "sum" for the number of lines, and "count" for the number of distinct values. */
export const TOTAL_LABEL = "__total__";

const DETECT_LEVEL: Stage = {
  kind: "label-format",
  formats: [{ kind: "template", name: DETECTED_LEVEL, template: DETECT_LEVEL_TEMPLATE }],
};
const READ_LINE: Stage = { kind: "line-filter", op: "|=", match: "", ip: false, or: [] };

export function planCount(written: LogExpr, request: CountRequest): CountPlan {
  // A final `sort` changes no count.
  const end = written.stages.findLastIndex(({ kind }) => kind !== "sort") + 1;
  const log =
    end < written.stages.length ? { ...written, stages: written.stages.slice(0, end) } : written;
  const isGlobal = log.stages.some(isExtensionStage);
  return { log, isGlobal, aggregation: isGlobal ? undefined : planAggregation(log, request) };
}

function planAggregation(log: LogExpr, request: CountRequest): CountPlan["aggregation"] {
  const { start, end } = request;
  // The range of a metric query has whole milliseconds.
  if (start >= end || start % NS_PER_MS !== 0n || end % NS_PER_MS !== 0n) return undefined;
  if (request.kind === "top_values" && canGroupBy(request.field)) {
    const { kind, field, limit } = request;
    const counts = countBy(withEmptyTest(log, field, "!="), [field], end - start);
    return {
      kind,
      field,
      query: { expr: topWithTotals(counts, limit), steps: oneStep(start, end) },
    };
  }
  if (request.kind === "line_counts" && canGroupBy(request.by)) {
    const { kind, by, stepMs } = request;
    const names = [...new Set([DETECTED_LEVEL, by || DETECTED_LEVEL])];
    const queries = (lines: LogExpr) =>
      coveringSteps(start, end, msToNs(stepMs)).map((steps) => ({
        expr: countBy(lines, names, steps.step),
        steps,
      }));
    const detecting = append(withEmptyTest(log, DETECTED_LEVEL, "="), DETECT_LEVEL);
    return { kind, by, stepMs, stored: queries(log), detected: queries(detecting) };
  }
  return undefined;
}

/** Queriers receive LogQL, in which a keyword is no label name. Internal labels have rules of their own. */
function canGroupBy(name: string): boolean {
  return !RESERVED.has(name.toLowerCase()) && !name.startsWith("__");
}

/** Counts exactly the lines that the log query returns, by the labels that it gives them. */
function countBy(log: LogExpr, names: readonly string[], range: bigint): MetricExpr {
  const stages = [...log.stages];
  if (needsSkippedFormat(stages)) stages.push(READ_LINE);
  // A log query returns the lines that a stage fails on; a metric query would fail with them.
  if (stages.some(({ kind }) => kind !== "line-filter"))
    stages.push({ kind: "drop", names: [ERROR, DETAILS, PRESERVE].map((name) => ({ name })) });
  // `by` would change what parsers extract, and where they fail. `keep` does not, and `splitProjection`
  // makes it as cheap. `without ()` stops an outer `sum` from passing its own grouping to the parsers.
  const hasParser = stages.some(({ kind }) => TRAITS[kind].isParser);
  if (hasParser) stages.push({ kind: "keep", names: names.map((name) => ({ name })) });
  return {
    kind: "vector-aggregation",
    op: "sum",
    grouping: hasParser ? { without: true, names: [] } : { without: false, names },
    inner: {
      kind: "range",
      op: "count_over_time",
      // A range includes its end and a log query its start; the offset makes both cover the same lines.
      range: { log: { ...log, stages }, range, offset: 1n },
    },
  };
}

/** A metric query skips a `line_format` that no parser or line filter follows, even if its line or error is used. */
function needsSkippedFormat(stages: readonly Stage[]): boolean {
  const tail = stages.slice(stages.findLastIndex(({ kind }) => TRAITS[kind].readsLine) + 1);
  const skipped = tail.findIndex(({ kind }) => TRAITS[kind].replacesLine);
  if (skipped < 0) return false;
  return tail.slice(skipped + 1).some((stage) => hasOpenTemplate(stage) || readsError(stage));
}

/** Adds a filter that compares the final value of a label with "". */
function withEmptyTest(log: LogExpr, name: string, op: "=" | "!="): LogExpr {
  const test: LabelFilter = { kind: "string", matcher: { name, op, value: "" } };
  // Parsers apply a filter with a single test early, and `unpack` also to a value that a repeated key replaces.
  const mustWait = log.stages.some(({ kind }) => kind === "unpack");
  const filter: LabelFilter = mustWait ? { kind: "and", left: test, right: test } : test;
  return append(log, { kind: "label-filter", filter });
}

function append(log: LogExpr, stage: Stage): LogExpr {
  return { ...log, stages: [...log.stages, stage] };
}

/** The three uses of `counts` share one scan. */
function topWithTotals(counts: MetricExpr, limit: number): MetricExpr {
  let expr: MetricExpr = {
    kind: "vector-aggregation",
    op: "topk",
    parameter: limit,
    inner: counts,
  };
  for (const op of ["sum", "count"] as const) {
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

/** The whole steps of a time range, and the partial step at either end. */
function coveringSteps(start: bigint, end: bigint, step: bigint): Steps[] {
  const first = -floorTo(-start, step);
  const last = floorTo(end, step);
  if (first > last) return [oneStep(start, end)];
  const whole = { first: first + step, step, count: Number((last - first) / step) };
  return [oneStep(start, first), whole, oneStep(last, end)].filter(
    (steps) => steps.step > 0n && steps.count > 0,
  );
}

function oneStep(start: bigint, end: bigint): Steps {
  return { first: end, step: end - start, count: 1 };
}
