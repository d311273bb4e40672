/** Fetches what a list of patterns needs beyond the loaded lines: a wider sample, and the frames of traces. */
import { fetchLines } from "./fetch-lines.ts";
import type { Pattern } from "./group-lines.ts";
import type { Line } from "./line.ts";
import type { TimeBounds } from "./time-range.ts";
import { fetchTraceAround, keepOneRowPerTrace } from "./trace-patterns.ts";

const SLICES = 5;
const LINES_PER_SLICE = 200;
/** A trace can take several patterns, and its frames cost two requests for each. */
const MAX_NAMED_TRACES = 12;

/** A filter leaves single lines of a split trace. This finds their traces, and keeps one pattern for each. */
export async function nameTraces(
  patterns: readonly Pattern[],
  mayBeInTrace: (line: Line) => boolean,
  signal: AbortSignal,
): Promise<Pattern[]> {
  const candidates = patterns
    .filter(({ trace, lines }) => !trace && mayBeInTrace(lines[0]!))
    .slice(0, MAX_NAMED_TRACES);
  const rows = patterns.map(async (row) =>
    candidates.includes(row)
      ? { ...row, trace: await fetchTraceAround(row.lines[0]!, signal) }
      : row,
  );
  return keepOneRowPerTrace(await Promise.all(rows));
}

/** Fetches some lines from each part of a time range, the oldest first. */
export async function fetchSample(
  query: string,
  { start, end }: TimeBounds,
  signal: AbortSignal,
): Promise<Line[]> {
  const getBoundary = (index: number) => start + ((end - start) * BigInt(index)) / BigInt(SLICES);
  // Read forward, because a cause tends to be at the start of the range.
  const request = { query, limit: LINES_PER_SLICE, direction: "forward" } as const;
  const slices = Array.from({ length: SLICES }, (_, index) =>
    fetchLines({ ...request, start: getBoundary(index), end: getBoundary(index + 1) }, signal),
  );
  return (await Promise.all(slices)).flat();
}
