/**
 * A chunk of an ingester, which need not fit into memory. New rows go to a `ChunkBuilder`, called the
 * buffer. `freeze` turns the buffer into a part (chunk-part.ts), which can move to a file, and the
 * chunk stays open. `encode` assembles the parts into one chunk with blocks of the full size.
 *
 * A busy stream fills its chunk without a freeze, so its rows are compressed only once. Among many
 * streams, a quiet one has shared rows (shared-rows.ts) in place of a buffer.
 */

import { BufferLease } from "../../lib/bytes/buffer-pool.ts";
import type { Block } from "../../model/block.ts";
import type { ReadLease } from "../../model/read-lease.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { ChunkBuilder, type ChunkOptions, type MaybeYield } from "./builder.ts";
import { type ChunkCheckpoint, encodeEmptyHead } from "./checkpoint.ts";
import { ChunkPart, type Part, PartList } from "./chunk-part.ts";
import { readTable } from "./decode.ts";
import { MAX_BLOCK_ROWS, MAX_BLOCKS_WITHOUT_TARGET_SIZE } from "./layout.ts";
import { computeTimeBounds } from "./merge.ts";
import type { RowBuffer } from "./row-generation.ts";
import { SharedPart, SharedRows } from "./shared-rows.ts";
import type { SmallHead } from "./small-head.ts";
import { encodePackedPart } from "./small-part.ts";

/** The memory of a buffer's objects, and of the array that holds a part's bytes. */
const SMALL_BUFFER_OVERHEAD_BYTES = 500;
const BUFFER_OVERHEAD_BYTES = 1500;
const PART_OVERHEAD_BYTES = 250;

/** Parts with fewer bytes of rows compress poorly, and cost more to find than to read. */
const SMALL_PART_BYTES = 32 << 10;
/** A join takes at least this many small parts, and multiplies the size of the largest by this. */
const MIN_JOINED_PARTS = 6;
const MIN_JOIN_GROWTH = 3;
const MIN_DEFERRED_JOIN_PARTS = 3 * MIN_JOINED_PARTS;
const READ_AHEAD_BYTES = 128 << 10;
/** Shared rows that fill this many blocks are encoded, which shows how well the chunk compresses. */
const MAX_SHARED_BLOCKS = 2;
const MAX_SMALL_PART_BYTES = 256 << 10;

/**
 * Replicas freeze at different times, so their parts differ in size, yet they should end a chunk at
 * the same row. The size is therefore checked only when the bytes of the rows, on which they agree,
 * pass a power of this factor.
 */
const SIZE_CHECK_FACTOR = 1.25;
/** Between those checks, a chunk is full at this multiple of the target size. */
const MAX_OVERSIZE_FACTOR = 1.5;

const NO_PARTS: readonly ChunkPart[] = [];

/** A part or a buffer, as a checkpoint saves it. */
export interface SavedRows extends ChunkCheckpoint {
  readonly from: bigint;
  readonly to: bigint;
  readonly isPart?: boolean | undefined;
}

export class UnflushedChunk {
  readonly #options: ChunkOptions;
  #parts: PartList | undefined;
  /** The former buffer, while it is being compressed. Its rows follow those of the parts. */
  #frozen: ChunkBuilder | undefined;
  #buffer: ChunkBuilder | undefined;
  /** The rows that follow those of the parts, if there is no buffer. */
  #shared: SharedRows | undefined;
  /** Whether the buffer has a row that could not be shared, as when it was out of order. */
  #needsBuffer = false;
  #freezing: Promise<void> | undefined;
  /** The bytes of rows at which the size is checked next; 0 before the first freeze. */
  #nextCheckBytes = 0;
  #mayHavePartsInMemory = false;
  /**
   * Every sweep and broad query asks each chunk for these, and computing them visits five objects.
   * `#lastMs` is NaN while the bounds are stale.
   */
  #rows = 0;
  #firstMs = Number.NaN;
  #lastMs = Number.NaN;
  #state: "new" | "encoding" | "encoded" | "released" = "new";

  constructor(options: ChunkOptions) {
    this.#options = options;
  }

  /**
   * Restores a chunk from the result of `toCheckpoint`, in which all but the last element are parts.
   * It keeps its original format, and the encoding of its buffer.
   */
  static fromCheckpoint(
    saved: readonly SavedRows[],
    defaults: Omit<ChunkOptions, "format">,
  ): UnflushedChunk {
    const last = saved.at(-1)!;
    const table = readTable(last.data);
    const { encoding } = last.isPart ? defaults : table;
    const chunk = new UnflushedChunk({ ...defaults, format: table.format >= 4 ? 4 : 3, encoding });
    if (!last.isPart) chunk.#buffer = ChunkBuilder.fromCheckpoint(last, defaults);
    const parts = saved.filter(({ isPart }) => isPart);
    if (parts.length > 0) {
      chunk.#setParts(parts.map(({ data }) => new ChunkPart(data.slice())));
      chunk.#planSizeCheck();
    }
    chunk.#countRows();
    return chunk;
  }

  /** See `ChunkBuilder.preallocateFrom`. */
  preallocateFrom(full: UnflushedChunk): void {
    if (full.#buffer !== undefined) this.#ensureBuffer().preallocateFrom(full.#buffer);
  }

  get parts(): PartList | undefined {
    return this.#parts;
  }

  /** The parts that are not shared rows. */
  get encodedParts(): readonly ChunkPart[] {
    return this.#parts?.list.filter((part) => part instanceof ChunkPart) ?? NO_PARTS;
  }

  /** The packed size of the shared rows that follow the parts. */
  get sharedBytes(): number {
    return this.#shared?.size ?? 0;
  }

  /** The oldest generation that has rows of this chunk, or Infinity. */
  get firstGeneration(): number {
    return this.#parts?.firstGeneration ?? this.#shared?.firstGeneration ?? Infinity;
  }

  get hasManySharedRows(): boolean {
    return this.sharedBytes >= MAX_SHARED_BLOCKS * this.#options.blockSize;
  }

  /** Whether the chunk has a buffer, and could share its next rows if that were frozen. */
  get couldShare(): boolean {
    return !this.#needsBuffer && (this.#buffer?.rows ?? 0) > 0;
  }

  /** Format 3 drops structured metadata. */
  get storesMetadata(): boolean {
    return this.#options.format >= 4;
  }

  get rows(): number {
    return this.#rows;
  }

  /** Counted like `HeadBlock.size`. */
  get rowBytes(): number {
    const inBuffers = (this.#frozen?.rowBytes ?? 0) + (this.#buffer?.rowBytes ?? 0);
    return (this.#parts?.rowBytes ?? 0) + (this.#shared?.rowBytes ?? 0) + inBuffers;
  }

  /** As in `ChunkBuilder`, except that a symbol counts once in each part. */
  get uncompressedSize(): number {
    const inParts = measureUncompressed(this.#parts) + measureUncompressed(this.#shared);
    return inParts + (this.#frozen?.uncompressedSize ?? 0) + (this.#buffer?.uncompressedSize ?? 0);
  }

  get compressedSize(): number {
    const inBuffers = (this.#frozen?.compressedSize ?? 0) + (this.#buffer?.compressedSize ?? 0);
    return (this.#parts?.size ?? 0) + this.sharedBytes + inBuffers;
  }

  /** How full the chunk is, 1 for full. */
  get utilization(): number {
    const { targetSize, blockSize } = this.#options;
    if (targetSize > 0) return this.compressedSize / targetSize;
    return this.uncompressedSize / (MAX_BLOCKS_WITHOUT_TARGET_SIZE * blockSize);
  }

  /** The number of compressed blocks that are in no part. */
  get bufferedBlocks(): number {
    return (this.#frozen?.blocks.length ?? 0) + (this.#buffer?.blocks.length ?? 0);
  }

  /** The memory that a freeze would replace with a part. */
  get bufferBytes(): number {
    return measureBuffer(this.#frozen) + measureBuffer(this.#buffer);
  }

  /** The memory that is freed when all rows move to files. */
  get memoryBytes(): number {
    if (!this.#mayHavePartsInMemory) return this.bufferBytes;
    let partBytes = 0;
    for (const { file, size } of this.encodedParts)
      if (file === undefined) partBytes += PART_OVERHEAD_BYTES + size;
    this.#mayHavePartsInMemory = partBytes > 0;
    return this.bufferBytes + partBytes;
  }

  /** Returns the first and last timestamp, both inclusive. The chunk must not be empty. */
  bounds(): { minTime: bigint; maxTime: bigint } {
    const shared = this.#shared;
    if (shared !== undefined && this.#parts !== undefined)
      return computeTimeBounds([shared], this.#parts);
    if (shared !== undefined) return { minTime: shared.minTime, maxTime: shared.maxTime };
    const buffered = this.#buffer?.rows ? this.#buffer.bounds() : undefined;
    if (buffered !== undefined && this.#nextCheckBytes === 0) return buffered;
    const parts = this.#parts;
    // Most chunks of a large ingester are in this state.
    if (parts !== undefined && buffered === undefined && this.#frozen === undefined)
      return { minTime: parts.minTime, maxTime: parts.maxTime };
    const others = this.#frozen === undefined ? [] : [this.#frozen.bounds()];
    if (buffered !== undefined) others.push(buffered);
    return computeTimeBounds(others, this.#parts);
  }

  /** The bounds in milliseconds, both rounded up. The chunk must not be empty. */
  get firstMs(): number {
    this.#updateMsBounds();
    return this.#firstMs;
  }

  get lastMs(): number {
    this.#updateMsBounds();
    return this.#lastMs;
  }

  /** Whether the row fits. If not, the caller starts a new chunk. */
  hasSpaceFor(rows: Block, row: number): boolean {
    if (this.#nextCheckBytes === 0) return this.#ensureBuffer().hasSpaceFor(rows, row);
    const { targetSize, blockSize } = this.#options;
    const { rowBytes, compressedSize } = this;
    if (targetSize <= 0) return rowBytes < MAX_BLOCKS_WITHOUT_TARGET_SIZE * blockSize;
    const lineBytes = rows.ends[row]! - rows.starts[row]!;
    if (compressedSize + lineBytes >= MAX_OVERSIZE_FACTOR * targetSize) return false;
    if (rowBytes < this.#nextCheckBytes) return true;
    if (this.#estimateStoredSize() * Math.sqrt(SIZE_CHECK_FACTOR) >= targetSize) return false;
    this.#planSizeCheck();
    return true;
  }

  /**
   * Adds a row to the shared ones, unless the chunk has a buffer or now needs one. A chunk that has
   * filled a block within one generation is busy, and compresses its rows itself.
   */
  tryShare(rows: Block, row: number, buffer: RowBuffer, order: number): boolean {
    if (this.#shared === undefined && (this.#frozen !== undefined || this.#buffer?.rows))
      return false;
    const shared = this.#shared ?? new SharedRows(buffer);
    const isBusy = shared.openBytes >= this.#options.blockSize;
    const metadata = this.storesMetadata ? rows.metadata : undefined;
    this.#needsBuffer = isBusy || !shared.tryAppend(rows, row, metadata, order);
    if (this.#needsBuffer) return false;
    this.#shared = shared;
    this.#buffer = undefined;
    this.#rows++;
    this.#lastMs = Number.NaN;
    if (this.#nextCheckBytes === 0) this.#planSizeCheck();
    return true;
  }

  /** Only a duplicate within the buffer's head is detected. Readers and `encode` drop the others. */
  append(rows: Block, row: number, end?: number): "appended" | "duplicate" {
    if (this.#shared !== undefined) this.#stopSharing(this.#shared);
    const outcome = this.#ensureBuffer().append(rows, row, end);
    if (outcome === "appended") this.#rows++;
    this.#lastMs = Number.NaN;
    return outcome;
  }

  /** See `ChunkBuilder.endsWith`. */
  endsWith(rows: Block, row: number): boolean {
    if (this.#shared?.canFollow(rows, row) === false) this.#stopSharing(this.#shared);
    return this.#buffer?.endsWith(rows, row) ?? false;
  }

  /** Returns handles for all blocks, in the order of their rows' arrival. */
  handles(lease?: ReadLease): BlockHandle[] {
    const buffered = this.bufferedHandles(lease);
    return this.#parts?.handles().concat(buffered) ?? buffered;
  }

  /** Returns the handles that follow those of the parts. It may leave out rows before `firstMs`. */
  bufferedHandles(lease?: ReadLease, firstMs?: number): BlockHandle[] {
    if (this.#shared !== undefined) return this.#shared.snapshot().handles(firstMs);
    const handles = this.#buffer?.handles(lease) ?? [];
    return this.#frozen?.handles(lease).concat(handles) ?? handles;
  }

  /** A snapshot of the rows that are in no part, if they are few or shared. */
  snapshotSmallBuffer(): SmallHead | SharedPart | undefined {
    if (this.#shared !== undefined) return this.#shared.snapshot();
    return this.#frozen === undefined ? this.#buffer?.smallContent?.snapshot() : undefined;
  }

  /**
   * Compresses the buffered rows into a part in memory. Rows may be appended and read meanwhile.
   * `defersJoin` leaves more small parts to a later call. With `encodesShared`, the shared rows become
   * parts in memory too, and it rejects if they cannot be read.
   */
  freeze({ defersJoin = false, encodesShared = false } = {}): Promise<void> {
    this.#freezing ??= this.#freeze(
      defersJoin ? MIN_DEFERRED_JOIN_PARTS : MIN_JOINED_PARTS,
      encodesShared,
    ).finally(() => {
      this.#freezing = undefined;
    });
    return this.#freezing;
  }

  /** Whether no block is being compressed. */
  get isSettled(): boolean {
    return (this.#frozen?.isSettled ?? true) && (this.#buffer?.isSettled ?? true);
  }

  async settle(): Promise<void> {
    await this.#frozen?.settle();
    await this.#buffer?.settle();
  }

  /** Encodes the rows that the chunk has at the time of the call. It must be settled. */
  async toCheckpoint(): Promise<SavedRows[]> {
    const buffered = [this.#frozen, this.#buffer].flatMap((builder) => {
      if (!builder?.rows) return [];
      const { minTime: from, maxTime: to } = builder.bounds();
      return { from, to, isPart: builder === this.#frozen, ...builder.toCheckpoint() };
    });
    const head = encodeEmptyHead(this.#options.format);
    const list = (this.#parts?.list ?? []).concat(this.#shared?.snapshot() ?? []);
    const parts = list.map(async (part): Promise<SavedRows> => {
      const data = await (part instanceof ChunkPart ? part.read() : this.#encodeShared(part));
      return { from: part.minTime, to: part.maxTime, isPart: true, data, head };
    });
    return [...(await Promise.all(parts)), ...buffered];
  }

  /**
   * Returns the chunk as it is stored, and a builder that describes it. No row may be appended from
   * now on. Every call gives the same bytes, so that a repeated upload has the same key.
   */
  async encode(maybeYield?: MaybeYield): Promise<{ bytes: Uint8Array; stored: ChunkBuilder }> {
    this.#state = "encoding";
    try {
      if (this.#freezing !== undefined) await this.#freezing;
      // An earlier freeze has failed.
      if (this.#frozen !== undefined) await this.#addPart(this.#frozen);
      const isAssembled = this.#parts !== undefined || this.#shared !== undefined;
      const stored = isAssembled ? await this.#assemble(maybeYield) : this.#ensureBuffer();
      const bytes = await stored.close(maybeYield);
      if (isAssembled) releaseBlocks(stored);
      return { bytes, stored };
    } finally {
      this.#state = "encoded";
    }
  }

  /** Frees the buffer. Existing handles stay valid; for new ones, see `isReadable`. */
  release(): void {
    this.#state = "released";
    if (this.#buffer !== undefined) releaseBlocks(this.#buffer);
  }

  /** Whether handles may be requested. Only compressed blocks are freed by `release`. */
  get isReadable(): boolean {
    return this.#state !== "released" || this.bufferedBlocks === 0;
  }

  #ensureBuffer(): ChunkBuilder {
    this.#buffer ??= new ChunkBuilder(this.#options);
    return this.#buffer;
  }

  #countRows(): void {
    const inBuffers = (this.#frozen?.rows ?? 0) + (this.#buffer?.rows ?? 0);
    this.#rows = (this.#parts?.rows ?? 0) + (this.#shared?.rows ?? 0) + inBuffers;
  }

  #updateMsBounds(): void {
    if (!Number.isNaN(this.#lastMs)) return;
    const { minTime, maxTime } = this.bounds();
    this.#firstMs = nsToMsCeil(minTime);
    this.#lastMs = nsToMsCeil(maxTime);
  }

  #setParts(list: readonly Part[]): void {
    this.#parts = new PartList(list, this.#options);
    this.#mayHavePartsInMemory = true;
  }

  /** Assumes that the head and the shared rows compress like the other rows. */
  #estimateStoredSize(): number {
    const { rowBytes, compressedSize } = this;
    let rawSize = this.#buffer?.headSize ?? 0;
    let rawRowBytes = rawSize;
    for (const part of [...(this.#parts?.list ?? []), this.#shared]) {
      if (part === undefined || part instanceof ChunkPart) continue;
      rawSize += part.size;
      rawRowBytes += part.rowBytes;
    }
    const size = ((compressedSize - rawSize) * rowBytes) / Math.max(1, rowBytes - rawRowBytes);
    return Math.min(size, compressedSize);
  }

  /** The newest rows move into the buffer, so that it recognizes a push that is repeated soon. */
  #stopSharing(shared: SharedRows): void {
    const newest = shared.takeOpenRows();
    this.#detachShared();
    for (let row = 0; row < (newest?.rows ?? 0); row++) this.#ensureBuffer().append(newest!, row);
  }

  #detachShared(): void {
    if (this.#shared?.rows) this.#appendPart(this.#shared.snapshot());
    this.#shared = undefined;
  }

  async #encodeShared(part: SharedPart): Promise<Uint8Array> {
    const { blockSize, format } = this.#options;
    // Once the chunk has been encoded, a sole part must give the same bytes again.
    if (part.size < Math.min(blockSize, MAX_SMALL_PART_BYTES) && this.#state === "new") {
      const { rows, minTime, maxTime, rowBytes: uncompressedSize } = part;
      const block = { rows, minTime, maxTime, uncompressedSize };
      return encodePackedPart(await part.read(), block, format);
    }
    const builder = await this.#copy(part.handles());
    builder.cut();
    await builder.settle();
    return takeBytes(builder);
  }

  /** Other parts may have been appended since the replaced ones were listed. */
  #replaceParts(first: number, count: number, bytes: Uint8Array): void {
    this.#setParts(this.#parts!.list.toSpliced(first, count, new ChunkPart(bytes)));
  }

  #planSizeCheck(): void {
    const { rowBytes } = this;
    let bytes = Math.max(1, this.#nextCheckBytes);
    while (bytes <= rowBytes) bytes = Math.ceil(SIZE_CHECK_FACTOR * bytes);
    this.#nextCheckBytes = bytes;
  }

  async #freeze(minJoinedParts: number, encodesShared: boolean): Promise<void> {
    if (this.#state === "encoding" || this.#state === "released") return;
    if (encodesShared) this.#detachShared();
    // A frozen buffer is left over from a failure, and must become a part first.
    if (this.#frozen === undefined) this.#detachBuffer();
    if (this.#frozen !== undefined) await this.#addPart(this.#frozen);
    for (const [index, part] of (encodesShared ? (this.#parts?.list ?? []) : []).entries())
      if (part instanceof SharedPart) this.#replaceParts(index, 1, await this.#encodeShared(part));
    // A join may reorder the symbols, which would change the result of `encode`. It is optional, and
    // queries and flushes report a part that cannot be read.
    if (this.#state === "new") await this.#joinSmallParts(minJoinedParts).catch(() => {});
  }

  #detachBuffer(): void {
    const buffer = this.#buffer;
    if (buffer?.rows) {
      if (this.#nextCheckBytes === 0) this.#planSizeCheck();
      if (buffer.smallContent !== undefined) {
        this.#appendPart(new ChunkPart(buffer.encodeSmallContent()));
      } else {
        buffer.cut();
        this.#frozen = buffer;
      }
    }
    this.#buffer = undefined;
    this.#needsBuffer = false;
  }

  #appendPart(part: Part): void {
    this.#setParts((this.#parts?.list ?? []).concat(part));
  }

  async #addPart(frozen: ChunkBuilder): Promise<void> {
    await frozen.settle();
    this.#appendPart(new ChunkPart(takeBytes(frozen)));
    this.#frozen = undefined;
  }

  async #joinSmallParts(minParts: number): Promise<void> {
    const list = this.#parts?.list ?? [];
    const first = findJoinStart(list, minParts);
    if (first === undefined) return;
    const joined = await this.#copy(new PartList(list.slice(first), this.#options).handles());
    joined.cut();
    await joined.settle();
    this.#replaceParts(first, list.length - first, takeBytes(joined));
    // The copy has dropped duplicates.
    this.#countRows();
  }

  async #assemble(maybeYield?: MaybeYield): Promise<ChunkBuilder> {
    const first = this.#parts?.list[0];
    if (first instanceof ChunkPart && first.rows === this.#rows) {
      const saved = { data: await first.read(), head: encodeEmptyHead(this.#options.format) };
      if (readTable(saved.data).encoding === this.#options.encoding)
        return ChunkBuilder.fromCheckpoint(saved, this.#options);
    }
    const lease = new BufferLease();
    try {
      return await this.#copy(this.handles(lease), maybeYield);
    } finally {
      lease.end();
    }
  }

  async #copy(handles: readonly BlockHandle[], maybeYield?: MaybeYield): Promise<ChunkBuilder> {
    const builder = new ChunkBuilder(this.#options);
    for (let next = 0; next < handles.length; ) {
      // Small parts are read together, so that they wait for the disk only once.
      const reads: (Block | Promise<Block>)[] = [];
      for (let bytes = 0; next < handles.length && bytes < READ_AHEAD_BYTES; next++) {
        bytes += handles[next]!.bytes;
        reads.push(handles[next]!.read());
      }
      // Announcing many rows skips the compact head, which would only be converted again.
      for (const block of await Promise.all(reads))
        for (let row = 0; row < block.rows; row++) builder.append(block, row, MAX_BLOCK_ROWS + row);
      await maybeYield?.();
    }
    return builder;
  }
}

function measureUncompressed(rows: PartList | SharedRows | undefined): number {
  return rows === undefined ? 0 : rows.rowBytes + rows.symbolBytes;
}

function measureBuffer(builder: ChunkBuilder | undefined): number {
  if (builder === undefined) return 0;
  const overheadBytes = builder.smallContent ? SMALL_BUFFER_OVERHEAD_BYTES : BUFFER_OVERHEAD_BYTES;
  return overheadBytes + builder.memoryBytes;
}

/** Consumes a builder whose rows are all compressed. */
function takeBytes(builder: ChunkBuilder): Uint8Array {
  const { data } = builder.toCheckpoint();
  releaseBlocks(builder);
  return data;
}

function releaseBlocks({ blocks }: ChunkBuilder): void {
  for (const block of blocks) block.release();
}

/** Returns the first of the trailing parts that are worth joining, if any are. */
function findJoinStart(parts: readonly Part[], minParts: number): number | undefined {
  let start: number | undefined;
  let totalBytes = 0;
  let largestBytes = 0;
  for (let index = parts.length - 1; index >= 0; index--) {
    const { rows, rowBytes, symbolBytes } = parts[index]!;
    const bytes = rows + rowBytes + symbolBytes;
    if (bytes >= SMALL_PART_BYTES) break;
    totalBytes += bytes;
    largestBytes = Math.max(largestBytes, bytes);
    if (parts.length - index >= minParts && totalBytes >= MIN_JOIN_GROWTH * largestBytes)
      start = index;
  }
  return start;
}
