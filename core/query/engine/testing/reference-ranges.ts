/** A slow, straightforward reference implementation of range aggregations. */

import { compareBigInts } from "../../../model/bigints.ts";
import type { Leaf } from "../plan/scans.ts";
import type { Steps } from "../plan/steps.ts";

export interface NaiveSample {
  readonly time: bigint;
  /** The stream's fingerprint, which orders samples with equal timestamps. */
  readonly hash: bigint;
  readonly value: number;
}

/**
 * Returns the value at each step, or undefined where the window has no samples. Each stream's
 * samples must be in arrival order.
 */
export function evaluateWindowsNaively(
  samples: readonly NaiveSample[],
  leaf: Leaf,
  steps: Steps,
): (number | undefined)[] {
  const ordered = [...samples].sort(
    (a, b) => compareBigInts(a.time, b.time) || compareBigInts(a.hash, b.hash),
  );
  return Array.from({ length: steps.count }, (_, step) => {
    const end = steps.first + steps.step * BigInt(step) - leaf.offset;
    const window = ordered.filter(({ time }) => time > end - leaf.range && time <= end);
    return window.length === 0 ? undefined : naiveResult(leaf, window, end);
  });
}

function naiveResult(
  { op, parameter = 0, range }: Leaf,
  window: readonly NaiveSample[],
  end: bigint,
): number {
  const values = window.map(({ value }) => value);
  const seconds = Number(range) / 1e9;
  switch (op) {
    case "count_over_time":
    case "bytes_over_time":
    case "sum_over_time":
    case "absent_over_time":
      return sum(values);
    case "rate":
    case "bytes_rate":
      return sum(values) / seconds;
    case "avg_over_time":
      return mean(values);
    case "min_over_time":
      return values.reduce((a, b) => (b < a || Number.isNaN(a) ? b : a));
    case "max_over_time":
      return values.reduce((a, b) => (b > a || Number.isNaN(a) ? b : a));
    case "stdvar_over_time":
      return variance(values);
    case "stddev_over_time":
      return Math.sqrt(variance(values));
    case "first_over_time":
      return values[0]!;
    case "last_over_time":
      return values.at(-1)!;
    case "quantile_over_time":
      return quantile(parameter, values);
    case "rate_counter":
      return rateCounter(window, seconds, end);
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((a, b) => a + b, 0);
}

function mean(values: readonly number[]): number {
  let mean = 0;
  values.forEach((value, index) => {
    const infinite = Math.abs(mean) === Number.POSITIVE_INFINITY;
    if (infinite && (value === mean || Number.isFinite(value))) return;
    mean += value / (index + 1) - mean / (index + 1);
  });
  return mean;
}

function variance(values: readonly number[]): number {
  let mean = 0;
  let squares = 0;
  values.forEach((value, index) => {
    const delta = value - mean;
    mean += delta / (index + 1);
    squares += delta * (value - mean);
  });
  return squares / values.length;
}

function quantile(q: number, values: readonly number[]): number {
  if (q < 0) return Number.NEGATIVE_INFINITY;
  if (q > 1) return Number.POSITIVE_INFINITY;
  const sorted = [...values].sort((a, b) => {
    // NaN ranks lowest.
    if (Number.isNaN(a)) return -1;
    return Number.isNaN(b) ? 1 : a - b;
  });
  const rank = q * (sorted.length - 1);
  const low = Math.floor(rank);
  const high = Math.min(sorted.length - 1, low + 1);
  return sorted[low]! * (1 - (rank - low)) + sorted[high]! * (rank - low);
}

/** Computes Prometheus's `rate` for the window of length `seconds` that ends at `end`. */
function rateCounter(window: readonly NaiveSample[], seconds: number, end: bigint): number {
  const secondsTo = (time: bigint) => Number(end - time) / 1e9;
  const first = window[0]!;
  const last = window.at(-1)!;
  const sampledSeconds = secondsTo(first.time) - secondsTo(last.time);
  if (sampledSeconds === 0) return 0;
  // After a reset the counter restarts at 0, so its whole value counts as an increase.
  const increase = window.slice(1).reduce((sum, { value }, index) => {
    const before = window[index]!.value;
    return sum + (value < before ? value : value - before);
  }, 0);
  const averageGap = sampledSeconds / (window.length - 1);
  // Extrapolate to each window bound if it is within 1.1 average gaps, and otherwise by half a gap.
  let before = seconds - secondsTo(first.time);
  let after = secondsTo(last.time);
  if (before >= averageGap * 1.1) before = averageGap / 2;
  if (after >= averageGap * 1.1) after = averageGap / 2;
  // The extrapolation must not go back past the time at which the counter would be 0.
  const sinceZero =
    increase > 0 && first.value >= 0 ? (first.value / increase) * sampledSeconds : before;
  const perSecond = increase / sampledSeconds;
  return (perSecond * (sampledSeconds + Math.min(before, sinceZero) + after)) / seconds;
}
