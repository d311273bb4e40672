/** Names the entries of docs/reference/logql-differences.md that can change the result of a query. */

import { Pacer } from "../../../core/lib/concurrency/pacer.ts";
import { printLabels } from "../../../core/lib/labels/labels.ts";
import type { Expr } from "../../../core/logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../core/logql/syntax/ast-stages.ts";
import { collectLogExprs, longestRange, walk } from "../../../core/logql/syntax/visit.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import type { QueryResult } from "../../../core/model/result.ts";
import { printNanos } from "../../../core/model/time.ts";
import { lokiDifferences } from "../../../core/query/engine/loki-differences.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Difference } from "./result-difference.ts";

const HOUR_NS = 3_600_000_000_000n;

export async function listDocumentedDifferences(
  expr: Expr,
  difference: Difference,
  candidate: QueryResult,
): Promise<string[]> {
  const notes = await lokiDifferences(expr, new Pacer(runtime.clock, new AbortController().signal));
  if ([...walk(expr)].some((node) => node.kind === "range" && node.op === "rate_counter"))
    notes.push("Loki's rate_counter returns a fraction of the rate");
  notes.push(...checkAggregations(expr, difference, candidate));
  for (const { stages } of collectLogExprs(expr)) {
    for (const [index, stage] of stages.entries()) {
      if (
        stage.kind === "line-filter" &&
        stage.or.length > 0 &&
        [stage, ...stage.or].some(({ ip }) => ip)
      )
        notes.push("Loki searches for ip() as text if it is joined with or");
      if (
        stage.kind === "logfmt" &&
        expr.kind !== "log" &&
        stage.extractions.some(({ name, path }) => name !== path)
      )
        notes.push("Loki's metric queries lose a field that logfmt renames");
      if (stage.kind === "line-format" && isRepeatedLine(difference, candidate))
        notes.push("Loki returns lines once if line_format makes them equal");
      if (stage.kind === "label-filter")
        notes.push(...checkFilter(stage.filter, stages.slice(0, index)));
    }
  }
  return [...new Set(notes)];
}

/** Servers that each received the lines can have detected different levels. */
export function withoutDetectedLevel(result: QueryResult): QueryResult {
  if (result.kind !== "streams") return result;
  const streams = result.streams.map(({ labels, entries }) => ({
    labels: labels.filter(([name]) => name !== DETECTED_LEVEL),
    entries,
  }));
  return { ...result, streams };
}

function* checkAggregations(
  expr: Expr,
  difference: Difference,
  candidate: QueryResult,
): Generator<string> {
  const nodes = [...walk(expr)];
  const groupedNames = nodes.flatMap((node) =>
    "grouping" in node && node.grouping?.without === false ? node.grouping.names : [],
  );
  if (nodes.some((node) => node.kind === "range" && node.op === "avg_over_time" && node.grouping))
    yield "Loki's grouped avg_over_time also counts the lines that have no valid value";
  if (
    candidate.kind === "vector" &&
    groupedNames.length > 0 &&
    longestRange(expr) > HOUR_NS &&
    nodes.some((node) => node.kind === "label-replace" && node.inner.kind === "label-replace")
  )
    yield "Loki loses groups when it splits an instant query with nested label_replace";
  // A lost label shows as a series that one server lacks, or in the series without that label.
  const lostNames = groupedNames.filter(
    (name) =>
      difference.reference === null || !new RegExp(`[{ ]${name}="[^"]`).test(difference.labels),
  );
  for (const { stages } of collectLogExprs(expr)) {
    if (
      stages.some(({ kind }) => kind === "unpack") &&
      lostNames.some((name) => name.includes("_"))
    )
      yield "Loki cannot group by an unpacked key that it renames, such as app.name";
    const lastParser = stages.findLastIndex(({ kind }) => kind === "json" || kind === "logfmt");
    const drops = stages.filter(({ kind }, index) => kind === "drop" && index < lastParser);
    for (const name of lostNames)
      if (drops.some((stage) => changesLabel(stage, name)))
        yield `Loki does not extract ${name} again after it was dropped`;
  }
}

function* checkFilter(filter: LabelFilter, earlier: readonly Stage[]): Generator<string> {
  if ("left" in filter) {
    yield* checkFilter(filter.left, earlier);
    yield* checkFilter(filter.right, earlier);
    return;
  }
  const name = filter.kind === "string" ? filter.matcher.name : filter.name;
  if (earlier.some((stage) => changesLabel(stage, name)))
    yield `Loki may filter on the value that ${name} had before it was changed`;
  if (
    filter.kind === "bytes" &&
    /[1-9]/.test(String(filter.value).slice(2)) &&
    filter.value > 1000n
  )
    yield `Loki 2.9 rounds the size that ${name} is compared with`;
}

function changesLabel(stage: Stage, label: string): boolean {
  if (stage.kind === "label-format") return stage.formats.some(({ name }) => name === label);
  if (stage.kind !== "drop" && stage.kind !== "keep") return false;
  return stage.names.some(({ name }) => name === label) === (stage.kind === "drop");
}

function isRepeatedLine(difference: Difference, result: QueryResult): boolean {
  if (result.kind !== "streams" || difference.reference !== null) return false;
  const copies = result.streams
    .filter(({ labels }) => printLabels(labels) === difference.labels)
    .flatMap(({ entries }) => entries)
    .filter(
      ({ time, line }) => line === difference.candidate && printNanos(time) === difference.time,
    );
  return copies.length > 1;
}
