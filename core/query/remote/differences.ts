/** Finds the times at which two replicas' copies of a stream differ, from their chunks' digests. */

import { coveredRange, type Digests } from "../../model/digests.ts";

/** The Unix milliseconds [fromMs, endMs). Timestamps are rounded up. */
export interface Interval {
  readonly fromMs: number;
  readonly endMs: number;
}

/** Chunks that lie far apart are compared at a lower resolution. */
const MAX_CELLS = 4096;
/** Each interval is read separately, so further ones are joined. */
const MAX_INTERVALS = 8;

/**
 * Returns ascending intervals, outside which both sides have the same entries within `range`. They
 * end at boundaries of all cells.
 */
export function findDifferences(
  one: readonly Digests[],
  other: readonly Digests[],
  range: Interval,
): Interval[] {
  let widthMs = 1;
  let fromMs = Infinity;
  let endMs = -Infinity;
  for (const digests of [...one, ...other]) {
    const covered = coveredRange(digests);
    widthMs = Math.max(widthMs, digests.widthMs);
    fromMs = Math.min(fromMs, Math.max(covered.fromMs, range.fromMs));
    endMs = Math.max(endMs, Math.min(covered.endMs, range.endMs));
  }
  if (fromMs >= endMs) return [];
  while (endMs - fromMs > MAX_CELLS * widthMs) widthMs *= 2;
  const firstCell = Math.floor(fromMs / widthMs);
  const balance = new Int32Array(2 * (Math.ceil(endMs / widthMs) - firstCell));
  for (const digests of one) addCells(balance, { firstCell, widthMs }, digests, 1);
  for (const digests of other) addCells(balance, { firstCell, widthMs }, digests, -1);
  const intervals: { fromMs: number; endMs: number }[] = [];
  for (let cell = 0; 2 * cell < balance.length; cell++) {
    if (balance[2 * cell] === 0 && balance[2 * cell + 1] === 0) continue;
    const startMs = (firstCell + cell) * widthMs;
    const last = intervals.at(-1);
    if (last?.endMs === startMs || intervals.length === MAX_INTERVALS)
      last!.endMs = startMs + widthMs;
    else intervals.push({ fromMs: startMs, endMs: startMs + widthMs });
  }
  return intervals;
}

function addCells(
  balance: Int32Array,
  grid: Omit<Digests, "sums">,
  { widthMs, firstCell, sums }: Digests,
  sign: number,
): void {
  const scale = widthMs / grid.widthMs;
  for (let index = 0; index + 2 < sums.length; index += 2) {
    const target = 2 * (Math.floor((firstCell + index / 2) * scale) - grid.firstCell);
    if (target < 0 || target >= balance.length) continue;
    balance[target]! += sign * (sums[index + 2]! - sums[index]!);
    balance[target + 1]! += sign * (sums[index + 3]! - sums[index + 1]!);
  }
}

/** Returns all the times outside the ascending intervals. */
export function invertIntervals(intervals: readonly Interval[]): Interval[] {
  return [...intervals, { fromMs: Infinity }].map(({ fromMs: endMs }, index) => ({
    fromMs: intervals[index - 1]?.endMs ?? -Infinity,
    endMs,
  }));
}

/** The interval must end at boundaries of the cells, and overlap some. */
export function sliceDigests({ widthMs, firstCell, sums }: Digests, interval: Interval): Digests {
  const first = Math.max(0, interval.fromMs / widthMs - firstCell);
  const end = Math.min(sums.length / 2 - 1, interval.endMs / widthMs - firstCell);
  return { widthMs, firstCell: firstCell + first, sums: sums.subarray(2 * first, 2 * end + 2) };
}
