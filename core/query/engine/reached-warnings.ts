/**
 * A log query returns its lines in order of time, so unreadable data beyond its last line cannot
 * have changed them. This lets "the newest 100 lines" succeed while older chunks are unreadable.
 */
import { isExtensionStage } from "../../logql/stages/reorder.ts";
import type { Expr } from "../../logql/syntax/ast.ts";
import { msToNs } from "../../model/time.ts";
import { parseWarning } from "../../model/warnings.ts";
import type { Direction, QueryOutput, QueryRequest } from "../../ports/query-service.ts";

/** Whether the query returns the first lines in its direction, and nothing else. */
export function isTimeOrdered(expr: Expr, request: QueryRequest): boolean {
  const hasContext = request.kind === "range" && request.around !== undefined;
  return expr.kind === "log" && !hasContext && !expr.stages.some(isExtensionStage);
}

/** Returns the warnings that may affect the lines up to and including the time `last`. */
export function selectReachedWarnings(
  warnings: readonly string[],
  direction: Direction,
  last: bigint,
): string[] {
  return warnings.filter((warning) => {
    const { range } = parseWarning(warning);
    if (range === undefined) return true;
    if (direction === "backward") return last <= msToNs(range.throughMs);
    return range.fromMs < 0 || last >= msToNs(range.fromMs);
  });
}

/** Removes the warnings about data that a log query did not need to reach its limit. */
export function dropUnreachedWarnings(
  output: QueryOutput,
  expr: Expr,
  request: QueryRequest,
): QueryOutput {
  const { result, stats } = output;
  if (output.warnings.length === 0 || result.kind !== "streams" || !isTimeOrdered(expr, request))
    return output;
  // A page without a cursor claims that no lines follow.
  const isPage = request.kind === "range" && request.cursor !== undefined;
  if (isPage && output.cursor === undefined) return output;
  const { direction, limit } = request;
  const times = result.streams.flatMap(({ entries }) => entries.map(({ time }) => time));
  if (times.length === 0 || times.length < limit) return output;
  const last = times.reduce((a, b) => (a < b === (direction === "backward") ? a : b));
  const warnings = selectReachedWarnings(output.warnings, direction, last);
  return { ...output, warnings, stats: { ...stats, scan: { ...stats.scan, warnings } } };
}
