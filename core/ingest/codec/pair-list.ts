/** A growable column of metadata pairs, each stored as the symbol indexes of its name and value. */
import { growArray } from "../../lib/bytes/copy.ts";

const NONE = new Uint32Array(0);
const PAIRS_FIRST = 8;

export class PairList {
  #numbers: Uint32Array;
  /** The number of pairs. Lowering it truncates the list. */
  count = 0;

  constructor(capacity = 0) {
    this.#numbers = capacity === 0 ? NONE : new Uint32Array(2 * capacity);
  }

  add(name: number, value: number): void {
    const at = 2 * this.count++;
    if (at === this.#numbers.length)
      this.#numbers = growArray(this.#numbers, Math.max(2 * PAIRS_FIRST, 2 * at));
    this.#numbers[at] = name;
    this.#numbers[at + 1] = value;
  }

  /** Returns a view of the pairs from `first` on. */
  from(first: number): Uint32Array {
    return this.#numbers.subarray(2 * first, 2 * this.count);
  }
}
