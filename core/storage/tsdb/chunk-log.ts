/**
 * Holds the chunks of many series during an index merge. Each series is a chain of records, newest
 * first. New records go to an open buffer. When it fills, it is compacted to one record per series,
 * in consumption order, so that pages can be released progressively. Ten million chunks take about
 * 140 MB, against 1 GB as objects.
 *
 * A record is: uvarint distance to the previous record (0 for none), uvarint count, and the chunks
 * in the encoding of index version 2.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { ChunkColumns } from "./chunk-columns.ts";
import { readList, writeList } from "./chunk-list.ts";
import type { RawSeries } from "./series-walk.ts";

const PAGE_BYTES = 256 * 1024;
/** Below 8 MiB, for the memory of the open part doubles when it grows. */
const OPEN_BYTES = 15 << 19;

/** No record. */
export const NO_RECORD = 0;

interface Page {
  readonly start: number;
  bytes: Uint8Array;
  /** Records that were not taken. */
  records: number;
}

const NO_BYTES = new Uint8Array(0);

export class ChunkLog {
  readonly #openBytes: number;
  readonly #pages: Page[] = [];
  readonly #open = new ByteWriter();
  /** Where the open part starts. From 1 on, so that 0 is no record. */
  #start = 1;
  readonly #columns = new ChunkColumns();
  /** Scratch space for the record offsets of the series being read. */
  readonly #offsets: number[] = [];

  /** `openBytes` is the size at which the open buffer needs compacting. */
  constructor(openBytes = OPEN_BYTES) {
    this.#openBytes = openBytes;
  }

  /** Adds the chunks of a series to those of the record `before`; gives the new record. */
  append(before: number, { bytes, chunksAt, end, count }: RawSeries): number {
    if (count === 0) return before;
    const at = this.#start + this.#open.size;
    this.#open.uvarint(before === NO_RECORD ? 0 : at - before);
    this.#open.uvarint(count);
    this.#open.slice(bytes, chunksAt, end);
    return at;
  }

  get isFull(): boolean {
    return this.#open.size >= this.#openBytes;
  }

  get isCompacted(): boolean {
    return this.#open.size === 0;
  }

  isOpen(record: number): boolean {
    return record >= this.#start;
  }

  /** Makes one record of the open ones of each series, in this order, and puts it into `records`. */
  compact(series: Uint32Array, records: Float64Array): void {
    // New pages start after the open buffer, whose offsets the chains still use.
    let start = this.#start + this.#open.size;
    const page = new ByteWriter(PAGE_BYTES);
    let count = 0;
    const flushPage = () => {
      this.#pages.push({ start, bytes: page.take(), records: count });
      start += page.size;
      count = 0;
      page.reset();
    };
    // The cursor is reused, since one per series would double the work.
    const cursor = new ByteCursor(this.#open.view());
    for (const number of series) {
      const at = start + page.size;
      const before = this.#readOpen(records[number]!, cursor);
      page.uvarint(before === NO_RECORD ? 0 : at - before);
      page.uvarint(this.#columns.count);
      writeList(page, this.#columns);
      records[number] = at;
      count++;
      if (page.size >= PAGE_BYTES) flushPage();
    }
    if (count > 0) flushPage();
    this.#start = start;
    this.#open.reset();
  }

  /**
   * Removes a series' chunks, given its last compacted record, and writes them sorted and
   * deduplicated to `chunks`.
   */
  take(record: number, chunks: ChunkColumns): void {
    const cursors: ByteCursor[] = [];
    const emptied: Page[] = [];
    for (let at = record; at !== NO_RECORD; ) {
      const page = this.#findPage(at);
      const cursor = new ByteCursor(page.bytes, at - page.start);
      at = readPreviousOffset(cursor, at);
      cursors.push(cursor);
      if (--page.records === 0) emptied.push(page);
    }
    chunks.clear();
    while (cursors.length > 0) {
      const cursor = cursors.pop()!;
      readList(cursor, cursor.uvarint(), chunks);
    }
    chunks.sortUnique();
    for (const page of emptied) {
      release(page.bytes);
      page.bytes = NO_BYTES;
    }
  }

  /** Reads a series' open records into the columns and returns the preceding compacted record. */
  #readOpen(record: number, cursor: ByteCursor): number {
    const offsets = this.#offsets;
    let at = record;
    while (this.isOpen(at)) {
      cursor.at = at - this.#start;
      at = readPreviousOffset(cursor, at);
      offsets.push(cursor.at);
    }
    this.#columns.clear();
    // From the first record to the last: files come in the order of time, which is little work to sort.
    while (offsets.length > 0) {
      cursor.at = offsets.pop()!;
      readList(cursor, cursor.uvarint(), this.#columns);
    }
    this.#columns.sortUnique();
    return at;
  }

  #findPage(at: number): Page {
    let low = 0;
    let high = this.#pages.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.#pages[middle]!.start <= at) low = middle;
      else high = middle;
    }
    return this.#pages[low]!;
  }
}

/** Reads the head of the record at `at`. */
function readPreviousOffset(cursor: ByteCursor, at: number): number {
  const back = cursor.uvarint();
  return back === 0 ? NO_RECORD : at - back;
}
