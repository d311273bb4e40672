/** Rows of numbers that come in any order and are wanted by the first of them, without an object for each. */
import { grown } from "../bytes/copy.ts";
import { release } from "../bytes/release.ts";

type Cells = Float64Array | Uint32Array;

export class RowTable {
  readonly #width: number;
  #cells: Cells;
  #count = 0;

  /** `make` is the kind of its numbers. */
  constructor(width: number, make: new (size: number) => Cells) {
    this.#width = width;
    this.#cells = new make(1024);
  }

  /** As many numbers as a row has. They come one by one: a list for each row is what this is there to avoid. */
  add(first: number, second: number, third = 0, fourth = 0, fifth = 0, sixth = 0): void {
    const [at, width] = [this.#width * this.#count++, this.#width];
    if (at + width > this.#cells.length) {
      const larger = grown(this.#cells);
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

  /** Gives its memory back. Nothing can be read afterwards. */
  free(): void {
    release(new Uint8Array(this.#cells.buffer));
  }

  cell(row: number, column: number): number {
    return this.#cells[this.#width * row + column]!;
  }

  /** The rows whose first number is each of those below `count`, in the order in which they came. */
  grouped(count: number): (first: number) => Uint32Array {
    const ends = new Uint32Array(count + 1);
    for (let row = 0; row < this.#count; row++) ends[this.cell(row, 0) + 1]!++;
    for (let first = 0; first < count; first++) ends[first + 1]! += ends[first]!;
    const next = ends.slice();
    const rows = new Uint32Array(this.#count);
    for (let row = 0; row < this.#count; row++) rows[next[this.cell(row, 0)]!++] = row;
    return (first) => rows.subarray(ends[first]!, ends[first + 1]!);
  }
}
