/**
 * Plans the pieces in which a querier fetches lines from an ingester. A piece, called a window, is a
 * time range of one stream, so that reading ahead in one stream fetches nothing of the others.
 */
import { compareBigInts, maxBigInt, minBigInt } from "../../model/bigints.ts";

/** Both bounds are inclusive Unix nanoseconds. */
interface TimeBounds {
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export interface SizedWindow extends TimeBounds {
  /** The estimated size of the lines. */
  readonly lineBytes: number;
}

/** Covers one stream's blocks, which may overlap, with disjoint windows in time order. */
export function coverBlocks(blocks: readonly SizedWindow[]): SizedWindow[] {
  const windows: SizedWindow[] = [];
  for (const block of blocks.toSorted((a, b) => compareBigInts(a.minTime, b.minTime))) {
    const last = windows.at(-1);
    if (last === undefined || last.maxTime < block.minTime) {
      windows.push(block);
      continue;
    }
    // The block's overlapping lines are fetched with the last window, which grows by their size.
    const rest = clipWindow(block, { minTime: last.maxTime + 1n, maxTime: block.maxTime });
    const lineBytes = last.lineBytes + block.lineBytes - (rest?.lineBytes ?? 0);
    windows[windows.length - 1] = { ...last, lineBytes };
    if (rest !== undefined) windows.push(rest);
  }
  return windows;
}

/** Returns the part of a window within the bounds, assuming that its lines are evenly spread. */
export function clipWindow(window: SizedWindow, bounds: TimeBounds): SizedWindow | undefined {
  const minTime = maxBigInt(window.minTime, bounds.minTime);
  const maxTime = minBigInt(window.maxTime, bounds.maxTime);
  if (minTime > maxTime) return undefined;
  const fraction = Number(maxTime - minTime + 1n) / Number(window.maxTime - window.minTime + 1n);
  return { minTime, maxTime, lineBytes: Math.ceil(fraction * window.lineBytes) };
}
