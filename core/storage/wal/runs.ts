/**
 * Encodes and decodes runs. A run has consecutive rows of one planned chunk, in the row encoding of
 * entries.ts. The log, the ingester's buffer and its parts all consist of runs, so rows move between
 * them as bytes. FORMAT.md describes the layout.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { joinHalves } from "../../lib/bytes/timestamp-lanes.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { RowRange } from "../../model/row-range.ts";
import { createRowEncoding, RowReader, type RowWriter } from "./entries.ts";

/** The key, the size, and the first and last timestamp. The row count follows. */
const HEADER_SIZE = 28;
const ENCODING = createRowEncoding(0n, { metadata: true });

/** What a metadata pair adds to a chunk's size, as Loki counts it. */
export const PAIR_BYTES = 8;
/** Values of this size are mostly IDs. Shorter ones repeat, and a chunk stores each only once. */
export const MIN_DISTINCT_VALUE_BYTES = 16;

/** Writes a run, and takes its first and last row for its bounds. `rows` must write to `out`. */
export function writeRun(out: ByteWriter, rows: RowWriter, key: number, range: RowRange): void {
  const { lanes } = getViews(range.batch);
  const first = 2 * range.first;
  const last = 2 * (range.end - 1);
  const start = out.size;
  out.size64(key);
  out.u32(0);
  out.u32(lanes[first + 1]!);
  out.u32(lanes[first]!);
  out.u32(lanes[last + 1]!);
  out.u32(lanes[last]!);
  rows.write(range);
  out.patch32(start + 8, out.size - start - HEADER_SIZE);
}

/** Reads the header of one run at a time, and walks through its rows without decoding them. */
export class RunCursor {
  readonly view: DataView;
  key = 0;
  rows = 0;
  /** The offsets of the run, of its first row, and of its end. */
  start = 0;
  rowsStart = 0;
  end = 0;
  /** The timestamp of the row that `skipRow` has passed last, as 32-bit halves. */
  readonly time = new Uint32Array(2);
  readonly #cursor: ByteCursor;

  constructor(bytes: Uint8Array) {
    this.view = toDataView(bytes);
    this.#cursor = new ByteCursor(bytes);
  }

  /** Moves to the following run, and returns false if there is none. */
  next(): boolean {
    if (this.end >= this.view.byteLength) return false;
    this.moveTo(this.end);
    return true;
  }

  /** Throws Corrupt if the run is cut off. */
  moveTo(start: number): this {
    const cursor = this.#cursor;
    cursor.offset = start;
    this.start = start;
    this.key = 2 ** 32 * cursor.u32() + cursor.u32();
    const end = start + HEADER_SIZE + cursor.u32();
    if (end > this.view.byteLength) throw new Corrupt(`the run at ${start} is cut off`);
    // The size is held as a double, which must not spread to the offsets.
    this.end = end >>> 0;
    cursor.offset = start + HEADER_SIZE;
    this.rows = cursor.uvarint();
    this.rowsStart = cursor.offset;
    return this;
  }

  /** Goes back to the run's first row. */
  rewind(): this {
    this.#cursor.offset = this.rowsStart;
    return this;
  }

  /** The offset of the row that `skipRow` passes next. */
  get offset(): number {
    return this.#cursor.offset;
  }

  get firstTime(): bigint {
    return this.view.getBigInt64(this.start + 12);
  }

  get lastTime(): bigint {
    return this.view.getBigInt64(this.start + 20);
  }

  get rowTime(): bigint {
    return joinHalves(this.time[0]!, this.time[1]! | 0);
  }

  /** Passes a row, and returns what it adds to the size of its chunk. */
  skipRow(): number {
    const cursor = this.#cursor;
    cursor.varint64Into(this.time, 0);
    let bytes = cursor.uvarint();
    cursor.skip(bytes);
    for (let pairs = cursor.uvarint(); pairs > 0; pairs--) {
      cursor.skip(cursor.uvarint());
      const size = cursor.uvarint();
      cursor.skip(size);
      bytes += PAIR_BYTES + (size < MIN_DISTINCT_VALUE_BYTES ? 0 : size);
    }
    return bytes;
  }
}

/** Joins rows that are already encoded into one run. They must be added in time order. */
export class RunWriter {
  rows = 0;
  /** The first and the last timestamp, as the low and the high half of each. */
  readonly bounds = new Uint32Array(4);
  readonly #out: ByteWriter;
  readonly #encoded: ByteWriter;

  constructor(out: ByteWriter, scratch: ByteWriter) {
    this.#out = out;
    this.#encoded = scratch;
  }

  get size(): number {
    return this.#encoded.size;
  }

  /** Notes the row that the cursor has just passed. `copy` must add its bytes. */
  count({ time }: RunCursor): void {
    const { bounds } = this;
    if (this.rows++ === 0) {
      bounds[0] = time[0]!;
      bounds[1] = time[1]!;
    }
    bounds[2] = time[0]!;
    bounds[3] = time[1]!;
  }

  copy({ view }: RunCursor, start: number, end: number): void {
    this.#encoded.copy(view, start, end);
  }

  finish(key: number): void {
    const out = this.#out;
    const { bounds } = this;
    const start = out.size;
    out.size64(key);
    out.u32(0);
    out.u32(bounds[1]!);
    out.u32(bounds[0]!);
    out.u32(bounds[3]!);
    out.u32(bounds[2]!);
    out.uvarint(this.rows);
    out.append(this.#encoded);
    out.patch32(start + 8, out.size - start - HEADER_SIZE);
    this.#encoded.reset();
    this.rows = 0;
  }
}

/** Decodes the runs at some offsets into one block, whose lines point into `bytes`. */
export function decodeRuns(bytes: Uint8Array, offsets: readonly number[]): Block {
  const reader = new RowReader(bytes);
  for (const offset of offsets) reader.read(offset + HEADER_SIZE, ENCODING);
  return reader.take();
}

/** Decodes rows that follow each other without a header or a count. */
export function decodeRows(bytes: Uint8Array, rows: number, { skipsMetadata = false } = {}): Block {
  const reader = new RowReader(bytes, rows, skipsMetadata);
  reader.readRows(0, rows, ENCODING);
  return reader.take();
}
