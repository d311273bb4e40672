/**
 * Cuts the rows of an outline by the panes of a range aggregation. Times of an outline are whole milliseconds, so a
 * row in the same one as an edge that is none cannot be told: then its text has to be read.
 */

import type { RowRange } from "../logql/stages/machine.ts";
import type { Outline } from "../model/outline.ts";
import { NS_PER_MS } from "../model/time.ts";
import type { Panes } from "./operators/range/panes.ts";

/** The edges of panes in whole Unix milliseconds, rounded up. */
export interface MsEdges {
  readonly ms: Float64Array;
  /** Whether nothing had to be rounded. */
  readonly areWhole: boolean;
}

export function msEdgesOf({ edges, scale, baseTime }: Panes): MsEdges {
  let areWhole = true;
  const baseMs = baseTime % NS_PER_MS === 0n ? Number(baseTime / NS_PER_MS) : undefined;
  const ms = edges.map((edge) => {
    const since = edge * scale.unit;
    // Fast path: whole milliseconds, as dashboards ask.
    if (baseMs !== undefined && Number.isSafeInteger(since) && since % 1e6 === 0)
      return baseMs + since / 1e6;
    const time = baseTime + BigInt(Math.round(since));
    const floor = time / NS_PER_MS;
    if (floor * NS_PER_MS === time) return Number(floor);
    areWhole = false;
    return Number(time > 0n ? floor + 1n : floor);
  });
  return { ms, areWhole };
}

/** Runs of rows that fall into one pane each: [starts[i], starts[i + 1]) into panes[i]. */
export interface RowRuns {
  readonly panes: readonly number[];
  readonly starts: readonly number[];
}

/** The time after one whole Unix millisecond, up to another. Either may be infinite. */
export interface MsWindow {
  readonly afterMs: number;
  readonly lastMs: number;
}

/** The first row of a moment; of the one behind the last, how many rows there are. */
export function rowOf({ firsts }: Outline, moment: number): number {
  return firsts === undefined ? moment : firsts[moment]!;
}

export function momentsIn({ times, startMs }: Outline, { afterMs, lastMs }: MsWindow): RowRange {
  const all = { first: 0, end: times.length };
  return {
    first: firstAfter(times, afterMs - startMs, 0, all),
    end: firstAfter(times, lastMs - startMs, times.length, all),
  };
}

/** Undefined when some row cannot be told. */
export function cutRows(outline: Outline, moments: RowRange, edges: MsEdges): RowRuns | undefined {
  const { startMs, times } = outline;
  const searched = { first: 0, end: moments.end };
  const [panes, starts]: [number[], number[]] = [[], [rowOf(outline, moments.first)]];
  let moment = moments.first;
  let pane = -1;
  let size = 0;
  while (moment < moments.end) {
    const ms = startMs + times[moment]!;
    const first = moment;
    pane =
      pane + 1 < edges.ms.length && ms <= edges.ms[pane + 1]!
        ? pane + 1
        : firstAtLeast(edges.ms, ms);
    if (pane === edges.ms.length) {
      moment = moments.end;
    } else {
      moment = firstAfter(
        times,
        edges.ms[pane]! - startMs,
        Math.min(moment + size, moments.end - 1),
        searched,
      );
      size = moment - first;
      const isUnsure = !edges.areWhole && times[moment - 1]! + startMs === edges.ms[pane];
      if (isUnsure) return undefined;
    }
    panes.push(pane);
    starts.push(rowOf(outline, moment));
  }
  return { panes, starts };
}

function firstAtLeast(edges: Float64Array, ms: number): number {
  let low = 0;
  let high = edges.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (edges[middle]! < ms) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * The first of some rows that is after `ms`, or their end. Panes have about as many rows as the one before, so steps get longer
 * from a guess on. No view stands for the rows: a query would make thousands, and the collector stops the thread for each.
 */
export function firstAfter(
  times: Uint32Array,
  ms: number,
  guess: number,
  { first, end }: RowRange,
): number {
  let low = guess;
  let high = guess;
  for (let reach = 8; high < end && times[high]! <= ms; reach *= 2) {
    low = high + 1;
    high = Math.min(high + reach, end);
  }
  for (let reach = 8; low > first && times[low - 1]! > ms; reach *= 2) {
    high = low - 1;
    low = Math.max(low - reach, first);
  }
  while (low < high) {
    const middle = (low + high) >> 1;
    if (times[middle]! <= ms) low = middle + 1;
    else high = middle;
  }
  return low;
}
