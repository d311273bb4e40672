/** The bytes of an open block, as FORMAT.md has them, and who may still look at their buffer. */

import { copyBytes, viewOf } from "../bytes/copy.ts";
import { returnBuffer, takeBuffer } from "../bytes/spare.ts";
import { writeUvarint, writeVarint64 } from "../bytes/varint.ts";
import type { Loan } from "../model/loan.ts";
import { pairsBytesMax, writePairs } from "./head-pairs.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);
const NO_VIEW = viewOf(NO_BYTES);
/** Of a row's time and length together. */
const VARINTS_MAX = 16;

export class HeadText {
  /** The whole buffer. After it has grown it is another one, and views of the one before are void unless `show` keeps them. */
  bytes = NO_BYTES;
  /** Bytes written. Whoever sets it back takes back what came since. */
  size = 0;
  readonly #room: number;
  #view = NO_VIEW;
  /** Whether the buffer is not ours to return: somebody may have a view of it for good, or it is returned already. */
  #isGivenAway = false;

  /** `room` is taken with the first row. */
  constructor(room: number) {
    this.#room = room;
  }

  /** Time, length and line. Gives where the line starts. */
  writeRow(
    source: DataView,
    start: number,
    end: number,
    lowLane: number,
    highLane: number,
  ): number {
    const size = end - start;
    this.#reserve(size + VARINTS_MAX);
    const { bytes } = this;
    const at = writeUvarint(
      bytes,
      writeVarint64(bytes, this.size, lowLane | 0, highLane | 0),
      size,
    );
    copyBytes(source, start, end, this.#view, at);
    this.size = at + size;
    return at;
  }

  writePairs(pairs: Uint32Array): void {
    this.#reserve(pairsBytesMax(pairs));
    this.size = writePairs(this.bytes, this.size, pairs);
  }

  written(): Uint8Array {
    return this.bytes.subarray(0, this.size);
  }

  /** What is written stays as it is: while the loan lasts, or for good. */
  show(loan: Loan | undefined): void {
    if (!loan?.add(this.bytes)) this.#isGivenAway = true;
  }

  release(): void {
    if (!this.#isGivenAway) returnBuffer(this.bytes);
    // A second call would end a loan in its place.
    this.#isGivenAway = true;
  }

  #reserve(more: number): void {
    const end = this.size + more;
    if (end <= this.bytes.length) return;
    const bytes = takeBuffer(Math.max(end, 2 * this.bytes.length, this.#room));
    bytes.set(this.written());
    this.release();
    this.bytes = bytes;
    this.#view = viewOf(bytes);
    this.#isGivenAway = false;
  }
}
