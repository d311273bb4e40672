/** Two sides whose lines are compared. outliers.ts searches either kind of comparison. */

import type { FieldValue, SideCounts } from "../../ports/analysis.ts";
import type { SampledLine } from "../sampling/line-set.ts";
import type { TestResult } from "./significance.ts";

/** The most lines that are sampled on each side. */
const SAMPLE_LINES = 8000;

export interface ComparedLine extends SampledLine {
  readonly isSelected: boolean;
  /** The index of the line's time bucket. */
  readonly bucket: number;
}

export interface Comparison {
  readonly totals: SideCounts;
  /** Empty if a side has no lines. */
  readonly sample: readonly ComparedLine[];
  /**
   * Given the sampled lines of each value of a field, returns the number of lines with which its
   * values come and go in the baseline too, as request IDs and the pods of jobs do.
   */
  measureTurnover(groups: Iterable<readonly ComparedLine[]>): number;
  testSample(lines: readonly ComparedLine[], turnover: number): TestResult;
  testExactly(
    values: readonly (FieldValue & { readonly turnover: number })[],
  ): Promise<TestResult[]>;
}

export function chooseStride(lines: number): number {
  return Math.max(1, Math.ceil(lines / SAMPLE_LINES));
}

export function countSides(sample: readonly ComparedLine[]): SideCounts {
  const lines = sample.reduce((count, { isSelected }) => count + Number(isSelected), 0);
  return { lines, baselineLines: sample.length - lines };
}
