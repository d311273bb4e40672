/** Encodes the entries of several chunks of one stream as fewer chunks, each entry once, and verifies the result. */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { compareTimes, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { ChunkBuilder } from "../chunk/builder.ts";
import { type ChunkTable, readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import { withoutDuplicates } from "../chunk/deduplicate.ts";
import { getRowPairs, sameLine, samePairs } from "../chunk/entry-equality.ts";
import { mergeBlocks, rowsWithin } from "../chunk/merge.ts";
import { type ChunkObject, encodeObject, openObject } from "../chunk/object.ts";
import { roundToKb } from "../store/index/estimate-volume.ts";

export interface DecodedChunk {
  readonly object: ChunkObject;
  readonly table: ChunkTable;
  readonly blocks: readonly Block[];
}

export interface MergedChunk {
  readonly ref: ChunkRef;
  readonly object: Uint8Array;
}

interface EncodeOptions {
  readonly blockSize: number;
  readonly targetSize: number;
  readonly codecs: Codecs;
  readonly pacer: Pacer;
}

/** Throws Corrupt. */
export async function decodeChunk(object: ChunkObject, codecs: Codecs): Promise<DecodedChunk> {
  const table = readTable(object.chunk);
  const symbols = await readSymbols(object.chunk, table, codecs);
  const blocks: Block[] = [];
  for (const meta of table.blocks)
    blocks.push(await readBlock(object.chunk, table, meta, symbols, codecs));
  return { object, table, blocks };
}

/**
 * Queries return both copies of an entry repeated within a block. Merging would drop one and change
 * results.
 */
export function hasDuplicateEntries({ blocks }: DecodedChunk): boolean {
  return blocks.some((block) => withoutDuplicates(block, undefined) !== undefined);
}

/** The new chunks have the encoding of the last input. Throws Corrupt unless they decode to the inputs' entries. */
export async function mergeChunks(
  inputs: readonly DecodedChunk[],
  options: EncodeOptions,
): Promise<MergedChunk[]> {
  const blocks = inputs.flatMap((input) => input.blocks);
  const copies = inputs.flatMap((input, copy) => input.blocks.map(() => copy));
  const { block } = mergeBlocks(blocks, copies);
  const { object: header, table } = inputs.at(-1)!;
  const format = inputs.some((input) => input.table.format >= 4) ? 4 : 3;
  const merged: MergedChunk[] = [];
  for (let row = 0; row < block.rows; ) {
    const builder = new ChunkBuilder({ ...options, format, encoding: table.encoding });
    // Entries with one timestamp stay in one chunk, which keeps their order.
    do {
      builder.append(block, row++);
      if (row % 1024 === 0) await options.pacer.step();
    } while (
      row < block.rows &&
      (builder.hasSpaceFor(block, row) || block.times[row] === block.times[row - 1])
    );
    const chunk = await builder.close();
    const { minTime, maxTime } = builder.bounds();
    const bounds = { fromMs: nsToMs(minTime), throughMs: nsToMsCeil(maxTime) };
    const object = encodeObject({ ...header, ...bounds, chunk });
    const kb = roundToKb(builder.uncompressedSize);
    merged.push({
      object,
      ref: { ...bounds, checksum: crc32c(object), kb, entries: builder.rows },
    });
  }
  await verify(blocks, merged, options);
  return merged;
}

async function verify(
  inputs: readonly Block[],
  merged: readonly MergedChunk[],
  { codecs, pacer }: EncodeOptions,
): Promise<void> {
  const blocks: Block[] = [];
  for (const { object } of merged)
    blocks.push(...(await decodeChunk(openObject(object), codecs)).blocks);
  const { block: output, duplicates } = mergeBlocks(blocks);
  const found = new Uint8Array(output.rows);
  for (const input of inputs) {
    findEntries(input, output, found);
    await pacer.step();
  }
  if (duplicates > 0 || found.includes(0))
    throw new Corrupt("a joined chunk has entries that the originals lack");
}

/** Marks the row of `output` that has each entry of `input`. */
function findEntries(input: Block, output: Block, found: Uint8Array): void {
  const inputTimes = toLanes(input.times);
  const outputTimes = toLanes(output.times);
  const isSame = (row: number, at: number) =>
    at < output.rows &&
    compareTimes(inputTimes, row, outputTimes, at) === 0 &&
    sameLine(input, row, output, at) &&
    samePairs(getRowPairs(input.metadata, row), getRowPairs(output.metadata, at));
  for (let row = 0, at = 0; row < input.rows; row++, at++) {
    if (!isSame(row, at)) {
      // Search the rows of this timestamp in a circle: the entry is most often just ahead.
      const time = input.times[row]!;
      const { first, end } = rowsWithin(output, time, time + 1n);
      let left = end - first;
      do {
        if (left-- === 0) throw new Corrupt(`a joined chunk lacks an entry of time ${time}`);
        at = at >= first && at + 1 < end ? at + 1 : first;
      } while (!isSame(row, at));
    }
    found[at] = 1;
  }
}
