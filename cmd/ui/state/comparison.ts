/** Samples the lines inside and outside a time window, and groups both by pattern. */
import { PatternComparison } from "../../../core/analysis/patterns/comparison.ts";
import { fetchLines } from "./fetch-lines.ts";
import { splitRanges } from "./field-differences.ts";
import type { Line } from "./line.ts";
import { SAMPLE_LINES } from "./search.ts";
import type { Bounds } from "./time-range.ts";

const SAMPLE_SLICES = 5;

export interface Comparison {
  /** The sampled lines inside the window. */
  readonly here: readonly Line[];
  /** The sampled lines from the rest of the time range. */
  readonly elsewhere: readonly Line[];
  readonly patterns: PatternComparison;
}

export async function compareWindow(
  query: string,
  { start, end }: Bounds,
  window: Bounds,
  signal: AbortSignal,
): Promise<Comparison> {
  const sample = async (...ranges: Bounds[]): Promise<Line[]> => {
    const slices = splitRanges(ranges, SAMPLE_SLICES);
    const limit = Math.floor(SAMPLE_LINES / slices.length);
    // Read forward, because a cause tends to be at the start of the window.
    const requests = slices.map((slice) =>
      fetchLines({ ...slice, query, limit, direction: "forward" }, signal),
    );
    return (await Promise.all(requests)).flat();
  };
  const here = await sample(window);
  const elsewhere = await sample({ start, end: window.start }, { start: window.end, end });
  const patterns = new PatternComparison();
  for (const { text, level } of elsewhere) patterns.add("baseline", { line: text, level });
  for (const { text, level } of here) patterns.add("current", { line: text, level });
  return { here, elsewhere, patterns };
}
