/**
 * A chunk in memory while it fills: an open head, and blocks that were cut from it and are compressed.
 * Appending is synchronous. Where the codec is not, a cut block keeps its text until it is done.
 */

import { release } from "../bytes/release.ts";
import type { Block } from "../model/block.ts";
import type { Loan } from "../model/loan.ts";
import { ENCODINGS } from "../ports/codecs.ts";
import type { BlockHandle } from "../ports/log-source.ts";
import { type ChunkCheckpoint, encodeHead, readCheckpoint } from "./checkpoint.ts";
import type { BlockForm, CutBlock } from "./cut-block.ts";
import { CutBlocks } from "./cut-blocks.ts";
import { FewRows } from "./few-rows.ts";
import { HeadBlock } from "./head.ts";
import { BLOCK_ROWS_MAX, BLOCKS_WITHOUT_TARGET } from "./layout.ts";
import { boundsOf, mergeBlocks, overlappingRuns } from "./merge.ts";
import { metadataBytes } from "./metadata-bytes.ts";
import { SymbolTable } from "./symbols.ts";

export interface ChunkOptions extends BlockForm {
  /** Size at which the head is cut, as `HeadBlock.size` counts; infinite where the caller cuts. */
  readonly blockSize: number;
  /** Compressed size at which the chunk is full; 0 for ten blocks. */
  readonly targetSize: number;
}

/** Gives a promise when others should have a turn. */
type Turn = () => Promise<void> | undefined;

/** So many times the size of a block may be of one moment before it is cut all the same. */
const MOMENT_BLOCKS_MAX = 4;

/** Nothing is ever added to it. */
const NO_SYMBOLS = new SymbolTable();

export class ChunkBuilder {
  readonly #options: ChunkOptions;
  /** Its own once there is a head or metadata: few of very many small chunks ever have one. */
  #symbols = NO_SYMBOLS;
  #head: HeadBlock | FewRows = FewRows.NONE;
  #blocks = new CutBlocks();
  /** The head has the size of a block: the next row of another moment cuts it. */
  #isFull = false;
  /** Size of the chunk as it was last written; undefined when it has grown since. */
  #closedSize: number | undefined;

  constructor(options: ChunkOptions) {
    this.#options = options;
  }

  /** Restores what `toCheckpoint` gave. The chunk goes on in the format and encoding that it has. */
  static fromCheckpoint(
    saved: ChunkCheckpoint,
    options: Omit<ChunkOptions, "format">,
  ): ChunkBuilder {
    const { form, symbols, blocks, open } = readCheckpoint(saved, options.codecs);
    const builder = new ChunkBuilder({ ...options, ...form });
    builder.#symbols = new SymbolTable(symbols);
    for (const block of blocks) builder.#blocks.add(block);
    for (let row = 0; row < (open?.rows ?? 0); row++) builder.#append(open!, row);
    builder.#measure();
    return builder;
  }

  /** For an empty chunk that goes on where another one is full: its first head need not grow to the size of a block again. */
  follow(full: ChunkBuilder): void {
    const head = full.#head;
    if (head instanceof HeadBlock && this.rows === 0)
      this.#head = new HeadBlock(this.#options.format, this.#ownSymbols(), head.room);
  }

  /** Those that are cut. The list only grows: a chunk that is put in order has another one. */
  get blocks(): readonly CutBlock[] {
    return this.#blocks.list;
  }

  get rows(): number {
    return this.#blocks.rows + this.#head.rows;
  }

  /** Bytes of lines, and what symbols and pairs of structured metadata count. */
  get uncompressedSize(): number {
    return this.#head.size + this.#blocks.uncompressedSize + this.#symbols.size;
  }

  /** Bytes of the chunk; of one that is still open, with the head as it is. */
  get compressedSize(): number {
    return this.#closedSize ?? this.#head.size + this.#blocks.packedSize + this.#symbols.size;
  }

  /** How full the chunk is, 1 for full. */
  get utilization(): number {
    const { targetSize, blockSize } = this.#options;
    if (targetSize > 0) return this.compressedSize / targetSize;
    return this.uncompressedSize / (BLOCKS_WITHOUT_TARGET * blockSize);
  }

  /** Bytes of memory held. */
  get memoryBytes(): number {
    return this.#head.memoryBytes + this.#blocks.packedSize + 2 * this.#symbols.size;
  }

  /** First and last time, both inclusive. Only of a chunk with rows. */
  bounds(): { minTime: bigint; maxTime: bigint } {
    return boundsOf(this.#blocks.list, this.#head.rows > 0 ? this.#head : undefined);
  }

  /** Whether the chunk takes this row, or is full and wants a next one to follow it. */
  spaceFor(rows: Block, row: number): boolean {
    const { format, targetSize } = this.#options;
    if (this.#isFull) this.#cutBefore(rows, row);
    if (targetSize <= 0) return this.#blocks.list.length < BLOCKS_WITHOUT_TARGET;
    let size = this.#blocks.packedSize + this.#head.size + rows.ends[row]! - rows.starts[row]!;
    if (format >= 4)
      size += this.#symbols.size + (rows.metadata ? metadataBytes(rows.metadata, row) : 0);
    return size < targetSize;
  }

  /** Takes a copy of a row, into a new head where the one there is full. */
  append(rows: Block, row: number): "appended" | "duplicate" {
    if (this.#isFull) this.#cutBefore(rows, row);
    this.#closedSize = undefined;
    const appended = this.#append(rows, row);
    this.#measure();
    return appended;
  }

  #measure(): void {
    const { size, rows } = this.#head;
    this.#isFull = size >= this.#options.blockSize || rows >= BLOCK_ROWS_MAX;
  }

  #append(rows: Block, row: number): "appended" | "duplicate" {
    const before = this.#head;
    // Fast path: a head that has been opened stays so.
    if (before instanceof HeadBlock) return before.append(rows, row);
    const { format } = this.#options;
    const next = FewRows.next(before, rows, row, { format, symbols: this.#symbols });
    if (next !== undefined) {
      this.#head = next;
      return "appended";
    }
    const kind = { format, symbols: this.#ownSymbols() };
    const head = before.opened(kind);
    const appended = head.append(rows, row);
    this.#head = FewRows.of(head, kind, rows.rows - row - 1);
    return appended;
  }

  #ownSymbols(): SymbolTable {
    if (this.#symbols === NO_SYMBOLS) this.#symbols = new SymbolTable();
    return this.#symbols;
  }

  /** Cuts a full head, but between two moments if it can: what is sent twice then meets itself in one head. */
  #cutBefore(rows: Block, row: number): void {
    const { size, rows: count, maxTime } = this.#head;
    const isSmall = size < MOMENT_BLOCKS_MAX * this.#options.blockSize && count < BLOCK_ROWS_MAX;
    if (!isSmall || rows.times[row] !== maxTime) this.cut();
  }

  /** Makes a block of the head, if there is anything in it. */
  cut(): void {
    this.#isFull = false;
    const head = this.#head;
    if (head.rows === 0) return;
    const block = this.#blocks.cut(head, this.#options);
    const room = head instanceof HeadBlock ? head.nextRoom : undefined;
    this.#head = new HeadBlock(this.#options.format, this.#ownSymbols(), room);
    block.pack();
  }

  /**
   * Cuts the head and gives the bytes of the chunk, its blocks one after the other in time. May be
   * called again, and the chunk may be read and appended to before and after. `turn` is awaited between
   * the steps of long work.
   */
  close(turn?: Turn): Uint8Array | Promise<Uint8Array> {
    this.cut();
    // Fast path: nothing to wait for and nothing to put in order.
    if (this.#blocks.arePacked && this.#isOrdered()) return this.#write();
    return this.#closeLater(turn);
  }

  /** Resolves when no block is being compressed any more. */
  settle(): Promise<void> {
    return this.#blocks.settle();
  }

  /** The blocks in the order they were cut, and the head, for queries while the chunk is in memory. */
  handles(loan?: Loan): BlockHandle[] {
    const handles = this.cutHandles(loan);
    const head = this.#head;
    if (head.rows > 0) {
      // The head as it is now: rows that come later may lie outside of these bounds.
      const block = head instanceof FewRows ? undefined : head.block(loan);
      const { minTime, maxTime, rows, size: bytes } = head;
      const read = () => block ?? head.block();
      handles.push({ minTime, maxTime, rows, bytes, read, content: read });
    }
    return handles;
  }

  /** The same without the head. */
  cutHandles(loan?: Loan): BlockHandle[] {
    return this.#blocks.list.map((block) => block.handle(this.#symbols.list, loan));
  }

  /** The chunk and its head as a checkpoint has them. Where the codec is asynchronous, `settle` comes before. */
  toCheckpoint(): ChunkCheckpoint {
    const head = encodeHead(this.#head, this.#options.format);
    return { data: this.#blocks.writePlain(this.#symbols, this.#options), head };
  }

  async #closeLater(turn?: Turn): Promise<Uint8Array> {
    await this.settle();
    if (!this.#isOrdered()) await this.#rebuild(turn);
    await turn?.();
    return this.#write();
  }

  /**
   * Appends rows anew in time order, each entry once, so that blocks follow one another. Of a small chunk all: replicas that
   * got them in another order then store the same object. Large ones end at different rows anyway, and keep the blocks that
   * overlap no other.
   */
  async #rebuild(turn?: Turn): Promise<void> {
    const fresh = new ChunkBuilder(this.#options);
    const { targetSize } = this.#options;
    const isLarge = targetSize > 0 && 2 * this.#blocks.packedSize > targetSize;
    if (isLarge) fresh.#symbols = this.#symbols;
    for (const run of overlappingRuns(this.#blocks.list)) {
      if (isLarge && run.length === 1) {
        fresh.cut();
        fresh.#blocks.add(run[0]!);
        continue;
      }
      const blocks: Block[] = [];
      for (const each of run) {
        blocks.push(await each.read(this.#symbols.list));
        await turn?.();
      }
      const { block } = mergeBlocks(blocks);
      for (let row = 0; row < block.rows; row++) {
        fresh.append(block, row);
        if (fresh.#isFull) await turn?.();
      }
      if (this.#options.encoding !== ENCODINGS.none)
        for (const { text } of [...blocks, block]) release(text);
    }
    fresh.cut();
    // Readers and checkpoints see the old blocks until the new ones are packed.
    await fresh.settle();
    this.#symbols = fresh.#symbols;
    this.#head = fresh.#head;
    this.#blocks = fresh.#blocks;
  }

  #write(): Uint8Array | Promise<Uint8Array> {
    const closed = (chunk: Uint8Array) => {
      this.#closedSize = chunk.length;
      return chunk;
    };
    const chunk = this.#blocks.write(this.#symbols, this.#options);
    return chunk instanceof Promise ? chunk.then(closed) : closed(chunk);
  }

  /** Blocks that the caller has cut may touch. */
  #isOrdered(): boolean {
    return this.#blocks.areOrdered(!Number.isFinite(this.#options.blockSize));
  }
}

/** One chunk of whole blocks, each of which stays a block unless their times overlap. */
export function encodeChunk(
  blocks: readonly Block[],
  options: BlockForm,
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
