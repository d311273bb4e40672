/**
 * The interface for the per-series state of a range aggregation, and the serialized form of that
 * state. Samples are collected by pane, a time bucket defined in panes.ts.
 */

import { growArray } from "../../../../lib/bytes/copy.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import type { Points } from "../vector/series.ts";
import type { Origin } from "./fold.ts";
import type { Panes } from "./panes.ts";

export interface Accumulator {
  /** Adds a sample to a pane. Samples usually, but not always, arrive in time order. */
  add(pane: number, value: number, origin: Origin): void;
  /**
   * Computes the value of each step whose window has samples, and appends it to `points` in step
   * order. Slow implementations return a promise and yield to the event loop.
   */
  windows(panes: Panes, points: Points, pacer: Pacer): undefined | Promise<void>;
  /** Serializes the state. */
  write(out: StateWriter): void;
  /** Merges the serialized state of another accumulator for the same series. */
  join(states: States, range: StateRange): void;
}

/** Charges bytes to the memory budget. Throws if the budget is exceeded. */
export type ReserveMemory = (bytes: number) => void;

/** Grows an array to at least `size` elements and charges the added bytes. */
export function growWithinBudget<A extends Float64Array | Int32Array>(
  array: A,
  size: number,
  reserve: ReserveMemory,
): A {
  const length = Math.max(size, 2 * array.length);
  reserve((length - array.length) * array.BYTES_PER_ELEMENT);
  return growArray(array, length);
}

/**
 * The serialized states of many series, concatenated into two arrays. Each kind of accumulator
 * defines its own layout of `numbers`.
 */
export interface States {
  readonly panes: Int32Array;
  readonly numbers: Float64Array;
}

/** One series' range within the state columns. */
export interface StateRange {
  paneFrom: number;
  paneEnd: number;
  numberFrom: number;
  numberEnd: number;
}

/** Builds `States` in growable arrays. */
export class StateWriter {
  #panes = new Int32Array(256);
  #numbers = new Float64Array(256);
  paneCount = 0;
  numberCount = 0;

  /** Appends the first `paneCount` panes and `numberCount` numbers. */
  add(panes: Int32Array, paneCount: number, numbers: Float64Array, numberCount: number): void {
    const paneAt = this.paneCount;
    const numberAt = this.numberCount;
    this.#reserve(paneCount, numberCount);
    // Most series are short, so loops are faster than subarray views.
    for (let index = 0; index < paneCount; index++) this.#panes[paneAt + index] = panes[index]!;
    for (let index = 0; index < numberCount; index++) {
      this.#numbers[numberAt + index] = numbers[index]!;
    }
  }

  /** Adds one number. */
  number(value: number): void {
    const at = this.numberCount;
    this.#reserve(0, 1);
    this.#numbers[at] = value;
  }

  take(): States {
    return {
      panes: this.#panes.slice(0, this.paneCount),
      numbers: this.#numbers.slice(0, this.numberCount),
    };
  }

  #reserve(paneCount: number, numberCount: number): void {
    this.paneCount += paneCount;
    this.numberCount += numberCount;
    if (this.paneCount > this.#panes.length) {
      this.#panes = growArray(this.#panes, Math.max(this.paneCount, 2 * this.#panes.length));
    }
    if (this.numberCount > this.#numbers.length) {
      this.#numbers = growArray(
        this.#numbers,
        Math.max(this.numberCount, 2 * this.#numbers.length),
      );
    }
  }
}
