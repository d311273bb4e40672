/** Compares the lines that pass a query's filters, such as errors or slow requests, with the others. */
import type { SideCounts } from "../../ports/analysis.ts";
import type { Interval, LineSet, SampledLine, Stratum } from "../sampling/line-set.ts";
import { type Comparison, chooseStride, countSides } from "./comparison.ts";
import { compareShares, testShare } from "./significance.ts";

/** A rarer value explains little, and is often the ID of one failed request. */
const MIN_SHARE = 0.05;

export interface FilteredLines {
  readonly matching: LineSet;
  readonly all: LineSet;
  /** Samples the lines of `all` that are not among `matching`. */
  sampleOthers(strata: readonly Stratum[]): Promise<SampledLine[]>;
}

export async function compareMatches(
  { matching, all, sampleOthers }: FilteredLines,
  range: Interval,
): Promise<Comparison> {
  const subtract = ([lines = 0]: number[], [allLines = 0]: number[]) => ({
    lines,
    baselineLines: Math.max(0, allLines - lines),
  });
  const totals = subtract(await matching.countLines([range]), await all.countLines([range]));
  const toStrata = (lines: number) =>
    totals.lines > 0 && totals.baselineLines > 0 ? [{ ...range, stride: chooseStride(lines) }] : [];
  const sides = [
    await matching.sample(toStrata(totals.lines)),
    await sampleOthers(toStrata(totals.lines + totals.baselineLines)),
  ];
  const sample = sides.flatMap((lines, side) =>
    lines.map((line) => ({ ...line, bucket: 0, isSelected: side === 0 })),
  );
  const sampleTotals = countSides(sample);
  return {
    isOverTime: false,
    totals,
    sample,
    confirmPatterns: async (groups) => groups.map(() => true),
    testSample: (lines) => test(countSides(lines), sampleTotals),
    async testExactly(values) {
      const matchCounts = await matching.countValues(values, [range]);
      const allCounts = await all.countValues(values, [range]);
      return matchCounts.map((counts, index) => test(subtract(counts, allCounts[index]!), totals));
    },
  };
}

function test(value: SideCounts, all: SideCounts) {
  const matters = compareShares(value, all) > 0 && value.lines >= MIN_SHARE * all.lines;
  const score = matters ? testShare(value, all) : 0;
  return { ...value, significance: score, score };
}
