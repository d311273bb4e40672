/**
 * Splits the bytes of a decompressed block into columns without copying lines. An encoded row
 * consists of a zigzag varint timestamp, a varint length, the line and, depending on the format, a
 * "tail" of structured metadata. The metadata pairs are indexes into the chunk's string table
 * (`symbols`).
 *
 * This is the hottest query loop after decompression, so it allocates nothing per row and reads
 * common widths (9-byte timestamp, 1- or 2-byte length) without a loop.
 */
import { growArray, toDataView, truncateArray } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { LINE_SIZE_LIMIT, MIN_ROW_SIZE } from "./layout.ts";
import { sortedByTime } from "./sort.ts";

/**
 * How metadata is encoded after each line. "none": there is none. "pairs": a count and the pairs
 * (checkpointed heads). "sized-pairs": a byte size, a count and the pairs (format 4 blocks).
 */
export type RowTail = "none" | "pairs" | "sized-pairs";

export interface RowsOptions {
  /** An upper bound on the number of rows. FORMAT.md explains why a block may have fewer. */
  readonly maxRows: number;
  readonly tail: RowTail;
  /** Undefined if the metadata is to be skipped. */
  readonly symbols: readonly string[] | undefined;
}

/**
 * Decodes the rows in `text` into a block sorted by time. The block refers to `text` without
 * copying it.
 */
export function splitRows(text: Uint8Array, options: RowsOptions): Block {
  const { tail, symbols } = options;
  // Cap the count by the input size, so that a corrupt count cannot cause a huge allocation.
  const maxRows = Math.min(options.maxRows, Math.floor(text.length / MIN_ROW_SIZE));
  const times = new BigInt64Array(maxRows);
  const columns = {
    lanes: new Uint32Array(times.buffer),
    starts: new Uint32Array(maxRows),
    ends: new Uint32Array(maxRows),
  };
  const pairs = new MetadataCollector(maxRows);
  const cursor = new ByteCursor(text);
  const view = toDataView(text);
  let row = 0;
  while (cursor.offset < text.length) {
    if (row === maxRows)
      throw new Corrupt(`more than the ${maxRows} rows of the block at ${cursor.offset}`);
    const first = row;
    row = readRowsFast(view, cursor, columns, row, tail, symbols === undefined);
    // The fast path made no progress, so the general decoder reads one row.
    if (row === first) readRow(cursor, columns, row++);
    // Of the rows just read, only the last can have metadata.
    pairs.addEmptyRows(first, row - 1);
    if (tail === "none") continue;
    if (symbols === undefined) skipMetadata(cursor, tail);
    else pairs.read(cursor, row - 1, tail);
  }
  const block = {
    rows: row,
    times: row === maxRows ? times : times.subarray(0, row),
    text,
    starts: truncateArray(columns.starts, row),
    ends: truncateArray(columns.ends, row),
  };
  const metadata = symbols && pairs.column(row, symbols);
  const whole = metadata === undefined ? block : { ...block, metadata };
  return isAscending(new Int32Array(times.buffer), row) ? whole : sortedByTime(whole);
}

interface Columns {
  /** The timestamps, each as two 32-bit halves ("lanes"): low, then high. */
  readonly lanes: Uint32Array;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

/**
 * Reads consecutive rows that have the typical layout, stopping after the first row with metadata
 * that it cannot skip.
 * Returns the next row number, and leaves the cursor after the last line read.
 */
function readRowsFast(
  view: DataView,
  cursor: ByteCursor,
  columns: Columns,
  firstRow: number,
  tail: RowTail,
  skipsMetadata: boolean,
): number {
  const { lanes, starts, ends } = columns;
  // `| 0` keeps offsets integers. The JIT stops optimizing DataView reads once it has seen a double
  // offset.
  const size = view.byteLength | 0;
  const hasTail = tail !== "none";
  const isSized = tail === "sized-pairs";
  let row = firstRow;
  for (
    let position = cursor.offset | 0;
    position + ROW_HEADER_SIZE <= size && row < starts.length;
  ) {
    const first = view.getInt32(position, true);
    const second = view.getInt32(position + 4, true);
    const third = view.getInt32(position + 8, true);
    if (!isFastPathRow(first, second, third)) break;
    const start = lineStart(position, third);
    position = start + lineSize(third);
    if (position > size) break;
    // Join the 7-bit groups into two 32-bit halves, then undo the zigzag encoding, whose lowest
    // bit is the sign.
    const middle = packVarintBits(second);
    const low = packVarintBits(first) | (middle << 28);
    const high = (middle >> 4) | (third << 24);
    const sign = (low << 31) >> 31;
    lanes[2 * row] = ((low >>> 1) | (high << 31)) ^ sign;
    lanes[2 * row + 1] = (high >>> 1) ^ sign;
    starts[row] = start;
    ends[row++] = position;
    cursor.offset = position;
    if (!hasTail) continue;
    if (!isSized || position + 4 > size) break;
    const word = view.getInt32(position);
    if (word >>> 16 === EMPTY_TAIL) position += 2;
    else if (skipsMetadata && (word & ONE_PAIR_MASK) === ONE_PAIR_TAIL) position += 4;
    else break;
  }
  return row;
}

/** Concatenates the low seven bits of each of the word's four bytes. */
function packVarintBits(word: number): number {
  const pairs = (word & 0x007f007f) | ((word & 0x7f007f00) >> 1);
  return (pairs & 0x3fff) | ((pairs & 0x3fff0000) >> 2);
}

/** Reads the timestamp and line of a row of any width. */
function readRow(cursor: ByteCursor, { lanes, starts, ends }: Columns, row: number): void {
  cursor.varint64Into(lanes, row);
  const length = cursor.uvarint();
  if (length > cursor.remaining || length >= LINE_SIZE_LIMIT) {
    throw new Corrupt(`line of ${length} bytes at ${cursor.offset} of ${cursor.end}`);
  }
  starts[row] = cursor.offset;
  cursor.offset += length;
  ends[row] = cursor.offset;
}

function skipMetadata(cursor: ByteCursor, tail: RowTail): void {
  if (tail === "sized-pairs") cursor.uvarint();
  for (let indexes = 2 * cursor.uvarint(); indexes > 0; indexes--) cursor.uvarint();
}

const SIGN_BIT = 1 << 31;

function isAscending(lanes: Int32Array, rows: number): boolean {
  for (let position = 2; position < 2 * rows; position += 2) {
    // Subtract with borrow. Flipping the sign bit compares the low halves as unsigned numbers.
    const borrow = (lanes[position]! ^ SIGN_BIT) < (lanes[position - 2]! ^ SIGN_BIT) ? 1 : 0;
    if (lanes[position + 1]! - borrow < lanes[position - 1]!) return false;
  }
  return true;
}

/**
 * Collects the structured metadata of rows. It allocates lazily, because most blocks have no
 * metadata.
 */
class MetadataCollector {
  readonly #maxRows: number;
  #firstPairByRow: Uint32Array | undefined;
  #pairs = new Uint32Array(0);
  #count = 0;

  constructor(maxRows: number) {
    this.#maxRows = maxRows;
  }

  /** Reads the metadata that follows the line of `row`. */
  read(cursor: ByteCursor, row: number, tail: RowTail): void {
    // The byte size is only useful for skipping the metadata. Loki ignores it too.
    if (tail === "sized-pairs") cursor.uvarint();
    const count = cursor.uvarint();
    // A pair takes two bytes at least.
    if (2 * count > cursor.remaining)
      throw new Corrupt(`${count} pairs in ${cursor.remaining} bytes`);
    if (count > 0) this.#readPairs(cursor, count | 0);
    if (this.#firstPairByRow !== undefined) this.#firstPairByRow[row + 1] = this.#count;
  }

  /** Records that the rows [first, end) have no metadata. */
  addEmptyRows(first: number, end: number): void {
    if (first < end) this.#firstPairByRow?.fill(this.#count, first + 1, end + 1);
  }

  column(rows: number, symbols: readonly string[]): MetadataColumn | undefined {
    if (this.#firstPairByRow === undefined) return undefined;
    return {
      symbols,
      pairStarts: truncateArray(this.#firstPairByRow, rows + 1),
      pairs: truncateArray(this.#pairs, 2 * this.#count),
    };
  }

  #readPairs(cursor: ByteCursor, count: number): void {
    this.#firstPairByRow ??= new Uint32Array(this.#maxRows + 1);
    const size = 2 * (this.#count + count);
    if (size > this.#pairs.length) {
      // Estimate the capacity from this row's pair count, capped by the remaining input.
      const expected = Math.min(2 * (count + 1) * this.#maxRows, cursor.remaining);
      this.#pairs = growArray(this.#pairs, Math.max(size, 2 * this.#pairs.length, expected));
    }
    const { bytes, end } = cursor;
    const pairs = this.#pairs;
    let offset = cursor.offset | 0;
    for (let position = 2 * this.#count; position < size; position++) {
      // An index below 128 is a varint of one byte.
      if (offset < end && bytes[offset]! < 0x80) pairs[position] = bytes[offset++]!;
      else {
        cursor.offset = offset;
        pairs[position] = readIndex(cursor);
        offset = cursor.offset | 0;
      }
    }
    cursor.offset = offset;
    this.#count += count;
  }
}

/**
 * Reads a symbol index. It is clamped to 32 bits so that an oversized one cannot wrap around to a
 * valid index.
 */
function readIndex(cursor: ByteCursor): number {
  return Math.min(cursor.uvarint(), 0xffffffff);
}

// The fast path for decoding a typical row: a 9-byte timestamp (any in this century), a 1- or
// 2-byte length, the line, and no metadata. The header is read as three little-endian words:
// `first` and `second` hold eight timestamp bytes, and `third` starts with the ninth, followed by
// the length.

/** Bytes of the three words. */
const ROW_HEADER_SIZE = 12;
/** The metadata of a row that has none: size 1, count 0. */
const EMPTY_TAIL = 0x0100;
/** That of a row with one pair, typically its level: size 3, count 1, and two indexes below 128. */
const ONE_PAIR_TAIL = 0x03010000;
const ONE_PAIR_MASK = 0xffff8080 | 0;
/** The varint continuation bits of four bytes. */
const CONTINUATION_BITS = 0x80808080 | 0;

function isFastPathRow(first: number, second: number, third: number): boolean {
  const timestampFillsTwoWords = (first & second & CONTINUATION_BITS) === CONTINUATION_BITS;
  const timestampEndsAtNinthByte = (third & 0x80) === 0;
  const lengthFitsTwoBytes = (third & 0x808000) !== 0x808000;
  return timestampFillsTwoWords && timestampEndsAtNinthByte && lengthFitsTwoBytes;
}

/**
 * Returns the offset of the line in the row that starts at `position`. The header takes 10 bytes;
 * subtracting the mask (-1) adds one for a two-byte length.
 */
function lineStart(position: number, third: number): number {
  return position + 10 - twoByteLengthMask(third);
}

function lineSize(third: number): number {
  return ((third >> 8) & 0x7f) | ((third >> 9) & 0x3f80 & twoByteLengthMask(third));
}

/**
 * Returns -1 (all bits set) if the length has a second byte, and 0 if not. A mask is used because a
 * branch would often be mispredicted when lines are around 128 bytes long.
 */
function twoByteLengthMask(third: number): number {
  return (third << 16) >> 31;
}
