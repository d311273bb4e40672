/**
 * Collects the chunks that this process stores and writes one segment per partition and index upload.
 * It never fails a write: what it cannot index is left to the compactor's catch-up.
 */

import { waitAtMost } from "../../../lib/concurrency/timeout.ts";
import { chunkInObject } from "../../chunk/object.ts";
import type { StoredChunk } from "../sink.ts";
import { type BuildContext, type SourceChunk, type StartBuild, writeSegments } from "./build.ts";
import { chunkId, type Partition, partitionDay, partitionPrefix } from "./keys.ts";

export interface WriterOptions extends Omit<BuildContext, "signal" | "onChunk"> {
  /** A server's flush does not wait for segments. A command's does, which bounds its backlog. */
  readonly inBackground: boolean;
  readonly onWritten: (partition: Partition) => void;
}

/** A batch of this many compressed bytes does not wait for the index upload. */
const BATCH_BYTES = 24 << 20;
/** Beyond this only references are queued, and the chunks are fetched again. */
const BUFFER_BYTES = 40 << 20;
const MAX_PENDING_CHUNKS = 100_000;

/**
 * Frequent small flushes must not litter the store. After a few small segments of a partition, further
 * small batches accumulate until the period ends; they are cheap to scan meanwhile.
 */
const SMALL_BATCH_CHUNKS = 100;
const SMALL_BATCH_BYTES = 1 << 20;
const SMALL_SEGMENTS_PER_PERIOD = 3;
const PERIOD_MS = 15 * 60_000;

interface Batch extends Partition {
  readonly chunks: Map<string, SourceChunk>;
  bytes: number;
  bufferedBytes: number;
}

export class SegmentWriter {
  readonly startBuild: StartBuild;
  readonly #options: WriterOptions;
  readonly #closed = new AbortController();
  /** By partition prefix. */
  readonly #open = new Map<string, Batch>();
  readonly #smallSegments = new Map<string, number>();
  readonly #queued = new Set<Batch>();
  #queue: Promise<void> = Promise.resolve();
  #bufferedBytes = 0;
  #pendingChunks = 0;
  #droppedChunks = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.startBuild = options.startBuild;
  }

  /** Chunks that were left to catch-up since the process started. */
  get droppedChunks(): number {
    return this.#droppedChunks;
  }

  /** The ids of the chunks that this writer is yet to cover. */
  pending({ tenant, day }: Partition): Set<string> {
    const batches = [...this.#open.values(), ...this.#queued];
    const own = batches.filter((batch) => batch.tenant === tenant && batch.day === day);
    return new Set(own.flatMap(({ chunks }) => [...chunks.keys()]));
  }

  /** Copies the bytes of a chunk that has been stored. */
  async add({ tenant, fingerprint, ref, labels, object }: StoredChunk): Promise<void> {
    if (!this.#options.inBackground) {
      if (this.#pendingChunks >= MAX_PENDING_CHUNKS) await this.drain();
      else if (this.#bufferedBytes + object.length > BUFFER_BYTES) await this.#queue;
    }
    if (this.#pendingChunks >= MAX_PENDING_CHUNKS) {
      this.#droppedChunks++;
      return;
    }
    const partition = { tenant, day: partitionDay(ref) };
    const prefix = partitionPrefix(partition);
    const batch = this.#open.get(prefix) ?? {
      ...partition,
      chunks: new Map(),
      bytes: 0,
      bufferedBytes: 0,
    };
    const id = chunkId({ fingerprint, ref });
    if (batch.chunks.has(id)) return;
    const fits = this.#bufferedBytes + object.length <= BUFFER_BYTES;
    const bytes = fits ? new Uint8Array(chunkInObject(object)) : undefined;
    this.#open.set(prefix, batch);
    batch.chunks.set(id, { tenant, fingerprint, ref, labels, bytes });
    batch.bytes += object.length;
    batch.bufferedBytes += bytes?.length ?? 0;
    this.#account(1, bytes?.length ?? 0);
    if (batch.bytes >= BATCH_BYTES) this.#enqueue(batch);
  }

  /** Call after an index upload. */
  async flush(): Promise<void> {
    if (!this.#options.inBackground) return await this.drain();
    for (const [prefix, batch] of this.#open) {
      if (batch.chunks.size < SMALL_BATCH_CHUNKS && batch.bytes < SMALL_BATCH_BYTES) {
        if (this.#smallSegments.size === 0) void this.#endPeriod();
        const count = (this.#smallSegments.get(prefix) ?? 0) + 1;
        this.#smallSegments.set(prefix, count);
        if (count > SMALL_SEGMENTS_PER_PERIOD) continue;
      }
      this.#enqueue(batch);
    }
  }

  /** Writes everything that was added, and waits for it. */
  async drain(): Promise<void> {
    for (const batch of this.#open.values()) this.#enqueue(batch);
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

  async #endPeriod(): Promise<void> {
    await this.#options.clock.sleep(PERIOD_MS, this.#closed.signal);
    for (const [prefix, count] of this.#smallSegments) {
      const batch = this.#open.get(prefix);
      if (batch !== undefined && count > SMALL_SEGMENTS_PER_PERIOD) this.#enqueue(batch);
    }
    this.#smallSegments.clear();
  }

  #enqueue(batch: Batch): void {
    this.#open.delete(partitionPrefix(batch));
    this.#queued.add(batch);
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
      this.#account(-batch.chunks.size, -batch.bufferedBytes);
    }
  }

  #account(chunks: number, bytes: number): void {
    this.#pendingChunks += chunks;
    this.#bufferedBytes += bytes;
    this.#options.meter.gauge("lokits_segment_pending_chunks", this.#pendingChunks);
  }
}
