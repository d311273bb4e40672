/** Names the entries of docs/logql-differences.md that can change the result of a query. */

import { Pacer } from "../../../core/lib/concurrency/pacer.ts";
import { printLabels } from "../../../core/lib/labels/labels.ts";
import type { Expr } from "../../../core/logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../core/logql/syntax/ast-stages.ts";
import { collectLogExprs, walk } from "../../../core/logql/syntax/visit.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import type { QueryResult } from "../../../core/model/result.ts";
import { printNanos } from "../../../core/model/time.ts";
import { lokiDifferences } from "../../../core/query/engine/loki-differences.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Difference } from "./result-difference.ts";

export async function listDocumentedDifferences(
  expr: Expr,
  difference: Difference,
  candidate: QueryResult,
): Promise<string[]> {
  const notes = await lokiDifferences(expr, new Pacer(runtime.clock, new AbortController().signal));
  if ([...walk(expr)].some((node) => node.kind === "range" && node.op === "rate_counter"))
    notes.push("Loki's rate_counter returns a fraction of the rate");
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
