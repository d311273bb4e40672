/**
 * Keeps the digests of a planned chunk (see core/model/digests.ts) up to date on each append, so that
 * replicas are compared without reading their lines.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import type { Digest, Digests } from "../../model/digests.ts";
import type { RowRange } from "../../model/row-range.ts";
import { hashRows } from "../../storage/segment/digests.ts";

/** Cells are widened when they would have fewer rows than this on average. */
const MIN_ROWS_PER_CELL = 32;
const MIN_CELLS = 2;

export class ChunkDigests implements Digest {
  /** The digest of all entries. */
  a = 0;
  b = 0;
  /** The digest and the earliest time of the rows that were added last. */
  latestA = 0;
  latestB = 0;
  latestFirstMs = 0;
  #rows = 0;
  #widthMs = 1;
  #firstCell = 0;
  #cellCount = 0;
  /** The two halves of each cell's own digest. */
  #cells: number[] = [];
  /** Whether a snapshot may refer to the cells. */
  #areShared = false;

  /** A `sign` of -1 takes back rows that were added before. */
  addRows({ batch, first, end }: RowRange, sign: 1 | -1 = 1): void {
    const hashes = batch.encodedRows?.hashes ?? hashRows(batch, first, end);
    const { lanes } = getViews(batch);
    this.#rows += sign * (end - first);
    const { a, b } = this;
    let firstMs = Number.POSITIVE_INFINITY;
    let position = batch.encodedRows === undefined ? 0 : 2 * first;
    for (let row = first; row < end; row++, position += 2) {
      const timeMs = toMsCeil(lanes[2 * row]!, lanes[2 * row + 1]! | 0);
      this.#add(timeMs, sign * hashes[position]!, sign * hashes[position + 1]!);
      firstMs = Math.min(firstMs, timeMs);
    }
    if (sign < 0) return;
    this.latestA = (this.a - a) | 0;
    this.latestB = (this.b - b) | 0;
    this.latestFirstMs = firstMs;
  }

  #add(timeMs: number, a: number, b: number): void {
    if (this.#areShared) this.#cells = this.#cells.slice();
    this.#areShared = false;
    let cell = Math.floor(timeMs / this.#widthMs) - this.#firstCell;
    if (cell < 0 || cell >= this.#cellCount) cell = this.#addCell(timeMs);
    this.#cells[2 * cell] = (this.#cells[2 * cell]! + a) | 0;
    this.#cells[2 * cell + 1] = (this.#cells[2 * cell + 1]! + b) | 0;
    this.a = (this.a + a) | 0;
    this.b = (this.b + b) | 0;
  }

  /** Returns the digest of the cells that overlap the milliseconds [fromMs, endMs). */
  sumOverlapping(fromMs: number, endMs: number): Digest {
    const first = Math.max(0, Math.floor(fromMs / this.#widthMs) - this.#firstCell);
    const end = Math.min(this.#cellCount, Math.ceil(endMs / this.#widthMs) - this.#firstCell);
    if (first === 0 && end === this.#cellCount) return this;
    let a = 0;
    let b = 0;
    for (let cell = first; cell < end; cell++) {
      a = (a + this.#cells[2 * cell]!) | 0;
      b = (b + this.#cells[2 * cell + 1]!) | 0;
    }
    return { a, b };
  }

  /** Returns an immutable copy. It shares the cells until the next row is added. */
  snapshot(): Digests {
    this.#areShared = true;
    return new DigestSnapshot(this.#widthMs, this.#firstCell, this.#cells);
  }

  get memoryBytes(): number {
    return 180 + 24 * this.#cellCount;
  }

  /** Extends the cells to a millisecond, and returns the position of its cell. */
  #addCell(timeMs: number): number {
    const oldWidthMs = this.#widthMs;
    const oldFirst = this.#firstCell;
    const oldCount = this.#cellCount;
    const lowMs = oldCount === 0 ? timeMs : Math.min(timeMs, oldFirst * oldWidthMs);
    const highMs =
      oldCount === 0 ? timeMs : Math.max(timeMs, (oldFirst + oldCount - 1) * oldWidthMs);
    const maxCells = MIN_CELLS + this.#rows / MIN_ROWS_PER_CELL;
    let widthMs = oldWidthMs;
    while (Math.floor(highMs / widthMs) - Math.floor(lowMs / widthMs) >= maxCells) widthMs *= 2;
    const firstCell = Math.floor(lowMs / widthMs);
    const count = Math.floor(highMs / widthMs) - firstCell + 1;
    const old = widthMs === oldWidthMs && firstCell === oldFirst ? [] : this.#cells.splice(0);
    const cells = this.#cells;
    while (cells.length < 2 * count) cells.push(0);
    for (let index = 0; index < old.length; index++) {
      const cell = Math.floor(((oldFirst + (index >> 1)) * oldWidthMs) / widthMs) - firstCell;
      const target = 2 * cell + (index & 1);
      cells[target] = (cells[target]! + old[index]!) | 0;
    }
    this.#widthMs = widthMs;
    this.#firstCell = firstCell;
    this.#cellCount = count;
    return Math.floor(timeMs / widthMs) - firstCell;
  }
}

/** A query takes one of each chunk but uses few, so the sums are computed on each use. */
class DigestSnapshot implements Digests {
  readonly widthMs: number;
  readonly firstCell: number;
  readonly #cells: readonly number[];

  constructor(widthMs: number, firstCell: number, cells: readonly number[]) {
    this.widthMs = widthMs;
    this.firstCell = firstCell;
    this.#cells = cells;
  }

  get sums(): Int32Array {
    const sums = new Int32Array(this.#cells.length + 2);
    for (let index = 2; index < sums.length; index++)
      sums[index] = sums[index - 2]! + this.#cells[index - 2]!;
    return sums;
  }
}
