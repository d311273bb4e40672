/** Holds and compresses the finished ("cut") blocks of a chunk that is being built. */
import type { Block } from "../../model/block.ts";
import { assert } from "../../model/errors.ts";
import type { Codecs, Encoding } from "../../ports/codecs.ts";
import { decodeBlock } from "./decode.ts";
import { type CompressedBlock, writeChunk } from "./encode.ts";
import type { HeadBlock } from "./head.ts";
import type { WrittenFormat } from "./layout.ts";
import { computeTimeBounds } from "./merge.ts";
import type { SymbolTable } from "./symbol-table.ts";

/** What all blocks of a chunk have in common. */
export interface BlockFormat {
  readonly format: WrittenFormat;
  readonly encoding: Encoding;
  readonly codecs: Codecs;
}

type BlockSummary = Omit<CompressedBlock, "compressed">;

/** A payload that waits to be compressed. */
interface PendingCompression {
  /** The head that owns the payload's buffer. */
  readonly head: HeadBlock;
  /** Called with the compressed size. */
  readonly onCompressed: (size: number) => void;
  inFlight?: Promise<void> | undefined;
}

/**
 * One finished block, made from the chunk's open block (the head). Compression may be asynchronous.
 * The block keeps its raw payload until that ends.
 */
export class CutBlock {
  readonly rows: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly uncompressedSize: number;
  readonly #blockFormat: BlockFormat;
  #bytes: Uint8Array;
  #pending: PendingCompression | undefined;

  constructor(
    summary: BlockSummary,
    bytes: Uint8Array,
    blockFormat: BlockFormat,
    pending: PendingCompression,
  ) {
    this.rows = summary.rows;
    this.minTime = summary.minTime;
    this.maxTime = summary.maxTime;
    this.uncompressedSize = summary.uncompressedSize;
    this.#blockFormat = blockFormat;
    this.#bytes = bytes;
    this.#pending = pending;
  }

  get isCompressed(): boolean {
    return this.#pending === undefined;
  }

  /** Starts or retries compression. Returns a promise while it is in progress. */
  compress(): Promise<void> | undefined {
    const pending = this.#pending;
    if (pending === undefined || pending.inFlight !== undefined) return pending?.inFlight;
    const storeCompressed = (compressed: Uint8Array) => {
      // With the encoding "none", the codec returns a view of its input. Copy it, or it would keep
      // the head's whole buffer alive.
      this.#bytes = compressed.buffer === this.#bytes.buffer ? compressed.slice() : compressed;
      this.#pending = undefined;
      pending.onCompressed(this.#bytes.length);
      pending.head.release();
    };
    const compressed = this.#blockFormat.codecs.compress(this.#blockFormat.encoding, this.#bytes);
    if (!(compressed instanceof Promise)) return void storeCompressed(compressed);
    pending.inFlight = compressed.then(storeCompressed).finally(() => {
      pending.inFlight = undefined;
    });
    // Settling or closing reports the failure; the payload is kept until then.
    pending.inFlight.catch(() => {});
    return pending.inFlight;
  }

  /** Returns the compressed bytes with the block's metadata. Compression must have finished. */
  toCompressedBlock(): CompressedBlock {
    assert(this.isCompressed, "a block is still being compressed");
    const { rows, minTime, maxTime, uncompressedSize } = this;
    return { rows, minTime, maxTime, uncompressedSize, compressed: this.#bytes };
  }

  /** Compression must have finished. */
  read(symbols: readonly string[]): Block | Promise<Block> {
    return decodeBlock(this.toCompressedBlock().compressed, this, {
      ...this.#blockFormat,
      symbols,
    });
  }
}

/** The finished blocks of one chunk. Tracks their size and order, and encodes them for storage. */
export class CutBlocks {
  /** Append-only. */
  readonly list: CutBlock[] = [];
  /** Compressed bytes of all blocks, estimated for those still being compressed. */
  compressedSize = 0;
  /** The compression ratio of the last block. */
  #compressionRatio = 1;
  /** The first and last timestamp of all blocks, if there are any. */
  bounds: { readonly minTime: bigint; readonly maxTime: bigint } | undefined;

  /** Totals of all blocks. */
  rows = 0;
  uncompressedSize = 0;

  get areCompressed(): boolean {
    return this.list.every(({ isCompressed }) => isCompressed);
  }

  /**
   * Whether the blocks are in time order and do not overlap. A block may start at the previous
   * block's last timestamp only if `allowSharedBoundary` is set, because the two could then hold
   * the same entry.
   */
  areOrdered(allowSharedBoundary: boolean): boolean {
    return this.list.every(({ minTime }, index) => {
      const before = this.list[index - 1];
      return before === undefined || before.maxTime < minTime + (allowSharedBoundary ? 1n : 0n);
    });
  }

  /** Adds a compressed block. */
  add(block: CutBlock): void {
    this.#append(block);
    this.compressedSize += block.toCompressedBlock().compressed.length;
  }

  /** Turns a head into a block, which the caller must compress. */
  cut(head: HeadBlock, blockFormat: BlockFormat): CutBlock {
    const payload = head.payload();
    const estimatedSize = Math.ceil(this.#compressionRatio * payload.length);
    const { rows, minTime, maxTime, size: uncompressedSize } = head;
    const block = new CutBlock({ rows, minTime, maxTime, uncompressedSize }, payload, blockFormat, {
      head,
      onCompressed: (size) => {
        this.compressedSize += size - estimatedSize;
        this.#compressionRatio = size / payload.length;
      },
    });
    this.#append(block);
    this.compressedSize += estimatedSize;
    return block;
  }

  #append(block: CutBlock): void {
    this.list.push(block);
    this.rows += block.rows;
    this.uncompressedSize += block.uncompressedSize;
    this.bounds = computeTimeBounds([block], this.bounds);
  }

  /** Resolves when no block is being compressed any more. */
  async settle(): Promise<void> {
    for (const block of this.list) {
      if (!block.isCompressed) await block.compress();
    }
  }

  /** Encodes the blocks and symbols as a chunk for storage. */
  write(table: SymbolTable, blockFormat: BlockFormat): Uint8Array | Promise<Uint8Array> {
    const { format, encoding, codecs } = blockFormat;
    // More blocks and symbols may be added while the symbols are being compressed.
    const blocks = this.list.map((block) => block.toCompressedBlock());
    const { count } = table;
    const finish = (compressed: Uint8Array) =>
      writeChunk({ format, encoding, symbols: { count, compressed }, blocks });
    if (format < 4) return finish(new Uint8Array(0));
    const compressed = codecs.compress(encoding, table.encode());
    return compressed instanceof Promise ? compressed.then(finish) : finish(compressed);
  }
}
