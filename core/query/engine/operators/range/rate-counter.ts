/**
 * Implements `rate_counter`: the per-second increase of a counter with resets, like Prometheus's
 * `rate`.
 *
 * The increase is extrapolated to a window bound if that is within 1.1 average sample gaps, and
 * otherwise by half a gap, since the series probably starts or ends inside the window. It is never
 * extrapolated back past the point where the counter would be 0.
 *
 * Loki up to 3.7.6 mixes milliseconds and microseconds here, and returns a fraction of the correct
 * value.
 */

import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { sortCooperatively } from "../cooperative-sort.ts";
import type { Points } from "../vector/series.ts";
import type { StateRange, States } from "./accumulator.ts";
import {
  type Accumulator,
  growWithinBudget,
  type ReserveMemory,
  type StateWriter,
} from "./accumulator.ts";
import type { Origin } from "./fold.ts";
import type { Panes } from "./panes.ts";

/** The estimated heap size of an empty accumulator. */
const INITIAL_BYTES = 160;
const MAX_EXTRAPOLATED_GAPS = 1.1;

interface Samples {
  readonly times: Float64Array;
  readonly values: Float64Array;
}

/**
 * Keeps every sample of one series. Panes (the time buckets between window boundaries) are used
 * only to look up each window's start and end.
 */
export class CounterAccumulator implements Accumulator {
  readonly #rangeSeconds: number;
  readonly #reserve: ReserveMemory;
  #times = new Float64Array(8);
  #values = new Float64Array(8);
  /** The stream hash of each sample. */
  #hashes = new Float64Array(8);
  #count = 0;

  constructor(rangeSeconds: number, reserve: ReserveMemory) {
    this.#rangeSeconds = rangeSeconds;
    this.#reserve = reserve;
    reserve(INITIAL_BYTES);
  }

  add(_pane: number, value: number, { time, hash }: Origin): void {
    if (this.#count === this.#times.length) {
      this.#times = growWithinBudget(this.#times, this.#count + 1, this.#reserve);
      this.#values = growWithinBudget(this.#values, this.#count + 1, this.#reserve);
      this.#hashes = growWithinBudget(this.#hashes, this.#count + 1, this.#reserve);
    }
    this.#times[this.#count] = time;
    this.#values[this.#count] = value;
    this.#hashes[this.#count++] = hash;
  }

  /** Writes three numbers per sample. The time implies the pane. */
  write(out: StateWriter): void {
    for (let row = 0; row < this.#count; row++) {
      out.appendNumber(this.#times[row]!);
      out.appendNumber(this.#values[row]!);
      out.appendNumber(this.#hashes[row]!);
    }
  }

  mergeState({ numbers }: States, { numberFrom, numberEnd }: StateRange): void {
    for (let index = numberFrom; index < numberEnd; index += 3) {
      // Each sample is stored as time, value and hash. `add` ignores the pane, so 0 is a
      // placeholder.
      this.add(0, numbers[index + 1]!, { time: numbers[index]!, hash: numbers[index + 2]! });
    }
  }

  async evaluateWindows(panes: Panes, points: Points, pacer: Pacer): Promise<void> {
    const { times, values } = await this.#sortSamples(pacer);
    const corrections = new ResetCorrections(values);
    let first = 0;
    let end = 0;
    for (let step = 0; step < panes.stepCount; step++) {
      const startTime = panes.edges[panes.first[step]! - 1]!;
      const endTime = panes.edges[panes.last[step]!]!;
      while (end < times.length && times[end]! <= endTime) end++;
      while (first < end && times[first]! <= startTime) first++;
      if (first === end) {
        if (end === times.length) break;
        // Skip to the first step that can contain the next sample. Subtract 1 because the loop
        // increments `step`.
        step = Math.max(step, panes.firstStepByPane[panes.findPane(times[end]!)]! - 1);
        continue;
      }
      const increase = values[end - 1]! - values[first]! + corrections.sumRange(first, end);
      const window = {
        startTime,
        endTime,
        firstSampleTime: times[first]!,
        lastSampleTime: times[end - 1]!,
        sampleCount: end - first,
        firstValue: values[first]!,
        increase,
      };
      points.add(step, extrapolateIncrease(window) / this.#rangeSeconds);
    }
  }

  /** Sorts by time, then by stream hash, then by arrival. */
  async #sortSamples(pacer: Pacer): Promise<Samples> {
    const times = this.#times.subarray(0, this.#count);
    const values = this.#values.subarray(0, this.#count);
    // Fast path: one stream, whose blocks come one after the other.
    if (times.every((time, row) => row === 0 || times[row - 1]! < time)) return { times, values };
    const hashes = this.#hashes;
    const rows = await sortCooperatively(
      Array.from(times.keys()),
      (a, b) => times[a]! - times[b]! || hashes[a]! - hashes[b]!,
      pacer,
    );
    return {
      times: times.map((_, index) => times[rows[index]!]!),
      values: values.map((_, index) => values[rows[index]!]!),
    };
  }
}

interface Window {
  /** The window covers the times in (startTime, endTime]. */
  readonly startTime: number;
  readonly endTime: number;
  readonly firstSampleTime: number;
  readonly lastSampleTime: number;
  readonly sampleCount: number;
  readonly firstValue: number;
  /** The last value minus the first, corrected for resets. */
  readonly increase: number;
}

function extrapolateIncrease(window: Window): number {
  const { startTime, endTime, firstSampleTime, lastSampleTime, firstValue, increase } = window;
  const sampledDuration = lastSampleTime - firstSampleTime;
  // A single timestamp has no rate.
  if (sampledDuration === 0) return 0;
  const averageGap = sampledDuration / (window.sampleCount - 1);
  const limitExtrapolation = (distance: number) =>
    distance < MAX_EXTRAPOLATED_GAPS * averageGap ? distance : averageGap / 2;
  let toStart = limitExtrapolation(firstSampleTime - startTime);
  if (increase > 0 && firstValue >= 0)
    toStart = Math.min(toStart, sampledDuration * (firstValue / increase));
  const toEnd = limitExtrapolation(endTime - lastSampleTime);
  return increase * ((toStart + sampledDuration + toEnd) / sampledDuration);
}

/**
 * Sums the values lost to counter resets over a sliding window. Subtracting expired values from a
 * running sum would carry rounding errors and infinities into later windows. The window is
 * therefore split at `#middle`, into precomputed suffix sums for the older part and a running sum
 * for the newer part.
 */
class ResetCorrections {
  readonly #values: Float64Array;
  /**
   * For each sample before `#middle`, the sum of the corrections from that sample up to `#middle`.
   */
  readonly #suffixSums: Float64Array;
  #middle = 0;
  /** The sum of the corrections from `#middle` up to `#last`. */
  #backSum = 0;
  #last = 0;

  constructor(values: Float64Array) {
    this.#values = values;
    this.#suffixSums = new Float64Array(values.length);
  }

  /**
   * Returns the correction for the samples [first, end). Neither bound may decrease between calls.
   */
  sumRange(first: number, end: number): number {
    if (first > this.#middle) {
      this.#middle = end - 1;
      this.#last = end - 1;
      this.#backSum = 0;
      for (let index = end - 2; index >= first; index--)
        this.#suffixSums[index] = this.#correctionAfter(index) + this.#suffixSums[index + 1]!;
    }
    while (this.#last < end - 1) this.#backSum += this.#correctionAfter(this.#last++);
    return this.#suffixSums[first]! + this.#backSum;
  }

  /** Returns the sample's value if the counter resets right after it, and otherwise 0. */
  #correctionAfter(index: number): number {
    const value = this.#values[index]!;
    return this.#values[index + 1]! < value ? value : 0;
  }
}
