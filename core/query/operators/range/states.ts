/** States of many series, one after the other in two columns: plain data, of which each series has a stretch. */
import { grown } from "../../../bytes/copy.ts";

/** What was collected, and the pane of each item; how many numbers an item has is the accumulator's own. */
export interface States {
  readonly panes: Int32Array;
  readonly numbers: Float64Array;
}

/** What one series has of the columns. */
export interface Stretch {
  paneFrom: number;
  paneEnd: number;
  numberFrom: number;
  numberEnd: number;
}

export class StateWriter {
  #panes = new Int32Array(256);
  #numbers = new Float64Array(256);
  paneCount = 0;
  numberCount = 0;

  /** Adds the first so many panes and numbers of two columns. */
  add(panes: Int32Array, paneCount: number, numbers: Float64Array, numberCount: number): void {
    const [paneAt, numberAt] = [this.paneCount, this.numberCount];
    this.#reserve(paneCount, numberCount);
    // Most series have a few: loops are quicker than views.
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
      this.#panes = grown(this.#panes, Math.max(this.paneCount, 2 * this.#panes.length));
    }
    if (this.numberCount > this.#numbers.length) {
      this.#numbers = grown(this.#numbers, Math.max(this.numberCount, 2 * this.#numbers.length));
    }
  }
}
