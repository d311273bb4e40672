/** The blocks that were cut for a chunk in memory: what they weigh, whether they are in order, and the chunk that they make. */

import { type BlockForm, CutBlock } from "./cut-block.ts";
import { writeChunk } from "./encode.ts";
import type { FewRows } from "./few-rows.ts";
import { HeadBlock } from "./head.ts";
import type { SymbolTable } from "./symbols.ts";

export class CutBlocks {
  /** It only grows. */
  readonly list: CutBlock[] = [];
  /** Bytes of all blocks as they are packed; of those that are not yet, what they will about have. */
  packedSize = 0;
  /** Of a byte so much was left when the last block was packed. */
  #ratio = 1;

  get rows(): number {
    return this.list.reduce((sum, { rows }) => sum + rows, 0);
  }

  get uncompressedSize(): number {
    return this.list.reduce((sum, { uncompressedSize }) => sum + uncompressedSize, 0);
  }

  get arePacked(): boolean {
    return this.list.every(({ isPacked }) => isPacked);
  }

  /** Whether blocks follow one another and hold each entry once. Blocks that touch may have one twice, unless `mayTouch`. */
  areOrdered(mayTouch: boolean): boolean {
    return this.list.every(({ minTime }, index) => {
      const before = this.list[index - 1];
      return before === undefined || before.maxTime < minTime + (mayTouch ? 1n : 0n);
    });
  }

  /** Takes a block that is packed already. */
  add(block: CutBlock): void {
    this.list.push(block);
    this.packedSize += block.packed().packed.length;
  }

  /** Takes the rows of a head as a block, which the caller packs. */
  cut(head: HeadBlock | FewRows, form: BlockForm): CutBlock {
    const payload = head.payload();
    const countedSize = Math.ceil(this.#ratio * payload.length);
    const { rows, minTime, maxTime, size: uncompressedSize } = head;
    const opened = head instanceof HeadBlock ? head : undefined;
    const block = new CutBlock({ rows, minTime, maxTime, uncompressedSize }, payload, form, {
      head: opened,
      done: (size) => {
        this.packedSize += size - countedSize;
        this.#ratio = size / payload.length;
      },
    });
    this.list.push(block);
    this.packedSize += countedSize;
    return block;
  }

  /** Resolves when no block is being compressed any more. */
  async settle(): Promise<void> {
    for (const block of this.list) {
      if (!block.isPacked) await block.pack();
    }
  }

  /** The bytes of the chunk as it is stored. */
  write(table: SymbolTable, form: BlockForm): Uint8Array | Promise<Uint8Array> {
    const { format, encoding, codecs } = form;
    const finish = this.#writer(table, form);
    if (format < 4) return finish(new Uint8Array(0));
    const packed = codecs.compress(encoding, table.encode());
    return packed instanceof Promise ? packed.then(finish) : finish(packed);
  }

  /** The same for a checkpoint, whose symbols are not compressed. */
  writePlain(table: SymbolTable, form: BlockForm): Uint8Array {
    return this.#writer(table, form)(table.encode());
  }

  /** Of the blocks and symbols that are there now: more may come while the symbols are compressed. */
  #writer(
    table: SymbolTable,
    { format, encoding }: BlockForm,
  ): (symbols: Uint8Array) => Uint8Array {
    const blocks = this.list.map((block) => block.packed());
    const count = table.list.length;
    return (packed) => writeChunk({ format, encoding, symbols: { count, packed }, blocks });
  }
}
