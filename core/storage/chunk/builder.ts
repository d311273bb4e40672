/**
 * Builds a chunk in memory. Rows (log entries) are appended to an open block, the head. A full head
 * is "cut": it becomes an immutable, compressed block. Appending is synchronous; with an
 * asynchronous codec, a cut block keeps its uncompressed bytes until compression ends. The names
 * and values of structured metadata ("symbols") are stored once per chunk, and rows refer to them
 * by index.
 */

import { release } from "../../lib/bytes/release.ts";
import type { Block } from "../../model/block.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { BlockFormat, CutBlock } from "./cut-block.ts";
import { CutBlocks } from "./cut-block.ts";
import { HeadBlock } from "./head.ts";
import { MAX_BLOCK_ROWS, MAX_BLOCKS_WITHOUT_TARGET_SIZE } from "./layout.ts";
import { computeTimeBounds, groupOverlappingBlocks, mergeBlocks } from "./merge.ts";
import { metadataBytes } from "./metadata-bytes.ts";
import { SymbolTable } from "./symbol-table.ts";

export interface ChunkOptions extends BlockFormat {
  /**
   * The head is cut when `HeadBlock.size` reaches this value. Use Infinity to cut only by calling
   * `cut`.
   */
  readonly blockSize: number;
  /** The compressed size at which the chunk is full. If 0, the chunk is full at ten blocks. */
  readonly targetSize: number;
}

/** Returns a promise when the caller should yield to the event loop. */
export type MaybeYield = () => Promise<void> | undefined;

/** Rows of one timestamp may grow a block to this multiple of the block size. */
const MAX_BLOCK_GROWTH_FACTOR = 4;

export class ChunkBuilder {
  readonly #options: ChunkOptions;
  #symbols = new SymbolTable();
  #head: HeadBlock;
  #blocks = new CutBlocks();
  /** The head has reached its size limit; the next row with another timestamp cuts it. */
  #isHeadFull = false;
  /** Size of the chunk as it was last written; undefined when it has grown since. */
  #closedSize: number | undefined;

  constructor(options: ChunkOptions) {
    this.#options = options;
    this.#head = new HeadBlock(options.format, this.#symbols);
  }

  /** The cut blocks. The list is append-only; reordering the chunk replaces it. */
  get blocks(): readonly CutBlock[] {
    return this.#blocks.list;
  }

  get rows(): number {
    return this.#blocks.rows + this.#head.rows;
  }

  /** Bytes of lines plus the accounted size of structured metadata. */
  get uncompressedSize(): number {
    return this.#head.size + this.#blocks.uncompressedSize + this.#symbols.size;
  }

  /** Size in bytes. An open chunk counts its head uncompressed. */
  get compressedSize(): number {
    return this.#closedSize ?? this.#head.size + this.#blocks.compressedSize + this.#symbols.size;
  }

  /** How full the chunk is, 1 for full. */
  get utilization(): number {
    const { targetSize, blockSize } = this.#options;
    if (targetSize > 0) return this.compressedSize / targetSize;
    return this.uncompressedSize / (MAX_BLOCKS_WITHOUT_TARGET_SIZE * blockSize);
  }

  /** Bytes of memory held. */
  get memoryBytes(): number {
    return this.#head.memoryBytes + this.#blocks.compressedSize + this.#symbols.memoryBytes;
  }

  /** Returns the first and last timestamp, both inclusive. The chunk must not be empty. */
  bounds(): { minTime: bigint; maxTime: bigint } {
    const { bounds } = this.#blocks;
    const head = this.#head;
    if (bounds === undefined && head.rows > 0)
      return { minTime: head.minTime, maxTime: head.maxTime };
    return computeTimeBounds(
      bounds === undefined ? [] : [bounds],
      head.rows > 0 ? head : undefined,
    );
  }

  /** Whether the row fits. If not, the caller starts a new chunk. */
  hasSpaceFor(rows: Block, row: number): boolean {
    const { format, targetSize } = this.#options;
    if (this.#isHeadFull) this.#cutBefore(rows, row);
    if (targetSize <= 0) return this.#blocks.list.length < MAX_BLOCKS_WITHOUT_TARGET_SIZE;
    let size = this.#blocks.compressedSize + this.#head.size + rows.ends[row]! - rows.starts[row]!;
    if (format >= 4)
      size += this.#symbols.size + (rows.metadata ? metadataBytes(rows.metadata, row) : 0);
    return size < targetSize;
  }

  /** Copies a row into the head, cutting a full head first. */
  append(rows: Block, row: number): "appended" | "duplicate" {
    if (this.#isHeadFull) this.#cutBefore(rows, row);
    this.#closedSize = undefined;
    const head = this.#head;
    const appended = head.append(rows, row);
    this.#isHeadFull = head.size >= this.#options.blockSize || head.rows >= MAX_BLOCK_ROWS;
    return appended;
  }

  /**
   * Cuts the full head before a row is appended. If the row has the head's newest timestamp and the
   * head may still grow, the cut is postponed, so that the head can detect duplicates.
   */
  #cutBefore(rows: Block, row: number): void {
    const { size, rows: count, maxTime } = this.#head;
    const canGrow =
      size < MAX_BLOCK_GROWTH_FACTOR * this.#options.blockSize && count < MAX_BLOCK_ROWS;
    if (!canGrow || rows.times[row] !== maxTime) this.cut();
  }

  /**
   * Turns the head into a compressed block and starts a new head. Does nothing if the head is
   * empty.
   */
  cut(): void {
    this.#isHeadFull = false;
    const head = this.#head;
    if (head.rows === 0) return;
    const block = this.#blocks.cut(head, this.#options);
    this.#head = new HeadBlock(this.#options.format, this.#symbols, head.successorCapacity);
    block.compress();
  }

  /**
   * Cuts the head and returns the encoded chunk with its blocks in time order. The chunk stays
   * appendable and may be closed again. `maybeYield` is awaited between long steps.
   */
  close(maybeYield?: MaybeYield): Uint8Array | Promise<Uint8Array> {
    this.cut();
    // Fast path: nothing to wait for and nothing to rearrange.
    if (this.#blocks.areCompressed && this.#isOrdered()) return this.#write();
    return this.#closeAsync(maybeYield);
  }

  async #closeAsync(maybeYield?: MaybeYield): Promise<Uint8Array> {
    await this.#blocks.settle();
    if (!this.#isOrdered()) await this.#rebuild(maybeYield);
    await maybeYield?.();
    return this.#write();
  }

  /**
   * Re-appends rows in time order, without duplicates, so that blocks do not overlap.
   *
   * A small chunk is rebuilt completely, so that replicas store identical objects even if they
   * received the rows in different orders. Large chunks differ between replicas anyway, so only
   * their overlapping blocks are rebuilt.
   */
  async #rebuild(maybeYield?: MaybeYield): Promise<void> {
    const rebuilt = new ChunkBuilder(this.#options);
    const { targetSize } = this.#options;
    const isLarge = targetSize > 0 && 2 * this.#blocks.compressedSize > targetSize;
    // The blocks that are kept refer to symbols by index, so the table must be kept too.
    if (isLarge) {
      rebuilt.#symbols = this.#symbols;
      rebuilt.#head = new HeadBlock(this.#options.format, this.#symbols);
    }
    for (const run of groupOverlappingBlocks(this.#blocks.list)) {
      if (isLarge && run.length === 1) {
        rebuilt.cut();
        rebuilt.#blocks.add(run[0]!);
        continue;
      }
      const blocks: Block[] = [];
      for (const cutBlock of run) {
        blocks.push(await cutBlock.read(this.#symbols.list));
        await maybeYield?.();
      }
      const { block } = mergeBlocks(blocks);
      for (let row = 0; row < block.rows; row++) {
        rebuilt.append(block, row);
        if (rebuilt.#isHeadFull) await maybeYield?.();
      }
      // Without compression, `text` may be a cut block's own bytes, which must stay valid.
      if (this.#options.encoding !== ENCODINGS.none)
        for (const { text } of [...blocks, block]) release(text);
    }
    rebuilt.cut();
    await rebuilt.#blocks.settle();
    this.#symbols = rebuilt.#symbols;
    this.#head = rebuilt.#head;
    this.#blocks = rebuilt.#blocks;
  }

  #write(): Uint8Array | Promise<Uint8Array> {
    const recordSize = (chunk: Uint8Array) => {
      this.#closedSize = chunk.length;
      return chunk;
    };
    const chunk = this.#blocks.write(this.#symbols, this.#options);
    return chunk instanceof Promise ? chunk.then(recordSize) : recordSize(chunk);
  }

  /**
   * Whether the blocks are in time order without overlap. If the caller cuts them (infinite block
   * size), they may share a boundary timestamp.
   */
  #isOrdered(): boolean {
    return this.#blocks.areOrdered(!Number.isFinite(this.#options.blockSize));
  }
}

/** Encodes blocks as one chunk. Block boundaries are preserved unless blocks overlap in time. */
export function encodeChunk(
  blocks: readonly Block[],
  options: BlockFormat,
): Uint8Array | Promise<Uint8Array> {
  const builder = new ChunkBuilder({
    ...options,
    blockSize: Number.POSITIVE_INFINITY,
    targetSize: 0,
  });
  for (const block of blocks) {
    for (let row = 0; row < block.rows; row++) builder.append(block, row);
    builder.cut();
  }
  return builder.close();
}
