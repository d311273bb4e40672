/**
 * Builds a chunk from rows (log entries) that are sorted by time and free of duplicates. They are
 * appended to an open block, the head. A full head is "cut", and compressed in the background if
 * the codec is asynchronous. The names and values of structured metadata ("symbols") are stored
 * once per chunk, and rows refer to them by index.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { release } from "../../lib/bytes/release.ts";
import type { Block } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Codecs, Encoding } from "../../ports/codecs.ts";
import { BlockWriter } from "./block-writer.ts";
import { type CompressedBlock, writeChunk } from "./encode.ts";
import {
  MAX_BLOCK_ROWS,
  MAX_BLOCKS_WITHOUT_TARGET_SIZE,
  roundToKb,
  type WrittenFormat,
} from "./layout.ts";
import { computeTimeBounds } from "./merge.ts";
import { metadataBytes } from "./metadata-bytes.ts";
import { type ChunkObject, encodeObject } from "./object.ts";
import { SymbolTable } from "./symbol-table.ts";

export interface ChunkOptions {
  readonly format: WrittenFormat;
  readonly encoding: Encoding;
  readonly codecs: Codecs;
  /** The head is cut at this accounted size. By default, only `cut` ends a block. */
  readonly blockSize?: number;
  /** The compressed size at which the chunk is full. By default, it is full at ten blocks. */
  readonly targetSize?: number;
}

/** A chunk as it is stored, and its entry in the index. */
export interface StoredChunk {
  readonly ref: ChunkRef;
  readonly object: Uint8Array;
}

type CutBlock = Omit<CompressedBlock, "compressed"> & {
  readonly compressed: Uint8Array | Promise<Uint8Array>;
};

/** Rows of one timestamp may grow a block to this multiple of the block size. */
const MAX_BLOCK_GROWTH_FACTOR = 4;
/** A head starts with this multiple of the last one's bytes, since blocks are usually similar. */
const HEADROOM = 1.1;

export class ChunkBuilder {
  readonly #options: Required<ChunkOptions>;
  readonly #symbols = new SymbolTable();
  readonly #blocks: CutBlock[] = [];
  #head: BlockWriter;
  /** The head has reached its size limit; the next row with another timestamp cuts it. */
  #isHeadFull = false;
  #cutRows = 0;
  #cutSize = 0;
  /** The bytes of the cut blocks, estimated for those that are still being compressed. */
  #compressedSize = 0;
  /** The compression ratio of the last block. */
  #compressionRatio = 1;

  /** `expectedBytes`, the size of all rows, saves growing the first head. */
  constructor(options: ChunkOptions, expectedBytes = 0) {
    this.#options = { blockSize: Number.POSITIVE_INFINITY, targetSize: 0, ...options };
    const capacity = Math.ceil(HEADROOM * Math.min(expectedBytes, this.#options.blockSize));
    this.#head = new BlockWriter(options.format, this.#symbols, capacity || undefined);
  }

  /** The number of blocks that have been cut. */
  get blockCount(): number {
    return this.#blocks.length;
  }

  get rows(): number {
    return this.#cutRows + this.#head.rows;
  }

  /** Bytes of lines plus the accounted size of structured metadata. */
  get uncompressedSize(): number {
    return this.#head.size + this.#cutSize + this.#symbols.size;
  }

  /** Bytes of memory held. */
  get memoryBytes(): number {
    return this.#head.memoryBytes + this.#compressedSize + this.#symbols.memoryBytes;
  }

  /** How full the chunk is if it is encoded in so many bytes, 1 for full. */
  getUtilization(encodedSize: number): number {
    const { targetSize, blockSize } = this.#options;
    if (targetSize > 0) return encodedSize / targetSize;
    return this.uncompressedSize / (MAX_BLOCKS_WITHOUT_TARGET_SIZE * blockSize);
  }

  /** Returns the first and last timestamp, both inclusive. The chunk must not be empty. */
  bounds(): { minTime: bigint; maxTime: bigint } {
    return computeTimeBounds(this.#blocks, this.#head.rows > 0 ? this.#head : undefined);
  }

  /** Whether the row fits. If not, the caller starts a new chunk. */
  hasSpaceFor(rows: Block, row: number): boolean {
    const { format, targetSize } = this.#options;
    if (this.#isHeadFull) this.#cutBefore(rows, row);
    if (targetSize <= 0) return this.#blocks.length < MAX_BLOCKS_WITHOUT_TARGET_SIZE;
    let size = this.#compressedSize + this.#head.size + rows.ends[row]! - rows.starts[row]!;
    if (format >= 4)
      size += this.#symbols.size + (rows.metadata ? metadataBytes(rows.metadata, row) : 0);
    return size < targetSize;
  }

  /** Copies a row into the head, cutting a full head first. */
  append(rows: Block, row: number): void {
    if (this.#isHeadFull) this.#cutBefore(rows, row);
    const head = this.#head;
    head.append(rows, row);
    this.#isHeadFull = head.size >= this.#options.blockSize || head.rows >= MAX_BLOCK_ROWS;
  }

  /** Appends the rows, and ends the block after them. */
  appendBlock(block: Block): void {
    for (let row = 0; row < block.rows; row++) this.append(block, row);
    this.#cut();
  }

  /** Returns the encoded chunk. No row may be appended afterwards. */
  async close(): Promise<Uint8Array> {
    this.#cut();
    const { format, encoding, codecs } = this.#options;
    const blocks: CompressedBlock[] = [];
    for (const block of this.#blocks) blocks.push({ ...block, compressed: await block.compressed });
    const compressed =
      format < 4 ? new Uint8Array(0) : await codecs.compress(encoding, this.#symbols.encode());
    const symbols = { count: this.#symbols.count, compressed };
    return writeChunk({ format, encoding, symbols, blocks });
  }

  /** Closes the chunk, which must not be empty, and wraps it as an object of this stream. */
  async closeAs(
    stream: Pick<ChunkObject, "tenant" | "fingerprint" | "labels">,
  ): Promise<StoredChunk & { readonly chunkBytes: number }> {
    const chunk = await this.close();
    const { minTime, maxTime } = this.bounds();
    const bounds = { fromMs: nsToMs(minTime), throughMs: nsToMsCeil(maxTime) };
    const { tenant, fingerprint, labels } = stream;
    const object = encodeObject({ tenant, fingerprint, labels, ...bounds, chunk });
    const chunkBytes = chunk.length;
    release(chunk);
    const kb = roundToKb(this.uncompressedSize);
    const ref = { ...bounds, checksum: crc32c(object), kb, entries: this.rows };
    return { ref, object, chunkBytes };
  }

  /** Rows of one timestamp stay in one block if they can, so that blocks do not overlap. */
  #cutBefore(rows: Block, row: number): void {
    const { size, rows: count, maxTime } = this.#head;
    const canGrow =
      size < MAX_BLOCK_GROWTH_FACTOR * this.#options.blockSize && count < MAX_BLOCK_ROWS;
    if (!canGrow || rows.times[row] !== maxTime) this.#cut();
  }

  #cut(): void {
    this.#isHeadFull = false;
    const head = this.#head;
    if (head.rows === 0) return;
    const { rows, minTime, maxTime, size: uncompressedSize } = head;
    const capacity = Math.ceil(HEADROOM * head.payload().length);
    this.#head = new BlockWriter(this.#options.format, this.#symbols, capacity);
    this.#cutRows += rows;
    this.#cutSize += uncompressedSize;
    const compressed = this.#compress(head);
    this.#blocks.push({ rows, minTime, maxTime, uncompressedSize, compressed });
  }

  #compress(head: BlockWriter): CutBlock["compressed"] {
    const payload = head.payload();
    const estimatedSize = Math.ceil(this.#compressionRatio * payload.length);
    this.#compressedSize += estimatedSize;
    const finish = (compressed: Uint8Array) => {
      // With the encoding "none", the codec returns a view of the head's buffer.
      const bytes = compressed.buffer === payload.buffer ? compressed.slice() : compressed;
      this.#compressedSize += bytes.length - estimatedSize;
      this.#compressionRatio = bytes.length / payload.length;
      head.release();
      return bytes;
    };
    const compressed = this.#options.codecs.compress(this.#options.encoding, payload);
    if (!(compressed instanceof Promise)) return finish(compressed);
    const finished = compressed.then(finish);
    // `close` reports the failure.
    finished.catch(() => {});
    return finished;
  }
}

/** Encodes blocks as one chunk, with the same boundaries. */
export function encodeChunk(blocks: readonly Block[], options: ChunkOptions): Promise<Uint8Array> {
  const builder = new ChunkBuilder(options);
  for (const block of blocks) builder.appendBlock(block);
  return builder.close();
}
