/**
 * Finds the lines of a chunk that no other chunk of its stream has. Only one block of each chunk is
 * decoded at a time.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { compareTimes, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block } from "../../model/block.ts";
import { ignoreCorrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import {
  type BlockMeta,
  type ChunkTable,
  readBlock,
  readSymbols,
  readTable,
} from "../chunk/decode.ts";
import { getRowPairs, sameLine, samePairs } from "../chunk/deduplicate.ts";
import { rowsWithin } from "../chunk/merge.ts";
import { identityOrder, pickRows } from "../chunk/sort.ts";

/** Decodes a chunk's blocks on demand, and retains the last one. Throws Corrupt. */
export class BlockReader {
  readonly table: ChunkTable;
  readonly #chunk: Uint8Array;
  readonly #codecs: Codecs;
  #symbols: readonly string[] | undefined;
  #last: { meta: BlockMeta; block: Block } | undefined;

  constructor(chunk: Uint8Array, codecs: Codecs) {
    this.table = readTable(chunk);
    this.#chunk = chunk;
    this.#codecs = codecs;
  }

  get rows(): number {
    return this.table.blocks.reduce((sum, { rows }) => sum + rows, 0);
  }

  async read(meta: BlockMeta): Promise<Block> {
    if (this.#last?.meta === meta) return this.#last.block;
    this.#symbols ??= readSymbols(this.#chunk, this.table, this.#codecs);
    const block = readBlock(this.#chunk, this.table, meta, this.#symbols, this.#codecs);
    this.#last = { meta, block };
    return block;
  }
}

/** Unix nanoseconds, without `through` itself. */
export interface TimeWindow {
  readonly from: bigint;
  readonly through: bigint;
}

/** The lines of a chunk that have not been found elsewhere yet. */
export class UncoveredLines {
  readonly #chunk: BlockReader;
  readonly #pacer: Pacer;
  /** The blocks that have such lines, each with a flag for every row that was found. */
  readonly #blocks: Map<BlockMeta, Uint8Array | undefined>;

  constructor(chunk: BlockReader, pacer: Pacer) {
    this.#chunk = chunk;
    this.#pacer = pacer;
    this.#blocks = new Map(chunk.table.blocks.map((meta) => [meta, undefined]));
  }

  get isEmpty(): boolean {
    return this.#blocks.size === 0;
  }

  get rows(): number {
    let count = 0;
    for (const [{ rows }, found] of this.#blocks)
      count += found?.reduce((left, flag) => left - flag, found.length) ?? rows;
    return count;
  }

  /** Removes the lines that are in an intact block of `other`. */
  async subtract(other: BlockReader): Promise<void> {
    for (const meta of this.#blocks.keys()) {
      for (const otherMeta of other.table.blocks) {
        if (otherMeta.minTime > meta.maxTime || otherMeta.maxTime < meta.minTime) continue;
        await this.#pacer.step();
        const otherBlock = await other.read(otherMeta).catch(ignoreCorrupt);
        if (otherBlock === undefined) continue;
        const block = await this.#chunk.read(meta);
        const found = this.#blocks.get(meta) ?? new Uint8Array(block.rows);
        this.#blocks.set(meta, found);
        flagSharedRows(block, otherBlock, found);
        if (found.includes(0)) continue;
        this.#blocks.delete(meta);
        break;
      }
    }
  }

  /** Whether `test` accepts any block of the remaining lines. */
  async some(test: (block: Block) => boolean): Promise<boolean> {
    for await (const block of this.blocks()) if (test(block)) return true;
    return false;
  }

  /** Yields the remaining lines, or those in `window`. No block is empty. */
  async *blocks(window?: TimeWindow): AsyncGenerator<Block> {
    for (const [meta, found] of this.#blocks) {
      if (window && (meta.maxTime < window.from || meta.minTime >= window.through)) continue;
      await this.#pacer.step();
      const block = await this.#chunk.read(meta);
      const { first, end } = window
        ? rowsWithin(block, window.from, window.through)
        : { first: 0, end: block.rows };
      const rows = identityOrder(end)
        .subarray(first)
        .filter((row) => !found?.[row]);
      if (rows.length > 0) yield rows.length === block.rows ? block : pickRows(block, rows);
    }
  }
}

/** Sets `found[row]` for each entry of `block` that `other` has too. Both are in time order. */
function flagSharedRows(block: Block, other: Block, found: Uint8Array): void {
  if (other.rows === 0) return;
  const times = toLanes(block.times);
  const otherTimes = toLanes(other.times);
  const isSame = (row: number, otherRow: number) =>
    otherRow < other.rows &&
    compareTimes(times, row, otherTimes, otherRow) === 0 &&
    sameLine(block, row, other, otherRow) &&
    samePairs(getRowPairs(block.metadata, row), getRowPairs(other.metadata, otherRow));
  const { first, end } = rowsWithin(block, other.times[0]!, other.times[other.rows - 1]! + 1n);
  let rowsByHash: Map<number, number[]> | undefined;
  for (let row = first, next = 0; row < end; row++) {
    while (next < other.rows && compareTimes(times, row, otherTimes, next) > 0) next++;
    if (isSame(row, next)) {
      found[row] = 1;
      next++;
    } else if (found[row] === 0) {
      // Entries with one timestamp can be in any order, and a whole block may share a timestamp.
      rowsByHash ??= groupRowsByHash(other);
      if (rowsByHash.get(hashRow(block, row))?.some((otherRow) => isSame(row, otherRow)))
        found[row] = 1;
    }
  }
}

function groupRowsByHash(block: Block): Map<number, number[]> {
  const groups = new Map<number, number[]>();
  for (let row = 0; row < block.rows; row++)
    groups.getOrInsertComputed(hashRow(block, row), () => []).push(row);
  return groups;
}

function hashRow({ text, starts, ends, times }: Block, row: number): number {
  return crc32c(text.subarray(starts[row], ends[row])) ^ Number(BigInt.asIntN(32, times[row]!));
}
