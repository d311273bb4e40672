/** What the analyses need from the query engine: exact counts and uniform samples of a query's lines. */
import type { Labels } from "../../model/labels.ts";
import type { FieldValue } from "../../ports/analysis.ts";
import type { LogEvent } from "../patterns/group-events.ts";

/** Covers `startMs <= time < endMs`. */
export interface Interval {
  readonly startMs: number;
  readonly endMs: number;
}

/** An interval, and the number of its lines that each sampled line stands for. */
export interface Stratum extends Interval {
  readonly stride: number;
  /** Whether the lines may come from some of the blocks only. See block-picker.ts. */
  readonly maySkipBlocks?: boolean;
}

export interface SampledLine extends LogEvent {
  readonly timeMs: number;
  readonly stream: Labels;
  /** Labels, structured metadata and parsed fields. */
  readonly fields: Labels;
  /** How many lines its block is expected to supply, or 1 if that block was certain to be read. */
  readonly clusterSize: number;
}

/** Intervals and strata are ascending, and do not overlap. */
export interface LineSet {
  countLines(intervals: readonly Interval[]): Promise<number[]>;
  /** For each value, the number of lines that have it in each interval. */
  countValues(values: readonly FieldValue[], intervals: readonly Interval[]): Promise<number[][]>;
  /** The same for patterns. */
  countPatterns(patterns: readonly string[], intervals: readonly Interval[]): Promise<number[][]>;
  sample(strata: readonly Stratum[]): Promise<SampledLine[]>;
  /** Returns the earliest line of each wording, however rare, and possibly others. */
  sampleFirstLines(stratum: Stratum): Promise<SampledLine[]>;
}

export function lengthMs({ startMs, endMs }: Interval): number {
  return endMs - startMs;
}

/** Adds the numbers from index `from` to before `to`. */
export function sum(numbers: readonly number[], from = 0, to = numbers.length): number {
  let total = 0;
  for (let index = from; index < to; index++) total += numbers[index]!;
  return total;
}
