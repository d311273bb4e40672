/** The input of a `MemoryGroup` as plain data, so that another thread can build it. */
import { getViews } from "../../lib/bytes/block-views.ts";
import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { IntList } from "./int-list.ts";
import type { Pause } from "./line-parser.ts";
import type { MemoryGroupData } from "./memory-group.ts";
import { MAX_LINE_BYTES, MemoryGroupBuilder } from "./memory-group-builder.ts";

/** It either parses batches or copies ranges of other groups. */
export interface GroupTask {
  readonly kind: "group";
  readonly rows: number;
  /** The rows of many streams, so their timestamps are in no order. Running consumes their text. */
  readonly batches: readonly Block[];
  readonly sources: readonly MemoryGroupData[];
  /** Three numbers for each range: its source, its first row and its end. */
  readonly ranges: Int32Array;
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
    if ((await builder.addBlock(batch)) < batch.rows) break;
    release(batch.text);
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
  readonly #batches: Block[] = [];
  readonly #sources: MemoryGroupData[] = [];
  readonly #ranges = new IntList();
  /** The columns of the current batch. */
  readonly #text = new ByteWriter();
  readonly #lanes = new IntList();
  readonly #ends = new IntList();
  readonly #pairEnds = new IntList();
  readonly #pairs = new IntList();
  #symbols: string[] = [];
  /** The symbol that was last added at each position of a row. Most rows repeat it. */
  #lastSymbols: number[] = [];

  /** Copies up to `maxRows` rows, as far as their lines fit into a group. Returns their number. */
  addLines(block: Block, maxRows: number): number {
    const { rows, starts, ends, metadata } = block;
    const { lanes, text: view } = getViews(block);
    let row = 0;
    for (; row < rows && row < maxRows && this.lineBytes < MAX_LINE_BYTES; row++) {
      this.#text.copy(view, starts[row]!, ends[row]!);
      this.#ends.push(this.#text.size);
      this.#lanes.push(lanes[2 * row]! | 0);
      this.#lanes.push(lanes[2 * row + 1]! | 0);
      if (metadata !== undefined) this.#addPairs(metadata, row);
      this.#pairEnds.push(this.#pairs.length >> 1);
      this.lineBytes += ends[row]! - starts[row]!;
      if (this.#text.size >= BATCH_BYTES) this.#endBatch();
    }
    this.rows += row;
    return row;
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

  /** Returns the timestamp of a row that `addLines` has copied. Call `finish` first. */
  timeOf(row: number): bigint {
    let index = 0;
    while (row >= this.#batches[index]!.rows) row -= this.#batches[index++]!.rows;
    return this.#batches[index]!.times[row]!;
  }

  finish(): GroupTask {
    if (this.#ends.length > 0) this.#endBatch();
    const ranges = this.#ranges.view();
    const { rows } = this;
    return { kind: "group", rows, batches: this.#batches, sources: this.#sources, ranges };
  }

  #addPairs({ symbols, pairStarts, pairs }: MetadataColumn, row: number): void {
    const first = 2 * pairStarts[row]!;
    const last = this.#lastSymbols;
    for (let position = 0; first + position < 2 * pairStarts[row + 1]!; position++) {
      const symbol = symbols[pairs[first + position]!] ?? "";
      if (position === last.length || this.#symbols[last[position]!] !== symbol)
        last[position] = this.#symbols.push(symbol) - 1;
      this.#pairs.push(last[position]!);
    }
  }

  #endBatch(): void {
    const bounds = startWithZero(this.#ends);
    this.#batches.push({
      rows: this.#ends.length,
      times: new BigInt64Array(this.#lanes.view().slice().buffer),
      text: this.#text.take(),
      starts: bounds.subarray(0, -1),
      ends: bounds.subarray(1),
      metadata: {
        symbols: this.#symbols,
        pairStarts: startWithZero(this.#pairEnds),
        pairs: new Uint32Array(this.#pairs.view()),
      },
    });
    this.#text.reset();
    for (const list of [this.#lanes, this.#ends, this.#pairEnds, this.#pairs]) list.length = 0;
    this.#symbols = [];
    this.#lastSymbols = [];
  }
}

function startWithZero(ends: IntList): Uint32Array {
  const bounds = new Uint32Array(ends.length + 1);
  bounds.set(ends.view(), 1);
  return bounds;
}
