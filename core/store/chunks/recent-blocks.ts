/**
 * The few blocks that queries decoded last. Who reads logs comes back to them: with the next page, the lines around one, a
 * refresh. They are known by the bytes of their chunk, so they are found for as long as that is in the cache of chunks.
 */
import { type BlockMeta, type ChunkTable, readTable } from "../../chunk/decode.ts";
import type { Block } from "../../model/block.ts";

const BYTES_MAX = 6 << 20;
const BLOCKS_MAX = 64;

export class RecentBlocks {
  readonly #tables = new WeakMap<Uint8Array, ChunkTable>();
  /** The one that was used last at the end. */
  readonly #blocks = new Map<BlockMeta, { readonly block: Block; readonly query: object }>();
  #bytes = 0;

  /** Throws Corrupt. */
  tableOf(chunk: Uint8Array): ChunkTable {
    const table = this.#tables.get(chunk) ?? readTable(chunk);
    this.#tables.set(chunk, table);
    return table;
  }

  /** `meta` is of a table from here. */
  get(meta: BlockMeta): Block | undefined {
    return this.#blocks.get(meta)?.block;
  }

  /** `query` stands for who has read it: a long scan must not push out its own first blocks, with which it would begin again. */
  keep(meta: BlockMeta, block: Block, query: object): void {
    this.#forget(meta);
    const size = block.text.buffer.byteLength;
    if (size > BYTES_MAX) return;
    for (const [oldest, kept] of this.#blocks) {
      if (this.#bytes + size <= BYTES_MAX && this.#blocks.size < BLOCKS_MAX) break;
      if (kept.query === query) return;
      this.#forget(oldest);
    }
    this.#blocks.set(meta, { block, query });
    this.#bytes += size;
  }

  #forget(meta: BlockMeta): void {
    this.#bytes -= this.get(meta)?.text.buffer.byteLength ?? 0;
    this.#blocks.delete(meta);
  }
}
