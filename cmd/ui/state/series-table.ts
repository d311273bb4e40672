/**
 * Prepares the result of a metric query for display. Charts need a table with one row per timestamp
 * and one column per series, whereas the server omits missing points. This file builds that table,
 * and the log query that shows the lines behind a point.
 */

import { parsePromDuration } from "../../../core/lib/go/duration.ts";
import { quote } from "../../../core/lib/go/quote.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { RANGE, TOKEN_NAMES } from "../../../core/logql/syntax/tokens.ts";
import type { LabelMap } from "./line.ts";
import { extractLogQuery, formatSelector, withStage } from "./query-edit.ts";
import type { Series } from "./search.ts";
import { secondsToNs, type TimeBounds } from "./time-range.ts";

/** A count or sum over time, optionally inside `sum by (…) (`. */
const ADDITIVE_QUERY = /^(sum\s*((by|without)\s*\([^)]*\))?\s*\(\s*)?(count|bytes|sum)_over_time\b/;

/** Absorbs the server's rounding of timestamps to milliseconds. */
const ROUNDING_SLACK_SECONDS = 0.002;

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
  { start, end }: TimeBounds,
  step: number,
): SeriesTable {
  // The server may align steps to round times, so derive the time grid from a returned point.
  const anchor = series[0]?.values[0]?.[0] ?? 0;
  const firstTime =
    anchor - step * Math.ceil((anchor - Number(start) / 1e9 - ROUNDING_SLACK_SECONDS) / step);
  const length = Math.ceil((Number(end) / 1e9 - firstTime - ROUNDING_SLACK_SECONDS) / step) + 1;
  const columns = series.map(({ metric, values: points }) => {
    const values = Array<number | null>(length).fill(null);
    const numbers = points.map(([, text]) => Number(text.replace("Inf", "Infinity")));
    for (const [index, [seconds]] of points.entries()) {
      if (Number.isFinite(numbers[index]))
        values[Math.round((seconds - firstTime) / step)] = numbers[index]!;
    }
    const aggregates = {
      min: Math.min(...numbers),
      max: Math.max(...numbers),
      last: numbers.at(-1)!,
      sum: numbers.reduce((a, b) => a + b, 0),
    };
    return { name: formatSelector(metric), labels: metric, values, ...aggregates };
  });
  return {
    times: Array.from({ length }, (_, index) => firstTime + index * step),
    columns: columns.sort((a, b) => b.max - a.max),
  };
}

/** Whether the points add up to a total: counts or sums over windows that neither overlap nor leave gaps. */
export function isSummable(query: string, step: number): boolean {
  const { tokens } = lex(query);
  const ranges = tokens.filter(({ kind }) => kind === RANGE);
  return (
    ADDITIVE_QUERY.test(query) &&
    ranges.length === 1 &&
    parsePromDuration(ranges[0]!.text) === secondsToNs(step)
  );
}

/**
 * Builds the log query and time range that return the lines behind one point of a metric series.
 * Only the metric query's first selector is used.
 */
export function buildLogQueryForPoint(
  query: string,
  labels: LabelMap,
  seconds: number,
): (TimeBounds & { query: string }) | undefined {
  const { tokens } = lex(query);
  const rangeIndex = tokens.findIndex(({ kind }) => kind === RANGE);
  const logQuery = extractLogQuery(query);
  if (logQuery === undefined || rangeIndex < 0) return undefined;
  const hasOffset = TOKEN_NAMES[tokens[rangeIndex + 1]!.kind] === "offset";
  try {
    const offset = hasOffset ? parsePromDuration(tokens[rangeIndex + 2]!.text) : 0n;
    // A metric window is (start, end], whereas a log search is [start, end).
    const end = secondsToNs(seconds) + 1n - offset;
    const narrowed = Object.entries(labels).reduce(
      (text, [name, value]) => withStage(text, `| ${name}=${quote(value)}`),
      logQuery,
    );
    return { query: narrowed, start: end - parsePromDuration(tokens[rangeIndex]!.text), end };
  } catch {
    return undefined;
  }
}
