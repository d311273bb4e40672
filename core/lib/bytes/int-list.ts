/** A typed-array list, in which builders collect row numbers and IDs. */

import { growArray, truncateArray } from "./copy.ts";
import { release } from "./release.ts";

/** Shorter lists grow faster, because allocating costs more than the bytes that they may waste. */
const LONG_LIST = 1 << 14;

/** A growable list of 32-bit integers. Growing invalidates `values` and earlier views. */
export class IntList {
  values = new Int32Array(16);
  length = 0;

  push(value: number): void {
    if (this.length === this.values.length) this.#grow();
    this.values[this.length++] = value;
  }

  /** Returns the integers. The result may share memory with the list. */
  view(): Int32Array {
    return truncateArray(this.values, this.length);
  }

  /** Frees the memory without waiting for the garbage collector. The list must not be used again. */
  release(): void {
    if (this.values.length >= LONG_LIST) release(new Uint8Array(this.values.buffer));
  }

  #grow(): void {
    const larger = growArray(this.values, (this.length < LONG_LIST ? 4 : 2) * this.length);
    this.release();
    this.values = larger;
  }
}
