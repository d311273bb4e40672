/**
 * Holds and compresses the finished ("cut") blocks of an in-memory chunk.
 *
 * Buffers come from a pool. A query holds a lease (`ReadLease`) on the buffers that it reads, which
 * delays their reuse until the lease ends.
 */
import { isPooled, returnBuffer } from "../../lib/bytes/buffer-pool.ts";
import type { Block } from "../../model/block.ts";
import { assert } from "../../model/errors.ts";
import type { ReadLease } from "../../model/read-lease.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../ports/codecs.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { decodeBlock } from "./decode.ts";
import { type CompressedBlock, writeChunk } from "./encode.ts";
import { HeadBlock } from "./head.ts";
import type { WrittenFormat } from "./layout.ts";
import { computeTimeBounds } from "./merge.ts";
import type { SmallHead } from "./small-head.ts";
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
  /** The head that owns the payload's buffer. Cleared once a reader has the buffer. */
  head: HeadBlock | undefined;
  /** Called with the compressed size. */
  readonly onCompressed: (size: number) => void;
  inFlight?: Promise<void> | undefined;
}

/**
 * One finished block, made from the chunk's open block (the head). Compression may be asynchronous.
 * The block keeps its raw payload until that ends, so it can be read throughout.
 */
export class CutBlock {
  readonly rows: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly uncompressedSize: number;
  readonly #blockFormat: BlockFormat;
  #bytes: Uint8Array;
  #pending: PendingCompression | undefined;
  /**
   * Who controls the buffer. "owned": this block may return it to the pool. "shared": a reader
   * without a lease may use it indefinitely. "released": the block has been released.
   */
  #ownership: "owned" | "shared" | "released" = "owned";

  /** The bytes are already compressed unless `pending` is given. */
  constructor(
    summary: BlockSummary,
    bytes: Uint8Array,
    blockFormat: BlockFormat,
    pending?: PendingCompression,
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
      pending.head?.release();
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
    assert(this.#ownership !== "released", "a block was already released");
    const { rows, minTime, maxTime, uncompressedSize } = this;
    return { rows, minTime, maxTime, uncompressedSize, compressed: this.#bytes };
  }

  /**
   * Returns a handle that is valid during the lease, or indefinitely without one. `symbols` must be
   * those the block was written with, because reordering a chunk renumbers them.
   */
  handle(symbols: SymbolTable, lease?: ReadLease): BlockHandle {
    assert(this.#ownership !== "released", "a block was already released");
    // Bytes that are still being compressed cannot be leased.
    if (!this.isCompressed || !lease?.add(this.#bytes)) this.#ownership = "shared";
    const { minTime, maxTime, rows, uncompressedSize: bytes } = this;
    return {
      minTime,
      maxTime,
      rows,
      bytes,
      allocatesText: this.isCompressed && this.#blockFormat.encoding !== ENCODINGS.none,
      read: () => this.read(symbols.list),
    };
  }

  read(symbols: readonly string[]): Block | Promise<Block> {
    const { compressed, ...rest } = this.#content(symbols);
    return decodeBlock(compressed, this, { ...rest, codecs: this.#blockFormat.codecs });
  }

  /**
   * Returns the buffer to the pool once the last lease ends. No handle may be requested afterwards.
   */
  release(): void {
    // Until compression ends, the buffer belongs to the head block, which releases it.
    if (this.#ownership === "owned" && this.isCompressed && isPooled(this.#bytes))
      returnBuffer(this.#bytes);
    this.#ownership = "released";
  }

  #content(symbols: readonly string[]) {
    const { format, encoding } = this.#blockFormat;
    // The reader now has the head's buffer, so it must not be released when compression ends.
    if (this.#pending !== undefined) this.#pending.head = undefined;
    return {
      compressed: this.#bytes,
      format,
      encoding: this.isCompressed ? encoding : ENCODINGS.none,
      symbols,
    };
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

  /** Totals of all blocks. Sweeps and queries read them for every chunk. */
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
  cut(head: HeadBlock | SmallHead, blockFormat: BlockFormat): CutBlock {
    const payload = head.payload();
    const estimatedSize = Math.ceil(this.#compressionRatio * payload.length);
    const { rows, minTime, maxTime, size: uncompressedSize } = head;
    const bufferOwner = head instanceof HeadBlock ? head : undefined;
    const block = new CutBlock({ rows, minTime, maxTime, uncompressedSize }, payload, blockFormat, {
      head: bufferOwner,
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
    const finish = this.#createEncoder(table, blockFormat);
    if (format < 4) return finish(new Uint8Array(0));
    const compressed = codecs.compress(encoding, table.encode());
    return compressed instanceof Promise ? compressed.then(finish) : finish(compressed);
  }

  /** Like `write`, but for a checkpoint, whose symbols are uncompressed. */
  writeForCheckpoint(table: SymbolTable, blockFormat: BlockFormat): Uint8Array {
    return this.#createEncoder(table, blockFormat)(table.encode());
  }

  /**
   * Returns a function that encodes the chunk, given its symbol table's bytes. The blocks and the
   * symbol count are captured now, because more may be added while the symbols are being
   * compressed.
   */
  #createEncoder(
    table: SymbolTable,
    { format, encoding }: BlockFormat,
  ): (symbols: Uint8Array) => Uint8Array {
    const blocks = this.list.map((block) => block.toCompressedBlock());
    const { count } = table;
    return (compressed) => writeChunk({ format, encoding, symbols: { count, compressed }, blocks });
  }
}
