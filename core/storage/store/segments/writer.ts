/**
 * Builds index segments (search indexes over chunk contents) for the chunks that this process
 * stores. Chunks collect in one batch per partition (tenant and day), and each batch normally
 * becomes a segment at the next index upload. A failure here never fails the write: the compactor
 * later builds any missing segments.
 */

import {
  type MemoryHolder,
  type MemoryReservation,
  unlimitedMemory,
} from "../../../lib/concurrency/memory-budget.ts";
import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { chunkInObject } from "../../chunk/object.ts";
import type { SegmentState, StoredChunk } from "../sink.ts";
import { type BuildContext, type SourceChunk, type StartBuild, writeSegments } from "./build.ts";
import { chunkId, type Partition, partitionDay, partitionPrefix } from "./keys.ts";

export interface WriterOptions extends Omit<BuildContext, "signal" | "onChunk"> {
  /**
   * Whether `flush` returns without waiting for segments, as in a server. Commands wait, which
   * limits their backlog.
   */
  readonly inBackground: boolean;
  readonly buildMemory?: MemoryHolder | undefined;
  readonly onWritten: (partition: Partition) => void;
}

/**
 * A batch is written as soon as it reaches this many compressed or buffered bytes, without waiting
 * for an index upload.
 */
const BATCH_BYTES = 24 << 20;
/**
 * The limit on buffered chunk bytes. Further chunks are queued by reference and downloaded again
 * later.
 */
const BUFFER_BYTES = 40 << 20;
const MAX_PENDING_CHUNKS = 100_000;

/**
 * These limits prevent frequent flushes from creating many tiny segments. After a partition has
 * written a few small segments, further small batches accumulate until the period ends. Queries
 * scan those chunks directly in the meantime.
 */
const SMALL_BATCH_CHUNKS = 100;
const SMALL_BATCH_BYTES = 1 << 20;
const SMALL_SEGMENTS_PER_PERIOD = 3;
const PERIOD_MS = 15 * 60_000;

interface Batch extends Partition {
  readonly chunks: Map<string, SourceChunk>;
  readonly states: SegmentState[];
  /** The total size of the stored chunk objects. */
  bytes: number;
  /** The size of the chunk copies that are held in memory. */
  bufferedBytes: number;
}

export class SegmentWriter {
  readonly startBuild: StartBuild;
  readonly buildMemory: MemoryHolder | undefined;
  readonly #options: WriterOptions;
  readonly #closed = new AbortController();
  /**
   * The batches that still accept chunks, and the number of small flushes in this period, both by
   * partition prefix.
   */
  readonly #openBatches = new Map<string, Batch>();
  readonly #smallSegments = new Map<string, number>();
  readonly #queued = new Set<Batch>();
  #queue: Promise<void> = Promise.resolve();
  readonly #buffer: MemoryReservation;
  #pendingChunks = 0;
  #droppedChunks = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#buffer = options.buildMemory?.createReservation() ?? unlimitedMemory();
    this.startBuild = options.startBuild;
    this.buildMemory = options.buildMemory;
  }

  /** The number of chunks that this writer failed to index and left to the compactor. */
  get droppedChunks(): number {
    return this.#droppedChunks;
  }

  /** Returns the IDs of the partition's chunks that still await a segment. */
  pending({ tenant, day }: Partition): Set<string> {
    const batches = [...this.#openBatches.values(), ...this.#queued];
    const partitionBatches = batches.filter(
      (batch) => batch.tenant === tenant && batch.day === day,
    );
    return new Set(partitionBatches.flatMap(({ chunks }) => [...chunks.keys()]));
  }

  /** Queues a stored chunk for indexing. Its bytes are copied, so the caller may reuse them. */
  async add(chunk: StoredChunk): Promise<void> {
    const { tenant, fingerprint, ref, labels, object, segment } = chunk;
    if (!this.#options.inBackground) {
      if (this.#pendingChunks >= MAX_PENDING_CHUNKS) await this.drain();
      else if (this.#buffer.usedBytes + object.length > BUFFER_BYTES) await this.#queue;
    }
    if (this.#pendingChunks >= MAX_PENDING_CHUNKS) {
      this.#droppedChunks++;
      return;
    }
    const partition = { tenant, day: partitionDay(ref) };
    const prefix = partitionPrefix(partition);
    const batch: Batch = this.#openBatches.get(prefix) ?? {
      ...partition,
      chunks: new Map(),
      states: [],
      bytes: 0,
      bufferedBytes: 0,
    };
    const id = chunkId({ fingerprint, ref });
    if (batch.chunks.has(id)) return;
    const size = object.length;
    const fits = this.#buffer.usedBytes + size <= this.#maxBufferedBytes();
    const bytes = fits ? new Uint8Array(chunkInObject(object)) : undefined;
    const content = bytes && { bytes, chunkOffset: object.length - bytes.length };
    const bufferedBytes = fits ? size : 0;
    this.#openBatches.set(prefix, batch);
    batch.chunks.set(id, { tenant, fingerprint, ref, labels, ...content });
    if (segment !== undefined) batch.states.push(segment);
    batch.bytes += object.length;
    batch.bufferedBytes += bufferedBytes;
    this.#adjustPending(1, bufferedBytes);
    if (Math.max(batch.bytes, batch.bufferedBytes) >= BATCH_BYTES) this.#enqueue(batch);
  }

  /** Writes the segments for the collected chunks. Call it after an index upload. */
  async flush(): Promise<void> {
    if (!this.#options.inBackground) return await this.drain();
    for (const [prefix, batch] of this.#openBatches) {
      if (batch.chunks.size < SMALL_BATCH_CHUNKS && batch.bytes < SMALL_BATCH_BYTES) {
        // The first small batch starts a period.
        if (this.#smallSegments.size === 0) void this.#flushAtPeriodEnd();
        const count = (this.#smallSegments.get(prefix) ?? 0) + 1;
        this.#smallSegments.set(prefix, count);
        if (count > SMALL_SEGMENTS_PER_PERIOD) continue;
      }
      this.#enqueue(batch);
    }
  }

  /** Writes everything that was added, and waits for it. */
  async drain(): Promise<void> {
    for (const batch of this.#openBatches.values()) this.#enqueue(batch);
    await this.#queue;
  }

  /** Drains for at most `timeoutMs` and abandons the rest. */
  async close(timeoutMs: number): Promise<void> {
    await waitAtMost(
      { clock: this.#options.clock, ms: timeoutMs, signal: this.#closed.signal },
      this.drain(),
    );
    this.#closed.abort();
  }

  async #flushAtPeriodEnd(): Promise<void> {
    await this.#options.clock.sleep(PERIOD_MS, this.#closed.signal);
    for (const [prefix, count] of this.#smallSegments) {
      const batch = this.#openBatches.get(prefix);
      if (batch !== undefined && count > SMALL_SEGMENTS_PER_PERIOD) this.#enqueue(batch);
    }
    this.#smallSegments.clear();
  }

  #enqueue(batch: Batch): void {
    this.#openBatches.delete(partitionPrefix(batch));
    this.#queued.add(batch);
    for (const state of batch.states) state.isQueued = true;
    this.#queue = this.#queue.then(() => this.#write(batch));
  }

  async #write(batch: Batch): Promise<void> {
    const { logger, onWritten } = this.#options;
    const { signal } = this.#closed;
    try {
      signal.throwIfAborted();
      for await (const _ of writeSegments([...batch.chunks.values()], { ...this.#options, signal }))
        onWritten(batch);
    } catch (err) {
      this.#droppedChunks += batch.chunks.size;
      const fields = { user: batch.tenant, chunks: batch.chunks.size };
      if (signal.aborted) logger.log("info", "index segment is left to the compactor", fields);
      else logger.log("warn", "failed to write index segment", { ...fields, err });
    } finally {
      this.#queued.delete(batch);
      for (const state of batch.states) state.isQueued = false;
      this.#adjustPending(-batch.chunks.size, -batch.bufferedBytes);
    }
  }

  /**
   * Chunks may stay buffered for minutes, so they leave most of the memory to builds and queries. Some
   * are buffered even when those have all of it, since each small chunk would cost another request.
   */
  #maxBufferedBytes(): number {
    const { limitBytes, holder } = this.#buffer;
    return Math.min(BUFFER_BYTES, Math.max(limitBytes / 4, holder.maxBytes / 8));
  }

  #adjustPending(chunks: number, bytes: number): void {
    this.#pendingChunks += chunks;
    this.#buffer.forceReserve(bytes);
    this.#options.meter.gauge("lokits_segment_pending_chunks", this.#pendingChunks);
  }
}
