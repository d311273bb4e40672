/**
 * A selection vector: the ascending indexes of the rows in a block that have passed the filters so
 * far.
 */
import type { Block } from "../../model/block.ts";

let positions = new Uint32Array(0);

/** Returns the numbers from 0 to `count - 1`, as a view of a shared array. */
export function listPositions(count: number): Uint32Array {
  if (positions.length < count) {
    positions = new Uint32Array(count + (count >> 2));
    for (let index = 0; index < positions.length; index++) positions[index] = index;
  }
  return positions.subarray(0, count);
}

/** From this many rows on, copying their numbers is faster than counting. */
const MIN_COPIED_ROWS = 256;

export class Selection {
  #rows: Uint32Array;
  #marks: Uint8Array;
  count = 0;

  constructor() {
    this.#rows = new Uint32Array(0);
    this.#marks = new Uint8Array(0);
  }

  /** Resets the selection to the rows [first, end). */
  fill(first: number, end: number): void {
    this.count = Math.max(0, end - first);
    if (this.#rows.length < this.count) {
      this.#rows = new Uint32Array(this.count);
      this.#marks = new Uint8Array(this.count);
    }
    if (first === 0 && end >= MIN_COPIED_ROWS) this.#rows.set(listPositions(end));
    else for (let index = 0; index < this.count; index++) this.#rows[index] = first + index;
  }

  row(index: number): number {
    return this.#rows[index]!;
  }

  /** The selected rows, valid until the next change. */
  view(): Uint32Array {
    return this.#rows.subarray(0, this.count);
  }

  copy(): Uint32Array {
    return this.#rows.slice(0, this.count);
  }

  /** Removes the first rows, or with `backward` the last. */
  skip(count: number, backward: boolean): void {
    if (!backward) this.#rows.copyWithin(0, count, this.count);
    this.count -= count;
  }

  /** Keeps the rows that match the predicate or, if `wanted` is false, those that do not. */
  narrow(block: Block, predicate: BlockPredicate, wanted: boolean): void {
    const marks = this.#marks.subarray(0, this.count);
    marks.fill(0);
    predicate.mark(block, this.view(), marks);
    this.keep(marks, wanted ? 1 : 0);
  }

  /** Keeps the i-th selected row if `marks[i]` equals `wanted`. */
  keep(marks: Uint8Array, wanted: number): void {
    const rows = this.#rows;
    let kept = 0;
    for (let index = 0; index < this.count; index++) {
      if (marks[index] === wanted) rows[kept++] = rows[index]!;
    }
    this.count = kept;
  }
}

/** A condition that is evaluated for many rows of a block in one call. */
export interface BlockPredicate {
  /** Sets `marks[i]` to 1 for each `rows[i]` that passes, and leaves the others alone. Rows ascend. */
  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void;
}
