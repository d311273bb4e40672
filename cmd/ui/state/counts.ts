/**
 * Fetches line, field and value counts from the server. They cover the whole time range, including
 * lines that the browser has not loaded.
 */
import type { ApiParameters } from "./api.ts";
import { fetchWithWarnings } from "./search.ts";
import { chooseStepSeconds, type TimeBounds } from "./time-range.ts";

/** The number of lines per time step, for each log level and each value of the grouping label. */
export interface LineCounts {
  readonly series: readonly {
    readonly value: string;
    readonly level: string;
    readonly counts: readonly (readonly [ms: number, lines: number])[];
  }[];
}

/**
 * The most frequent values of a field, with the total numbers of its lines and of distinct values.
 */
export interface TopValues {
  readonly lines: number;
  readonly distinct: number;
  /** Set if there were too many distinct values to count them exactly. */
  readonly approximate?: boolean;
  readonly values: readonly { readonly value: string; readonly lines: number }[];
}

interface ResponseByRoute {
  line_counts: LineCounts;
  top_values: TopValues;
  field_counts: {
    readonly lines: number;
    readonly truncated: boolean;
    readonly fields: readonly { name: string; sources: readonly string[]; lines: number }[];
  };
}

/** Calls one of the counting routes. */
export async function fetchCounts<Route extends keyof ResponseByRoute>(
  route: Route,
  { start, end }: TimeBounds,
  parameters: ApiParameters,
  signal: AbortSignal,
): Promise<ResponseByRoute[Route]> {
  return await fetchWithWarnings(route, { start, end, ...parameters }, signal);
}

export async function countLines(
  query: string,
  bounds: TimeBounds,
  signal: AbortSignal,
  { strict = false } = {},
): Promise<number> {
  const parameters = { query, step: chooseStepSeconds(bounds, 10), strict };
  const { series } = await fetchCounts("line_counts", bounds, parameters, signal);
  return series.flatMap(({ counts }) => counts).reduce((sum, [, lines]) => sum + lines, 0);
}
