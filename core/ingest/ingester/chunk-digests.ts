/**
 * Keeps the digests of an in-memory chunk (see core/model/digests.ts) up to date on each append, so
 * that replicas are compared without reading their lines. An entry that the chunk holds twice counts
 * twice. That can make equal replicas look different, but never the reverse.
 */

import { toLanes, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import type { Digest, Digests } from "../../model/digests.ts";
import type { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import { hashRows } from "../../storage/segment/digests.ts";

/** Cells are widened when they would have fewer rows than this on average. */
const MIN_ROWS_PER_CELL = 32;
const MIN_CELLS = 2;

export class ChunkDigests implements Digest {
  /** The digest of all entries. */
  a = 0;
  b = 0;
  #rows = 0;
  #widthMs = 1;
  #firstCell = 0;
  #cellCount = 0;
  /** The two halves of each cell's own digest. */
  #cells: number[] = [];
  /** Whether a snapshot may refer to the cells. */
  #areShared = false;

  /** Digests the entries of a chunk that was restored from a checkpoint. */
  static async from(builder: UnflushedChunk): Promise<ChunkDigests> {
    const digests = new ChunkDigests();
    for (const handle of builder.handles()) {
      const block = await handle.read();
      const hashes = hashRows(block);
      const lanes = toLanes(block.times);
      for (let row = 0; row < block.rows; row++) digests.add(lanes, hashes, row);
    }
    return digests;
  }

  /** Adds a row, given its block's timestamps as halves and the hashes of the rows from `first` on. */
  add(lanes: Uint32Array, hashes: Int32Array, row: number, first = 0): void {
    const timeMs = toMsCeil(lanes[2 * row]!, lanes[2 * row + 1]! | 0);
    this.#rows++;
    if (this.#areShared) this.#cells = this.#cells.slice();
    this.#areShared = false;
    let cell = Math.floor(timeMs / this.#widthMs) - this.#firstCell;
    if (cell < 0 || cell >= this.#cellCount) cell = this.#addCell(timeMs);
    const a = hashes[2 * (row - first)]!;
    const b = hashes[2 * (row - first) + 1]!;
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
    return 150 + 24 * this.#cellCount;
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
