/**
 * Implements `quantile_over_time` for one series. Every sample is kept, along with its pane (time
 * bucket). The window of each query step is a range of consecutive panes.
 *
 * Each pane's values are sorted once, into arrays called runs. As the window slides, whole runs
 * enter and leave it. The quantile is interpolated between the two values nearest to its rank,
 * which `RankedRuns` finds without merging the runs. If windows do not overlap, the two values are
 * simply read from the sorted pane.
 */

import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import type { Points } from "../vector/series.ts";
import type { StateRange, States } from "./accumulator.ts";
import {
  type Accumulator,
  growWithinBudget,
  type ReserveMemory,
  type StateWriter,
} from "./accumulator.ts";
import type { Panes } from "./panes.ts";
import { RankedRuns } from "./rank.ts";

/**
 * The maximum number of values to sort, or to step over in a rank search, between chances to yield.
 */
const MAX_RUN_LENGTH = 1 << 13;
/** For a large series, the number of query steps between chances to yield to the event loop. */
const STEPS_PER_CHECK = 16;
/** Up to this many values, an insertion sort is faster than a call of the native sort. */
const MAX_INSERTION_SORT = 24;

export class QuantileAccumulator implements Accumulator {
  readonly #quantile: number;
  readonly #reserve: ReserveMemory;
  #panes = new Int32Array(8);
  #values = new Float64Array(8);
  #count = 0;

  constructor(quantile: number, reserve: ReserveMemory) {
    this.#quantile = quantile;
    this.#reserve = reserve;
    reserve(this.#panes.byteLength + this.#values.byteLength);
  }

  add(pane: number, value: number): void {
    if (this.#count === this.#panes.length) {
      this.#panes = growWithinBudget(this.#panes, this.#count + 1, this.#reserve);
      this.#values = growWithinBudget(this.#values, this.#count + 1, this.#reserve);
    }
    this.#panes[this.#count] = pane;
    this.#values[this.#count++] = value;
  }

  write(out: StateWriter): void {
    out.append(this.#panes, this.#count, this.#values, this.#count);
  }

  mergeState({ panes, numbers }: States, { paneFrom, paneEnd, numberFrom }: StateRange): void {
    for (let index = paneFrom, from = numberFrom; index < paneEnd; index++, from++) {
      this.add(panes[index]!, numbers[from]!);
    }
  }

  async evaluateWindows(panes: Panes, points: Points, pacer: Pacer): Promise<void> {
    const grouped = this.#groupByPane();
    const isRegular = this.#quantile >= 0 && this.#quantile <= 1 && !grouped.values.includes(NaN);
    if (panes.areDisjoint && isRegular && grouped.maxCount <= MAX_RUN_LENGTH)
      await this.#evaluateDisjoint(grouped, panes, points, pacer);
    else await this.#evaluateSliding(await sortRuns(grouped, pacer), panes, points, pacer);
  }

  async #evaluateDisjoint(
    { values, bounds, firstPane }: ValuesByPane,
    panes: Panes,
    points: Points,
    pacer: Pacer,
  ): Promise<void> {
    let pausedAt = 0;
    for (let index = 0; index + 1 < bounds.length; index++) {
      const pane = firstPane + index;
      const start = bounds[index]!;
      const end = bounds[index + 1]!;
      if (start === end || panes.isInWindow[pane] !== 1) continue;
      sortRange(values, start, end);
      const rank = this.#quantile * (end - start - 1);
      const low = start + Math.floor(rank);
      const value = interpolate(values[low]!, values[Math.min(end - 1, low + 1)]!, rank);
      points.add(panes.firstStepByPane[pane]!, value);
      if (end - pausedAt < MAX_RUN_LENGTH) continue;
      pausedAt = end;
      await pacer.step();
    }
  }

  async #evaluateSliding(
    runs: readonly Run[],
    panes: Panes,
    points: Points,
    pacer: Pacer,
  ): Promise<void> {
    const window = new QuantileWindow(runs, this.#quantile);
    const isLarge = this.#count > MAX_RUN_LENGTH;
    // The window holds the runs [front, end).
    let front = 0;
    let end = 0;
    let step = runs.length === 0 ? panes.stepCount : panes.firstStepByPane[runs[0]!.pane]!;
    for (; step < panes.stepCount; step++) {
      // Remove expired runs first, so that their values do not affect where new runs are
      // partitioned.
      while (front < end && runs[front]!.pane < panes.first[step]!) window.remove(front++);
      while (end < runs.length && runs[end]!.pane <= panes.last[step]!) window.insert(end++);
      if (front < end) {
        while (!window.seekQuantile()) await pacer.step();
        if (isLarge && points.count % STEPS_PER_CHECK === 0) await pacer.step();
        points.add(step, window.quantile());
      } else {
        // The window is empty, so skip to the first step that can contain the next run.
        if (end === runs.length) break;
        step = Math.max(step, panes.firstStepByPane[runs[end]!.pane]! - 1);
      }
    }
  }

  /** Groups the values with a counting sort. */
  #groupByPane(): ValuesByPane {
    const panes = this.#panes;
    const count = this.#count;
    let firstPane = panes[0]!;
    let lastPane = firstPane;
    for (let row = 0; row < count; row++) {
      firstPane = Math.min(firstPane, panes[row]!);
      lastPane = Math.max(lastPane, panes[row]!);
    }
    // Each bound is first the size of its pane, then its end, and moves to its start as it fills.
    const bounds = new Int32Array(lastPane - firstPane + 2);
    let maxCount = 0;
    for (let row = 0; row < count; row++)
      maxCount = Math.max(maxCount, ++bounds[panes[row]! - firstPane]!);
    for (let index = 1; index < bounds.length; index++) bounds[index]! += bounds[index - 1]!;
    const values = new Float64Array(count);
    for (let row = count - 1; row >= 0; row--)
      values[--bounds[panes[row]! - firstPane]!] = this.#values[row]!;
    return { values, bounds, firstPane, maxCount };
  }
}

/** Pane `firstPane + i` has the values from `bounds[i]` up to `bounds[i + 1]`. */
interface ValuesByPane {
  readonly values: Float64Array;
  readonly bounds: Int32Array;
  readonly firstPane: number;
  /** The number of values in the largest pane. */
  readonly maxCount: number;
}

/** Sorts each pane's values, and returns the runs in pane order. A large pane has several. */
async function sortRuns({ values, bounds, firstPane }: ValuesByPane, pacer: Pacer): Promise<Run[]> {
  const runs: Run[] = [];
  let pausedAt = 0;
  for (let index = 0; index + 1 < bounds.length; index++) {
    for (let start = bounds[index]!; start < bounds[index + 1]!; start += MAX_RUN_LENGTH) {
      const end = Math.min(start + MAX_RUN_LENGTH, bounds[index + 1]!);
      runs.push(createSortedRun(firstPane + index, values.subarray(start, end)));
      if (end - pausedAt < MAX_RUN_LENGTH) continue;
      pausedAt = end;
      await pacer.step();
    }
  }
  return runs;
}

/** Sorts a range that has no NaN. Like the native sort, it puts -0 before 0. */
function sortRange(values: Float64Array, start: number, end: number): void {
  if (end - start > MAX_INSERTION_SORT) {
    values.subarray(start, end).sort();
    return;
  }
  for (let next = start + 1; next < end; next++) {
    const value = values[next]!;
    let position = next;
    for (; position > start; position--) {
      const before = values[position - 1]!;
      if (before < value || (before === value && !Object.is(value, -0))) break;
      values[position] = before;
    }
    values[position] = value;
  }
}

/** Interpolates between the values on both sides of a fractional rank. */
function interpolate(below: number, above: number, rank: number): number {
  const weight = rank - Math.floor(rank);
  return below * (1 - weight) + above * weight;
}

interface Run {
  readonly pane: number;
  /** Ascending, without NaN. */
  readonly values: Float64Array;
  /** The number of NaN values that were removed. */
  readonly nanCount: number;
}

function createSortedRun(pane: number, values: Float64Array): Run {
  values.sort(); // NaN goes last.
  let size = values.length;
  while (size > 0 && Number.isNaN(values[size - 1]!)) size--;
  return { pane, values: values.subarray(0, size), nanCount: values.length - size };
}

/** A sliding window over sorted runs that looks up values by rank. NaN ranks lowest. */
class QuantileWindow {
  readonly #runs: readonly Run[];
  readonly #ranked: RankedRuns;
  readonly #quantile: number;
  /** The quantile clamped to [0, 1]. */
  readonly #clampedQuantile: number;
  #nanCount = 0;

  constructor(runs: readonly Run[], quantile: number) {
    this.#runs = runs;
    this.#ranked = new RankedRuns(runs.map(({ values }) => values));
    this.#quantile = quantile;
    this.#clampedQuantile = Math.min(1, Math.max(0, quantile));
  }

  insert(run: number): void {
    this.#nanCount += this.#runs[run]!.nanCount;
    this.#ranked.insert(run, this.#clampedQuantile);
  }

  remove(run: number): void {
    this.#nanCount -= this.#runs[run]!.nanCount;
    this.#ranked.remove(run);
  }

  /** Does a bounded part of the work of `quantile`, and returns whether the rank was reached. */
  seekQuantile(): boolean {
    const rank = Math.floor(this.#clampedQuantile * this.#lastRank) - this.#nanCount;
    return this.#ranked.moveCutToward(Math.max(0, rank), MAX_RUN_LENGTH);
  }

  quantile(): number {
    if (this.#quantile < 0) return Number.NEGATIVE_INFINITY;
    if (this.#quantile > 1) return Number.POSITIVE_INFINITY;
    const rank = this.#quantile * this.#lastRank;
    const low = Math.floor(rank);
    const high = Math.min(this.#lastRank, low + 1);
    return interpolate(this.#valueAtRank(low), this.#valueAtRank(high), rank);
  }

  get #lastRank(): number {
    return this.#ranked.size + this.#nanCount - 1;
  }

  #valueAtRank(rank: number): number {
    return rank < this.#nanCount ? Number.NaN : this.#ranked.valueAtRank(rank - this.#nanCount);
  }
}
