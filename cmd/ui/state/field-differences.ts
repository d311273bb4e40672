/**
 * Finds the field values that set a time window apart, such as one pod that logs 90% of the lines
 * during an error spike but only 50% otherwise. It compares samples of the lines inside and outside
 * the window, and reports only statistically significant differences.
 */
import type { Line } from "./line.ts";
import type { Field } from "./line-fields.ts";
import { summarizeFields } from "./loaded-fields.ts";
import type { TimeBounds } from "./time-range.ts";

export interface Difference extends Field {
  /** The fraction of the lines inside the window that have this value, from 0 to 1. */
  readonly shareInside: number;
  readonly shareOutside: number;
}

/**
 * The threshold of the two-proportion z-test. It is high because, among hundreds of values, some
 * reach a score of 2 or 3 by chance.
 */
const MIN_Z_SCORE = 3.5;

/** Values that are more frequent in `linesInside` come first, ordered by the size of the difference. */
export function findDifferences(
  linesInside: readonly Line[],
  linesOutside: readonly Line[],
): Difference[] {
  const counts = new Map(
    summarizeFields(linesInside).map(({ name, values }) => [name, new Map(values)]),
  );
  const found: Difference[] = [];
  for (const { name, origin, values } of summarizeFields([...linesInside, ...linesOutside])) {
    for (const [value, total] of values) {
      const countInside = counts.get(name)?.get(value) ?? 0;
      const shares = {
        shareInside: countInside / linesInside.length,
        shareOutside: (total - countInside) / linesOutside.length,
      };
      const pooled = total / (linesInside.length + linesOutside.length);
      const standardError = Math.sqrt(
        pooled * (1 - pooled) * (1 / linesInside.length + 1 / linesOutside.length),
      );
      // A value that occurs only once or twice is never reported.
      if (
        total > 2 &&
        Math.abs(shares.shareInside - shares.shareOutside) > MIN_Z_SCORE * standardError
      )
        found.push({ name, origin, value, ...shares });
    }
  }
  // Shares differ by at most 1, so adding 1 ranks every increase above every decrease.
  const rank = ({ shareInside, shareOutside }: Difference) =>
    (shareInside > shareOutside ? 1 : 0) + Math.abs(shareInside - shareOutside);
  return found.sort((a, b) => rank(b) - rank(a));
}

/**
 * Splits ranges into about `count` equal slices, so that a sample covers more than the newest
 * lines.
 */
export function splitRanges(ranges: readonly TimeBounds[], count: number): TimeBounds[] {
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
