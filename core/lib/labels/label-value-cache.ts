/**
 * Caches, for each numbered stream, a number for its value of one label. A sum by pod then adds
 * into an array, where comparing a hundred thousand strings would dominate the query. It is filled
 * on demand.
 */

import type { Labels } from "../../model/labels.ts";
import { growArray } from "../bytes/copy.ts";

const GROWTH = 1.5;

export class LabelValueCache {
  readonly #name: string;
  /**
   * By stream number: the index in `sets` plus two; 0 if not computed, and 1 if the label is
   * absent.
   */
  #byStream = new Uint32Array(0);
  readonly #numbers = new Map<string, number>();
  readonly #sets: Labels[] = [];

  constructor(name: string) {
    this.#name = name;
  }

  /** Each value as a label set of its own, by its number. */
  get sets(): readonly Labels[] {
    return this.#sets;
  }

  /** Ensures capacity for stream numbers below `count`. */
  prepare(count: number): void {
    if (count <= this.#byStream.length) return;
    this.#byStream = growArray(this.#byStream, Math.ceil(GROWTH * count));
  }

  /** Returns the number of the stream's value, or -1 if it has none. */
  get(stream: number, labels: Labels): number {
    let number = this.#byStream[stream]!;
    if (number === 0) this.#byStream[stream] = number = this.find(labels) + 2;
    return number - 2;
  }

  /** Like `get`, for a stream without a number. */
  find(labels: Labels): number {
    const label = labels.find(([name]) => name === this.#name);
    if (label === undefined) return -1;
    let number = this.#numbers.get(label[1]);
    if (number === undefined) {
      this.#numbers.set(label[1], (number = this.#sets.push([label]) - 1));
    }
    return number;
  }
}
