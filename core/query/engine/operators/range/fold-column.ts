/**
 * The accumulator for aggregations with fixed-size state, such as sums (see fold.ts). It keeps one
 * state for each pane (time bucket) that has samples.
 *
 * Windows are computed with the two-stack sliding window algorithm, which combines each state about
 * three times regardless of the window's length:
 *
 *     panes     [ 3  4  5 | 7  8 ]
 *     front ------^       |           suffix[4] = combined states of 4 and 5
 *                 middle--^           back = combined states of 7 and 8
 */

import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import type { Points } from "../vector/series.ts";
import type { StateRange, States } from "./accumulator.ts";
import {
  type Accumulator,
  growWithinBudget,
  type ReserveMemory,
  type StateWriter,
} from "./accumulator.ts";
import type { Fold, Origin } from "./fold.ts";
import { STATE_SIZE_MAX } from "./fold.ts";
import type { Panes } from "./panes.ts";

/** Scratch buffers. All instances can share them, because `windows` is synchronous. */
let scratch = new Float64Array(0);
const back = new Float64Array(STATE_SIZE_MAX);
const windowState = new Float64Array(STATE_SIZE_MAX);

export class FoldColumn implements Accumulator {
  readonly #fold: Fold;
  readonly #reserve: ReserveMemory;
  /** Ascending numbers of the panes that have samples, and their states. */
  #panes = new Int32Array(2);
  #states: Float64Array;
  #count = 0;
  /** The index of the last sample's pane, which the next sample usually shares. */
  #lastIndex = 0;

  constructor(fold: Fold, reserve: ReserveMemory) {
    this.#fold = fold;
    this.#reserve = reserve;
    this.#states = new Float64Array(2 * fold.stateSize);
    reserve(8 + 16 * fold.stateSize);
  }

  add(pane: number, value: number, origin: Origin): void {
    if (this.#lastIndex < this.#count && this.#panes[this.#lastIndex] === pane) {
      this.#fold.add(this.#states, this.#lastIndex * this.#fold.stateSize, value, origin);
      return;
    }
    const at = this.#findPane(pane);
    this.#lastIndex = at;
    const offset = at * this.#fold.stateSize;
    if (at < this.#count && this.#panes[at] === pane) {
      this.#fold.add(this.#states, offset, value, origin);
    } else {
      this.#insert(at, pane);
      this.#fold.start(this.#states, offset, value, origin);
    }
  }

  windows(panes: Panes, points: Points): undefined {
    const { stateSize } = this.#fold;
    const paneNumbers = this.#panes;
    const states = this.#states;
    const count = this.#count;
    if (scratch.length < count * stateSize) scratch = new Float64Array(2 * count * stateSize);
    const suffix = scratch;
    let front = 0;
    let middle = 0;
    let end = 0;
    let step = count === 0 ? panes.stepCount : panes.stepOf[paneNumbers[0]!]!;
    for (; step < panes.stepCount; step++) {
      for (const last = panes.last[step]!; end < count && paneNumbers[end]! <= last; end++) {
        if (end === middle) copy(back, 0, states, end * stateSize, stateSize);
        else this.#fold.join(back, 0, states, end * stateSize);
      }
      for (const first = panes.first[step]!; front < end && paneNumbers[front]! < first; ) front++;
      if (front === end) {
        if (end === count) break;
        middle = end;
        step = Math.max(step, panes.stepOf[paneNumbers[end]!]! - 1);
        continue;
      }
      if (front > middle) {
        this.#joinSuffixes(suffix, front, end);
        middle = end;
      }
      if (front < middle) {
        copy(windowState, 0, suffix, front * stateSize, stateSize);
        if (middle < end) this.#fold.join(windowState, 0, back, 0);
      } else {
        copy(windowState, 0, back, 0, stateSize);
      }
      points.add(step, this.#fold.result(windowState, 0));
    }
  }

  write(out: StateWriter): void {
    out.add(this.#panes, this.#count, this.#states, this.#count * this.#fold.stateSize);
  }

  join({ panes, numbers }: States, { paneFrom, paneEnd, numberFrom }: StateRange): void {
    const { stateSize, join, merge = join } = this.#fold;
    for (let index = paneFrom, from = numberFrom; index < paneEnd; index++, from += stateSize) {
      const pane = panes[index]!;
      const at = this.#findPane(pane);
      this.#lastIndex = at;
      if (at < this.#count && this.#panes[at] === pane) {
        merge(this.#states, at * stateSize, numbers, from);
      } else {
        this.#insert(at, pane);
        copy(this.#states, at * stateSize, numbers, from, stateSize);
      }
    }
  }

  /** Returns the index of the pane, or its insertion point. */
  #findPane(pane: number): number {
    const paneNumbers = this.#panes;
    const count = this.#count;
    if (count === 0 || paneNumbers[count - 1]! < pane) return count;
    const next = this.#lastIndex + 1;
    if (next < count && paneNumbers[next] === pane) return next;
    return lowerBound(paneNumbers, pane, 0, count);
  }

  #insert(at: number, pane: number): void {
    const { stateSize } = this.#fold;
    const count = ++this.#count;
    if (count > this.#panes.length) {
      this.#panes = growWithinBudget(this.#panes, count, this.#reserve);
      this.#states = growWithinBudget(this.#states, count * stateSize, this.#reserve);
    }
    if (at < count - 1) {
      this.#panes.copyWithin(at + 1, at, count - 1);
      this.#states.copyWithin((at + 1) * stateSize, at * stateSize, (count - 1) * stateSize);
    }
    this.#panes[at] = pane;
  }

  /**
   * Sets each `suffix[i]` to the combination of the states from `i` up to, but excluding, `end`.
   */
  #joinSuffixes(suffix: Float64Array, front: number, end: number): void {
    const { stateSize } = this.#fold;
    for (let index = end - 1; index >= front; index--) {
      copy(suffix, index * stateSize, this.#states, index * stateSize, stateSize);
      if (index + 1 < end)
        this.#fold.join(suffix, index * stateSize, suffix, (index + 1) * stateSize);
    }
  }
}

function copy(
  target: Float64Array,
  at: number,
  source: Float64Array,
  sourceAt: number,
  stateSize: number,
): void {
  for (let index = 0; index < stateSize; index++) target[at + index] = source[sourceAt + index]!;
}
