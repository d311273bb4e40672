/** The answer of a metric query as columns over the same times, and the way from a point back to its lines. */

import { parsePromDuration } from "../../../core/golang/duration.ts";
import { quote } from "../../../core/golang/quote.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { RANGE, TOKEN_NAMES } from "../../../core/logql/syntax/tokens.ts";
import type { Names } from "./line.ts";
import { linesOf, selectorFor, withStage } from "./query-edit.ts";
import type { Series } from "./search.ts";
import { type Bounds, nsOfSeconds } from "./time-range.ts";

export interface SeriesColumn {
  readonly name: string;
  readonly labels: Names;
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
  /** The highest first. */
  readonly columns: readonly SeriesColumn[];
}

export function tableOf(
  series: readonly Series[],
  { start, end }: Bounds,
  step: number,
): SeriesTable {
  // A server may move the steps to round times.
  const some = series[0]?.values[0]?.[0] ?? 0;
  const first = some - step * Math.ceil((some - Number(start) / 1e9 - 0.002) / step);
  const length = Math.ceil((Number(end) / 1e9 - first - 0.002) / step) + 1;
  const columns = series.map(({ metric, values: points }) => {
    const values = Array<number | null>(length).fill(null);
    const all = points.map(([, text]) => Number(text.replace("Inf", "Infinity")));
    for (const [index, [seconds]] of points.entries()) {
      if (Number.isFinite(all[index])) values[Math.round((seconds - first) / step)] = all[index]!;
    }
    const sums = {
      min: Math.min(...all),
      max: Math.max(...all),
      last: all.at(-1)!,
      sum: all.reduce((a, b) => a + b, 0),
    };
    return { name: selectorFor(metric), labels: metric, values, ...sums };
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
    parsePromDuration(ranges[0]!.text) === nsOfSeconds(step)
  );
}

/** The lines of the query's first selector that went into a point of a series. */
export function linesBehind(
  query: string,
  labels: Names,
  seconds: number,
): (Bounds & { query: string }) | undefined {
  const { tokens } = lex(query);
  const at = tokens.findIndex(({ kind }) => kind === RANGE);
  const lines = linesOf(query);
  if (lines === undefined || at < 0) return undefined;
  const hasOffset = TOKEN_NAMES[tokens[at + 1]!.kind] === "offset";
  try {
    // A window has its end and not its beginning; a search is the other way round.
    const end =
      nsOfSeconds(seconds) + 1n - (hasOffset ? parsePromDuration(tokens[at + 2]!.text) : 0n);
    const narrowed = Object.entries(labels).reduce(
      (text, [name, value]) => withStage(text, `| ${name}=${quote(value)}`),
      lines,
    );
    return { query: narrowed, start: end - parsePromDuration(tokens[at]!.text), end };
  } catch {
    return undefined;
  }
}
