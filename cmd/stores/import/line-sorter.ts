/**
 * Sorts the lines that `lokits ingest` imports by time, in bounded memory. Most logs are nearly in
 * order, so lines are buffered, and the older half is written whenever the buffer is full.
 *
 * A line that is older than those already written is late. Late lines are held back, in a temporary
 * file if there are many, and become separate chunks at the end.
 */
import { firstRowAt, toLanes } from "../../../core/lib/bytes/timestamp-lanes.ts";
import { fingerprint } from "../../../core/lib/labels/fingerprint.ts";
import { printLabels } from "../../../core/lib/labels/labels.ts";
import type { Block, StreamId } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { withoutDuplicates } from "../../../core/storage/chunk/deduplicate.ts";
import { pickRows } from "../../../core/storage/chunk/sort.ts";
import { LineSort } from "../../platform/line-sort.ts";
import {
  copyRowRange,
  encodeRowMetadata,
  entriesToBlock,
  linesToBlock,
  sortRows,
} from "./blocks.ts";
import type { ChunkWriter } from "./chunk-writer.ts";
import type { DistinctEntries } from "./distinct-entries.ts";
import type { Batch } from "./line-reader.ts";

/** The size limit of the main buffer, and separately of the buffer of late lines. */
const BUFFER_BYTES = 16 << 20;
/** The size of a row's timestamp and its two offsets. */
const ROW_OVERHEAD_BYTES = 16;

interface StreamBuffer {
  readonly id: StreamId;
  /** The stream's position in `#streams`, which identifies it among the late lines. */
  readonly streamNumber: number;
  blocks: Block[];
  /** The timestamp of the newest line written. */
  lastWrittenTime: bigint | undefined;
}

/** The destination of the sorted rows. */
export type SortedWriter = Pick<ChunkWriter, "write" | "flush" | "close">;

export interface SorterOptions {
  /** The buffer size limit in bytes. It defaults to BUFFER_BYTES. */
  readonly maxBufferBytes?: number;
  /**
   * If true, nothing is written until `close`, which writes each stream fully in order. This is for
   * servers, which reject late lines.
   */
  readonly isStrict?: boolean;
  /**
   * If set, repeated entries are kept by adjusting their timestamps. Otherwise duplicates are
   * dropped.
   */
  readonly distinct?: DistinctEntries | undefined;
}

export class LineSorter {
  readonly #writer: SortedWriter;
  readonly #distinct: DistinctEntries | undefined;
  readonly #isStrict: boolean;
  readonly #maxBufferBytes: number;
  readonly #streams = new Map<string, StreamBuffer>();
  /** Rows held back until `close`: those older than what was written, or all in strict mode. */
  readonly #late: LineSort;
  #bufferedBytes = 0;
  #lateRows = 0;

  constructor(writer: SortedWriter, options: SorterOptions = {}) {
    this.#isStrict = options.isStrict ?? false;
    this.#writer = writer;
    this.#distinct = options.distinct;
    this.#maxBufferBytes = options.maxBufferBytes ?? BUFFER_BYTES;
    this.#late = new LineSort({ runBytes: this.#maxBufferBytes });
  }

  async send({ streams }: Batch): Promise<void> {
    for (const { labels, entries } of streams) await this.add(labels, entriesToBlock(entries));
  }

  /** Adds rows to a stream. They may be in any order. */
  async add(labels: Labels, rows: Block): Promise<void> {
    const key = printLabels(labels);
    let buffer = this.#streams.get(key);
    if (buffer === undefined) {
      const id = { labels, fingerprint: fingerprint(labels) };
      const streamNumber = this.#streams.size;
      buffer = { id, streamNumber, blocks: [], lastWrittenTime: undefined };
      this.#streams.set(key, buffer);
    }
    buffer.blocks.push(rows);
    this.#bufferedBytes += estimateBytes(rows);
    if (this.#bufferedBytes >= this.#maxBufferBytes) await this.#writeOldest(0.5);
  }

  async close(): Promise<void> {
    try {
      await this.#writeOldest(1);
      // Flush the open chunks first, because the late lines are older than their content.
      await this.#writer.flush();
      await this.#writeLate();
      await this.#writer.close();
    } finally {
      this.#late.close();
    }
  }

  /** Writes the oldest `fraction` of each stream's buffered lines. */
  async #writeOldest(fraction: number): Promise<void> {
    this.#bufferedBytes = 0;
    for (const buffer of this.#streams.values()) {
      if (buffer.blocks.length === 0) continue;
      const block = sortRows(buffer.blocks);
      buffer.blocks = [];
      const lateRows = this.#countLateRows(buffer, block);
      if (lateRows > 0) await this.#holdBack(buffer, copyRowRange(block, 0, lateRows));
      let end = lateRows + Math.ceil((block.rows - lateRows) * fraction);
      // Duplicates are only found among the rows that are written together.
      if (this.#distinct === undefined && end > lateRows)
        end = firstRowAt(toLanes(block.times), block.rows, block.times[end - 1]! + 1n);
      if (end > lateRows) {
        await this.#write(buffer.id, copyRowRange(block, lateRows, end));
        buffer.lastWrittenTime = block.times[end - 1]!;
      }
      if (end === block.rows) continue;
      const rest = copyRowRange(block, end, block.rows);
      buffer.blocks.push(rest);
      this.#bufferedBytes += estimateBytes(rest);
    }
  }

  /** Returns how many rows at the start of a sorted block must be held back. */
  #countLateRows({ lastWrittenTime }: StreamBuffer, block: Block): number {
    if (this.#isStrict) return block.rows;
    if (lastWrittenTime === undefined) return 0;
    // A row that may repeat a written one goes into another chunk, where queries drop it.
    const firstTime = this.#distinct === undefined ? lastWrittenTime + 1n : lastWrittenTime;
    return firstRowAt(toLanes(block.times), block.rows, firstTime);
  }

  #write(stream: StreamId, block: Block): Promise<void> {
    const rows = this.#distinct?.separate(stream.labels, block) ?? deduplicate(block);
    return this.#writer.write(stream, rows);
  }

  async #holdBack({ streamNumber: stream }: StreamBuffer, block: Block): Promise<void> {
    for (let row = 0; row < block.rows; row++)
      this.#late.add({
        stream,
        time: block.times[row]!,
        rank: 0,
        number: this.#lateRows++,
        text: block.text.subarray(block.starts[row], block.ends[row]),
        metadata: encodeRowMetadata(block, row),
      });
    await this.#late.pauseIfDue();
  }

  async #writeLate(): Promise<void> {
    const byNumber = [...this.#streams.values()];
    for (const lines of this.#late.finish()) {
      for (let start = 0, end = 0; start < lines.length; start = end) {
        const { stream } = lines[start]!;
        while (lines[end]?.stream === stream) end++;
        await this.#write(byNumber[stream]!.id, linesToBlock(lines.slice(start, end)));
      }
    }
  }
}

function deduplicate(block: Block): Block {
  const found = withoutDuplicates(block, undefined);
  return found === undefined ? block : pickRows(block, found.kept);
}

function estimateBytes({ text, rows, metadata }: Block): number {
  const symbols =
    metadata?.symbols.reduce((size, { length }) => size + length + ROW_OVERHEAD_BYTES, 0) ?? 0;
  return text.length + ROW_OVERHEAD_BYTES * rows + symbols + (metadata?.pairs.byteLength ?? 0);
}
