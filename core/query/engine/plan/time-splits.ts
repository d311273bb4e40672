/**
 * Models how Loki's frontend splits a query at multiples of `split_queries_by_interval` since the
 * epoch. The engine does not split, but reproduces two visible effects: `interval` restarts in each
 * split, and a result of several splits has a different order.
 */

import { maxBigInt } from "../../../model/bigints.ts";
import { NS_PER_MS } from "../../../model/time.ts";
import type { Direction } from "../../../ports/query-service.ts";
import { floorTo, lastStep, type Steps } from "./steps.ts";

/** Returns the index of the split that contains a timestamp, or 0 if splitting is disabled. */
export function getSplitIndex(time: bigint, splitMs: number): bigint {
  if (splitMs <= 0) return 0n;
  const size = BigInt(Math.round(splitMs)) * NS_PER_MS;
  return floorTo(time, size) / size;
}

/**
 * Whether a log query over [start, end) touches more than one split. If the query stopped at its
 * limit, `lastLineTime` is the timestamp of its last line.
 */
export function rangeCrossesSplits(
  { start, end, direction }: { start: bigint; end: bigint; direction: Direction },
  splitMs: number,
  lastLineTime?: bigint,
): boolean {
  if (end <= start) return false;
  const [from, to] = direction === "forward" ? [start, end - 1n] : [end - 1n, start];
  return getSplitIndex(from, splitMs) !== getSplitIndex(lastLineTime ?? to, splitMs);
}

/**
 * Whether Loki would divide a metric query's steps among several splits.
 */
export function stepsCrossSplits(steps: Steps, splitMs: number, longestRangeNs: bigint): boolean {
  if (splitMs <= 0) return false;
  const split = BigInt(Math.round(splitMs)) * NS_PER_MS;
  const size = maxBigInt(longestRangeNs, split);
  const { first, step, count } = steps;
  // A split includes both ends, so two steps still fit in one.
  if (step >= size) return count > 2;
  const boundary = floorTo(first, size) + size;
  const lastBefore = first + ((boundary - 1n - first) / step) * step;
  // The first split ends with the step after `lastBefore`. Any further step needs a second split.
  return lastBefore + step < lastStep(steps);
}
