/**
 * The open block ("head") of a chunk, to which log entries ("rows") are appended. Rows may arrive
 * in any order, and duplicates are dropped.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { returnBuffer, takeBuffer } from "../../lib/bytes/buffer-pool.ts";
import { copyBytes, growArray, toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { compareTimes } from "../../lib/bytes/timestamp-lanes.ts";
import { uvarintSize, writeUvarint, writeVarint64 } from "../../lib/bytes/varint.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { DuplicateDetector, NO_PAIRS, type Pairs } from "./deduplicate.ts";
import { PAIR_SIZE, type WrittenFormat } from "./layout.ts";
import { sortedByTime } from "./sort.ts";
import type { SymbolTable } from "./symbol-table.ts";

/** The capacity allocated with the first row. */
interface Capacity {
  readonly textSize: number;
  readonly rows: number;
}

const MIN_CAPACITY: Capacity = { textSize: 256, rows: 4 };

const NO_BYTES: Uint8Array = new Uint8Array(0);
const NO_TIMES: BigInt64Array = new BigInt64Array(0);
const NO_NUMBERS: Uint32Array = new Uint32Array(0);

const SMALL_BUFFER_BYTES = 1024;

/** Small buffers grow faster: allocating one costs more than the bytes that it may waste. */
function nextCapacity(length: number, itemBytes: number): number {
  return (length * itemBytes <= SMALL_BUFFER_BYTES ? 4 : 2) * length;
}

/**
 * Rows are encoded on arrival into one text buffer, so a block that arrived in order can be
 * compressed as is. Format 4 stores structured metadata as pairs of indexes into the chunk's symbol
 * table; format 3 stores none.
 */
export class HeadBlock {
  readonly #format: WrittenFormat;
  readonly #symbols: SymbolTable;
  readonly #initialCapacity: Capacity;

  #rows = 0;
  /** Bytes of lines plus eight per metadata pair. */
  #size = 0;
  readonly #text: HeadText;
  #times = NO_TIMES;
  /** The timestamps viewed as two 32-bit words each, low then high, to avoid BigInt arithmetic. */
  #lanes = NO_NUMBERS;
  #starts = NO_NUMBERS;
  #ends = NO_NUMBERS;
  /** Undefined until a row has metadata. */
  #pairs: HeadPairs | undefined;

  /** The row numbers of the earliest and the latest timestamp. */
  #earliestRow = 0;
  #latestRow = 0;
  /** Each read of a BigInt64Array allocates. */
  #minTime: bigint | undefined;
  #maxTime: bigint | undefined;
  #isAscending = true;
  #duplicates: DuplicateDetector | undefined;

  constructor(format: WrittenFormat, symbols: SymbolTable, capacity = MIN_CAPACITY) {
    this.#format = format;
    this.#symbols = symbols;
    this.#initialCapacity = capacity;
    this.#text = new HeadText(capacity.textSize);
  }

  get rows(): number {
    return this.#rows;
  }

  /** The accounted size: bytes of lines plus eight per metadata pair. */
  get size(): number {
    return this.#size;
  }

  /** Bytes of the buffers. */
  get memoryBytes(): number {
    const columns = this.#starts.byteLength + this.#ends.byteLength + this.#times.byteLength;
    return this.#text.bytes.length + columns + (this.#pairs?.memoryBytes ?? 0);
  }

  /** The capacity for the next head: 10% more than this one used, since blocks are usually similar. */
  get successorCapacity(): Capacity {
    const withHeadroom = (count: number) => Math.ceil(1.1 * count);
    return {
      textSize: withHeadroom(this.#text.size),
      rows: withHeadroom(this.#rows),
    };
  }

  /** The earliest timestamp, in Unix nanoseconds. The head must not be empty. */
  get minTime(): bigint {
    this.#minTime ??= this.#times[this.#earliestRow]!;
    return this.#minTime;
  }

  get maxTime(): bigint {
    this.#maxTime ??= this.#times[this.#latestRow]!;
    return this.#maxTime;
  }

  /** Copies a row into the head, unless it is a duplicate. Format 3 drops the row's metadata. */
  append(rows: Block, row: number): "appended" | "duplicate" {
    const newRow = this.#rows;
    if (newRow === this.#times.length) this.#growRows();
    const source = getViews(rows);
    const low = source.lanes[2 * row]!;
    const high = source.lanes[2 * row + 1]!;
    const lanes = this.#lanes;
    lanes[2 * newRow] = low;
    lanes[2 * newRow + 1] = high;
    const text = this.#text;
    const textSize = text.size;
    this.#starts[newRow] = text.writeRow(
      source.text,
      rows.starts[row]!,
      rows.ends[row]!,
      low,
      high,
    );
    this.#ends[newRow] = text.size;
    const pairs =
      rows.metadata === undefined || this.#format < 4
        ? NO_PAIRS.pairs
        : this.#symbols.internRow(rows.metadata, row);

    // A row newer than all others cannot be a duplicate.
    const order = newRow === 0 ? 1 : compareTimes(lanes, newRow, lanes, this.#latestRow);
    if (order <= 0 && this.#isDuplicate(newRow, order, pairs)) {
      text.size = textSize;
      return "duplicate";
    }
    this.#commitRow(newRow, order, pairs, this.#ends[newRow]! - this.#starts[newRow]!);
    return "appended";
  }

  /** Returns the rows in time order. They are valid until the next append. */
  block(): Block {
    return sortedByTime(this.#inArrivalOrder());
  }

  /**
   * Returns the encoded, uncompressed block. The result is a view unless rows arrived out of order
   * and had to be sorted.
   */
  payload(): Uint8Array {
    if (this.#isAscending) return this.#text.written();
    const capacity = { textSize: this.#text.bytes.length, rows: this.#rows };
    const sorted = new HeadBlock(this.#format, this.#symbols, capacity);
    const block = this.block();
    for (let row = 0; row < block.rows; row++) sorted.append(block, row);
    return sorted.payload();
  }

  /** Returns the text buffer to the pool. This invalidates the payload. */
  release(): void {
    this.#text.release();
  }

  /**
   * Commits a row whose line is already written. `order` is negative, zero or positive as its
   * timestamp is before, at or after the latest so far.
   */
  #commitRow(row: number, order: number, pairs: Uint32Array, lineSize: number): void {
    if (this.#format >= 4) this.#writePairs(pairs);
    if (order >= 0) {
      this.#latestRow = row;
      this.#maxTime = undefined;
    } else {
      this.#isAscending = false;
      if (compareTimes(this.#lanes, row, this.#lanes, this.#earliestRow) < 0)
        this.#earliestRow = row;
    }
    if (row === this.#earliestRow) this.#minTime = undefined;
    this.#rows = row + 1;
    this.#size += lineSize + (PAIR_SIZE * pairs.length) / 2;
    if (this.#duplicates?.isIndexing)
      this.#duplicates.add(this.#columns(), row, this.#toPairs(pairs));
  }

  #isDuplicate(row: number, order: number, interned: Uint32Array): boolean {
    const rows = { columns: this.#columns(), getPairs: (other: number) => this.#getPairs(other) };
    this.#duplicates ??= new DuplicateDetector();
    return this.#duplicates.has(rows, row, this.#toPairs(interned), order === 0);
  }

  #toPairs(interned: Uint32Array): Pairs {
    return new TablePairs(this.#symbols, interned, 0, interned.length);
  }

  #getPairs(row: number): Pairs {
    this.#pairs?.decode(this.#text.bytes, this.#ends, this.#rows);
    return this.#pairs?.getRow(row) ?? NO_PAIRS;
  }

  #columns() {
    return { lanes: this.#lanes, text: this.#text.bytes, starts: this.#starts, ends: this.#ends };
  }

  #inArrivalOrder(): Block {
    const rows = this.#rows;
    const text = this.#text.written();
    this.#pairs?.decode(text, this.#ends, rows);
    const metadata = this.#pairs?.column(rows);
    return {
      rows,
      times: this.#times.subarray(0, rows),
      text,
      starts: this.#starts.subarray(0, rows),
      ends: this.#ends.subarray(0, rows),
      ...(metadata && { metadata }),
    };
  }

  #writePairs(pairs: Uint32Array): void {
    this.#text.writePairs(pairs);
    if (pairs.length === 0) return;
    this.#pairs ??= new HeadPairs(this.#symbols);
    this.#pairs.count += pairs.length >> 1;
  }

  #growRows(): void {
    // A row takes 16 bytes: 8 for its timestamp, and 4 each for its start and end.
    const rows = Math.max(this.#initialCapacity.rows, nextCapacity(this.#times.length, 16));
    // The columns share one buffer, because each buffer lengthens garbage collection pauses.
    const all = new Uint32Array(4 * rows);
    all.set(this.#lanes);
    all.set(this.#starts, 2 * rows);
    all.set(this.#ends, 3 * rows);
    this.#times = new BigInt64Array(all.buffer, 0, rows);
    this.#lanes = all.subarray(0, 2 * rows);
    this.#starts = all.subarray(2 * rows, 3 * rows);
    this.#ends = all.subarray(3 * rows);
  }
}

// HeadText holds the encoded bytes of an open block in a pooled buffer.

const NO_VIEW = toDataView(NO_BYTES);
/** Maximum bytes of a row's timestamp and length. */
const MAX_ROW_HEADER_BYTES = 16;

class HeadText {
  /** Growing replaces the buffer and invalidates earlier views. */
  bytes = NO_BYTES;
  /** Bytes written. Lowering it rolls back later writes. */
  size = 0;
  readonly #initialCapacity: number;
  view = NO_VIEW;

  /** The capacity is allocated with the first row. */
  constructor(capacity: number) {
    this.#initialCapacity = capacity;
  }

  /** Writes timestamp, length and line, and returns the line's offset. */
  writeRow(
    source: DataView,
    start: number,
    end: number,
    lowLane: number,
    highLane: number,
  ): number {
    const size = end - start;
    this.#reserve(size + MAX_ROW_HEADER_BYTES);
    const { bytes } = this;
    const timestampEnd = writeVarint64(bytes, this.size, lowLane | 0, highLane | 0);
    const offset = writeUvarint(bytes, timestampEnd, size);
    copyBytes(source, start, end, this.view, offset);
    this.size = offset + size;
    return offset;
  }

  writePairs(pairs: Uint32Array): void {
    this.#reserve(maxPairsBytes(pairs));
    this.size = writePairs(this.bytes, this.size, pairs);
  }

  written(): Uint8Array {
    return this.bytes.subarray(0, this.size);
  }

  release(): void {
    returnBuffer(this.bytes);
  }

  #reserve(extraBytes: number): void {
    const end = this.size + extraBytes;
    if (end <= this.bytes.length) return;
    const bytes = takeBuffer(
      Math.max(end, nextCapacity(this.bytes.length, 1), this.#initialCapacity),
    );
    bytes.set(this.written());
    this.release();
    this.bytes = bytes;
    this.view = toDataView(bytes);
  }
}

/**
 * The metadata column of a head. The pairs are encoded after each line, and most heads of a busy
 * stream are compressed unread, so the column is decoded only as far as someone needs it.
 */
class HeadPairs {
  /** The number of pairs in the head, whether decoded or not. */
  count = 0;
  readonly #symbols: SymbolTable;
  #decodedRows = 0;
  /** These arrays have the layout of `pairStarts` and `pairs` in MetadataColumn. */
  #pairStarts = NO_NUMBERS;
  #pairs = NO_NUMBERS;

  constructor(symbols: SymbolTable) {
    this.#symbols = symbols;
  }

  get memoryBytes(): number {
    return this.#pairStarts.byteLength + this.#pairs.byteLength;
  }

  /** Makes the first `rows` rows available to `getRow` and `column`. */
  decode(text: Uint8Array, lineEnds: Uint32Array, rows: number): void {
    if (rows <= this.#decodedRows) return;
    this.#pairStarts = withCapacity(this.#pairStarts, rows + 1);
    this.#pairs = withCapacity(this.#pairs, 2 * this.count);
    const pairStarts = this.#pairStarts;
    const cursor = new ByteCursor(text);
    for (let row = this.#decodedRows; row < rows; row++) {
      cursor.offset = lineEnds[row]!;
      // The size in bytes precedes the number of pairs.
      cursor.uvarint();
      pairStarts[row + 1] = pairStarts[row]! + cursor.uvarint();
      for (let position = 2 * pairStarts[row]!; position < 2 * pairStarts[row + 1]!; position++)
        this.#pairs[position] = cursor.uvarint();
    }
    this.#decodedRows = rows;
  }

  getRow(row: number): Pairs {
    const start = 2 * this.#pairStarts[row]!;
    const end = 2 * this.#pairStarts[row + 1]!;
    return new TablePairs(this.#symbols, this.#pairs, start, end);
  }

  /** Returns a column of views that later appends do not change. */
  column(rows: number): MetadataColumn {
    return {
      symbols: this.#symbols.list,
      pairStarts: this.#pairStarts.subarray(0, rows + 1),
      pairs: this.#pairs.subarray(0, 2 * this.#pairStarts[rows]!),
    };
  }
}

/** Decodes the symbols only if asked, which happens when two rows have the same time and line. */
class TablePairs implements Pairs {
  readonly pairs: Uint32Array;
  readonly start: number;
  readonly end: number;
  readonly #table: SymbolTable;
  #symbols: readonly string[] | undefined;

  constructor(table: SymbolTable, pairs: Uint32Array, start: number, end: number) {
    this.pairs = pairs;
    this.start = start;
    this.end = end;
    this.#table = table;
  }

  get symbols(): readonly string[] {
    this.#symbols ??= this.#table.list;
    return this.#symbols;
  }
}

function withCapacity(numbers: Uint32Array, length: number): Uint32Array {
  if (length <= numbers.length) return numbers;
  return growArray(numbers, Math.max(length, nextCapacity(numbers.length, 4)));
}

/** Bytes that `writePairs` takes at most. */
function maxPairsBytes(pairs: Uint32Array): number {
  // A 32-bit index takes up to 5 bytes as a varint. The 16 bytes cover the size and the count.
  return 16 + 5 * pairs.length;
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
