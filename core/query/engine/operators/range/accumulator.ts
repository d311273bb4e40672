/**
 * Defines the accumulator, which computes a range aggregation such as `rate` for one series. Worker
 * threads and ingesters serialize their accumulators, and the querier merges them.
 */

import { growArray } from "../../../../lib/bytes/copy.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import type { Digest } from "../../../../logql/stages/series-digest.ts";
import type { Points } from "../vector/series.ts";
import type { Origin } from "./fold.ts";
import type { Panes } from "./panes.ts";

/**
 * A query is evaluated at regular timestamps (steps), each over a window of time. The window
 * boundaries cut time into numbered, non-overlapping buckets called panes. An accumulator collects
 * samples by pane, and later combines the panes of each window.
 */
export interface Accumulator {
  /** Adds a sample to a pane. Samples usually, but not always, arrive in time order. */
  add(pane: number, value: number, origin: Origin, digest?: Digest): void;
  /**
   * Computes the value of each step whose window has samples, and appends it to `points` in step
   * order. Slow implementations return a promise and yield to the event loop.
   */
  evaluateWindows(panes: Panes, points: Points, pacer: Pacer): undefined | Promise<void>;
  /** Serializes the state. */
  write(out: StateWriter): void;
  /** Merges the serialized state of another accumulator for the same series. */
  mergeState(states: States, range: StateRange): void;
}

export type SampleSink = Omit<Accumulator, "evaluateWindows">;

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

/** Locates one series in `States.panes` and `States.numbers`. The ends are exclusive. */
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
  append(panes: Int32Array, paneCount: number, numbers: Float64Array, numberCount: number): void {
    const paneOffset = this.paneCount;
    const numberOffset = this.numberCount;
    this.#reserve(paneCount, numberCount);
    // Most series are short, so loops are faster than subarray views.
    for (let index = 0; index < paneCount; index++) this.#panes[paneOffset + index] = panes[index]!;
    for (let index = 0; index < numberCount; index++) {
      this.#numbers[numberOffset + index] = numbers[index]!;
    }
  }

  appendNumber(value: number): void {
    const index = this.numberCount;
    this.#reserve(0, 1);
    this.#numbers[index] = value;
  }

  take(): States {
    return {
      panes: this.#panes.slice(0, this.paneCount),
      numbers: this.#numbers.slice(0, this.numberCount),
    };
  }

  /** Advances both counts, and grows the arrays to fit them. */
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
