import { compareTimes, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { msToNs } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { ChunkBuilder, type ChunkOptions, type StoredChunk } from "../chunk/builder.ts";
import { type ChunkTable, readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import { getRowPairs, sameLine, samePairs, withoutDuplicates } from "../chunk/deduplicate.ts";
import { mergeBlocks, rowsWithin } from "../chunk/merge.ts";
import { type ChunkObject, openObject } from "../chunk/object.ts";

export interface DecodedChunk {
  readonly object: ChunkObject;
  /** The chunk's table of blocks, which is unrelated to index tables. */
  readonly table: ChunkTable;
  readonly blocks: readonly Block[];
}

export type MergedChunk = StoredChunk;

const ROWS_PER_YIELD = 1024;

export interface EncodeOptions {
  readonly blockSize: number;
  readonly targetSize: number;
  readonly codecs: Codecs;
  readonly pacer: Pacer;
}

/** Decodes all blocks of a chunk. Throws Corrupt. */
export async function decodeChunk(object: ChunkObject, codecs: Codecs): Promise<DecodedChunk> {
  const table = readTable(object.chunk);
  const symbols = readSymbols(object.chunk, table, codecs);
  const blocks: Block[] = [];
  for (const meta of table.blocks)
    blocks.push(readBlock(object.chunk, table, meta, symbols, codecs));
  return { object, table, blocks };
}

/**
 * Whether a block repeats an entry. Such a chunk is not merged: queries return both copies, so
 * dropping one would change their results.
 */
export function hasDuplicateEntries({ blocks }: DecodedChunk): boolean {
  return blocks.some((block) => withoutDuplicates(block, undefined) !== undefined);
}

/**
 * Merges chunks, using the encoding of the last input. Throws Corrupt if the result does not have
 * exactly the inputs' entries.
 */
export async function mergeChunks(
  inputs: readonly DecodedChunk[],
  options: EncodeOptions,
): Promise<MergedChunk[]> {
  const blocks = inputs.flatMap((input) => input.blocks);
  const replicaIds = inputs.flatMap((input, index) => input.blocks.map(() => index));
  const { block } = mergeBlocks(blocks, replicaIds);
  const encoder = new ChunkEncoder(inputs, options);
  await encoder.append(block);
  const merged = await encoder.finish();
  await verifySameEntries(blocks, merged, options);
  return merged;
}

/** Encodes entries as chunks of the target size, with the encoding of the last original. */
export class ChunkEncoder {
  readonly #header: ChunkObject;
  readonly #options: EncodeOptions & ChunkOptions;
  readonly #chunks: MergedChunk[] = [];
  #builder: ChunkBuilder;
  #lastTime: bigint | undefined;
  /** A chunk expires with its last line, so it spans at most a day. */
  #endTime = 0n;

  constructor(originals: readonly Omit<DecodedChunk, "blocks">[], options: EncodeOptions) {
    const { object, table } = originals.at(-1)!;
    const format = originals.some((original) => original.table.format >= 4) ? 4 : 3;
    this.#header = object;
    this.#options = { ...options, format, encoding: table.encoding };
    this.#builder = new ChunkBuilder(this.#options);
  }

  async append(block: Block): Promise<void> {
    for (let row = 0; row < block.rows; row++) {
      // Entries with one timestamp stay in one chunk, which keeps their order.
      if (
        (!this.#builder.hasSpaceFor(block, row) || block.times[row]! >= this.#endTime) &&
        block.times[row] !== (row > 0 ? block.times[row - 1] : this.#lastTime)
      )
        await this.#closeChunk();
      if (this.#builder.rows === 0) this.#endTime = block.times[row]! + msToNs(DAY_MS);
      this.#builder.append(block, row);
      if ((row + 1) % ROWS_PER_YIELD === 0) await this.#options.pacer.step();
    }
    this.#lastTime = block.times[block.rows - 1] ?? this.#lastTime;
  }

  async finish(): Promise<MergedChunk[]> {
    await this.#closeChunk();
    return this.#chunks;
  }

  async #closeChunk(): Promise<void> {
    const builder = this.#builder;
    if (builder.rows === 0) return;
    this.#builder = new ChunkBuilder(this.#options);
    const { ref, object } = await builder.closeAs(this.#header);
    this.#chunks.push({ ref, object });
  }
}

async function verifySameEntries(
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
    flagMatchingRows(input, output, found);
    await pacer.step();
  }
  if (duplicates > 0 || found.includes(0))
    throw new Corrupt("a joined chunk has entries that the originals lack");
}

/**
 * For each entry of `input`, finds the equal row of `output` and sets `found[row]` to 1. The flags
 * accumulate across calls. Throws Corrupt if an entry is missing from `output`.
 */
function flagMatchingRows(input: Block, output: Block, found: Uint8Array): void {
  const inputTimes = toLanes(input.times);
  const outputTimes = toLanes(output.times);
  const isSame = (row: number, outputRow: number) =>
    outputRow < output.rows &&
    compareTimes(inputTimes, row, outputTimes, outputRow) === 0 &&
    sameLine(input, row, output, outputRow) &&
    samePairs(getRowPairs(input.metadata, row), getRowPairs(output.metadata, outputRow));
  for (let row = 0, outputRow = 0; row < input.rows; row++, outputRow++) {
    if (!isSame(row, outputRow)) {
      // Search the rows with this timestamp from the current position, wrapping around. The entry
      // is usually just ahead.
      const time = input.times[row]!;
      const { first, end } = rowsWithin(output, time, time + 1n);
      let left = end - first;
      do {
        if (left-- === 0) throw new Corrupt(`a joined chunk lacks an entry of time ${time}`);
        outputRow = outputRow >= first && outputRow + 1 < end ? outputRow + 1 : first;
      } while (!isSame(row, outputRow));
    }
    found[outputRow] = 1;
  }
}
