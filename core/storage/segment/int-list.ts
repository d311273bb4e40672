/** The typed-array list in which the index segment builders collect row numbers and IDs. */
import { growArray } from "../../lib/bytes/copy.ts";

/** A growable list of 32-bit integers. */
export class IntList {
  values = new Int32Array(16);
  length = 0;

  push(value: number): void {
    if (this.length === this.values.length)
      this.values = growArray(this.values, (this.length < 1 << 20 ? 4 : 2) * this.length);
    this.values[this.length++] = value;
  }

  view(): Int32Array {
    return this.values.subarray(0, this.length);
  }
}
