/**
 * A buffer with the newest rows of all streams of a tenant, in the order of their arrival. The index
 * of recent lines is built from it, because collecting a row or two from each of thousands of chunks,
 * or decompressing them, costs more than parsing them.
 *
 * The rows that a push adds to a chunk are a "slice", which links to that chunk's previous one. The
 * buffer may lack any slice, and the index then reads the chunk instead.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { release } from "../../lib/bytes/release.ts";
import { compareTimes, joinHalves } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { RowRange } from "../../model/row-range.ts";
import { sameLine } from "../../storage/chunk/deduplicate.ts";
import { packRow } from "../../storage/chunk/packed-rows.ts";
import type { PackedRange } from "../../storage/segment/memory-group-task.ts";
import type { MemChunk } from "./stream.ts";

/** The buffers of all tenants together take at most this much, and this share of the index's memory. */
const MAX_BYTES = 32 << 20;
const MAX_MEMORY_FRACTION = 1 / 4;
const CUT_FRACTION = 3 / 8;
/** A page takes no further slice once it has this size. The first of a tenant starts small. */
const PAGE_BYTES = 192 << 10;
const PAGE_CAPACITY = 224 << 10;
/** Rows with one timestamp are compared pairwise, up to this many. */
const MAX_TIED_ROWS = 32;

/** The fields of a slice in its page's list. */
const FIELD = { previousPage: 0, previous: 1, position: 2, rows: 3, lineBytes: 4, end: 5 } as const;
const FIELDS = 6;
/** An address is a page's number times this, plus the offset of a slice's fields. */
const PAGE_ADDRESSES = 2 ** 20;
/** Numbers wrap around, so that they fit into a field. */
const PAGE_NUMBERS = 2 ** 31;

interface Page {
  readonly packed: ByteWriter;
  readonly slices: IntList;
  reservedBytes: number;
}

/** The last rows of a chunk. They are distinct and in time order. */
export interface BufferedTail {
  readonly ranges: readonly PackedRange[];
  readonly rows: number;
  readonly lineBytes: number;
  readonly minTime: bigint;
}

export class RecentRows {
  readonly #memory: MemoryReservation;
  readonly #pages = new Map<number, Page>();
  /** The pages that the last cut has freed. New ones would soon need a full garbage collection. */
  readonly #spare: Page[] = [];
  #open: Page | undefined;
  #openNumber = 0;
  #unmarkedBytes = 0;
  readonly #maxBytes: number;

  /** All tenants share the reservation. */
  constructor(memory: MemoryReservation) {
    this.#memory = memory;
    this.#maxBytes = Math.min(MAX_BYTES, MAX_MEMORY_FRACTION * memory.holder.maxBytes);
  }

  /** Whether a cut should start now, so that the buffer does not fill before that cut ends. */
  get needsCut(): boolean {
    return this.#unmarkedBytes >= CUT_FRACTION * this.#maxBytes;
  }

  /** Adds the rows that were just appended to a chunk. The first must be newer than all its others. */
  add(chunk: MemChunk, range: RowRange): void {
    const memory = this.#memory;
    const hasRoom = memory.usedBytes < this.#maxBytes || this.#spare.length > 0;
    if (!hasRoom || !areDistinctAndOrdered(range)) return;
    const { batch, first, end } = range;
    const { builder, lastSlice } = chunk;
    const page = this.#getOpenPage();
    const { packed, slices } = page;
    const metadata = builder.storesMetadata ? batch.metadata : undefined;
    const start = packed.size;
    let lineBytes = 0;
    for (let row = first; row < end; row++) {
      packRow(packed, batch, row, metadata);
      lineBytes += batch.ends[row]! - batch.starts[row]!;
    }
    this.#unmarkedBytes += packed.size - start;
    chunk.lastSlice = this.#openNumber * PAGE_ADDRESSES + slices.length;
    slices.push(lastSlice === undefined ? -1 : Math.floor(lastSlice / PAGE_ADDRESSES));
    slices.push((lastSlice ?? 0) % PAGE_ADDRESSES);
    slices.push(builder.rows - (end - first));
    slices.push(end - first);
    slices.push(lineBytes);
    slices.push(packed.size);
    const bytes = packed.capacity + slices.values.byteLength;
    if (bytes > page.reservedBytes) memory.forceReserve(bytes - page.reservedBytes);
    page.reservedBytes = bytes;
  }

  /** Returns a chunk's rows from a position on, unless the buffer lacks some of them. */
  findTail(
    { builder, lastSlice }: Pick<MemChunk, "builder" | "lastSlice">,
    firstPosition: number,
  ): BufferedTail | undefined {
    if (lastSlice === undefined) return undefined;
    const ranges: PackedRange[] = [];
    const endPosition = builder.rows;
    let page = this.#pages.get(Math.floor(lastSlice / PAGE_ADDRESSES));
    let slice = lastSlice % PAGE_ADDRESSES;
    let lineBytes = 0;
    for (let position = endPosition; page !== undefined && position > firstPosition; ) {
      const {
        packed: source,
        slices: { values },
      } = page;
      const rows = values[slice + FIELD.rows]!;
      position -= rows;
      if (values[slice + FIELD.position] !== position) return undefined;
      const start = slice === 0 ? 0 : values[slice - FIELDS + FIELD.end]!;
      const sliceBytes = values[slice + FIELD.lineBytes]!;
      ranges.push({ source, start, end: values[slice + FIELD.end]!, rows, lineBytes: sliceBytes });
      lineBytes += sliceBytes;
      if (position === firstPosition) {
        const minTime = joinHalves(source.readU32le(start), source.readU32le(start + 4));
        return { ranges: ranges.reverse(), rows: endPosition - position, lineBytes, minTime };
      }
      page = this.#pages.get(values[slice + FIELD.previousPage]!);
      slice = values[slice + FIELD.previous]!;
    }
    return undefined;
  }

  /** Returns a function that drops the rows that have been added by now. */
  mark(): () => void {
    const numbers = [...this.#pages.keys()];
    this.#open = undefined;
    this.#unmarkedBytes = 0;
    return () => {
      this.#freeSpare();
      for (const number of numbers) this.#retire(number);
    };
  }

  clear(): void {
    this.mark()();
    this.#freeSpare();
  }

  #getOpenPage(): Page {
    if (this.#open !== undefined && this.#open.packed.size < PAGE_BYTES) return this.#open;
    this.#open = this.#spare.pop() ?? {
      packed: new ByteWriter(this.#open && PAGE_CAPACITY),
      slices: new IntList(),
      reservedBytes: 0,
    };
    this.#openNumber = (this.#openNumber + 1) % PAGE_NUMBERS;
    this.#pages.set(this.#openNumber, this.#open);
    return this.#open;
  }

  #retire(number: number): void {
    const page = this.#pages.get(number);
    if (page === undefined) return;
    this.#pages.delete(number);
    page.packed.reset();
    page.slices.length = 0;
    if (page.packed.capacity === PAGE_CAPACITY) this.#spare.push(page);
    else this.#free(page);
  }

  #freeSpare(): void {
    for (const page of this.#spare.splice(0)) this.#free(page);
  }

  #free({ packed, reservedBytes }: Page): void {
    this.#memory.release(reservedBytes);
    release(new Uint8Array(packed.view().buffer));
  }
}

/** A chunk does not notice a duplicate of a row in an earlier block. */
function areDistinctAndOrdered({ batch, first, end }: RowRange): boolean {
  const { lanes } = getViews(batch);
  for (let row = first + 1, firstTied = first; row < end; row++) {
    const order = compareTimes(lanes, row, lanes, row - 1);
    if (order > 0) firstTied = row;
    if (order < 0 || row - firstTied >= MAX_TIED_ROWS) return false;
    for (let other = firstTied; other < row; other++)
      if (sameLine(batch, other, batch, row)) return false;
  }
  return true;
}
