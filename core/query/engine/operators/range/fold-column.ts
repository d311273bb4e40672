/**
 * An accumulator over a fold: one state for each pane that has samples. Windows slide over the panes
 * as a queue of two stacks, which joins each state about three times however wide windows are:
 *
 *     panes     [ 3  4  5 | 7  8 ]
 *     front ----^         |           suffix[4] = states of 4 and 5 joined
 *                 middle--^           back = states of 7 and 8 joined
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
import { WIDTH_MAX } from "./fold.ts";
import type { Panes } from "./panes.ts";

/** Shared by all columns: `windows` never yields. */
let scratch = new Float64Array(0);
const back = new Float64Array(WIDTH_MAX);
const whole = new Float64Array(WIDTH_MAX);

export class FoldColumn implements Accumulator {
  readonly #fold: Fold;
  readonly #reserve: ReserveMemory;
  /** Ascending numbers of the panes that have samples, and their states. */
  #panes = new Int32Array(2);
  #states: Float64Array;
  #count = 0;
  /** The index of the last sample's pane, which the next sample usually shares. */
  #at = 0;

  constructor(fold: Fold, reserve: ReserveMemory) {
    this.#fold = fold;
    this.#reserve = reserve;
    this.#states = new Float64Array(2 * fold.width);
    reserve(8 + 16 * fold.width);
  }

  add(pane: number, value: number, origin: Origin): void {
    if (this.#at < this.#count && this.#panes[this.#at] === pane) {
      this.#fold.add(this.#states, this.#at * this.#fold.width, value, origin);
      return;
    }
    const at = this.#findPane(pane);
    this.#at = at;
    const offset = at * this.#fold.width;
    if (at < this.#count && this.#panes[at] === pane) {
      this.#fold.add(this.#states, offset, value, origin);
    } else {
      this.#insert(at, pane);
      this.#fold.start(this.#states, offset, value, origin);
    }
  }

  windows(panes: Panes, points: Points): undefined {
    const { width } = this.#fold;
    const numbers = this.#panes;
    const states = this.#states;
    const count = this.#count;
    if (scratch.length < count * width) scratch = new Float64Array(2 * count * width);
    const suffix = scratch;
    let front = 0;
    let middle = 0;
    let end = 0;
    let step = count === 0 ? panes.stepCount : panes.stepOf[numbers[0]!]!;
    for (; step < panes.stepCount; step++) {
      for (const last = panes.last[step]!; end < count && numbers[end]! <= last; end++) {
        if (end === middle) copy(back, 0, states, end * width, width);
        else this.#fold.join(back, 0, states, end * width);
      }
      for (const first = panes.first[step]!; front < end && numbers[front]! < first; ) front++;
      if (front === end) {
        if (end === count) break;
        middle = end;
        step = Math.max(step, panes.stepOf[numbers[end]!]! - 1);
        continue;
      }
      if (front > middle) {
        this.#joinSuffixes(suffix, front, end);
        middle = end;
      }
      if (front < middle) {
        copy(whole, 0, suffix, front * width, width);
        if (middle < end) this.#fold.join(whole, 0, back, 0);
      } else {
        copy(whole, 0, back, 0, width);
      }
      points.add(step, this.#fold.result(whole, 0));
    }
  }

  write(out: StateWriter): void {
    out.add(this.#panes, this.#count, this.#states, this.#count * this.#fold.width);
  }

  join({ panes, numbers }: States, { paneFrom, paneEnd, numberFrom }: StateRange): void {
    const { width, join, merge = join } = this.#fold;
    for (let index = paneFrom, from = numberFrom; index < paneEnd; index++, from += width) {
      const pane = panes[index]!;
      const at = this.#findPane(pane);
      this.#at = at;
      if (at < this.#count && this.#panes[at] === pane) {
        merge(this.#states, at * width, numbers, from);
      } else {
        this.#insert(at, pane);
        copy(this.#states, at * width, numbers, from, width);
      }
    }
  }

  /** Returns the index of the pane, or its insertion point. */
  #findPane(pane: number): number {
    const numbers = this.#panes;
    const count = this.#count;
    if (count === 0 || numbers[count - 1]! < pane) return count;
    const next = this.#at + 1;
    if (next < count && numbers[next] === pane) return next;
    return lowerBound(numbers, pane, 0, count);
  }

  #insert(at: number, pane: number): void {
    const { width } = this.#fold;
    const count = ++this.#count;
    if (count > this.#panes.length) {
      this.#panes = growWithinBudget(this.#panes, count, this.#reserve);
      this.#states = growWithinBudget(this.#states, count * width, this.#reserve);
    }
    if (at < count - 1) {
      this.#panes.copyWithin(at + 1, at, count - 1);
      this.#states.copyWithin((at + 1) * width, at * width, (count - 1) * width);
    }
    this.#panes[at] = pane;
  }

  /** suffix[i] becomes the states i up to, not including, `end` joined. */
  #joinSuffixes(suffix: Float64Array, front: number, end: number): void {
    const { width } = this.#fold;
    for (let index = end - 1; index >= front; index--) {
      copy(suffix, index * width, this.#states, index * width, width);
      if (index + 1 < end) this.#fold.join(suffix, index * width, suffix, (index + 1) * width);
    }
  }
}

function copy(
  target: Float64Array,
  at: number,
  source: Float64Array,
  sourceAt: number,
  width: number,
): void {
  for (let index = 0; index < width; index++) target[at + index] = source[sourceAt + index]!;
}
