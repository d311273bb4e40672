/** The lines behind an alert: the log query within its expression, narrowed to the labels of its series. */

import type { LogRange, MetricExpr } from "../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../logql/syntax/ast-stages.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import type { Labels } from "../../model/labels.ts";
import type { QueryResult } from "../../model/result.ts";
import { nsOf } from "../../model/time.ts";
import type { RangeRequest } from "../../ports/query-service.ts";
import type { Rule } from "../rules/group.ts";
import type { Alert } from "./alerts.ts";

export const LINES_ANNOTATION = "lokits_sample_lines";
export const PAGE_ANNOTATION = "lokits_url";

const LINES_USUAL = 5;
const LINES_MAX = 50;
/** Characters; chats and pagers cut or refuse longer messages. */
const LINE_MAX = 1000;
const TEXT_MAX = 4000;

export interface LinesWanted {
  readonly count: number;
  /** Whether they are the annotation, beside being there for templates. */
  readonly areAnnotation: boolean;
}

/** `usual` is `ruler.sample_lines`. A rule says its own number as the value of the annotation. */
export function linesWanted({ annotations }: Rule, usual: number): LinesWanted {
  const own = annotations.find(([name]) => name === LINES_ANNOTATION)?.[1];
  const some = usual > 0 ? usual : LINES_USUAL;
  const asked =
    own === undefined
      ? usual
      : own === "" || own === "true"
        ? some
        : /^\d+$/.test(own)
          ? Number(own)
          : 0;
  const isUsed = annotations.some(([, text]) => usesLines(text));
  return {
    count: Math.min(LINES_MAX, asked > 0 ? asked : isUsed ? some : 0),
    areAnnotation: asked > 0 || own === "0" || own === "false",
  };
}

function usesLines(template: string): boolean {
  return template.includes("{{") && /\.Lines\b/.test(template);
}

/**
 * Replaces every annotation that may quote lines. Templates can transform the lines, so they cannot be cut out.
 * Annotations that the rule does not have (any more) are of unknown origin, except the link to the page.
 */
export function dropSampleLines(alert: Alert, rule: Rule | undefined): void {
  const templates = new Map(rule?.annotations);
  alert.lines = undefined;
  alert.annotations = alert.annotations.map(([name, text]) => {
    const template = templates.get(name);
    const mayQuote =
      template === undefined
        ? name !== PAGE_ANNOTATION
        : name === LINES_ANNOTATION || usesLines(template);
    return [name, mayQuote ? "(removed after a delete request)" : text];
  });
}

export type LineQuery = Pick<RangeRequest, "query" | "start" | "end">;

/** Where the lines of a series may be, the likeliest first: of `errors / all` the errors. */
export function lineQueries(expr: MetricExpr, labels: Labels, timeMs: number): LineQuery[] {
  const below = (inner: MetricExpr, kept: Labels) => lineQueries(inner, kept, timeMs);
  const without = (names: readonly string[]) => labels.filter(([name]) => !names.includes(name));
  switch (expr.kind) {
    case "range":
      return expr.op === "absent_over_time" ? [] : [lineQuery(expr.range, labels, timeMs)];
    case "label-replace":
      return below(expr.inner, without([expr.target]));
    case "vector-aggregation":
      return below(expr.inner, labels);
    case "binary": {
      const own = without(expr.matching?.include ?? []);
      const isRight =
        expr.matching?.card === "one-to-many" ||
        expr.left.kind === "literal" ||
        expr.left.kind === "vector";
      const sides = expr.op === "or" ? [expr.left, expr.right] : [isRight ? expr.right : expr.left];
      return sides.flatMap((side) => below(side, own));
    }
    default:
      return [];
  }
}

/** A series that lacks a label by which it is grouped is made of the lines that lack it. */
export function withLacking(expr: MetricExpr, labels: Labels): Labels {
  if (expr.kind === "binary" && expr.right.kind === "literal")
    return withLacking(expr.left, labels);
  if (!("grouping" in expr) || expr.grouping === undefined || expr.grouping.without) return labels;
  return [...new Map([...expr.grouping.names.map((name) => [name, ""] as const), ...labels])];
}

function lineQuery(
  { log, unwrap, range, offset }: LogRange,
  labels: Labels,
  timeMs: number,
): LineQuery {
  const filters: LabelFilter[] = [
    ...(unwrap === undefined
      ? []
      : [
          { kind: "string", matcher: { name: unwrap.name, op: "!=", value: "" } } as const,
          ...unwrap.filters,
        ]),
    ...labels.map(
      ([name, value]) => ({ kind: "string", matcher: { name, op: "=", value } }) as const,
    ),
  ];
  const stages = [
    ...log.stages,
    ...filters.map((filter): Stage => ({ kind: "label-filter", filter })),
  ];
  // A range has its end and lacks its start; a log query is the other way round.
  const end = nsOf(timeMs) - offset + 1n;
  return { query: printExpr({ ...log, stages }), start: end - range, end };
}

/** The newest first, without what a terminal would obey. */
export async function sampleLines(
  queries: readonly LineQuery[],
  limit: number,
  ask: (request: RangeRequest) => Promise<QueryResult>,
): Promise<string> {
  for (const query of queries) {
    const result = await ask({
      ...query,
      kind: "range",
      stepMs: 86_400_000,
      interval: 0n,
      limit,
      direction: "backward",
    });
    const entries =
      result.kind === "streams" ? result.streams.flatMap((stream) => stream.entries) : [];
    if (entries.length === 0) continue;
    entries.sort((a, b) => Number(b.time - a.time));
    return cut(
      entries.map(({ line }) => plain(cut(line.trimEnd(), LINE_MAX))).join("\n"),
      TEXT_MAX,
    );
  }
  return "";
}

function plain(line: string): string {
  return line
    .replace(/\x1b\[[\d;]*m|\r(?=\n)/g, "")
    .replace(/[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]|\p{Surrogate}/gu, "\ufffd");
}

function cut(text: string, most: number): string {
  return text.length <= most ? text : `${text.slice(0, most - 1).replace(/[\ud800-\udbff]$/, "")}…`;
}
