/**
 * `rate_counter`: the growth of a counter that may start anew, by the second, as Prometheus's `rate` gives
 * it. Samples seldom lie at the bounds of the window, so their growth is extended to them:
 *
 *     (    .    .    .  ]     as far as a bound, when it is hardly further than the next sample would be;
 *     (         .    .  ]     else half a gap, for the series seems to begin or end within the window;
 *     (  0 .    .    .  ]     and not further back than where the counter would have been 0.
 *
 * Loki up to 3.7.6 mixes milliseconds and microseconds in it and gives a fraction of that.
 */

import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { sortInTurns } from "../sort-in-turns.ts";
import type { Points } from "../vector/series.ts";
import type { States, Stretch } from "./accumulator.ts";
import { type Accumulator, grownHeld, type Hold, type StateWriter } from "./accumulator.ts";
import type { Origin } from "./fold.ts";
import type { Panes } from "./panes.ts";

interface Samples {
  readonly times: Float64Array;
  readonly values: Float64Array;
}

export class CounterColumn implements Accumulator {
  readonly #rangeSeconds: number;
  readonly #hold: Hold;
  #times = new Float64Array(8);
  #values = new Float64Array(8);
  /** Whose they are. */
  #hashes = new Float64Array(8);
  #count = 0;

  constructor(rangeSeconds: number, hold: Hold) {
    this.#rangeSeconds = rangeSeconds;
    this.#hold = hold;
    hold(160);
  }

  add(_pane: number, value: number, { time, hash }: Origin): void {
    if (this.#count === this.#times.length) {
      this.#times = grownHeld(this.#times, this.#count + 1, this.#hold);
      this.#values = grownHeld(this.#values, this.#count + 1, this.#hold);
      this.#hashes = grownHeld(this.#hashes, this.#count + 1, this.#hold);
    }
    this.#times[this.#count] = time;
    this.#values[this.#count] = value;
    this.#hashes[this.#count++] = hash;
  }

  /** Three numbers a sample; its time says all that a pane would. */
  write(out: StateWriter): void {
    for (let row = 0; row < this.#count; row++) {
      out.number(this.#times[row]!);
      out.number(this.#values[row]!);
      out.number(this.#hashes[row]!);
    }
  }

  join({ numbers }: States, { numberFrom, numberEnd }: Stretch): void {
    for (let at = numberFrom; at < numberEnd; at += 3) {
      this.add(0, numbers[at + 1]!, { time: numbers[at]!, hash: numbers[at + 2]! });
    }
  }

  async windows(panes: Panes, points: Points, pacer: Pacer): Promise<void> {
    const { times, values } = await this.#inOrder(pacer);
    const losses = new Losses(values);
    let first = 0;
    let end = 0;
    for (let step = 0; step < panes.stepCount; step++) {
      const after = panes.edges[panes.first[step]! - 1]!;
      const through = panes.edges[panes.last[step]!]!;
      while (end < times.length && times[end]! <= through) end++;
      while (first < end && times[first]! <= after) first++;
      if (first === end) {
        if (end === times.length) break;
        step = Math.max(step, panes.stepOf[panes.at(times[end]!)]! - 1);
        continue;
      }
      const increase = values[end - 1]! - values[first]! + losses.within(first, end);
      const start = times[first]!;
      const last = times[end - 1]!;
      const count = end - first;
      const window = { after, through, start, last, count, value: values[first]!, increase };
      points.add(step, extended(window) / this.#rangeSeconds);
    }
  }

  /** By time; of equal times by the hash of the stream; within a stream as they came. */
  async #inOrder(pacer: Pacer): Promise<Samples> {
    const times = this.#times.subarray(0, this.#count);
    const values = this.#values.subarray(0, this.#count);
    // Fast path: one stream, whose blocks come one after the other.
    if (times.every((time, row) => row === 0 || times[row - 1]! < time)) return { times, values };
    const hashes = this.#hashes;
    const rows = await sortInTurns(
      Array.from(times.keys()),
      (a, b) => times[a]! - times[b]! || hashes[a]! - hashes[b]!,
      pacer,
    );
    return {
      times: times.map((_, at) => times[rows[at]!]!),
      values: values.map((_, at) => values[rows[at]!]!),
    };
  }
}

interface Window {
  /** Its bounds. */
  readonly after: number;
  readonly through: number;
  /** The times of its first and its last sample. */
  readonly start: number;
  readonly last: number;
  readonly count: number;
  /** Of the first sample. */
  readonly value: number;
  /** Last minus first, and what was lost each time that the counter fell. */
  readonly increase: number;
}

function extended({ after, through, start, last, count, value, increase }: Window): number {
  const sampled = last - start;
  // One moment has no rate.
  if (sampled === 0) return 0;
  const gap = sampled / (count - 1);
  const reach = (distance: number) => (distance < 1.1 * gap ? distance : gap / 2);
  let toStart = reach(start - after);
  if (increase > 0 && value >= 0) toStart = Math.min(toStart, sampled * (value / increase));
  return increase * ((toStart + sampled + reach(through - last)) / sampled);
}

/**
 * What a counter lost by falling, in windows that move on. The sum is in two parts, as in fold-column.ts: taking away what has left a
 * window would leave its rounding, or its infinity, in all later ones.
 */
class Losses {
  readonly #values: Float64Array;
  /** By sample before `#middle`, what was lost from it up to that one. */
  readonly #ahead: Float64Array;
  #middle = 0;
  /** What was lost from `#middle` up to `#last`. */
  #behind = 0;
  #last = 0;

  constructor(values: Float64Array) {
    this.#values = values;
    this.#ahead = new Float64Array(values.length);
  }

  /** Among the samples from `first` to before `end`. Neither is less than in the call before. */
  within(first: number, end: number): number {
    if (first > this.#middle) {
      this.#middle = end - 1;
      this.#last = end - 1;
      this.#behind = 0;
      for (let at = end - 2; at >= first; at--)
        this.#ahead[at] = this.#lostAfter(at) + this.#ahead[at + 1]!;
    }
    while (this.#last < end - 1) this.#behind += this.#lostAfter(this.#last++);
    return this.#ahead[first]! + this.#behind;
  }

  #lostAfter(at: number): number {
    const value = this.#values[at]!;
    return this.#values[at + 1]! < value ? value : 0;
  }
}
