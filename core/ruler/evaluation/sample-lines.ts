/**
 * Fetches the log lines behind an alert by narrowing the log query in its expression to the alert's
 * labels.
 */

import { nameJoinedTrace } from "../../analysis/patterns/trace-name.ts";
import type { LogRange, MetricExpr } from "../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../logql/syntax/ast-stages.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import { LINES_ANNOTATION, WEB_UI_ANNOTATION } from "../../model/alert-annotations.ts";
import type { Labels } from "../../model/labels.ts";
import type { QueryResult } from "../../model/result.ts";
import { msToNs } from "../../model/time.ts";
import type { RangeRequest } from "../../ports/query-service.ts";
import type { Rule } from "../rules/group.ts";
import type { Alert } from "./alert-state.ts";

const DEFAULT_LINE_COUNT = 5;
const MAX_LINE_COUNT = 50;
/** Limits in characters. Chat and paging services truncate or reject longer messages. */
const MAX_LINE_CHARS = 1000;
const MAX_TOTAL_CHARS = 4000;

export interface SampleLineOptions {
  readonly count: number;
  /**
   * Whether the lines replace the `lokits_sample_lines` annotation, which is removed if there are
   * none. Templates can use the lines either way.
   */
  readonly addsAnnotation: boolean;
}

/**
 * Decides how many log lines to fetch for a rule's alerts. `defaultCount` is the
 * `ruler.sample_lines` setting. The rule's `lokits_sample_lines` annotation overrides it with a
 * number, "true" or "false". Lines are always fetched if an annotation template uses `.Lines`.
 */
export function getSampleLineOptions(
  { annotations }: Rule,
  defaultCount: number,
): SampleLineOptions {
  const annotation = annotations.find(([name]) => name === LINES_ANNOTATION)?.[1];
  const enabledCount = defaultCount > 0 ? defaultCount : DEFAULT_LINE_COUNT;
  const requested =
    annotation === undefined ? defaultCount : parseLineCount(annotation, enabledCount);
  const countForTemplates = annotations.some(([, text]) => usesLines(text)) ? enabledCount : 0;
  return {
    count: Math.min(MAX_LINE_COUNT, requested > 0 ? requested : countForTemplates),
    // "0" and "false" are included so that the setting itself is not sent as an annotation.
    addsAnnotation: requested > 0 || annotation === "0" || annotation === "false",
  };
}

function parseLineCount(annotation: string, enabledCount: number): number {
  if (annotation === "" || annotation === "true") return enabledCount;
  return /^\d+$/.test(annotation) ? Number(annotation) : 0;
}

function usesLines(template: string): boolean {
  return template.includes("{{") && /\.Lines\b/.test(template);
}

/**
 * Removes log lines from an alert after a delete request. A template may have transformed the
 * lines, so every annotation that could contain them is replaced entirely. That includes
 * annotations that the rule no longer defines, except for the web UI link.
 */
export function dropSampleLines(alert: Alert, rule: Rule | undefined): void {
  const templates = new Map(rule?.annotations);
  alert.lines = undefined;
  alert.annotations = alert.annotations.map(([name, text]) => {
    const template = templates.get(name);
    const mayContainLines =
      template === undefined
        ? name !== WEB_UI_ANNOTATION
        : name === LINES_ANNOTATION || usesLines(template);
    return [name, mayContainLines ? "(removed after a delete request)" : text];
  });
}

export type LineQuery = Pick<RangeRequest, "query" | "start" | "end">;

/**
 * Returns the log queries that select the lines behind a series, most relevant first. For a ratio
 * such as `errors / all`, only the numerator is used.
 */
export function lineQueries(expr: MetricExpr, labels: Labels, timeMs: number): LineQuery[] {
  const descend = (inner: MetricExpr, kept: Labels) => lineQueries(inner, kept, timeMs);
  const without = (names: readonly string[]) => labels.filter(([name]) => !names.includes(name));
  switch (expr.kind) {
    case "range":
      return expr.op === "absent_over_time" ? [] : [lineQuery(expr.range, labels, timeMs)];
    case "label-replace":
      return descend(expr.inner, without([expr.target]));
    case "vector-aggregation":
      return descend(expr.inner, labels);
    case "binary": {
      // Labels that `group_left` or `group_right` copies from the other side are not on this side's
      // lines.
      const sideLabels = without(expr.matching?.include ?? []);
      // The series come from the right side under `group_right`, or if the left side is a constant.
      const usesRightSide =
        expr.matching?.card === "one-to-many" ||
        expr.left.kind === "literal" ||
        expr.left.kind === "vector";
      const sides =
        expr.op === "or" ? [expr.left, expr.right] : [usesRightSide ? expr.right : expr.left];
      return sides.flatMap((side) => descend(side, sideLabels));
    }
    default:
      return [];
  }
}

/**
 * Adds empty values for absent grouping labels, since such a series comes from the lines that lack
 * them.
 */
export function addMissingLabels(expr: MetricExpr, labels: Labels): Labels {
  if (expr.kind === "binary" && expr.right.kind === "literal")
    return addMissingLabels(expr.left, labels);
  if (!("grouping" in expr) || expr.grouping === undefined || expr.grouping.without) return labels;
  return [...new Map([...expr.grouping.names.map((name) => [name, ""] as const), ...labels])];
}

function lineQuery(
  { log, unwrap, range, offset }: LogRange,
  labels: Labels,
  timeMs: number,
): LineQuery {
  const filters: LabelFilter[] = [];
  if (unwrap !== undefined) {
    filters.push({ kind: "string", matcher: { name: unwrap.name, op: "!=", value: "" } });
    filters.push(...unwrap.filters);
  }
  for (const [name, value] of labels)
    filters.push({ kind: "string", matcher: { name, op: "=", value } });
  const stages = [
    ...log.stages,
    ...filters.map((filter): Stage => ({ kind: "label-filter", filter })),
  ];
  // A range includes its end and excludes its start; a log query does the opposite.
  const end = msToNs(timeMs) - offset + 1n;
  return { query: printExpr({ ...log, stages }), start: end - range, end };
}

/**
 * Runs the queries in turn until one finds lines. Returns those lines as one string, newest first
 * and without terminal control characters.
 */
export async function fetchSampleLines(
  queries: readonly LineQuery[],
  limit: number,
  runQuery: (request: RangeRequest) => Promise<QueryResult>,
): Promise<string> {
  for (const query of queries) {
    const result = await runQuery({
      ...query,
      kind: "range",
      // A range request needs a step, but it does not affect which lines are returned.
      stepMs: 86_400_000,
      interval: 0n,
      limit,
      direction: "backward",
    });
    const entries =
      result.kind === "streams" ? result.streams.flatMap((stream) => stream.entries) : [];
    if (entries.length === 0) continue;
    entries.sort((a, b) => Number(b.time - a.time));
    return truncate(
      entries.map(({ line }) => sanitize(shorten(line.trimEnd()))).join("\n"),
      MAX_TOTAL_CHARS,
    );
  }
  return "";
}

/** Of a stack trace, only the message, the exception and the innermost own frame are kept. */
function shorten(entry: string): string {
  const trace = nameJoinedTrace(entry);
  if (trace === undefined) return truncate(entry, MAX_LINE_CHARS);
  const lines = new Set([entry.split("\n", 1)[0]!.trimEnd(), trace.exception.trimEnd()]);
  if (trace.frame !== "") lines.add(`  at ${trace.frame}`);
  const maxChars = Math.floor(MAX_LINE_CHARS / lines.size);
  return Array.from(lines, (line) => truncate(line, maxChars)).join("\n");
}

const COLOR_CODES_AND_CR = /\x1b\[[\d;]*m|\r(?=\n)/g;
/** Control characters, text direction overrides and lone surrogates. */
const UNSAFE_CHARACTERS = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]|\p{Surrogate}/gu;

export function sanitize(line: string): string {
  return line.replace(COLOR_CODES_AND_CR, "").replace(UNSAFE_CHARACTERS, "\ufffd");
}

export function truncate(text: string, maxLength: number): string {
  // The regex drops the first half of a surrogate pair that the cut would split.
  return text.length <= maxLength
    ? text
    : `${text.slice(0, maxLength - 1).replace(/[\ud800-\udbff]$/, "")}…`;
}
