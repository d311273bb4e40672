/** Encodes log entries ("rows") as one uncompressed block of a chunk. See FORMAT.md. */

import { getViews } from "../../lib/bytes/block-views.ts";
import { returnBuffer, takeBuffer } from "../../lib/bytes/buffer-pool.ts";
import { copyBytes, toDataView } from "../../lib/bytes/copy.ts";
import { compareTimes, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { uvarintSize, writeUvarint, writeVarint64 } from "../../lib/bytes/varint.ts";
import type { Block } from "../../model/block.ts";
import { assert } from "../../model/errors.ts";
import { PAIR_SIZE, type WrittenFormat } from "./layout.ts";
import type { SymbolTable } from "./symbol-table.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);
const NO_VIEW = toDataView(NO_BYTES);
const NO_PAIRS = new Uint32Array(0);
const MIN_CAPACITY = 1024;
/** The most bytes that a row's timestamp, its length, and the size and count of its pairs take. */
const MAX_ROW_OVERHEAD_BYTES = 32;
const MAX_INDEX_BYTES = 5;

/** Format 4 stores metadata as pairs of indexes into the chunk's symbols; format 3 stores none. */
export class BlockWriter {
  rows = 0;
  /** The accounted size: bytes of lines plus eight per metadata pair. */
  size = 0;
  minTime = 0n;
  readonly #format: WrittenFormat;
  readonly #symbols: SymbolTable;
  readonly #initialCapacity: number;
  /** The last timestamp is copied as two 32-bit words, because each BigInt is an allocation. */
  readonly #lastTime = new BigInt64Array(1);
  readonly #lastLanes = toLanes(this.#lastTime);
  #bytes = NO_BYTES;
  #view = NO_VIEW;
  #length = 0;

  /** The capacity is allocated with the first row. */
  constructor(format: WrittenFormat, symbols: SymbolTable, capacity = MIN_CAPACITY) {
    this.#format = format;
    this.#symbols = symbols;
    this.#initialCapacity = capacity;
  }

  get maxTime(): bigint {
    return this.#lastTime[0]!;
  }

  get memoryBytes(): number {
    return this.#bytes.length;
  }

  /** The row must not be older than the one before it. */
  append(block: Block, row: number): void {
    const { lanes, text } = getViews(block);
    if (this.rows === 0) this.minTime = block.times[row]!;
    else assert(compareTimes(lanes, row, this.#lastLanes, 0) >= 0, "a block's rows are unsorted");
    const low = (this.#lastLanes[0] = lanes[2 * row]!);
    const high = (this.#lastLanes[1] = lanes[2 * row + 1]!);
    const hasPairs = this.#format >= 4;
    const pairs =
      hasPairs && block.metadata ? this.#symbols.internRow(block.metadata, row) : NO_PAIRS;
    const start = block.starts[row]!;
    const size = block.ends[row]! - start;
    this.#reserve(size + MAX_ROW_OVERHEAD_BYTES + MAX_INDEX_BYTES * pairs.length);
    const bytes = this.#bytes;
    const offset = writeUvarint(bytes, writeVarint64(bytes, this.#length, low | 0, high | 0), size);
    copyBytes(text, start, start + size, this.#view, offset);
    this.#length = hasPairs ? writePairs(bytes, offset + size, pairs) : offset + size;
    this.rows++;
    this.size += size + (PAIR_SIZE * pairs.length) / 2;
  }

  /** The result is valid until the next `append` or `release`. */
  payload(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Returns the buffer to the pool. */
  release(): void {
    returnBuffer(this.#bytes);
  }

  #reserve(extraBytes: number): void {
    const end = this.#length + extraBytes;
    if (end <= this.#bytes.length) return;
    const bytes = takeBuffer(Math.max(end, 2 * this.#bytes.length, this.#initialCapacity));
    bytes.set(this.payload());
    this.release();
    this.#bytes = bytes;
    this.#view = toDataView(bytes);
  }
}

/** Writes size, count and symbol indexes, and returns the end offset. */
function writePairs(text: Uint8Array, start: number, pairs: Uint32Array): number {
  let offset = writeUvarint(text, start + 1, pairs.length >> 1);
  for (let index = 0; index < pairs.length; index++)
    offset = writeUvarint(text, offset, pairs[index]!);
  const size = offset - start - 1;
  // One byte was left for the size, which rarely needs more.
  if (size >= 0x80) text.copyWithin(start + uvarintSize(size), start + 1, offset);
  return writeUvarint(text, start, size) + size;
}
