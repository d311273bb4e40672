/**
 * Lets an import sort more log rows than fit in memory, by an external merge sort. The sorter
 * writes each sorted batch of rows (a run) to a temporary file, and at the end reads all runs back,
 * merged in time order. Runs are stored in small pages, so the merge needs only one page of each in
 * memory.
 */
import { type FileHandle, mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { Block } from "../../../core/model/block.ts";
import { rowsWithin } from "../../../core/storage/chunk/merge.ts";
import { copyRowRange, sortRows } from "./blocks.ts";

/** The maximum total size of the lines in a page. A longer line gets its own page. */
const PAGE_BYTES = 128 << 10;
const TIMESTAMP_BYTES = 8;
const ROW_HEADER_BYTES = TIMESTAMP_BYTES + 4;

/**
 * The location of some rows of one stream. A page starts with each row's timestamp (i64) and line
 * length (u32), little-endian. The lines follow, and then any structured metadata as JSON.
 */
interface Page {
  /** The page's byte offset in the file. */
  readonly offset: number;
  readonly rows: number;
  readonly size: number;
}

/** Maps a stream number to its pages, in time order. */
type Run = ReadonlyMap<number, readonly Page[]>;

export class SortedRunsFile {
  readonly #folder: string;
  readonly #file: FileHandle;
  readonly #runs: Run[] = [];
  #size = 0;

  static async open(): Promise<SortedRunsFile> {
    const folder = await mkdtemp(join(tmpdir(), "lokits-ingest-"));
    const file = await open(join(folder, "runs"), "w+");
    // Unlink the open file if the system allows it, so that a killed process leaves nothing behind.
    await rm(folder, { recursive: true }).catch(() => undefined);
    return new SortedRunsFile(folder, file);
  }

  private constructor(folder: string, file: FileHandle) {
    this.#folder = folder;
    this.#file = file;
  }

  /** Bytes that were written. */
  get size(): number {
    return this.#size;
  }

  /** Adds a run of sorted rows, keyed by stream number. */
  async add(streams: Iterable<readonly [number, Block]>): Promise<void> {
    const run = new Map<number, Page[]>();
    for (const [stream, block] of streams) {
      const pages: Page[] = [];
      for (let first = 0; first < block.rows; ) {
        const end = pageEnd(block, first);
        pages.push(await this.#write(block, first, end));
        first = end;
      }
      if (pages.length > 0) run.set(stream, pages);
    }
    this.#runs.push(run);
  }

  /** The streams that have rows here. */
  streams(): Set<number> {
    return new Set(this.#runs.flatMap((run) => [...run.keys()]));
  }

  /** Yields all rows of a stream in time order, holding about one page per run in memory. */
  async *readMerged(stream: number): AsyncGenerator<Block> {
    const cursors = this.#runs.flatMap((run) => {
      const pages = run.get(stream);
      return pages === undefined
        ? []
        : [{ pages, nextPage: 0, block: undefined as Block | undefined }];
    });
    for (;;) {
      for (const cursor of cursors) {
        const page = cursor.pages[cursor.nextPage];
        if (cursor.block !== undefined || page === undefined) continue;
        cursor.block = await this.#read(page);
        cursor.nextPage++;
      }
      const open = cursors.filter(({ block }) => block !== undefined);
      if (open.length === 0) return;
      // Find the timestamp up to which (inclusive) rows can be emitted, because no unread page
      // holds an older row.
      let safeTime: bigint | undefined;
      for (const { block, pages, nextPage } of open) {
        if (nextPage === pages.length) continue;
        const last = block!.times[block!.rows - 1]!;
        if (safeTime === undefined || last < safeTime) safeTime = last;
      }
      const ready: Block[] = [];
      for (const cursor of open) {
        const block = cursor.block!;
        const end =
          safeTime === undefined ? block.rows : rowsWithin(block, safeTime, safeTime + 1n).end;
        if (end > 0) ready.push(copyRowRange(block, 0, end));
        cursor.block = end === block.rows ? undefined : copyRowRange(block, end, block.rows);
      }
      yield sortRows(ready);
    }
  }

  async close(): Promise<void> {
    await this.#file.close();
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #write(block: Block, first: number, end: number): Promise<Page> {
    const { times, text, starts, ends } = block;
    let size = ROW_HEADER_BYTES * (end - first);
    for (let row = first; row < end; row++) size += ends[row]! - starts[row]!;
    const column = block.metadata && copyRowRange(block, first, end).metadata;
    const metadataJson = utf8(
      column ? JSON.stringify([column.symbols, [...column.pairStarts], [...column.pairs]]) : "",
    );
    size += metadataJson.length;
    const bytes = new Uint8Array(size);
    bytes.set(metadataJson, size - metadataJson.length);
    const view = new DataView(bytes.buffer);
    let offset = ROW_HEADER_BYTES * (end - first);
    for (let row = first; row < end; row++) {
      const headerOffset = ROW_HEADER_BYTES * (row - first);
      view.setBigInt64(headerOffset, times[row]!, true);
      view.setUint32(headerOffset + TIMESTAMP_BYTES, ends[row]! - starts[row]!, true);
      bytes.set(text.subarray(starts[row]!, ends[row]!), offset);
      offset += ends[row]! - starts[row]!;
    }
    const page = { offset: this.#size, rows: end - first, size };
    await this.#file.write(bytes, 0, size, this.#size);
    this.#size += size;
    return page;
  }

  async #read({ offset, rows, size }: Page): Promise<Block> {
    const text = new Uint8Array(size);
    await this.#file.read(text, 0, size, offset);
    const view = new DataView(text.buffer);
    const times = new BigInt64Array(rows);
    const starts = new Uint32Array(rows);
    const ends = new Uint32Array(rows);
    let start = ROW_HEADER_BYTES * rows;
    for (let row = 0; row < rows; row++) {
      times[row] = view.getBigInt64(ROW_HEADER_BYTES * row, true);
      starts[row] = start;
      start += view.getUint32(ROW_HEADER_BYTES * row + TIMESTAMP_BYTES, true);
      ends[row] = start;
    }
    // Any bytes after the last line are the metadata.
    if (start === size) return { rows, times, text, starts, ends };
    const [symbols, pairStarts, pairs] = JSON.parse(fromUtf8(text, start)) as [
      string[],
      number[],
      number[],
    ];
    const metadata = {
      symbols,
      pairStarts: Uint32Array.from(pairStarts),
      pairs: Uint32Array.from(pairs),
    };
    return { rows, times, text, starts, ends, metadata };
  }
}

function pageEnd({ starts, ends, rows }: Block, first: number): number {
  let size = 0;
  let row = first;
  for (; row < rows; row++) {
    size += ends[row]! - starts[row]!;
    if (size > PAGE_BYTES && row > first) break;
  }
  return row;
}
