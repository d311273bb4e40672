/** Pairs of metadata while a push is read: the indexes of name and value among its symbols, in a column that grows. */
import { growArray } from "../../lib/bytes/copy.ts";

const NONE = new Uint32Array(0);
const PAIRS_FIRST = 8;

export class PairList {
  #numbers: Uint32Array;
  /** Pairs so far. Whoever lowers it forgets the last ones. */
  count = 0;

  constructor(room = 0) {
    this.#numbers = room === 0 ? NONE : new Uint32Array(2 * room);
  }

  add(name: number, value: number): void {
    const at = 2 * this.count++;
    if (at === this.#numbers.length)
      this.#numbers = growArray(this.#numbers, Math.max(2 * PAIRS_FIRST, 2 * at));
    this.#numbers[at] = name;
    this.#numbers[at + 1] = value;
  }

  /** Those from the pair `first` on, as a view. */
  from(first: number): Uint32Array {
    return this.#numbers.subarray(2 * first, 2 * this.count);
  }
}
