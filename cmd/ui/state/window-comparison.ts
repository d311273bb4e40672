/**
 * Collects the data for the question "what is different in this time window?". It fetches a sample
 * of log lines from inside the window and one from the rest of the time range, and counts how often
 * each pattern (a template that similar lines share) occurs in the two.
 */
import { PatternComparison } from "../../../core/analysis/patterns/comparison.ts";
import { fetchLines } from "./fetch-lines.ts";
import { splitRanges } from "./field-differences.ts";
import type { Line } from "./line.ts";
import { SAMPLE_LINES } from "./search.ts";
import type { TimeBounds } from "./time-range.ts";

/** Each sample is spread over about this many slices of its time range. */
const SAMPLE_SLICES = 5;

export interface Comparison {
  /** The sampled lines inside the window. */
  readonly linesInside: readonly Line[];
  /** The sampled lines from the rest of the time range. */
  readonly linesOutside: readonly Line[];
  readonly patterns: PatternComparison;
}

export async function compareWindow(
  query: string,
  { start, end }: TimeBounds,
  window: TimeBounds,
  signal: AbortSignal,
): Promise<Comparison> {
  const sample = async (...ranges: TimeBounds[]): Promise<Line[]> => {
    const slices = splitRanges(ranges, SAMPLE_SLICES);
    const limit = Math.floor(SAMPLE_LINES / slices.length);
    // Read forward, because a cause tends to be at the start of the window.
    const requests = slices.map((slice) =>
      fetchLines({ ...slice, query, limit, direction: "forward" }, signal),
    );
    return (await Promise.all(requests)).flat();
  };
  const linesInside = await sample(window);
  const linesOutside = await sample({ start, end: window.start }, { start: window.end, end });
  const patterns = new PatternComparison();
  for (const { text, level } of linesOutside) patterns.add("baseline", { line: text, level });
  for (const { text, level } of linesInside) patterns.add("current", { line: text, level });
  return { linesInside, linesOutside, patterns };
}
