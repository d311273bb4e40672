/** Samples the lines inside and outside a time window, and groups both by pattern. */
import { PatternComparison } from "../../../core/patterns/comparison.ts";
import { piecesOf } from "./difference.ts";
import { fetchLines } from "./fetch-lines.ts";
import type { Line } from "./line.ts";
import { SAMPLE_LINES } from "./search.ts";
import type { Bounds } from "./time-range.ts";

const PIECES = 5;

export interface Comparison {
  readonly here: readonly Line[];
  readonly elsewhere: readonly Line[];
  readonly patterns: PatternComparison;
}

export async function compareWindow(
  query: string,
  { start, end }: Bounds,
  window: Bounds,
  signal: AbortSignal,
): Promise<Comparison> {
  const sample = async (...times: Bounds[]): Promise<Line[]> => {
    const pieces = piecesOf(times, PIECES);
    const limit = Math.floor(SAMPLE_LINES / pieces.length);
    // Forward, because a cause tends to stand at the start of the window.
    const parts = pieces.map((piece) =>
      fetchLines({ ...piece, query, limit, direction: "forward" }, signal),
    );
    return (await Promise.all(parts)).flat();
  };
  const here = await sample(window);
  const elsewhere = await sample({ start, end: window.start }, { start: window.end, end });
  const patterns = new PatternComparison();
  for (const { text, level } of elsewhere) patterns.add("baseline", { line: text, level });
  for (const { text, level } of here) patterns.add("current", { line: text, level });
  return { here, elsewhere, patterns };
}
