/**
 * The per-series accumulator for range aggregations with fixed-size state, such as sums (see
 * fold.ts). It keeps one state for each pane (time bucket) that has samples, and finally combines
 * the panes in the window of each query step.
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
import { MAX_STATE_SIZE } from "./fold.ts";
import type { Panes } from "./panes.ts";

/** Scratch buffers. All instances can share them, because windows are evaluated synchronously. */
let suffixBuffer = new Float64Array(0);
const newerState = new Float64Array(MAX_STATE_SIZE);
const windowState = new Float64Array(MAX_STATE_SIZE);

export class FoldAccumulator implements Accumulator {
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
    reserve(this.#panes.byteLength + this.#states.byteLength);
  }

  add(pane: number, value: number, origin: Origin): void {
    if (this.#lastIndex < this.#count && this.#panes[this.#lastIndex] === pane) {
      this.#fold.add(this.#states, this.#lastIndex * this.#fold.stateSize, value, origin);
      return;
    }
    const position = this.#findPane(pane);
    this.#lastIndex = position;
    const offset = position * this.#fold.stateSize;
    if (position < this.#count && this.#panes[position] === pane) {
      this.#fold.add(this.#states, offset, value, origin);
    } else {
      this.#insert(position, pane);
      this.#fold.start(this.#states, offset, value, origin);
    }
  }

  evaluateWindows(panes: Panes, points: Points): undefined {
    if (panes.areDisjoint) this.#evaluateDisjoint(panes, points);
    else this.#evaluateSliding(panes, points);
  }

  /** Evaluates windows that consist of one pane each. */
  #evaluateDisjoint(panes: Panes, points: Points): void {
    const { stateSize } = this.#fold;
    const paneNumbers = this.#panes;
    const states = this.#states;
    const count = this.#count;
    for (let index = 0; index < count; index++) {
      const pane = paneNumbers[index]!;
      if (panes.isInWindow[pane] !== 1) continue;
      points.add(panes.firstStepByPane[pane]!, this.#fold.result(states, index * stateSize));
    }
  }

  /**
   * Evaluates overlapping windows with the two-stack algorithm, which combines each state about
   * three times regardless of the window's length. The window's states are [front, end), split at
   * `middle`. `suffix[i]` combines the older states [i, middle), and `newerState` combines [middle,
   * end). When `front` passes `middle`, the suffixes are rebuilt and `middle` moves to `end`.
   *
   * For a sum with front = 1, middle = 3 and end = 5:
   *
   *     states    4  [ 1   2 | 5   3 ]
   *     suffix    7    3   2              newerState = 8, so the window's value is 3 + 8
   */
  #evaluateSliding(panes: Panes, points: Points): void {
    const { stateSize } = this.#fold;
    const paneNumbers = this.#panes;
    const states = this.#states;
    const count = this.#count;
    if (suffixBuffer.length < count * stateSize)
      suffixBuffer = new Float64Array(2 * count * stateSize);
    const suffix = suffixBuffer;
    let front = 0;
    let middle = 0;
    let end = 0;
    let step = count === 0 ? panes.stepCount : panes.firstStepByPane[paneNumbers[0]!]!;
    for (; step < panes.stepCount; step++) {
      const firstPane = panes.first[step]!;
      const lastPane = panes.last[step]!;
      for (; end < count && paneNumbers[end]! <= lastPane; end++) {
        if (end === middle) copyState(newerState, 0, states, end * stateSize, stateSize);
        else this.#fold.join(newerState, 0, states, end * stateSize);
      }
      while (front < end && paneNumbers[front]! < firstPane) front++;
      if (front === end) {
        // The window is empty, so skip to the first step that can have a sample.
        if (end === count) break;
        middle = end;
        // Subtract 1 because the loop increments `step`.
        step = Math.max(step, panes.firstStepByPane[paneNumbers[end]!]! - 1);
        continue;
      }
      if (front > middle) {
        this.#rebuildSuffixes(suffix, front, end);
        middle = end;
      }
      if (front < middle) {
        copyState(windowState, 0, suffix, front * stateSize, stateSize);
        if (middle < end) this.#fold.join(windowState, 0, newerState, 0);
      } else {
        copyState(windowState, 0, newerState, 0, stateSize);
      }
      points.add(step, this.#fold.result(windowState, 0));
    }
  }

  write(out: StateWriter): void {
    out.append(this.#panes, this.#count, this.#states, this.#count * this.#fold.stateSize);
  }

  mergeState({ panes, numbers }: States, { paneFrom, paneEnd, numberFrom }: StateRange): void {
    const { stateSize, join, merge = join } = this.#fold;
    for (let index = paneFrom; index < paneEnd; index++) {
      const sourceOffset = numberFrom + (index - paneFrom) * stateSize;
      const pane = panes[index]!;
      const position = this.#findPane(pane);
      this.#lastIndex = position;
      if (position < this.#count && this.#panes[position] === pane) {
        merge(this.#states, position * stateSize, numbers, sourceOffset);
      } else {
        this.#insert(position, pane);
        copyState(this.#states, position * stateSize, numbers, sourceOffset, stateSize);
      }
    }
  }

  /** Returns the index of the pane, or its insertion point. */
  #findPane(pane: number): number {
    const paneNumbers = this.#panes;
    const count = this.#count;
    if (count === 0 || paneNumbers[count - 1]! < pane) return count;
    // The guess is right if every pane between the last sample's and this one has samples.
    const guess = this.#lastIndex + pane - paneNumbers[this.#lastIndex]!;
    if (guess >= 0 && guess < count && paneNumbers[guess] === pane) return guess;
    return lowerBound(paneNumbers, pane, 0, count);
  }

  #insert(position: number, pane: number): void {
    const { stateSize } = this.#fold;
    const count = ++this.#count;
    if (count > this.#panes.length) {
      this.#panes = growWithinBudget(this.#panes, count, this.#reserve);
      this.#states = growWithinBudget(this.#states, count * stateSize, this.#reserve);
    }
    if (position < count - 1) {
      this.#panes.copyWithin(position + 1, position, count - 1);
      this.#states.copyWithin(
        (position + 1) * stateSize,
        position * stateSize,
        (count - 1) * stateSize,
      );
    }
    this.#panes[position] = pane;
  }

  /**
   * Sets each `suffix[i]` to the combination of the states from `i` up to, but excluding, `end`.
   */
  #rebuildSuffixes(suffix: Float64Array, front: number, end: number): void {
    const { stateSize } = this.#fold;
    for (let index = end - 1; index >= front; index--) {
      copyState(suffix, index * stateSize, this.#states, index * stateSize, stateSize);
      if (index + 1 < end)
        this.#fold.join(suffix, index * stateSize, suffix, (index + 1) * stateSize);
    }
  }
}

function copyState(
  target: Float64Array,
  position: number,
  source: Float64Array,
  sourcePosition: number,
  stateSize: number,
): void {
  for (let index = 0; index < stateSize; index++)
    target[position + index] = source[sourcePosition + index]!;
}
