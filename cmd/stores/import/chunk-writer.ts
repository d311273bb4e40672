/**
 * The last step of importing logs directly into a bucket: packs each stream's sorted rows into
 * chunks, uploads them, and then uploads the index that lists them. A chunk never spans two
 * days, so it expires with its day, and queries for other days do not read it.
 */

import { DEFAULT_INGESTER } from "../../../core/ingest/ingester/settings.ts";
import type { Block, StreamId } from "../../../core/model/block.ts";
import { DAY_MS, getChunkFormat, periodAt, type Schema } from "../../../core/model/schema.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import { msToNs, nsToMs } from "../../../core/model/time.ts";
import { type Codecs, ENCODINGS } from "../../../core/ports/codecs.ts";
import { ChunkBuilder } from "../../../core/storage/chunk/builder.ts";
import { rowsWithin } from "../../../core/storage/chunk/merge.ts";
import type { ChunkSink } from "../../../core/storage/store/sink.ts";

export interface ChunkWriterDeps {
  readonly sink: ChunkSink;
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly tenant: Tenant;
}

/** Above this total size of open chunks, the largest are flushed early. */
const MAX_OPEN_BYTES = 64 << 20;
/** The limit of concurrent uploads. */
const MAX_CONCURRENT_UPLOADS = 4;
/** The index is uploaded after this many chunks. */
const MAX_UNINDEXED_CHUNKS = 50_000;

interface OpenChunk {
  readonly stream: StreamId;
  readonly builder: ChunkBuilder;
  /** The exclusive end of the chunk's day, in Unix nanoseconds. */
  readonly end: bigint;
}

export class ChunkWriter {
  readonly #deps: ChunkWriterDeps;
  readonly #openChunks = new Map<StreamId, OpenChunk>();
  readonly #uploads = new Set<Promise<void>>();
  /** An estimate of open chunks' memory; background compression may reduce the real figure. */
  #openBytes = 0;
  #failure: unknown;
  #uploadsSinceIndex = 0;
  /** The number of chunks that were uploaded but are not indexed yet. */
  #unindexedChunks = 0;

  constructor(deps: ChunkWriterDeps) {
    this.#deps = deps;
  }

  /** Appends sorted rows, which must neither precede nor repeat the stream's previous rows. */
  async write(stream: StreamId, block: Block): Promise<void> {
    for (let row = 0; row < block.rows;) {
      const openChunk = this.#getOrOpenChunk(stream, block.times[row]!);
      const { builder } = openChunk;
      const end = rowsWithin(block, block.times[row]!, openChunk.end).end;
      const bytesBefore = builder.memoryBytes;
      // An oversized line gets its own chunk.
      if (builder.rows === 0) builder.append(block, row++);
      while (row < end && builder.hasSpaceFor(block, row)) builder.append(block, row++);
      this.#openBytes += builder.memoryBytes - bytesBefore;
      // Rows are left over if the chunk is full or has reached the end of its day.
      if (row < block.rows) await this.#startUpload(openChunk);
    }
    if (this.#openBytes > MAX_OPEN_BYTES) await this.#flushLargest();
  }

  /**
   * Uploads all open chunks. After this, `write` accepts rows that are older than those already
   * written.
   */
  async flush(): Promise<void> {
    for (const openChunk of [...this.#openChunks.values()]) await this.#startUpload(openChunk);
    await Promise.all(this.#uploads);
    this.#throwIfFailed();
  }

  /**
   * Uploads the remaining chunks and then the index. An import that is interrupted before this
   * leaves unindexed chunks, and can safely be repeated.
   */
  async close(): Promise<void> {
    await this.flush();
    await this.#uploadIndex();
  }

  /**
   * After a failure, discards open chunks and tries to index the stored ones. Returns their count
   * and whether indexing succeeded.
   */
  async salvage(): Promise<{ chunks: number; isIndexed: boolean }> {
    this.#openChunks.clear();
    await Promise.allSettled(this.#uploads);
    const chunks = this.#unindexedChunks;
    if (chunks === 0) return { chunks, isIndexed: true };
    const isIndexed = await this.#uploadIndex().then(
      () => true,
      () => false,
    );
    return { chunks, isIndexed };
  }

  async #uploadIndex(): Promise<void> {
    await this.#deps.sink.uploadIndex();
    this.#uploadsSinceIndex = 0;
    this.#unindexedChunks = 0;
  }

  #getOrOpenChunk(stream: StreamId, time: bigint): OpenChunk {
    const existing = this.#openChunks.get(stream);
    if (existing !== undefined) return existing;
    // Labels are sorted by name, so duplicates are adjacent.
    const repeated = stream.labels.find(([name], index) => name === stream.labels[index - 1]?.[0]);
    if (repeated !== undefined) throw new Error(`a stream has the label ${repeated[0]} twice`);
    const { schema, codecs } = this.#deps;
    const { chunkBlockSize: blockSize, chunkTargetSize: targetSize } = DEFAULT_INGESTER;
    const period = periodAt(schema, nsToMs(time));
    const builder = new ChunkBuilder({
      format: getChunkFormat(period),
      encoding: ENCODINGS.zstd,
      blockSize,
      targetSize,
      codecs,
    });
    const end = msToNs((Math.floor(nsToMs(time) / DAY_MS) + 1) * DAY_MS);
    const openChunk = { stream, builder, end };
    this.#openChunks.set(stream, openChunk);
    return openChunk;
  }

  async #flushLargest(): Promise<void> {
    const sizes = Array.from(this.#openChunks.values(), (openChunk) => ({
      open: openChunk,
      bytes: openChunk.builder.memoryBytes,
    }));
    this.#openBytes = sizes.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const { open: openChunk } of sizes.sort((a, b) => b.bytes - a.bytes)) {
      if (this.#openBytes <= MAX_OPEN_BYTES / 2) return;
      await this.#startUpload(openChunk);
    }
  }

  async #startUpload(openChunk: OpenChunk): Promise<void> {
    this.#openChunks.delete(openChunk.stream);
    this.#openBytes -= openChunk.builder.memoryBytes;
    if (openChunk.builder.rows === 0) return;
    while (this.#uploads.size >= MAX_CONCURRENT_UPLOADS) await Promise.race(this.#uploads);
    this.#throwIfFailed();
    const put: Promise<void> = this.#upload(openChunk)
      .catch((error) => {
        this.#failure ??= error;
      })
      .finally(() => this.#uploads.delete(put));
    this.#uploads.add(put);
    if (++this.#uploadsSinceIndex < MAX_UNINDEXED_CHUNKS) return;
    await Promise.all(this.#uploads);
    this.#throwIfFailed();
    await this.#uploadIndex();
  }

  async #upload({ stream, builder }: OpenChunk): Promise<void> {
    const { sink, tenant } = this.#deps;
    const { labels, fingerprint } = stream;
    const { ref, object } = await builder.closeAs({ tenant, labels, fingerprint });
    await sink.put({ tenant, labels, fingerprint, ref, object });
    this.#unindexedChunks++;
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}
