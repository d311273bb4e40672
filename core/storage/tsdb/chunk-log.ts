/**
 * Holds the chunk references of many series during an index merge. Ten million take about 140 MB
 * here, against 1 GB as objects.
 *
 * Each series is a linked list of records, newest first. New records go to an append buffer. When
 * that is full, it is compacted into immutable pages, with one record per series. The series are
 * laid out in the order in which they will be read, so pages can be freed one after another.
 *
 * A record is: uvarint distance to the previous record (0 for none), uvarint count, and the chunks
 * in the encoding of index version 2.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { ChunkColumns } from "./chunk-columns.ts";
import { readChunkColumns, writeChunkColumns } from "./chunk-list.ts";
import type { RawSeries } from "./series-walk.ts";

const PAGE_BYTES = 256 * 1024;
/** The append buffer doubles when it grows, so this limit keeps it within 8 MiB. */
const DEFAULT_MAX_APPEND_BYTES = 7.5 * 1024 * 1024;

/** The offset that stands for "no record". */
export const NO_RECORD = 0;

interface Page {
  readonly start: number;
  bytes: Uint8Array;
  /** The number of records not yet consumed by `take`. The page is released at zero. */
  unreadRecords: number;
}

const NO_BYTES = new Uint8Array(0);

export class ChunkLog {
  readonly #maxAppendBytes: number;
  readonly #pages: Page[] = [];
  readonly #appendBuffer = new ByteWriter();
  /** The log offset of the append buffer. Offsets start at 1, because 0 is NO_RECORD. */
  #appendBufferStart = 1;
  readonly #columns = new ChunkColumns();
  /** Scratch space for the record offsets of the series being read. */
  readonly #offsets: number[] = [];

  /** `maxAppendBytes` is the size at which the append buffer needs compacting. */
  constructor(maxAppendBytes = DEFAULT_MAX_APPEND_BYTES) {
    this.#maxAppendBytes = maxAppendBytes;
  }

  /**
   * Appends a series' chunks as a record linked to its previous one, and returns the new record's
   * offset.
   */
  append(previousRecord: number, { bytes, chunksStart, chunksEnd, chunkCount }: RawSeries): number {
    if (chunkCount === 0) return previousRecord;
    const offset = this.#appendBufferStart + this.#appendBuffer.size;
    this.#appendBuffer.uvarint(previousRecord === NO_RECORD ? 0 : offset - previousRecord);
    this.#appendBuffer.uvarint(chunkCount);
    this.#appendBuffer.slice(bytes, chunksStart, chunksEnd);
    return offset;
  }

  get isFull(): boolean {
    return this.#appendBuffer.size >= this.#maxAppendBytes;
  }

  get isCompacted(): boolean {
    return this.#appendBuffer.size === 0;
  }

  /** Whether the record at this offset is still in the append buffer. */
  isUncompacted(record: number): boolean {
    return record >= this.#appendBufferStart;
  }

  /**
   * Moves the append buffer into pages, combining each series' uncompacted records into one. `series` lists
   * the series numbers in the order to write them. `newestRecords` maps a series number to the offset of
   * its newest record, and is updated in place.
   */
  compact(series: Uint32Array, newestRecords: Float64Array): void {
    // New pages start after the append buffer, whose offsets the chains still use.
    let pageStart = this.#appendBufferStart + this.#appendBuffer.size;
    const page = new ByteWriter(PAGE_BYTES);
    let recordsInPage = 0;
    const flushPage = () => {
      this.#pages.push({ start: pageStart, bytes: page.take(), unreadRecords: recordsInPage });
      pageStart += page.size;
      recordsInPage = 0;
      page.reset();
    };
    // The cursor is reused, since one per series would double the work.
    const cursor = new ByteCursor(this.#appendBuffer.view());
    for (const seriesNumber of series) {
      const offset = pageStart + page.size;
      const previousRecord = this.#readUncompacted(newestRecords[seriesNumber]!, cursor);
      page.uvarint(previousRecord === NO_RECORD ? 0 : offset - previousRecord);
      page.uvarint(this.#columns.count);
      writeChunkColumns(page, this.#columns);
      newestRecords[seriesNumber] = offset;
      recordsInPage++;
      if (page.size >= PAGE_BYTES) flushPage();
    }
    if (recordsInPage > 0) flushPage();
    this.#appendBufferStart = pageStart;
    this.#appendBuffer.reset();
  }

  /**
   * Moves a series' chunks from the log into `chunks`, sorted and deduplicated. `record` is the
   * offset of its newest record, which must have been compacted.
   */
  take(record: number, chunks: ChunkColumns): void {
    const cursors: ByteCursor[] = [];
    const emptied: Page[] = [];
    for (let offset = record; offset !== NO_RECORD; ) {
      const page = this.#findPage(offset);
      const cursor = new ByteCursor(page.bytes, offset - page.start);
      offset = readPreviousOffset(cursor, offset);
      cursors.push(cursor);
      if (--page.unreadRecords === 0) emptied.push(page);
    }
    chunks.clear();
    while (cursors.length > 0) {
      const cursor = cursors.pop()!;
      readChunkColumns(cursor, cursor.uvarint(), chunks);
    }
    chunks.sortUnique();
    for (const page of emptied) {
      release(page.bytes);
      page.bytes = NO_BYTES;
    }
  }

  /** Reads a series' uncompacted records into the columns and returns the preceding compacted record. */
  #readUncompacted(record: number, cursor: ByteCursor): number {
    const offsets = this.#offsets;
    let offset = record;
    while (this.isUncompacted(offset)) {
      cursor.offset = offset - this.#appendBufferStart;
      offset = readPreviousOffset(cursor, offset);
      offsets.push(cursor.offset);
    }
    this.#columns.clear();
    // Read the oldest record first. Files are added in time order, so the result is then nearly
    // sorted.
    while (offsets.length > 0) {
      cursor.offset = offsets.pop()!;
      readChunkColumns(cursor, cursor.uvarint(), this.#columns);
    }
    this.#columns.sortUnique();
    return offset;
  }

  #findPage(offset: number): Page {
    let low = 0;
    let high = this.#pages.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.#pages[middle]!.start <= offset) low = middle;
      else high = middle;
    }
    return this.#pages[low]!;
  }
}

/** Reads the link of the record at `offset`, and returns the previous record's offset. */
function readPreviousOffset(cursor: ByteCursor, offset: number): number {
  const distance = cursor.uvarint();
  return distance === 0 ? NO_RECORD : offset - distance;
}
