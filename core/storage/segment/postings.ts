/**
 * Encodes and decodes posting lists: the sorted numbers of the rows that contain a term. A list is
 * stored as gaps between rows, as runs of consecutive rows, or as a bitmap, whichever is estimated
 * to be smallest.
 *
 * A list starts with two varints: its first row, and `4 * count + mode`, where the count is that of
 * its gaps, runs or bitmap words. Gaps and runs use exponential-Golomb codes, whose parameter
 * ("order") is chosen per list. See FORMAT.md.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { IntList } from "../../lib/bytes/int-list.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { chooseOrder, GolombReader, GolombWriter } from "./golomb.ts";
import { addRange } from "./row-set.ts";

const GAPS = 0;
const RUNS = 1;
const BITMAP = 2;

export class PostingsEncoder {
  readonly #gaps: Int32Array;
  readonly #runGaps: Int32Array;
  readonly #runLengths: Int32Array;

  constructor(maxRows: number) {
    this.#gaps = new Int32Array(maxRows);
    this.#runGaps = new Int32Array(maxRows);
    this.#runLengths = new Int32Array(maxRows);
  }

  /** Writes `rows[from, end)`: at least one row, strictly ascending. */
  write(out: ByteWriter, rows: Int32Array, from: number, end: number): void {
    const count = end - from - 1;
    const runs = this.#computeGapsAndRuns(rows, from, end);
    const gaps = chooseOrder(this.#gaps, count);
    const runGaps = chooseOrder(this.#runGaps, runs - 1);
    const runLengths = chooseOrder(this.#runLengths, runs);
    // Runs need one more byte than gaps, for their second order.
    const runBits = runGaps.bits + runLengths.bits + 8;
    out.uvarint(rows[from]!);
    // The extra 32 bits allow for padding to whole words.
    const bitmapBits = rows[end - 1]! - rows[from]! + 32;
    if (bitmapBits < Math.min(gaps.bits, runBits)) {
      writeBitmap(out, rows, from, end);
      return;
    }
    const codes = new GolombWriter(out);
    if (gaps.bits <= runBits) {
      out.uvarint(4 * count + GAPS);
      if (count > 0) out.u8(gaps.order);
      for (let index = 0; index < count; index++) codes.write(this.#gaps[index]!, gaps.order);
    } else {
      out.uvarint(4 * runs + RUNS);
      out.u8(runGaps.order);
      out.u8(runLengths.order);
      for (let run = 0; run < runs; run++) {
        if (run > 0) codes.write(this.#runGaps[run - 1]!, runGaps.order);
        codes.write(this.#runLengths[run]!, runLengths.order);
      }
    }
    codes.finish();
  }

  /**
   * Fills the scratch arrays and returns the number of runs. Each number is stored minus its
   * smallest possible value. For example, rows 3, 4, 5, 9 give the gaps 0, 0, 3, the run lengths 2,
   * 0 and the run gap 2.
   */
  #computeGapsAndRuns(rows: Int32Array, from: number, end: number): number {
    let run = 0;
    let length = 0;
    for (let index = from + 1; index < end; index++) {
      const gap = rows[index]! - rows[index - 1]! - 1;
      this.#gaps[index - from - 1] = gap;
      if (gap === 0) length++;
      else {
        this.#runGaps[run] = gap - 1;
        this.#runLengths[run++] = length;
        length = 0;
      }
    }
    this.#runLengths[run] = length;
    return run + 1;
  }
}

function writeBitmap(out: ByteWriter, rows: Int32Array, from: number, end: number): void {
  const first = rows[from]! >> 5;
  const last = rows[end - 1]! >> 5;
  out.uvarint(4 * (last - first + 1) + BITMAP);
  for (let word = first, index = from; word <= last; word++) {
    let bits = 0;
    // The shift count wraps modulo 32, which selects the row's bit within its word.
    while (index < end && rows[index]! >> 5 === word) bits |= 1 << rows[index++]!;
    out.u32le(bits);
  }
}

/** Adds the rows of the list at `offset` to the bitmap. */
export function addPostings(bitmap: Int32Array, page: Uint8Array, offset: number): void {
  const cursor = new ByteCursor(page, offset);
  let row = cursor.uvarint() | 0;
  const header = cursor.uvarint();
  const count = header >>> 2;
  const mode = header & 3;
  if (mode === BITMAP) {
    for (let word = 0; word < count; word++) bitmap[(row >> 5) + word]! |= cursor.u32le();
    return;
  }
  bitmap[row >> 5]! |= 1 << row;
  if (count === 0) return;
  const gapOrder = cursor.u8();
  if (mode === GAPS) {
    const codes = new GolombReader(page, cursor.offset);
    for (let index = 0; index < count; index++) {
      row += codes.read(gapOrder) + 1;
      bitmap[row >> 5]! |= 1 << row;
    }
    return;
  }
  const lengthOrder = cursor.u8();
  const codes = new GolombReader(page, cursor.offset);
  for (let run = 0; run < count; run++) {
    if (run > 0) row += codes.read(gapOrder) + 1;
    const end = row + codes.read(lengthOrder) + 1;
    if (row < 0 || end > 32 * bitmap.length) throw new Corrupt(`postings reach row ${end}`);
    addRange(bitmap, row, end);
    row = end;
  }
}

/** Appends the rows of the list at `offset`. */
export function appendPostings(rows: IntList, page: Uint8Array, offset: number): void {
  const cursor = new ByteCursor(page, offset);
  let row = cursor.uvarint() | 0;
  const header = cursor.uvarint();
  const count = header >>> 2;
  const mode = header & 3;
  if (mode === BITMAP) {
    for (let index = 0, first = row & ~31; index < count; index++, first += 32) {
      for (let word = cursor.u32le() | 0; word !== 0; word &= word - 1)
        rows.push(first + 31 - Math.clz32(word & -word));
    }
  } else if (mode === GAPS) {
    rows.push(row);
    if (count === 0) return;
    const order = cursor.u8();
    const codes = new GolombReader(page, cursor.offset);
    for (let index = 0; index < count; index++) rows.push((row += codes.read(order) + 1));
  } else {
    const gapOrder = cursor.u8();
    const lengthOrder = cursor.u8();
    const codes = new GolombReader(page, cursor.offset);
    for (let run = 0; run < count; run++) {
      if (run > 0) row += codes.read(gapOrder) + 1;
      for (const end = row + codes.read(lengthOrder) + 1; row < end; row++) rows.push(row);
    }
  }
}
