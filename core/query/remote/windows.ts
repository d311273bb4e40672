/**
 * Plans the pieces in which a querier fetches a large amount of lines from an ingester. A piece,
 * called a window, is a time range of one stream with about one block of lines, so that reading
 * ahead in one stream fetches nothing of the others. The ingester lists its windows with
 * `coverBlocks`, and the querier cuts them further with the other functions.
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

/**
 * Splits the windows' time range in two, so that the part which a scan reads first has at most
 * about `maxBytes`. A query for the newest lines then fetches a few lines of each stream, instead
 * of a whole block. `windows` must not be empty.
 */
export function splitOffScanStart(
  windows: readonly SizedWindow[],
  direction: "forward" | "backward",
  maxBytes: number,
): [early: TimeBounds, late: TimeBounds] {
  const minTime = windows.map((window) => window.minTime).reduce(minBigInt);
  const maxTime = windows.map((window) => window.maxTime).reduce(maxBigInt);
  let firstWindows = windows;
  for (let length = (maxTime - minTime) / 2n; ; length /= 2n) {
    const cut = direction === "forward" ? minTime + length : maxTime - length + 1n;
    const early = { minTime, maxTime: cut - 1n };
    const late = { minTime: cut, maxTime };
    const firstPart = direction === "forward" ? early : late;
    firstWindows = firstWindows.flatMap((window) => clipWindow(window, firstPart) ?? []);
    const bytes = firstWindows.reduce((sum, { lineBytes }) => sum + lineBytes, 0);
    if (bytes <= maxBytes) return [early, late];
  }
}
