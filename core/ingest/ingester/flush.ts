/**
 * Flushes the ingester's chunks to the store and frees their memory. One pass is a `sweep`. A large
 * sweep runs in batches, each followed by an index upload, which frees memory early and keeps index
 * files quick to build.
 *
 * A chunk stays in memory until an uploaded index file lists it, and in the WAL until the next
 * checkpoint. After a crash before that checkpoint, flushed chunks are replayed, and queries
 * deduplicate their lines. With replication, another replica may store a chunk (shared-flush.ts).
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { release } from "../../lib/bytes/release.ts";
import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Unavailable } from "../../model/errors.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ChunkBuilder } from "../../storage/chunk/builder.ts";
import { encodeObject } from "../../storage/chunk/object.ts";
import { extractLines } from "../../storage/segment/extract-lines.ts";
import { roundToKb } from "../../storage/store/index/estimate-volume.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import {
  type DueStream,
  type EarlyFlushTrigger,
  type FlushPolicyDeps,
  findStreamsToFlush,
  flushReason,
  largestUnflushedChunkBytes,
  takeFlushBatch,
} from "./flush-policy.ts";
import type { InstanceMap } from "./instance.ts";
import { recordFlushMetrics, updateFlushQueueGauges } from "./metrics.ts";
import type { DueChunks, SharedFlush, SweepState } from "./shared-flush.ts";
import type { MemChunk } from "./stream.ts";

/** The limit on compressed bytes being flushed at once. Each such chunk is in memory twice. */
const MAX_IN_FLIGHT_BYTES = 8 << 20;
/** The flusher yields to the event loop before it encodes a chunk of at least this size. */
const YIELD_BYTES = 256 << 10;
/**
 * Between the release of a chunk and its stored segment, queries must scan its text, which slows the
 * builder further. The wait must be shorter than the time for which processed deletes stay filters.
 */
const MAX_SEGMENT_WAIT_MS = 60_000;

export interface FlushOptions {
  /** Flushes every chunk, due or not. */
  readonly force?: boolean;
  /** Uploads the index even if it is not due, so that the flushed chunks can be released. */
  readonly uploadIndex?: boolean;
  /** Has the other replicas store the due chunks now, instead of when their own are due. */
  readonly isUrgent?: boolean;
  /** Keeps streams that have no chunk left. */
  readonly keepStreams?: boolean;
  /** After an abort no further chunk is started. This is not a failure. */
  readonly signal?: AbortSignal;
}

/**
 * `due` is the number of streams that the sweep selected. `stored` counts those processed so far,
 * including any whose upload failed.
 */
export interface FlushProgress {
  readonly stored: number;
  readonly due: number;
}

export interface FlusherDeps extends FlushPolicyDeps {
  readonly instances: InstanceMap;
  readonly sink: ChunkSink;
  /** Cleared when a sweep starts, since the sweep takes all full chunks. */
  readonly earlyFlush: EarlyFlushTrigger;
  /**
   * Called after a forced or periodic index upload and the release of its chunks. Uploads triggered
   * by size do not call it. It must not reject, and later sweeps do not wait for it.
   */
  readonly onIndexed: (() => Promise<void>) | undefined;
  /** Called after chunks have left memory, with the memory that their lines took. */
  readonly onReleased: (bytes: number) => void;
  /** Called at the end of a sweep in which any have. */
  readonly onSwept: () => void;
  readonly logger: Logger;
  readonly meter: Meter;
}

interface BatchOptions {
  readonly force: boolean;
  readonly signal: AbortSignal | undefined;
  /** All uploads share it. As new jobs they would always overtake spills and checkpoints. */
  readonly pacer: Pacer;
}

/** The delays between the sweeps that wait for other replicas. */
const POLL_BACKOFF = { minMs: 50, maxMs: 1000 };

export class Flusher {
  /** Set if other replicas have the same streams. */
  sharing: SharedFlush | undefined;
  /** Awaited before each index upload. It must neither reject nor wait for a flush. */
  beforeIndexing: (() => Promise<void>) | undefined;
  readonly #deps: FlusherDeps;
  /** Chunks that are stored but not yet indexed, with the sink's generation from before the put. */
  #unindexed: (StreamChunk & { generation: number | undefined })[] = [];
  #unindexedBytes = 0;
  readonly #retained: RetainedChunks;
  #indexedAtMs: number;
  #needsCheckpoint = false;
  /** What the last call of `onIndexed` has returned. */
  #checkpointed: Promise<void> | undefined;
  #lastTask: Promise<unknown> = Promise.resolve();
  #progress = { stored: 0, due: 0 };
  /** The queued manual flush, if any. */
  #queuedFlush: Promise<void> | undefined;
  #unfinishedFlushes = 0;
  #queueLength = 0;
  /** The options of the queued background sweep, if any. */
  #queuedSweep: FlushOptions | undefined;

  constructor(deps: FlusherDeps) {
    this.#deps = deps;
    this.#retained = new RetainedChunks(deps);
    this.#indexedAtMs = deps.clock.nowMs();
  }

  /** The progress of the current or last sweep. */
  get progress(): FlushProgress {
    return this.#progress;
  }

  /**
   * Flushes the chunks that are due, or all chunks with `force`, and releases the indexed ones.
   * Sweeps run one at a time. A chunk that fails to upload stays in memory for the next sweep, and
   * a forced sweep also throws the error. A forced or urgent sweep waits for the chunks that other
   * replicas store. A forced one also waits for its checkpoint.
   */
  async sweep(options: FlushOptions = {}): Promise<void> {
    try {
      await this.#sweepUntilStored(options);
    } finally {
      if (options.force) await this.#checkpointed;
    }
  }

  async #sweepUntilStored(options: FlushOptions): Promise<void> {
    const { force = false, isUrgent = force, signal } = options;
    let waiting = await this.#enqueue(() => this.#sweep(options));
    // The queue is free meanwhile, because the awaited replica may need this one to flush too.
    for (let attempt = 1; isUrgent && waiting > 0 && !signal?.aborted; attempt++) {
      await this.#deps.clock.sleep(backoffMs(POLL_BACKOFF, attempt), signal);
      const again = { ...options, force: false, isUrgent: false, uploadIndex: true };
      waiting = await this.#enqueue(() => this.#sweep(again, force));
    }
  }

  /**
   * Queues a sweep in the background. Calls made before it starts share it, so that they do not pile
   * up behind a stalled upload. The sweep logs its failures, and the next one retries.
   */
  requestSweep(options: FlushOptions): void {
    const isQueued = this.#queuedSweep !== undefined;
    this.#queuedSweep = { ...this.#queuedSweep, ...options };
    if (isQueued) return;
    void this.#enqueue(() => {
      const mergedOptions = this.#queuedSweep!;
      this.#queuedSweep = undefined;
      return this.#sweep(mergedOptions);
    });
  }

  /** Queues a flush of everything. Calls made before it starts share it. */
  flush(): Promise<void> {
    this.#queuedFlush ??= this.#flushInTurn();
    return this.#queuedFlush;
  }

  async #flushInTurn(): Promise<void> {
    this.#unfinishedFlushes++;
    this.#reportQueue();
    try {
      await this.#lastTask;
      this.#queuedFlush = undefined;
      await this.sweep({ force: true });
    } finally {
      this.#unfinishedFlushes--;
      this.#reportQueue();
    }
  }

  /** Scripts take a length of 0 for the end of their flush, which may not even have begun. */
  #reportQueue(length = this.#queueLength): void {
    this.#queueLength = length;
    updateFlushQueueGauges(this.#deps.meter, Math.max(length, this.#unfinishedFlushes));
  }

  /** Uploads the index of the flushed chunks now. Returns whether there were any. */
  uploadIndex(): Promise<boolean> {
    return this.#enqueue(() => this.#uploadIndex());
  }

  /** Runs a task after all earlier ones, whether they succeed or fail. */
  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTask.then(task);
    this.#lastTask = result.catch(() => {});
    return result;
  }

  /** Returns the number of urgent chunks that are left to other replicas. */
  async #sweep(options: FlushOptions, isForced = options.force ?? false): Promise<number> {
    const { force = false, isUrgent = force, uploadIndex, keepStreams, signal } = options;
    const { instances, earlyFlush, onIndexed, clock, logger, settings } = this.#deps;
    const pacer = new Pacer(clock, undefined, "flush");
    earlyFlush.clear();
    const onEmptyStream = keepStreams
      ? () => {}
      : (stream: DueStream) => this.#removeStream(stream);
    const due = await findStreamsToFlush(instances, this.#deps, { force, pacer, onEmptyStream });
    this.#progress = { stored: 0, due: due.length };
    const failures: unknown[] = [];
    let uploaded = false;
    let hasAdopted = false;
    let hasReleased = false;
    const awaitsSegments = !isForced && !isUrgent;
    const releaseExpired = async () => {
      if (await this.#retained.release({ pacer, onEmptyStream, awaitsSegments }))
        hasReleased = true;
    };
    const upload = async () => {
      try {
        if (await this.#uploadIndex()) uploaded = true;
      } catch (error) {
        failures.push(error);
      }
      this.sharing?.log.evict();
      await releaseExpired();
    };
    const onStored: SweepState["onStored"] = (stream, chunk, indexedMs) => {
      chunk.flushedMs = indexedMs;
      stream.stream.summary = undefined;
      this.#retained.add({ ...stream, chunk }, indexedMs);
      hasAdopted = true;
    };
    const state = { pacer, onStored, unreachable: new Set<string>(), urgentCount: 0, deferred: [] };
    while (due.length > 0 && !signal?.aborted) {
      const batch = takeFlushBatch(due, settings);
      await this.sharing?.revisitDeferred(state);
      const shared = await this.#selectOwnUploads(batch, { force, isUrgent }, state);
      failures.push(...(await this.#flushAll(shared ?? batch, { force, signal, pacer })));
      if (this.#isUnindexedLimitReached()) await upload();
    }
    const isUploadDue = isForced || this.#isPeriodicUploadDue();
    if (isUploadDue || uploadIndex || this.#hasUrgentUnindexed()) await upload();
    else await releaseExpired();
    if (hasReleased) this.#deps.onSwept();
    this.sharing?.log.evict();
    if (this.sharing !== undefined) this.#reportQueue(state.urgentCount);
    // A checkpoint after each poll would write the waiting chunks over and over.
    this.#needsCheckpoint ||= (isUploadDue && uploaded) || (isForced && hasAdopted);
    if (this.#needsCheckpoint && state.urgentCount === 0) {
      this.#needsCheckpoint = false;
      this.#checkpointed = onIndexed?.();
    }
    if (failures.length === 0) return state.urgentCount;
    const [first] = failures;
    logger.log("error", "failed to flush", { err: String(first), failures: failures.length });
    if (isForced) throw first;
    return state.urgentCount;
  }

  /**
   * Closes the due chunks, and returns those that no other replica has stored or is going to store.
   * Returns undefined without replication.
   */
  async #selectOwnUploads(
    streams: readonly DueStream[],
    { force, isUrgent }: { force: boolean; isUrgent: boolean },
    state: SweepState,
  ): Promise<DueChunks[] | undefined> {
    if (this.sharing === undefined) return undefined;
    const nowMs = this.#deps.clock.ticksMs();
    const all = streams.map(({ instance, stream, forcedChunks = stream.chunks }) => {
      const getReason = (chunk: MemChunk) =>
        flushReason(this.#deps, chunk, force && forcedChunks.includes(chunk));
      const chunks = stream.chunks.filter(getReason);
      for (const chunk of chunks) {
        chunk.closeReason = getReason(chunk);
        chunk.closed = true;
        if (isUrgent) chunk.urgentSinceMs ??= nowMs;
      }
      return { instance, stream, chunks };
    });
    await this.sharing.selectUploads(all, state);
    const own = all.filter(({ chunks }) => chunks.length > 0);
    this.#progress.stored += all.length - own.length;
    return own;
  }

  /** Flushes streams concurrently and returns the errors. */
  async #flushAll(
    streams: readonly DueStream[],
    { force, signal, pacer }: BatchOptions,
  ): Promise<unknown[]> {
    const { settings } = this.#deps;
    const failures: unknown[] = [];
    const flush = async (candidate: DueStream) => {
      // Several flushes start at once, and encoding a full chunk takes milliseconds.
      if (largestUnflushedChunkBytes(candidate) >= YIELD_BYTES) await pacer.yield();
      await this.#flushStream(candidate, { force, signal, pacer }).catch((error) =>
        failures.push(error),
      );
      this.#progress.stored++;
      this.#reportQueue(this.#progress.due - this.#progress.stored);
    };
    await forEachConcurrent(streams, flush, {
      concurrency: settings.concurrentFlushes,
      maxBytes: MAX_IN_FLIGHT_BYTES,
      sizeOf: largestUnflushedChunkBytes,
      signal,
    });
    return failures;
  }

  async #flushStream(
    { instance, stream, chunks: candidates = stream.chunks }: DueStream & Partial<DueChunks>,
    { force, signal, pacer }: BatchOptions,
  ): Promise<void> {
    const { tenant } = instance;
    const { logger, meter, clock } = this.#deps;
    const chunks = candidates
      .map((chunk) => ({ chunk, reason: flushReason(this.#deps, chunk, force) }))
      .filter(({ reason }) => reason !== undefined);
    // A forced flush takes every stream, and these lines would bury its progress.
    logger.log(force ? "debug" : "info", "flushing stream", {
      user: tenant,
      fp: stream.fingerprint.toString(16).padStart(16, "0"),
      immediate: force,
      num_chunks: chunks.length,
      reason: [...new Set(chunks.map(({ reason }) => reason))].join(","),
      labels: stream.labelText,
    });
    for (const { chunk, reason } of chunks) {
      if (signal?.aborted) return;
      // New entries go to a new chunk from now on, even if this upload fails.
      chunk.closed = true;
      const { generation } = this.#deps.sink;
      const { ref, bytes, encodeMs, builder } = await putChunk(
        { instance, stream, chunk },
        this.#deps.sink,
        clock,
        pacer,
      );
      chunk.storedAs = ref;
      if (chunk.history !== undefined) chunk.history.storedAs = ref;
      chunk.flushedMs = clock.ticksMs();
      stream.summary = undefined;
      this.#unindexed.push({ instance, stream, chunk, generation });
      this.#unindexedBytes += bytes;
      if (this.sharing !== undefined) this.sharing.uploadCount++;
      const nowMs = clock.nowMs();
      recordFlushMetrics(meter, { tenant, reason: reason!, builder, bytes, encodeMs, nowMs });
    }
  }

  /**
   * Uploads are aligned to multiples of the period, so that replicas upload together. Statistics
   * count lines twice while one replica has indexed them and another has not.
   */
  #isPeriodicUploadDue(): boolean {
    const { settings, clock } = this.#deps;
    const periodIndex = (ms: number) => Math.floor(ms / settings.indexUploadPeriodMs);
    return periodIndex(clock.nowMs()) !== periodIndex(this.#indexedAtMs);
  }

  #hasUrgentUnindexed(): boolean {
    return this.#unindexed.some(({ chunk }) => chunk.urgentSinceMs !== undefined);
  }

  #isUnindexedLimitReached(): boolean {
    const { indexUploadBytes, flushBatchStreams } = this.#deps.settings;
    return this.#unindexedBytes >= indexUploadBytes || this.#unindexed.length >= flushBatchStreams;
  }

  /** Uploads the index of the flushed chunks, and returns whether there were any. */
  async #uploadIndex(): Promise<boolean> {
    if (this.#unindexed.length === 0) return false;
    await this.beforeIndexing?.();
    const { sink, clock } = this.#deps;
    const { generation } = sink;
    for (const stored of this.#unindexed) {
      if (stored.generation !== generation) await putChunk(stored, sink, clock);
      stored.generation = generation;
    }
    // The check after the upload is not enough, because a crash can come between the two.
    await this.#restoreDeletedChunks();
    await sink.uploadIndex();
    if (await this.#restoreDeletedChunks()) await sink.uploadIndex();
    if (sink.generation !== generation) throw new Unavailable("the store changed during a flush");
    const indexedMs = clock.ticksMs();
    // No flush runs during the upload, so the list has not changed.
    for (const stored of this.#unindexed) {
      this.#retained.add(stored, indexedMs);
      this.sharing?.log.add(stored.instance.tenant, stored.stream, stored.chunk, indexedMs);
    }
    this.#unindexed = [];
    this.#unindexedBytes = 0;
    this.#indexedAtMs = clock.nowMs();
    return true;
  }

  /**
   * A replayed chunk, or a late copy of another replica's, can have the key of one that the compactor
   * has already replaced and marked. The compactor may delete it until an index references it again.
   * This uploads such chunks once more, and returns whether there were any.
   */
  async #restoreDeletedChunks(): Promise<boolean> {
    const { sink, settings, clock } = this.#deps;
    const lateMs = clock.nowMs() - settings.deleteDelayMs;
    const atRisk = this.#unindexed.filter(
      ({ chunk }) => chunk.isReplayed || chunk.storedAs!.throughMs < lateMs,
    );
    const isMissing = await mapConcurrent(
      atRisk,
      settings.concurrentFlushes,
      async ({ instance, stream, chunk }) => {
        const location = {
          tenant: instance.tenant,
          fingerprint: stream.fingerprint,
          ref: chunk.storedAs!,
        };
        // A writer may lack the permission to read, and a second upload does no harm.
        return await sink.isMissing?.(location).catch(() => true);
      },
    );
    const missing = atRisk.filter((_, index) => isMissing[index]);
    for (const stored of missing) await putChunk(stored, sink, clock);
    return missing.length > 0;
  }

  #removeStream({ instance, stream }: DueStream): void {
    const { meter } = this.#deps;
    instance.remove(stream);
    meter.count("loki_ingester_streams_removed_total", 1, { tenant: instance.tenant });
  }
}

interface StreamChunk extends DueStream {
  readonly chunk: MemChunk;
}

export interface PutChunkResult {
  readonly ref: ChunkRef;
  readonly bytes: number;
  readonly encodeMs: number;
  readonly builder: ChunkBuilder;
}

/** Encodes an in-memory chunk and uploads it, yielding between steps. */
async function putChunk(
  { instance, stream, chunk }: StreamChunk,
  sink: ChunkSink,
  clock: Clock,
  pacer = new Pacer(clock, undefined, "flush"),
): Promise<PutChunkResult> {
  const { tenant } = instance;
  const { fingerprint, labels } = stream;
  const startMs = clock.ticksMs();
  const { bytes: chunkBytes, stored: builder } = await chunk.builder.encode(() => pacer.step());
  await pacer.step();
  const { minTime, maxTime } = builder.bounds();
  const fromMs = nsToMs(minTime);
  const throughMs = nsToMsCeil(maxTime);
  const object = encodeObject({
    tenant,
    fingerprint,
    fromMs,
    throughMs,
    labels,
    chunk: chunkBytes,
  });
  release(chunkBytes);
  const ref: ChunkRef = {
    fromMs,
    throughMs,
    checksum: crc32c(object),
    kb: roundToKb(builder.uncompressedSize),
    entries: builder.rows,
  };
  const encodeMs = clock.ticksMs() - startMs;
  // Passing on the rows of the live index saves parsing their lines again.
  const parsed = await extractLines(chunk.coverage?.runs ?? [], () => pacer.step());
  chunk.segment ??= { isQueued: false };
  await sink.put({ tenant, labels, fingerprint, ref, object, parsed, segment: chunk.segment });
  const bytes = object.length;
  release(object);
  return { ref, bytes, encodeMs, builder };
}

interface RetainedChunk extends StreamChunk {
  readonly indexedMs: number;
}

export interface ReleaseOptions {
  readonly pacer: Pacer;
  /** Whether a chunk in the in-memory index may stay until its stored segment is written. */
  readonly awaitsSegments: boolean;
  /** Called for each stream that has no chunk left. */
  onEmptyStream(stream: StreamChunk): void;
}

/**
 * Keeps indexed chunks in memory for `chunk_retain_period`, and until other processes can see their
 * index file.
 */
class RetainedChunks {
  readonly #deps: FlusherDeps;
  #chunks: RetainedChunk[] = [];

  constructor(deps: FlusherDeps) {
    this.#deps = deps;
  }

  add({ instance, stream, chunk }: StreamChunk, indexedMs: number): void {
    const { chunkRetainPeriodMs, indexVisibilityDelayMs } = this.#deps.settings;
    chunk.indexed = true;
    chunk.expiresMs = Math.max(
      chunk.flushedMs! + chunkRetainPeriodMs,
      indexedMs + indexVisibilityDelayMs,
    );
    this.#chunks.push({ instance, stream, chunk, indexedMs });
  }

  /** Releases the expired chunks, and returns whether there were any. Calls must not overlap. */
  async release({ pacer, onEmptyStream, awaitsSegments }: ReleaseOptions): Promise<boolean> {
    const nowMs = this.#deps.clock.ticksMs();
    const isExpired = ({ chunk: { expiresMs, segment, coverage }, indexedMs }: RetainedChunk) => {
      const waits = awaitsSegments && segment?.isQueued && coverage?.runs.length;
      return expiresMs! <= nowMs && (!waits || indexedMs + MAX_SEGMENT_WAIT_MS <= nowMs);
    };
    const expired = this.#chunks.filter(isExpired);
    this.#chunks = this.#chunks.filter((retained) => !isExpired(retained));
    let bytes = 0;
    for (const retained of expired) {
      const { stream, chunk } = retained;
      bytes += chunk.builder.memoryBytes;
      stream.removeChunk(chunk);
      // Releasing the blocks is safe. New queries cannot find the chunk, and the buffer of a block
      // is not reused while a running query holds it.
      chunk.builder.release();
      stream.summary = undefined;
      if (stream.chunks.length === 0) onEmptyStream(retained);
      await pacer.step();
    }
    if (expired.length > 0) this.#deps.onReleased(bytes);
    return expired.length > 0;
  }
}
