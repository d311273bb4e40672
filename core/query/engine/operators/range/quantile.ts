/** `quantile_over_time`: the values of each pane are sorted once, and a window is asked for the values at two ranks. */

import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import type { Points } from "../vector/series.ts";
import type { States, Stretch } from "./accumulator.ts";
import { type Accumulator, grownHeld, type Hold, type StateWriter } from "./accumulator.ts";
import type { Panes } from "./panes.ts";
import { RankedRuns } from "./rank.ts";

/** Values that are sorted, or passed by the cut, between two looks at the clock. */
const RUN_MAX = 1 << 13;
const STEPS_AT_ONCE = 16;

export class QuantileColumn implements Accumulator {
  readonly #quantile: number;
  readonly #hold: Hold;
  #panes = new Int32Array(8);
  #values = new Float64Array(8);
  #count = 0;

  constructor(quantile: number, hold: Hold) {
    this.#quantile = quantile;
    this.#hold = hold;
    hold(96);
  }

  add(pane: number, value: number): void {
    if (this.#count === this.#panes.length) {
      this.#panes = grownHeld(this.#panes, this.#count + 1, this.#hold);
      this.#values = grownHeld(this.#values, this.#count + 1, this.#hold);
    }
    this.#panes[this.#count] = pane;
    this.#values[this.#count++] = value;
  }

  write(out: StateWriter): void {
    out.add(this.#panes, this.#count, this.#values, this.#count);
  }

  join({ panes, numbers }: States, { paneFrom, paneEnd, numberFrom }: Stretch): void {
    for (let index = paneFrom, from = numberFrom; index < paneEnd; index++, from++) {
      this.add(panes[index]!, numbers[from]!);
    }
  }

  async windows(panes: Panes, points: Points, pacer: Pacer): Promise<void> {
    const runs = await this.#sortedRuns(pacer);
    const window = new Window(runs, this.#quantile);
    const isLarge = this.#count > RUN_MAX;
    let front = 0;
    let end = 0;
    let step = runs.length === 0 ? panes.stepCount : panes.stepOf[runs[0]!.pane]!;
    for (; step < panes.stepCount; step++) {
      // What leaves goes first: where windows do not overlap, the old cut says nothing of the new values.
      while (front < end && runs[front]!.pane < panes.first[step]!) window.remove(front++);
      while (end < runs.length && runs[end]!.pane <= panes.last[step]!) window.insert(end++);
      if (front < end) {
        while (!window.approach()) await pacer.step();
        if (isLarge && points.count % STEPS_AT_ONCE === 0) await pacer.step();
        points.add(step, window.quantile());
      } else if (end === runs.length) break;
      else step = Math.max(step, panes.stepOf[runs[end]!.pane]! - 1);
    }
  }

  /** The values of each pane, ascending, in the order of panes. A large pane has several runs. */
  async #sortedRuns(pacer: Pacer): Promise<Run[]> {
    const runs: Run[] = [];
    let sorted = 0;
    for (const [pane, values] of this.#byPane()) {
      for (let from = 0; from < values.length; from += RUN_MAX) {
        const part = values.length > RUN_MAX ? values.subarray(from, from + RUN_MAX) : values;
        runs.push(runOf(pane, part));
        sorted += part.length;
        if (sorted < RUN_MAX) continue;
        sorted = 0;
        await pacer.step();
      }
    }
    return runs;
  }

  #byPane(): [pane: number, values: Float64Array][] {
    const panes = this.#panes.subarray(0, this.#count);
    let least = 0x7fffffff;
    let most = -1;
    for (let row = 0; row < panes.length; row++) {
      const pane = panes[row]!;
      if (pane < least) least = pane;
      if (pane > most) most = pane;
    }
    if (most < 0) return [];
    // ends[i] is first where the run of pane `least + i` starts, and when all are placed, where it ends.
    const ends = new Int32Array(most - least + 2);
    for (let row = 0; row < panes.length; row++) ends[panes[row]! - least + 1]!++;
    for (let index = 1; index < ends.length; index++) ends[index]! += ends[index - 1]!;
    const values = new Float64Array(panes.length);
    for (let row = 0; row < panes.length; row++) {
      values[ends[panes[row]! - least]!++] = this.#values[row]!;
    }
    const byPane: [number, Float64Array][] = [];
    for (let index = 0, from = 0; index <= most - least; from = ends[index++]!) {
      const to = ends[index]!;
      if (to > from) byPane.push([least + index, values.subarray(from, to)]);
    }
    return byPane;
  }
}

interface Run {
  readonly pane: number;
  /** Ascending, without NaN. */
  readonly values: Float64Array;
  /** How many NaN there were. */
  readonly missing: number;
}

function runOf(pane: number, values: Float64Array): Run {
  values.sort(); // NaN goes last.
  let size = values.length;
  while (size > 0 && Number.isNaN(values[size - 1]!)) size--;
  return { pane, values: values.subarray(0, size), missing: values.length - size };
}

/** The values of some runs by rank; NaN ranks lower than anything else. */
class Window {
  readonly #runs: readonly Run[];
  readonly #ranked: RankedRuns;
  readonly #quantile: number;
  /** The same within its bounds. */
  readonly #share: number;
  #missing = 0;

  constructor(runs: readonly Run[], quantile: number) {
    this.#runs = runs;
    this.#ranked = new RankedRuns(runs.map(({ values }) => values));
    this.#quantile = quantile;
    this.#share = Math.min(1, Math.max(0, quantile));
  }

  insert(run: number): void {
    this.#missing += this.#runs[run]!.missing;
    this.#ranked.insert(run, this.#share);
  }

  remove(run: number): void {
    this.#missing -= this.#runs[run]!.missing;
    this.#ranked.remove(run);
  }

  /** Does a bounded part of the work of `quantile`, and says whether little is left. */
  approach(): boolean {
    const rank = Math.floor(this.#share * this.#lastRank) - this.#missing;
    return this.#ranked.approach(Math.max(0, rank), RUN_MAX);
  }

  quantile(): number {
    if (this.#quantile < 0) return Number.NEGATIVE_INFINITY;
    if (this.#quantile > 1) return Number.POSITIVE_INFINITY;
    const rank = this.#quantile * this.#lastRank;
    const low = Math.floor(rank);
    const weight = rank - low;
    return this.#at(low) * (1 - weight) + this.#at(Math.min(this.#lastRank, low + 1)) * weight;
  }

  get #lastRank(): number {
    return this.#ranked.size + this.#missing - 1;
  }

  #at(rank: number): number {
    return rank < this.#missing ? Number.NaN : this.#ranked.at(rank - this.#missing);
  }
}
