/** A table of numbers in one typed array, whose rows can be grouped by their first column. */
import { growArray } from "../../lib/bytes/copy.ts";
import { release } from "../../lib/bytes/release.ts";

type Cells = Float64Array | Uint32Array;

export class RowTable {
  readonly #width: number;
  #cells: Cells;
  #count = 0;

  constructor(width: number, ArrayType: new (size: number) => Cells) {
    this.#width = width;
    this.#cells = new ArrayType(1024);
  }

  /** Takes the cells as separate arguments, to avoid allocating an array for each row. */
  add(first: number, second: number, third = 0, fourth = 0, fifth = 0, sixth = 0): void {
    const at = this.#width * this.#count++;
    const width = this.#width;
    if (at + width > this.#cells.length) {
      const larger = growArray(this.#cells);
      this.free();
      this.#cells = larger;
    }
    const cells = this.#cells;
    cells[at] = first;
    cells[at + 1] = second;
    if (width > 2) cells[at + 2] = third;
    if (width > 3) cells[at + 3] = fourth;
    if (width > 4) cells[at + 4] = fifth;
    if (width > 5) cells[at + 5] = sixth;
  }

  /** Releases the memory. The table cannot be read afterwards. */
  free(): void {
    release(new Uint8Array(this.#cells.buffer));
  }

  cell(row: number, column: number): number {
    return this.#cells[this.#width * row + column]!;
  }

  /** Returns a lookup from a first-column value below `count` to its rows, in insertion order. */
  groupByFirstColumn(count: number): (first: number) => Uint32Array {
    const ends = new Uint32Array(count + 1);
    for (let row = 0; row < this.#count; row++) ends[this.cell(row, 0) + 1]!++;
    for (let first = 0; first < count; first++) ends[first + 1]! += ends[first]!;
    const next = ends.slice();
    const rows = new Uint32Array(this.#count);
    for (let row = 0; row < this.#count; row++) rows[next[this.cell(row, 0)]!++] = row;
    return (first) => rows.subarray(ends[first]!, ends[first + 1]!);
  }
}
