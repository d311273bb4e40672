/**
 * The rows that all quiet chunks have received in one period, packed as in packed-rows.ts. Those of
 * one chunk are a "run", which is described by a few integers instead of an object.
 *
 * A generation is filled in the order of arrival, so a run is a list of "slices" of its pages. Once it
 * is full, it moves to files in which each run is contiguous and has a checksum.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import type { SpillFile } from "../../ports/spill-file.ts";
import type { MaybeYield } from "./builder.ts";
import { packRow } from "./packed-rows.ts";

/** The fields of a run. It is addressed by the offset of its first field. */
export const RUN = {
  /** The chunk's previous run, or -1. */
  previousGeneration: 0,
  previousRun: 1,
  rows: 2,
  /** Counted like `HeadBlock.size`. */
  rowBytes: 3,
  /** The packed size. */
  size: 4,
  /** The halves of the first and last timestamp. */
  minLow: 5,
  minHigh: 6,
  maxLow: 7,
  maxHigh: 8,
} as const;
/** The last three fields have one meaning in memory, and another in files. */
const IN_MEMORY = { order: 9, lastSlice: 10, lastRowStart: 11 } as const;
const IN_FILE = { file: 9, offset: 10, checksum: 11 } as const;
const RUN_FIELDS = 12;
const SLICE = { previous: 0, page: 1, start: 2, end: 3 } as const;
const SLICE_FIELDS = 4;

/** A page takes no further row once it has this size. */
const PAGE_BYTES = 120 << 10;
const PAGE_CAPACITY = 128 << 10;
const FILE_BYTES = 2 << 20;
const RUNS_PER_STEP = 1024;
/** A read that begins at most this far after the previous one also fetches the following runs. */
const MAX_GAP_BYTES = 4 << 10;
const READ_AHEAD_BYTES = 64 << 10;
const TIMESTAMP_BYTES = 8;

export type SizedFile = SpillFile & { readonly size: number };

interface FileRange {
  readonly file: SizedFile;
  readonly start: number;
  readonly end: number;
  readonly bytes: Promise<Uint8Array>;
}

export class RowGeneration {
  readonly number: number;
  /** The packed size of all rows. */
  size = 0;
  #runs = new IntList();
  #slices = new IntList();
  #pages: ByteWriter[] = [];
  #files: readonly SizedFile[] | undefined;
  #lastRead: FileRange | undefined;

  constructor(number: number) {
    this.number = number;
  }

  /** The fields of all runs. Adding a run may replace the array. */
  get runs(): Int32Array {
    return this.#runs.values;
  }

  get isInMemory(): boolean {
    return this.#files === undefined;
  }

  get memoryBytes(): number {
    const rowBytes = this.isInMemory ? this.size + PAGE_CAPACITY : READ_AHEAD_BYTES;
    return rowBytes + this.#runs.values.byteLength + this.#slices.values.byteLength;
  }

  /** Returns an empty run. In the files, runs are sorted by `order`. */
  addRun(order: number): number {
    const run = this.#runs.length;
    for (let field = 0; field < RUN_FIELDS; field++) this.#runs.push(0);
    this.runs[run + IN_MEMORY.order] = order;
    this.runs[run + IN_MEMORY.lastSlice] = -1;
    return run;
  }

  /** Adds a row to the run's bytes, and returns its packed size. The caller counts it in the run. */
  append(run: number, block: Block, row: number, metadata: MetadataColumn | undefined): number {
    const pages = this.#pages;
    if (pages.length === 0 || pages[pages.length - 1]!.size >= PAGE_BYTES)
      pages.push(new ByteWriter(PAGE_CAPACITY));
    const page = pages[pages.length - 1]!;
    const start = page.size;
    packRow(page, block, row, metadata);
    const { runs } = this;
    const slices = this.#slices;
    const lastSlice = runs[run + IN_MEMORY.lastSlice]!;
    if (start > 0 && lastSlice === slices.length - SLICE_FIELDS) {
      slices.values[lastSlice + SLICE.end] = page.size;
    } else {
      runs[run + IN_MEMORY.lastSlice] = slices.length;
      slices.push(lastSlice);
      slices.push(pages.length - 1);
      slices.push(start);
      slices.push(page.size);
    }
    runs[run + IN_MEMORY.lastRowStart] = start;
    this.size += page.size - start;
    return page.size - start;
  }

  /** Returns a view of the last line of a run that is in memory. */
  getLastLine(run: number): Uint8Array {
    const page = this.#slices.values[this.runs[run + IN_MEMORY.lastSlice]! + SLICE.page]!;
    const start = this.runs[run + IN_MEMORY.lastRowStart]!;
    const cursor = new ByteCursor(this.#pages[page]!.view(), start + TIMESTAMP_BYTES);
    return cursor.take(cursor.uvarint());
  }

  /** Returns a copy of a run that is in memory. */
  copyRun(run: number): Uint8Array {
    const out = new ByteWriter(this.runs[run + RUN.size]!);
    this.#writeRun(run, out);
    return out.view();
  }

  /** Returns the rows that the run has now. The caller must not modify or release them. */
  read(run: number): Uint8Array | Promise<Uint8Array> {
    return this.isInMemory ? this.copyRun(run) : this.#readFromFile(run);
  }

  /**
   * Writes the runs and frees the pages. No row may be added from now on. After a failure the rows
   * are still in memory, and the files that were written are unused.
   */
  async moveToFiles(
    write: (bytes: Uint8Array) => Promise<SizedFile>,
    maybeYield: MaybeYield,
  ): Promise<void> {
    const moved = new IntList();
    moved.values = this.runs.slice(0, this.#runs.length);
    moved.length = this.#runs.length;
    const files: SizedFile[] = [];
    const out = new ByteWriter(Math.min(this.size, FILE_BYTES + PAGE_CAPACITY));
    const sorted = this.#sortRuns();
    for (let index = 0; index < sorted.length; index++) {
      const run = sorted[index]!;
      const offset = out.size;
      this.#writeRun(run, out);
      moved.values[run + IN_FILE.file] = files.length;
      moved.values[run + IN_FILE.offset] = offset;
      moved.values[run + IN_FILE.checksum] = crc32c(out.view(offset));
      if (out.size >= FILE_BYTES || index === sorted.length - 1) {
        files.push(await write(out.view()));
        out.reset();
      }
      if (index % RUNS_PER_STEP === 0) await maybeYield();
    }
    this.#runs = moved;
    this.#files = files;
    this.#slices.release();
    this.#slices = new IntList();
    for (const page of [out, ...this.#pages.splice(0)]) release(new Uint8Array(page.view().buffer));
  }

  #sortRuns(): Int32Array {
    const { runs } = this;
    const sorted = new Int32Array(this.#runs.length / RUN_FIELDS);
    for (let index = 0; index < sorted.length; index++) sorted[index] = RUN_FIELDS * index;
    return sorted.sort((a, b) => runs[a + IN_MEMORY.order]! - runs[b + IN_MEMORY.order]!);
  }

  #writeRun(run: number, out: ByteWriter): void {
    const { values } = this.#slices;
    const newestFirst: number[] = [];
    for (let slice = this.runs[run + IN_MEMORY.lastSlice]!; slice >= 0; ) {
      newestFirst.push(slice);
      slice = values[slice + SLICE.previous]!;
    }
    for (const slice of newestFirst.reverse()) {
      const page = this.#pages[values[slice + SLICE.page]!]!;
      out.append(page, values[slice + SLICE.start]!, values[slice + SLICE.end]!);
    }
  }

  async #readFromFile(run: number): Promise<Uint8Array> {
    const { runs } = this;
    const file = this.#files![runs[run + IN_FILE.file]!]!;
    const start = runs[run + IN_FILE.offset]!;
    const end = start + runs[run + RUN.size]!;
    const range = this.#fetch(file, start, end);
    try {
      const bytes = (await range.bytes).subarray(start - range.start, end - range.start);
      if ((crc32c(bytes) | 0) !== runs[run + IN_FILE.checksum]) throw file.createDamageError();
      return bytes;
    } catch (error) {
      if (this.#lastRead === range) this.#lastRead = undefined;
      throw error;
    }
  }

  /** Checkpoints, merges and broad queries visit the runs in order, and so read each file once. */
  #fetch(file: SizedFile, start: number, runEnd: number): FileRange {
    const last = this.#lastRead;
    const isAfterLast = last?.file === file && start >= last.start;
    if (isAfterLast && runEnd <= last.end) return last;
    const isSequential = isAfterLast && start <= last.end + MAX_GAP_BYTES;
    const aheadEnd = Math.min(file.size, start + READ_AHEAD_BYTES);
    const end = isSequential ? Math.max(runEnd, aheadEnd) : runEnd;
    const range = { file, start, end, bytes: file.read(start, end - start) };
    if (end - start <= READ_AHEAD_BYTES) this.#lastRead = range;
    return range;
  }
}

/** The generations that chunks still refer to. The last one takes the new rows. */
export class RowBuffer {
  open = new RowGeneration(0);
  /** Their numbers are consecutive. A change replaces the list, so that a reader can keep it. */
  generations: readonly RowGeneration[] = [this.open];

  /** Starts a new generation, unless the open one is empty. */
  seal(): void {
    if (this.open.size === 0) return;
    this.open = new RowGeneration(this.open.number + 1);
    this.generations = [...this.generations, this.open];
  }

  /** Removes and returns the generations before one with this number. */
  dropBefore(number: number): RowGeneration[] {
    if (number > this.open.number) this.seal();
    const count = Math.min(number, this.open.number) - this.generations[0]!.number;
    if (count <= 0) return [];
    const dropped = this.generations.slice(0, count);
    this.generations = this.generations.slice(count);
    return dropped;
  }
}
