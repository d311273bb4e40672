/**
 * Explains a spike of errors. Its level only repeats why the user selected it. A version that fails
 * may be as frequent as ever among all lines, so the additional errors are compared with the healthy
 * lines and with the usual errors.
 */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { LEVEL_LABELS } from "../../model/line-level.ts";
import type { FieldValue, SideCounts } from "../../ports/analysis.ts";
import {
  type ComparedLine,
  type Comparison,
  countSides,
  detectLevel,
  ERROR_LEVELS,
} from "./comparison.ts";
import { compareShares, NOMINATING_SIGNIFICANCE, SIGNIFICANT, testShare } from "./significance.ts";

const PROBLEM_LEVELS = [ERROR_LEVELS, ["warn"]];
/** A value must be in this share of the additional errors. */
const MIN_EXPLAINED_SHARE = 0.3;
/** The weight of a value that errors always have, or that only errors have, such as their message. */
const SYMPTOM_WEIGHT = 0.25;
const MIN_USUAL_ERRORS = 20;

interface SampledValue extends FieldValue {
  readonly sampled: readonly ComparedLine[];
}

export interface ErrorCause {
  readonly score: number;
  /** The fraction of each side's errors that have the value. */
  readonly errorShares: SideCounts;
}

export function isLevelField({ name }: Pick<FieldValue, "name">): boolean {
  return LEVEL_LABELS.includes(name.replace(/_extracted$/, ""));
}

/** If errors or warnings have increased, returns a function that tests whether a value explains that. */
export async function createErrorTest(
  comparison: Comparison,
  pacer: Pacer,
): Promise<((value: SampledValue) => ErrorCause | undefined) | undefined> {
  const { sample } = comparison;
  const all = countSides(sample);
  const levels: string[] = [];
  for (const line of sample) {
    if (levels.length % 256 === 0) await pacer.step();
    levels.push(detectLevel(line));
  }
  const increased = PROBLEM_LEVELS.map((group) =>
    sample.filter((_, index) => group.includes(levels[index]!)),
  ).find(
    (lines) =>
      compareShares(countSides(lines), all) > 0 &&
      comparison.testSample(lines).significance >= NOMINATING_SIGNIFICANCE,
  );
  if (increased === undefined) return undefined;
  const errorLines = new Set(increased);
  const errors = countSides(increased);
  // The healthy lines tell how many of the usual errors the selection should have.
  const scale = (all.lines - errors.lines) / Math.max(1, all.baselineLines - errors.baselineLines);
  const countAdditional = ({ lines, baselineLines }: SideCounts) =>
    Math.max(0, lines - scale * baselineLines);
  const totals = { lines: countAdditional(errors), baselineLines: sample.length - errorLines.size };

  return ({ sampled, isStreamLabel }) => {
    const own = countSides(sampled.filter((line) => errorLines.has(line)));
    const counts = {
      lines: Math.min(totals.lines, countAdditional(own)),
      baselineLines: sampled.length - own.lines - own.baselineLines,
    };
    if (counts.lines < MIN_EXPLAINED_SHARE * totals.lines || compareShares(counts, totals) <= 0)
      return undefined;
    const significance = testShare(counts, totals);
    if (!(significance >= SIGNIFICANT)) return undefined;
    const hasGrown = compareShares(own, errors) > 0 && testShare(own, errors) >= SIGNIFICANT;
    const isUsual = errors.baselineLines >= MIN_USUAL_ERRORS && !hasGrown;
    const isMessage = counts.baselineLines === 0 && !isStreamLabel;
    // The statistic grows without bound for a value that healthy lines lack, so shares are compared.
    const excess = counts.lines / totals.lines - counts.baselineLines / totals.baselineLines;
    return {
      score: excess * (isUsual || isMessage ? SYMPTOM_WEIGHT : 1),
      errorShares: {
        lines: own.lines / errors.lines,
        baselineLines: own.baselineLines / Math.max(1, errors.baselineLines),
      },
    };
  };
}
