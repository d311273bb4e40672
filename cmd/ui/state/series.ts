/**
 * Aligns the series of a metric result on shared timestamps, and maps a point back to its log
 * lines.
 */

import { parsePromDuration } from "../../../core/lib/go/duration.ts";
import { quote } from "../../../core/lib/go/quote.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { RANGE, TOKEN_NAMES } from "../../../core/logql/syntax/tokens.ts";
import type { LabelMap } from "./line.ts";
import { extractLogQuery, formatSelector, withStage } from "./query-edit.ts";
import type { Series } from "./search.ts";
import { type Bounds, secondsToNs } from "./time-range.ts";

export interface SeriesColumn {
  readonly name: string;
  readonly labels: LabelMap;
  /** Null where the series has no finite value. */
  readonly values: (number | null)[];
  readonly min: number;
  readonly max: number;
  readonly last: number;
  readonly sum: number;
}

export interface SeriesTable {
  /** Unix seconds. */
  readonly times: number[];
  /** The series, ordered by descending maximum value. */
  readonly columns: readonly SeriesColumn[];
}

export function buildSeriesTable(
  series: readonly Series[],
  { start, end }: Bounds,
  step: number,
): SeriesTable {
  // The server may align steps to round times, so derive the time grid from a returned point. The 2
  // ms of slack absorb rounding of the timestamps.
  const anchor = series[0]?.values[0]?.[0] ?? 0;
  const first = anchor - step * Math.ceil((anchor - Number(start) / 1e9 - 0.002) / step);
  const length = Math.ceil((Number(end) / 1e9 - first - 0.002) / step) + 1;
  const columns = series.map(({ metric, values: points }) => {
    const values = Array<number | null>(length).fill(null);
    const all = points.map(([, text]) => Number(text.replace("Inf", "Infinity")));
    for (const [index, [seconds]] of points.entries()) {
      if (Number.isFinite(all[index])) values[Math.round((seconds - first) / step)] = all[index]!;
    }
    const aggregates = {
      min: Math.min(...all),
      max: Math.max(...all),
      last: all.at(-1)!,
      sum: all.reduce((a, b) => a + b, 0),
    };
    return { name: formatSelector(metric), labels: metric, values, ...aggregates };
  });
  return {
    times: Array.from({ length }, (_, index) => first + index * step),
    columns: columns.sort((a, b) => b.max - a.max),
  };
}

/** Whether the points add up to a total: counts or sums over windows that neither overlap nor leave gaps. */
export function isSummable(query: string, step: number): boolean {
  const { tokens } = lex(query);
  const ranges = tokens.filter(({ kind }) => kind === RANGE);
  return (
    /^(sum\s*((by|without)\s*\([^)]*\))?\s*\(\s*)?(count|bytes|sum)_over_time\b/.test(query) &&
    ranges.length === 1 &&
    parsePromDuration(ranges[0]!.text) === secondsToNs(step)
  );
}

/**
 * Builds the log query and time range that return the lines behind one point of a metric series.
 * Only the metric query's first selector is used.
 */
export function buildSourceQuery(
  query: string,
  labels: LabelMap,
  seconds: number,
): (Bounds & { query: string }) | undefined {
  const { tokens } = lex(query);
  const rangeIndex = tokens.findIndex(({ kind }) => kind === RANGE);
  const logQuery = extractLogQuery(query);
  if (logQuery === undefined || rangeIndex < 0) return undefined;
  const hasOffset = TOKEN_NAMES[tokens[rangeIndex + 1]!.kind] === "offset";
  try {
    // A metric window is (start, end], whereas a log search is [start, end).
    const end =
      secondsToNs(seconds) +
      1n -
      (hasOffset ? parsePromDuration(tokens[rangeIndex + 2]!.text) : 0n);
    const narrowed = Object.entries(labels).reduce(
      (text, [name, value]) => withStage(text, `| ${name}=${quote(value)}`),
      logQuery,
    );
    return { query: narrowed, start: end - parsePromDuration(tokens[rangeIndex]!.text), end };
  } catch {
    return undefined;
  }
}
