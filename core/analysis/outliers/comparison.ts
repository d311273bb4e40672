/** Two sides whose lines are compared. outliers.ts searches either kind of comparison. */

import { fromUtf8 } from "../../lib/bytes/text.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import { LEVEL_LABELS } from "../../model/line-level.ts";
import type { FieldValue, PatternOutlier, SideCounts } from "../../ports/analysis.ts";
import type { EventGroup } from "../patterns/group-events.ts";
import { chooseReadChance } from "../sampling/block-picker.ts";
import type { SampledLine } from "../sampling/line-set.ts";
import type { TestResult } from "./significance.ts";

/** The most lines that are sampled on each side. */
const SAMPLE_LINES = 8000;
export const ERROR_LEVELS = ["error", "critical", "fatal"];

export interface ComparedLine extends SampledLine {
  readonly isSelected: boolean;
  /** The index of the line's time bucket. */
  readonly bucket: number;
}

export interface Comparison {
  /** Whether the sides are times, rather than the lines that pass a filter and the others. */
  readonly isOverTime: boolean;
  readonly totals: SideCounts;
  /** Empty if a side has no lines. */
  readonly sample: readonly ComparedLine[];
  testSample(lines: readonly ComparedLine[]): TestResult;
  /** Returns, for each value, the result of counting it in all lines. */
  testExactly(
    values: readonly FieldValue[],
    getField: (name: string) => SampledField,
  ): Promise<TestResult[]>;
  /** Returns, for each pattern that differs in the sample, whether the difference is real. */
  confirmPatterns(groups: readonly EventGroup<ComparedLine>[]): Promise<boolean[]>;
  readonly onset?: OnsetSearch | undefined;
}

export interface OnsetSearch {
  /** To be grouped together with the sample, which shows the patterns that are not new. */
  readonly lines: readonly SampledLine[];
  listNew(groups: readonly EventGroup<SampledLine>[]): Promise<Omit<PatternOutlier, "regex">[]>;
}

export function isCompared(line: SampledLine): line is ComparedLine {
  return "bucket" in line;
}

/** The sampled lines of each value of a field. */
export type SampledField = ReadonlyMap<string, readonly ComparedLine[]>;

export function chooseStride(lines: number): number {
  return Math.max(1, Math.ceil(lines / SAMPLE_LINES));
}

/** Where blocks are skipped, their number limits the precision, so half the lines suffice. */
export function chooseSkippingStride(lines: number): number {
  const stride = chooseStride(lines);
  return chooseReadChance(1, stride) < 1 ? 2 * stride : stride;
}

export function countSides(sample: readonly ComparedLine[]): SideCounts {
  const lines = sample.reduce((count, { isSelected }) => count + Number(isSelected), 0);
  return { lines, baselineLines: sample.length - lines };
}

export function toFieldValue(
  name: string,
  value: string,
  lines: readonly SampledLine[],
): FieldValue {
  return {
    name,
    value,
    isStreamLabel: lines.every(({ stream }) => labelValue(stream, name) === value),
  };
}

/** A stack trace counts as an error. */
export function detectLevel({ trace, prefix, fields }: SampledLine): string {
  if (trace !== undefined) return "error";
  const levels = LEVEL_LABELS.map((label) => fields.find(([name]) => name === label)?.[1]);
  // A label that says "unknown", or pino's number, leaves the decision to the text.
  const stated = levels.filter((level) => level && !/^(unknown|\d+)$/.test(level));
  return lineLevel(fromUtf8(prefix), stated);
}
