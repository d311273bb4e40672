/**
 * Prepares the result of a metric query for display. Charts need a table with one row per timestamp
 * and one column per series, whereas the server omits missing points.
 */

import { parsePromDuration } from "../../../core/lib/go/duration.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { RANGE } from "../../../core/logql/syntax/tokens.ts";
import type { LabelMap } from "./line.ts";
import { formatSelector } from "./query-edit.ts";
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
  const getName = createSeriesNamer(series.map(({ metric }) => metric));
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
    return { name: getName(metric), labels: metric, values, ...aggregates };
  });
  return {
    times: Array.from({ length }, (_, index) => firstTime + index * step),
    columns: columns.sort((a, b) => b.max - a.max),
  };
}

/** A name has only the labels that tell the series apart, since a legend has little room. */
function createSeriesNamer(all: readonly LabelMap[]): (labels: LabelMap) => string {
  const isShared = ([name, value]: [string, string]) =>
    all.length > 1 && all.every((labels) => labels[name] === value);
  const shared = new Set(
    Object.entries(all[0] ?? {})
      .filter(isShared)
      .map(([name]) => name),
  );
  return (labels) => {
    const own = Object.entries(labels).filter(([name]) => !shared.has(name));
    if (own.length > 0) return formatSelector(Object.fromEntries(own));
    return all.length > 1 ? "(none)" : "total";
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
