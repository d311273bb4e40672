/**
 * The cut blocks of an in-memory chunk: tracks their size and order, and encodes them as a chunk.
 */

import { type BlockFormat, CutBlock } from "./cut-block.ts";
import { writeChunk } from "./encode.ts";
import { HeadBlock } from "./head.ts";
import type { SmallHead } from "./small-head.ts";
import type { SymbolTable } from "./symbols.ts";

export class CutBlocks {
  /** Append-only. */
  readonly list: CutBlock[] = [];
  /** Compressed bytes of all blocks, estimated for those still being compressed. */
  compressedSize = 0;
  /** The compression ratio of the last block. */
  #ratio = 1;

  get rows(): number {
    return this.list.reduce((sum, { rows }) => sum + rows, 0);
  }

  get uncompressedSize(): number {
    return this.list.reduce((sum, { uncompressedSize }) => sum + uncompressedSize, 0);
  }

  get areCompressed(): boolean {
    return this.list.every(({ isCompressed }) => isCompressed);
  }

  /**
   * Whether the blocks are disjoint and in time order. A shared boundary timestamp could hide a
   * duplicate, so it requires `mayTouch`.
   */
  areOrdered(mayTouch: boolean): boolean {
    return this.list.every(({ minTime }, index) => {
      const before = this.list[index - 1];
      return before === undefined || before.maxTime < minTime + (mayTouch ? 1n : 0n);
    });
  }

  /** Adds a compressed block. */
  add(block: CutBlock): void {
    this.list.push(block);
    this.compressedSize += block.packed().packed.length;
  }

  /** Turns a head into a block, which the caller must compress. */
  cut(head: HeadBlock | SmallHead, form: BlockFormat): CutBlock {
    const payload = head.payload();
    const countedSize = Math.ceil(this.#ratio * payload.length);
    const { rows, minTime, maxTime, size: uncompressedSize } = head;
    const opened = head instanceof HeadBlock ? head : undefined;
    const block = new CutBlock({ rows, minTime, maxTime, uncompressedSize }, payload, form, {
      head: opened,
      done: (size) => {
        this.compressedSize += size - countedSize;
        this.#ratio = size / payload.length;
      },
    });
    this.list.push(block);
    this.compressedSize += countedSize;
    return block;
  }

  /** Resolves when no block is being compressed any more. */
  async settle(): Promise<void> {
    for (const block of this.list) {
      if (!block.isCompressed) await block.compress();
    }
  }

  /** The bytes of the chunk as it is stored. */
  write(table: SymbolTable, form: BlockFormat): Uint8Array | Promise<Uint8Array> {
    const { format, encoding, codecs } = form;
    const finish = this.#writer(table, form);
    if (format < 4) return finish(new Uint8Array(0));
    const packed = codecs.compress(encoding, table.encode());
    return packed instanceof Promise ? packed.then(finish) : finish(packed);
  }

  /** Like `write`, but for a checkpoint, whose symbols are uncompressed. */
  writeForCheckpoint(table: SymbolTable, form: BlockFormat): Uint8Array {
    return this.#writer(table, form)(table.encode());
  }

  /**
   * Snapshots the blocks and symbol count, since more may arrive while the symbols are compressed.
   */
  #writer(
    table: SymbolTable,
    { format, encoding }: BlockFormat,
  ): (symbols: Uint8Array) => Uint8Array {
    const blocks = this.list.map((block) => block.packed());
    const count = table.list.length;
    return (packed) => writeChunk({ format, encoding, symbols: { count, packed }, blocks });
  }
}
