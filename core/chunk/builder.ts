/**
 * A chunk in memory while it fills: an open head, and blocks that were cut from it and are compressed.
 * Appending is synchronous. Where the codec is not, a cut block keeps its text until it is done.
 */

import { release } from "../bytes/release.ts";
import type { Block } from "../model/block.ts";
import { assert } from "../model/errors.ts";
import type { Loan } from "../model/loan.ts";
import { ENCODINGS } from "../ports/codecs.ts";
import type { BlockHandle } from "../ports/log-source.ts";
import { decodeHead, encodeHead } from "./checkpoint.ts";
import { type BlockForm, CutBlock } from "./cut-block.ts";
import { blockBytes, readSymbols, readTable } from "./decode.ts";
import { type PackedBlock, writeChunk } from "./encode.ts";
import { FewRows } from "./few-rows.ts";
import { HeadBlock } from "./head.ts";
import { BLOCK_ROWS_MAX, BLOCKS_WITHOUT_TARGET } from "./layout.ts";
import { mergeBlocks, overlappingRuns } from "./merge.ts";
import { metadataBytes } from "./metadata-bytes.ts";
import { SymbolTable } from "./symbols.ts";

export interface ChunkOptions extends BlockForm {
  /** Size at which the head is cut, as `HeadBlock.size` counts; infinite where the caller cuts. */
  readonly blockSize: number;
  /** Compressed size at which the chunk is full; 0 for ten blocks. */
  readonly targetSize: number;
}

/** A chunk as a checkpoint holds it. */
export interface ChunkCheckpoint {
  /** The chunk of the cut blocks, its symbols not compressed. */
  readonly data: Uint8Array;
  readonly head: Uint8Array;
}

/** Gives a promise when others should have a turn. */
type Turn = () => Promise<void> | undefined;

/** So many times the size of a block may be of one moment before it is cut all the same. */
const MOMENT_BLOCKS_MAX = 4;

/** Nothing is ever added to it. */
const NO_SYMBOLS = new SymbolTable();

/** Makes the filter of a block, whose text stays for so long; undefined when nobody wants one any more. */
export type MakeFilter = (rows: Block) => Promise<Uint8Array> | undefined;

export class ChunkBuilder {
  /** For the blocks that are cut from now on. */
  makeFilter: MakeFilter | undefined;
  readonly #options: ChunkOptions;
  /** Its own once there is a head or metadata: few of very many small chunks ever have one. */
  #symbols = NO_SYMBOLS;
  #head: HeadBlock | FewRows = FewRows.NONE;
  #blocks: CutBlock[] = [];
  /** Bytes of all blocks as they are packed; of those that are not yet, what they will about have. */
  #packedSize = 0;
  /** Of a byte so much was left when the last block was packed. */
  #ratio = 1;
  /** The head has the size of a block: the next row of another moment cuts it. */
  #isFull = false;
  /** Size of the chunk as it was last written; undefined when it has grown since. */
  #closedSize: number | undefined;

  constructor(options: ChunkOptions) {
    this.#options = options;
  }

  /** Restores what `toCheckpoint` gave. The chunk goes on in the format and encoding that it has. */
  static fromCheckpoint(
    { data, head }: ChunkCheckpoint,
    options: Omit<ChunkOptions, "format">,
  ): ChunkBuilder {
    const table = readTable(data);
    const format = table.format >= 4 ? 4 : 3;
    const builder = new ChunkBuilder({ ...options, format, encoding: table.encoding });
    const symbols = readSymbols(data, table, options.codecs, { plain: true });
    assert(!(symbols instanceof Promise), "symbols of a checkpoint are not compressed");
    builder.#symbols = new SymbolTable(symbols);
    builder.#blocks = table.blocks.map(
      (meta) => new CutBlock(meta, blockBytes(data, table, meta).slice(), builder.#options),
    );
    builder.#packedSize = table.blocks.reduce((sum, { size }) => sum + size, 0);
    const open = decodeHead(head, symbols);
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
    return this.#blocks;
  }

  get rows(): number {
    return this.#blocks.reduce((sum, { rows }) => sum + rows, this.#head.rows);
  }

  /** Bytes of lines, and what symbols and pairs of structured metadata count. */
  get uncompressedSize(): number {
    const blocks = this.#blocks.reduce((sum, { uncompressedSize }) => sum + uncompressedSize, 0);
    return this.#head.size + blocks + this.#symbols.size;
  }

  /** Bytes of the chunk; of one that is still open, with the head as it is. */
  get compressedSize(): number {
    return this.#closedSize ?? this.#head.size + this.#packedSize + this.#symbols.size;
  }

  /** How full the chunk is, 1 for full. */
  get utilization(): number {
    const { targetSize, blockSize } = this.#options;
    if (targetSize > 0) return this.compressedSize / targetSize;
    return this.uncompressedSize / (BLOCKS_WITHOUT_TARGET * blockSize);
  }

  /** Bytes of memory held. */
  get memoryBytes(): number {
    const filters = this.#blocks.reduce((sum, { filter }) => sum + (filter?.length ?? 0), 0);
    return this.#head.memoryBytes + this.#packedSize + filters + 2 * this.#symbols.size;
  }

  /** First and last time, both inclusive. Only of a chunk with rows. */
  bounds(): { minTime: bigint; maxTime: bigint } {
    // Fast path: of very many streams most have a few lines each.
    if (this.#blocks.length === 0 && this.#head.rows > 0) {
      return { minTime: this.#head.minTime, maxTime: this.#head.maxTime };
    }
    const parts: { minTime: bigint; maxTime: bigint }[] = [...this.#blocks];
    if (this.#head.rows > 0) parts.push(this.#head);
    assert(parts.length > 0, "a chunk without rows has no bounds");
    let { minTime, maxTime } = parts[0]!;
    for (const part of parts) {
      if (part.minTime < minTime) minTime = part.minTime;
      if (part.maxTime > maxTime) maxTime = part.maxTime;
    }
    return { minTime, maxTime };
  }

  /** Whether the chunk takes this row, or is full and wants a next one to follow it. */
  spaceFor(rows: Block, row: number): boolean {
    const { format, targetSize } = this.#options;
    if (this.#isFull) this.#cutBefore(rows, row);
    if (targetSize <= 0) return this.#blocks.length < BLOCKS_WITHOUT_TARGET;
    let size = this.#packedSize + this.#head.size + rows.ends[row]! - rows.starts[row]!;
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
    this.#head = FewRows.of(head, kind);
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
    const payload = head.payload();
    const countedSize = Math.ceil(this.#ratio * payload.length);
    const { rows, minTime, maxTime, size: uncompressedSize } = head;
    const block = new CutBlock(
      { rows, minTime, maxTime, uncompressedSize },
      payload,
      this.#options,
      {
        head: head instanceof HeadBlock ? head : undefined,
        done: (size) => {
          this.#packedSize += size - countedSize;
          this.#ratio = size / payload.length;
          // Not at the cut: a push that has its blocks packed beside it leaves their filters for later too.
          return head instanceof HeadBlock
            ? this.makeFilter && head.shown(this.makeFilter)
            : undefined;
        },
      },
    );
    this.#blocks.push(block);
    this.#packedSize += countedSize;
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
    if (this.#blocks.every(({ isPacked }) => isPacked) && this.#isOrdered()) return this.#write();
    return this.#closeLater(turn);
  }

  /** Resolves when no block is being compressed any more. */
  async settle(): Promise<void> {
    for (const block of this.#blocks) {
      if (!block.isPacked) await block.pack();
    }
  }

  /** The blocks in the order they were cut, and the head, for queries while the chunk is in memory. */
  handles(loan?: Loan): BlockHandle[] {
    const handles = this.cutHandles();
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
  cutHandles(): BlockHandle[] {
    return this.#blocks.map((block) => block.handle(this.#symbols.list));
  }

  /** The chunk and its head as a checkpoint has them. Where the codec is asynchronous, `settle` comes before. */
  toCheckpoint(): ChunkCheckpoint {
    const { format, encoding } = this.#options;
    const head = encodeHead(this.#head, format);
    const symbols = { count: this.#symbols.list.length, packed: this.#symbols.encode() };
    const data = writeChunk({ format, encoding, symbols, blocks: this.#packedBlocks() });
    return { data, head };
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
    fresh.makeFilter = this.makeFilter;
    const { targetSize } = this.#options;
    const isLarge = targetSize > 0 && 2 * this.#packedSize > targetSize;
    if (isLarge) fresh.#symbols = this.#symbols;
    for (const run of overlappingRuns(this.#blocks)) {
      if (isLarge && run.length === 1) {
        fresh.cut();
        fresh.#blocks.push(run[0]!);
        fresh.#packedSize += run[0]!.packed().packed.length;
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
    this.#packedSize = fresh.#packedSize;
  }

  #write(): Uint8Array | Promise<Uint8Array> {
    const { format, encoding, codecs } = this.#options;
    const blocks = this.#packedBlocks();
    const count = this.#symbols.list.length;
    const finish = (packed: Uint8Array) => {
      const chunk = writeChunk({ format, encoding, symbols: { count, packed }, blocks });
      this.#closedSize = chunk.length;
      return chunk;
    };
    if (format < 4) return finish(new Uint8Array(0));
    const packed = codecs.compress(encoding, this.#symbols.encode());
    return packed instanceof Promise ? packed.then(finish) : finish(packed);
  }

  /**
   * Whether blocks follow one another and hold each entry once. Blocks that touch may have one twice, unless the
   * caller made them.
   */
  #isOrdered(): boolean {
    const isOurs = Number.isFinite(this.#options.blockSize);
    return this.#blocks.every(({ minTime }, index) => {
      const before = this.#blocks[index - 1];
      return before === undefined || before.maxTime < minTime + (isOurs ? 0n : 1n);
    });
  }

  #packedBlocks(): PackedBlock[] {
    return this.#blocks.map((block) => block.packed());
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
