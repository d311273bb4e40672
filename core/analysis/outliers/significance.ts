/**
 * Tests whether the lines of a value are unusually many or few. Each test returns a likelihood
 * ratio statistic, which is about the square of a z-score.
 */
import type { SideCounts } from "../../ports/analysis.ts";
import { sum } from "../sampling/line-set.ts";

/** Five standard deviations, because thousands of values are tested. */
export const SIGNIFICANT = 25;
/** The sample has less evidence than all lines, so its threshold is lower. */
export const NOMINATING_SIGNIFICANCE = 10;
/** Two standard deviations. */
const SUSPICIOUS = 4;
/** With enough lines any difference is significant, so smaller factors are ignored. */
const MIN_RATIO = 1.5;
/** The variation of the baseline is measured in windows of at most this fraction of it. */
const MAX_WINDOW_FRACTION = 1 / 6;

/** What appeared is more often the cause than what it displaced. */
const DECREASE_WEIGHT = 0.25;
/** A selection that was fitted to the data needs this many times the evidence. */
const FITTING_PENALTY = 2;

export interface TestResult extends SideCounts {
  /** 0 if the difference is too small to matter. */
  readonly significance: number;
  /** How much the value tells about the side that a line is on. */
  readonly score: number;
}

/** Consecutive time buckets, of which those from `first` to before `end` are selected. */
export interface Timeline {
  /** The length of each bucket, times the fraction of its lines that were counted. */
  readonly exposures: readonly number[];
  /** The number of all lines that were counted in each bucket. */
  readonly totals: readonly number[];
  readonly first: number;
  readonly end: number;
  /** The factor by which sampling whole blocks may have raised the dispersion of the counts. */
  readonly samplingDispersion?: number;
}

/** The G-test of a value's share on the two sides. It is proportional to their mutual information. */
export function testShare(value: SideCounts, all: SideCounts): number {
  const others = {
    lines: all.lines - value.lines,
    baselineLines: all.baselineLines - value.baselineLines,
  };
  const fraction = all.lines / (all.lines + all.baselineLines);
  return (
    deviance(value.lines, value.baselineLines, fraction) +
    deviance(others.lines, others.baselineLines, fraction)
  );
}

/** Returns 1 if the value's odds are clearly higher than in the baseline, -1 if lower, or else 0. */
export function compareShares(value: SideCounts, all: SideCounts): number {
  return compareByRatio(
    value.lines * (all.baselineLines - value.baselineLines),
    value.baselineLines * (all.lines - value.lines),
  );
}

function compareByRatio(a: number, b: number): number {
  return Number(a > MIN_RATIO * b) - Number(b > MIN_RATIO * a);
}

/**
 * Tests the lines of a value in the selection against those elsewhere.
 *
 * Users select roughly, and a deployment lasts. The part of a change that lies outside the selection
 * would pass for a burst of the baseline, so two adjusted selections are tried too. Unlike a few
 * neighbouring bursts, the change must be steady in them.
 */
export function testOverTime(
  counts: readonly number[],
  timeline: Timeline,
  minDispersion: number,
): TestResult {
  const { exposures, first, end, samplingDispersion = 1 } = timeline;
  const adjusted = [fitSelection(counts, timeline)];
  const getRate = (from: number, to: number) => sum(counts, from, to) / sum(exposures, from, to);
  if (compareByRatio(getRate(first, end), getRate(0, first)) !== 0)
    adjusted.push({ first, end: counts.length });
  let best = testSelection(counts, timeline, () => minDispersion);
  for (const { first: from, end: to } of adjusted) {
    if (counts.length - (to - from) < counts.length / 8) continue;
    const result = testSelection(counts, { ...timeline, first: from, end: to }, () => {
      const unsteadiness = measureDispersion(counts.slice(from, to), exposures.slice(from, to), 1);
      return Math.max(minDispersion, unsteadiness / samplingDispersion);
    });
    const significance = result.significance / FITTING_PENALTY;
    // A long change must not outrank what happened in the selection itself.
    const score = result.score * Math.min(1, (end - first) / (to - from));
    if (significance > best.significance) best = { score, significance };
  }
  return { ...best, ...splitCounts(counts, timeline) };
}

/** Tests for an increase in the selection, however many such bursts the baseline has. */
export function testBurst(
  counts: readonly number[],
  timeline: Timeline,
  minDispersion: number,
): TestResult {
  const value = splitCounts(counts, timeline);
  if (compareShares(value, splitCounts(timeline.totals, timeline)) <= 0)
    return { ...value, significance: 0, score: 0 };
  // Blaming all of the baseline's dispersion on the sampling leaves it out of the test.
  const steady = { ...timeline, samplingDispersion: Infinity };
  return { ...value, ...testSelection(counts, steady, () => minDispersion) };
}

/** A quick check before `testOverTime`: whether the share differs from that before or elsewhere. */
export function mayDiffer(counts: readonly number[], { totals, first, end }: Timeline): boolean {
  const value = { lines: 0, baselineLines: 0 };
  const all = { lines: 0, baselineLines: 0 };
  for (let bucket = 0; bucket < counts.length; bucket++) {
    if (bucket === end && first > 0 && testShare(value, all) >= SUSPICIOUS) return true;
    if (bucket >= first && bucket < end) {
      value.lines += counts[bucket]!;
      all.lines += totals[bucket]!;
    } else {
      value.baselineLines += counts[bucket]!;
      all.baselineLines += totals[bucket]!;
    }
  }
  return testShare(value, all) >= SUSPICIOUS;
}

export function splitCounts(
  counts: readonly number[],
  { first, end }: Pick<Timeline, "first" | "end">,
): SideCounts {
  const lines = sum(counts, first, end);
  return { lines, baselineLines: sum(counts) - lines };
}

/**
 * Lines are not independent: a job writes hundreds at once. The statistic is therefore divided by
 * the dispersion, which is about the size of the value's bursts in the baseline.
 */
function testSelection(
  counts: readonly number[],
  timeline: Timeline,
  getMinDispersion: () => number,
) {
  const { exposures, totals, first, end, samplingDispersion = 1 } = timeline;
  const [value, all] = [splitCounts(counts, timeline), splitCounts(totals, timeline)];
  const fraction = sum(exposures, first, end) / sum(exposures);
  const direction = compareByRatio(value.lines * (1 - fraction), value.baselineLines * fraction);
  // A rate also rises with all traffic, and a share when another source stops, so both must change.
  if (direction === 0 || direction !== compareShares(value, all))
    return { significance: 0, score: 0 };
  const others = counts.toSpliced(first, end - first);
  const width = Math.min(end - first, Math.ceil(others.length * MAX_WINDOW_FRACTION));
  const dispersion =
    measureDispersion(others, exposures.toSpliced(first, end - first), width) / samplingDispersion;
  const ofRate =
    deviance(value.lines, value.baselineLines, fraction) /
    Math.max(1, getMinDispersion(), dispersion);
  const ofShare = testShare(value, all);
  return {
    significance: Math.min(ofRate, ofShare),
    score: ofShare * (direction < 0 ? DECREASE_WEIGHT : 1),
  };
}

/** Grows the middle of the selection while the rate is closer to its own than to that of the rest. */
function fitSelection(counts: readonly number[], { exposures, first, end }: Timeline) {
  const [lines, exposure] = [sum(counts, first, end), sum(exposures, first, end)];
  const rate = lines / exposure;
  const threshold = (rate + (sum(counts) - lines) / (sum(exposures) - exposure)) / 2;
  const extend = (edge: number, step: number) => {
    let best = { index: edge, gain: 0 };
    for (let index = edge + step, gain = 0; index >= 0 && index < counts.length; index += step) {
      gain += Math.sign(rate - threshold) * (counts[index]! - threshold * exposures[index]!);
      if (gain > best.gain) best = { index, gain };
    }
    return best.index;
  };
  const margin = Math.floor((end - first) / 4);
  return { first: extend(first + margin, -1), end: extend(end - 1 - margin, 1) + 1 };
}

/** The variance of the counts in sliding windows, over their mean. Windows wrap around at the end. */
function measureDispersion(
  counts: readonly number[],
  exposures: readonly number[],
  width: number,
): number {
  const total = sum(counts);
  if (total === 0 || width >= counts.length) return 0;
  const rate = total / sum(exposures);
  const residuals = counts.map((count, index) => count - rate * exposures[index]!);
  let windowSum = sum(residuals, 0, width);
  let squares = 0;
  for (let index = 0; index < residuals.length; index++) {
    squares += windowSum * windowSum;
    windowSum += residuals[(index + width) % counts.length]! - residuals[index]!;
  }
  return squares / (total * width * (1 - width / counts.length));
}

/** How unlikely two counts are, if `fraction` of their total was expected in the first. */
function deviance(inside: number, outside: number, fraction: number): number {
  const term = (count: number, share: number) =>
    count > 0 ? count * Math.log(count / ((inside + outside) * share)) : 0;
  return 2 * (term(inside, fraction) + term(outside, 1 - fraction));
}
