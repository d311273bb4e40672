/** The input of a `MemoryGroup` as plain data, so that another thread can build it. */

import { IntList } from "../../lib/bytes/int-list.ts";
import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { type PackedRows, packRow } from "../chunk/packed-rows.ts";
import type { Pause } from "./line-parser.ts";
import type { MemoryGroupData } from "./memory-group.ts";
import { MAX_LINE_BYTES, MemoryGroupBuilder } from "./memory-group-builder.ts";

/** It either parses batches or copies ranges of other groups. */
export interface GroupTask {
  readonly kind: "group";
  readonly rows: number;
  /** The rows of many streams, so their timestamps are in no order. Running consumes their bytes. */
  readonly batches: readonly PackedRows[];
  readonly sources: readonly MemoryGroupData[];
  /** Three numbers for each range: its source, its first row and its end. */
  readonly ranges: Int32Array;
}

/** Packed rows within the output of a writer. */
export interface PackedRange {
  readonly source: ByteWriter;
  readonly start: number;
  readonly end: number;
  readonly rows: number;
  readonly lineBytes: number;
}

/** Runs a task on another thread, or returns undefined if the caller should run it. */
export type OffloadGroupTask = (task: GroupTask) => Promise<MemoryGroupData> | undefined;

/** The result lacks the last rows of the batches if they have too many distinct terms. */
export async function runGroupTask(
  { batches, sources, ranges }: GroupTask,
  pause: Pause,
): Promise<MemoryGroupData> {
  const builder = new MemoryGroupBuilder(pause);
  for (const batch of batches) {
    if ((await builder.addBatch(batch)) < batch.rows) break;
    release(batch.bytes);
  }
  for (let index = 0; index < ranges.length; index += 3)
    await builder.copyRows(sources[ranges[index]!]!, ranges[index + 1]!, ranges[index + 2]!);
  return await builder.finish();
}

const BATCH_BYTES = 200 << 10;

/** Collects a task. Parsing has a fixed cost for each block, so small ones are joined. */
export class GroupTaskBuilder {
  rows = 0;
  lineBytes = 0;
  readonly #batches: PackedRows[] = [];
  readonly #sources: MemoryGroupData[] = [];
  readonly #ranges = new IntList();
  readonly #batch = new ByteWriter();
  #batchRows = 0;

  /** Copies up to `maxRows` rows, as far as their lines fit into a group. Returns their number. */
  addLines(block: Block, maxRows: number): number {
    const { rows, starts, ends, metadata } = block;
    let row = 0;
    for (; row < rows && row < maxRows && this.lineBytes < MAX_LINE_BYTES; row++) {
      packRow(this.#batch, block, row, metadata);
      this.#countPacked(1, ends[row]! - starts[row]!);
    }
    return row;
  }

  /** Copies rows that are already packed. They must fit. */
  addPacked({ source, start, end, rows, lineBytes }: PackedRange): void {
    this.#batch.append(source, start, end);
    this.#countPacked(rows, lineBytes);
  }

  /** Adds the rows [first, end) of another group. */
  addRange(source: MemoryGroupData, first: number, end: number): void {
    const index = this.#sources.indexOf(source);
    this.#ranges.push(index < 0 ? this.#sources.push(source) - 1 : index);
    this.#ranges.push(first);
    this.#ranges.push(end);
    this.rows += end - first;
    for (let row = first; row < end; row++) this.lineBytes += source.lengths[row]!;
  }

  finish(): GroupTask {
    if (this.#batchRows > 0) this.#endBatch();
    const ranges = this.#ranges.view();
    const { rows } = this;
    return { kind: "group", rows, batches: this.#batches, sources: this.#sources, ranges };
  }

  #countPacked(rows: number, lineBytes: number): void {
    this.rows += rows;
    this.lineBytes += lineBytes;
    this.#batchRows += rows;
    if (this.#batch.size >= BATCH_BYTES) this.#endBatch();
  }

  #endBatch(): void {
    this.#batches.push({ rows: this.#batchRows, bytes: this.#batch.take() });
    this.#batch.reset();
    this.#batchRows = 0;
  }
}
