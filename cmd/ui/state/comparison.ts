/** Samples the lines inside and outside a time window, and groups both by pattern. */
import { PatternComparison } from "../../../core/analysis/patterns/comparison.ts";
import { fetchLines } from "./fetch-lines.ts";
import type { Line } from "./line.ts";
import type { Field } from "./line-fields.ts";
import { summarizeFields } from "./loaded-fields.ts";
import { SAMPLE_LINES } from "./search.ts";
import type { Bounds } from "./time-range.ts";

const SAMPLE_SLICES = 5;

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

// Finds field values whose frequency differs significantly between two sets of lines.

export interface Difference extends Field {
  /** Shares of lines, from 0 to 1. */
  readonly here: number;
  readonly elsewhere: number;
}

/**
 * The standard errors by which two shares must differ. Among hundreds of values, some reach 2 or 3
 * by chance.
 */
const Z_SCORE_MIN = 3.5;

/** Values that are more frequent in `here` come first, ordered by the size of the difference. */
export function findDifferences(here: readonly Line[], elsewhere: readonly Line[]): Difference[] {
  const counts = new Map(summarizeFields(here).map(({ name, values }) => [name, new Map(values)]));
  const found: Difference[] = [];
  for (const { name, origin, values } of summarizeFields([...here, ...elsewhere])) {
    for (const [value, total] of values) {
      const countHere = counts.get(name)?.get(value) ?? 0;
      const shares = {
        here: countHere / here.length,
        elsewhere: (total - countHere) / elsewhere.length,
      };
      const pooled = total / (here.length + elsewhere.length);
      const standardError = Math.sqrt(
        pooled * (1 - pooled) * (1 / here.length + 1 / elsewhere.length),
      );
      if (total > 2 && Math.abs(shares.here - shares.elsewhere) > Z_SCORE_MIN * standardError)
        found.push({ name, origin, value, ...shares });
    }
  }
  const rank = ({ here, elsewhere }: Difference) =>
    (here > elsewhere ? 1 : 0) + Math.abs(here - elsewhere);
  return found.sort((a, b) => rank(b) - rank(a));
}

/**
 * Splits ranges into about `count` equal slices, so that a sample covers more than the newest
 * lines.
 */
function splitRanges(ranges: readonly Bounds[], count: number): Bounds[] {
  const totalNs = ranges.reduce((sum, { start, end }) => sum + Number(end - start), 0);
  return ranges
    .filter(({ start, end }) => start < end)
    .flatMap(({ start, end }) => {
      const length = Math.ceil((count * Number(end - start)) / totalNs);
      const boundary = (index: number) => start + ((end - start) * BigInt(index)) / BigInt(length);
      return Array.from({ length }, (_, index) => ({
        start: boundary(index),
        end: boundary(index + 1),
      }));
    });
}
