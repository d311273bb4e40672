/** Fetches some lines from each part of a time range, for the overview's list of messages. */
import { PatternComparison } from "../../../core/analysis/patterns/comparison.ts";
import { fetchLines } from "./fetch-lines.ts";
import { SAMPLE_LINES } from "./search.ts";
import type { TimeBounds } from "./time-range.ts";

const SLICES = 5;

/** The patterns are ordered by their frequency in `lines`. */
export async function sampleMessages(
  query: string,
  { start, end }: TimeBounds,
  signal: AbortSignal,
) {
  const getBoundary = (index: number) => start + ((end - start) * BigInt(index)) / BigInt(SLICES);
  // Read forward, because a cause tends to be at the start of the range.
  const request = { query, limit: SAMPLE_LINES / SLICES, direction: "forward" } as const;
  const slices = Array.from({ length: SLICES }, (_, index) =>
    fetchLines({ ...request, start: getBoundary(index), end: getBoundary(index + 1) }, signal),
  );
  const lines = (await Promise.all(slices)).flat();
  const patterns = new PatternComparison();
  for (const { text, level } of lines) patterns.add("current", { line: text, level });
  return { lines, patterns: patterns.patterns() };
}
