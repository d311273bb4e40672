/**
 * Moves the due chunks to the store. One pass is a sweep. A large sweep runs in batches, each followed by
 * an index upload, which keeps index files quick to build.
 *
 * A chunk's rows stay on the disk until an uploaded index file lists it and a checkpoint has recorded
 * that. After a crash in between, the chunk is stored again, and queries deduplicate its lines. With
 * replication, another replica may store a chunk (shared-flush.ts).
 */

import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Chunk } from "./active-stream.ts";
import { type Upload, type UploaderDeps, uploadChunks } from "./chunk-uploader.ts";
import {
  type DueChunksDeps,
  type EarlyFlushTrigger,
  findDueChunks,
  findFlushReason,
  splitChunks,
} from "./due-chunks.ts";
import { recordFlushMetrics, updateFlushQueueGauges } from "./metrics.ts";
import { RetainedChunks, type RetainedChunksDeps } from "./retained-chunks.ts";
import type { SharedFlush, SweepState } from "./shared-flush.ts";
import type { StoredRows } from "./upload-log.ts";

/** A batch has rows of about this many times `indexUploadBytes`, which counts stored bytes. */
const BATCH_FACTOR = 4;

export interface FlushOptions {
  /** Flushes every chunk, due or not. */
  readonly force?: boolean;
  /** Uploads the index even if it is not due, so that the flushed chunks can be released. */
  readonly uploadIndex?: boolean;
  /** Has the other replicas store the due chunks now, instead of when their own are due. */
  readonly isUrgent?: boolean;
  /** Keeps the chunks whose stored segments are queued. By default an urgent sweep releases them. */
  readonly awaitsSegments?: boolean;
  /** After an abort no further chunk is started. This is not a failure. */
  readonly signal?: AbortSignal;
}

/**
 * `due` is the number of chunks that the sweep selected. `stored` counts those processed so far,
 * including any whose upload failed.
 */
export interface FlushProgress {
  readonly stored: number;
  readonly due: number;
}

export interface FlusherDeps extends DueChunksDeps, UploaderDeps, RetainedChunksDeps {
  /** Cleared when a sweep starts, since the sweep takes all full chunks. */
  readonly earlyFlush: EarlyFlushTrigger;
  /**
   * Called after a forced or periodic index upload and the release of its chunks. Uploads triggered
   * by size do not call it. It must not reject, and later sweeps do not wait for it.
   */
  readonly onIndexed: (() => Promise<void>) | undefined;
  /** Called after chunks have been released. It must not reject. */
  readonly onReleased: () => Promise<void>;
  /** Called at the end of each sweep, before a flush counts as finished. */
  readonly onSwept: () => void;
  readonly logger: Logger;
}

/** An upload that no index file lists yet, and the sink's generation from before it. */
interface UnindexedUpload {
  readonly stored: StoredRows;
  readonly generation: number | undefined;
}

/** The delays between the sweeps that wait for other replicas. */
const POLL_BACKOFF = { minMs: 50, maxMs: 1000 };

export class Flusher {
  /** Set if other replicas have the same streams. */
  sharing: SharedFlush | undefined;
  /** Awaited before each index upload. It must neither reject nor wait for a flush. */
  beforeIndexing: (() => Promise<void>) | undefined;
  readonly #deps: FlusherDeps;
  readonly #unindexed = new Map<Chunk, UnindexedUpload>();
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
   * Sweeps run one at a time. A chunk that fails to upload stays for the next sweep, and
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
    const { force = false, isUrgent = force, uploadIndex, signal } = options;
    const { awaitsSegments = !isForced && !isUrgent } = options;
    const { earlyFlush, onIndexed, onReleased, clock, logger, settings } = this.#deps;
    const pacer = new Pacer(clock, undefined, "flush");
    earlyFlush.clear();
    this.#retained.removeEmptyStreams();
    const due = findDueChunks(this.#deps, { force, isUrgent });
    this.#progress = { stored: 0, due: due.length };
    const failures: unknown[] = [];
    let uploaded = false;
    let hasAdopted = false;
    const releaseExpired = async () => {
      if (this.#retained.release({ awaitsSegments })) await onReleased();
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
    const onStored: SweepState["onStored"] = (chunk, indexedMs) => {
      this.#retained.add(chunk, indexedMs);
      hasAdopted = true;
    };
    const state = { pacer, onStored, unreachable: new Set<string>(), urgentCount: 0, deferred: [] };
    const maxBytes = BATCH_FACTOR * settings.indexUploadBytes;
    for (const batch of splitChunks(due, { maxChunks: settings.flushBatchStreams, maxBytes })) {
      if (signal?.aborted) break;
      await this.sharing?.revisitDeferred(state);
      const closed = this.#close(batch, { force, isUrgent });
      const own = (await this.sharing?.selectUploads(closed, state)) ?? closed;
      this.#progress.stored += batch.length - own.length;
      failures.push(...(await this.#store(own, state, { force, signal })));
      if (this.#isUnindexedLimitReached()) await upload();
    }
    const isUploadDue = isForced || this.#isPeriodicUploadDue();
    if (isUploadDue || uploadIndex || this.#hasUrgentUnindexed()) await upload();
    else await releaseExpired();
    this.sharing?.log.evict();
    this.#deps.onSwept();
    this.#reportQueue(state.urgentCount);
    // A checkpoint after each poll would make many tiny parts.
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

  /** Closes the chunks that are still due, and returns them. New entries go to new chunks. */
  #close(chunks: readonly Chunk[], { force, isUrgent }: { force: boolean; isUrgent: boolean }) {
    const { settings, clock } = this.#deps;
    const nowMs = clock.ticksMs();
    return chunks.filter((chunk) => {
      const reason = force ? "forced" : findFlushReason(chunk, settings, nowMs);
      chunk.isQueued = reason !== undefined;
      if (reason === undefined || chunk.flushedMs !== undefined) return false;
      chunk.closeReason = reason;
      chunk.closed = true;
      if (isUrgent && this.sharing !== undefined) chunk.urgentSinceMs ??= nowMs;
      return true;
    });
  }

  /** Uploads chunks, and returns the errors. */
  async #store(
    chunks: readonly Chunk[],
    { pacer, onStored }: SweepState,
    { force, signal }: { force: boolean; signal: AbortSignal | undefined },
  ): Promise<unknown[]> {
    const { sink, clock, meter, logger } = this.#deps;
    const { generation } = sink;
    const failures: unknown[] = [];
    const advance = () => this.#reportQueue(this.#progress.due - ++this.#progress.stored);
    await uploadChunks(chunks, this.#deps, {
      pacer,
      signal,
      findStoredRows: this.sharing?.findStoredRows,
      onFailure: (error) => {
        failures.push(error);
        advance();
      },
      onDone: (chunk, upload) => {
        advance();
        if (upload === undefined) return onStored(chunk, clock.ticksMs());
        const { tenant, fingerprint, labelText } = chunk.stream;
        const reason = chunk.closeReason!;
        // A forced flush takes every stream, and these lines would bury its progress.
        logger.log(force ? "debug" : "info", "flushing stream", {
          user: tenant,
          fp: fingerprint.toString(16).padStart(16, "0"),
          immediate: force,
          num_chunks: 1,
          reason,
          labels: labelText,
        });
        this.#noteUpload(chunk, upload, generation);
        this.#unindexedBytes += upload.bytes;
        if (this.sharing !== undefined) this.sharing.uploadCount++;
        recordFlushMetrics(meter, { ...upload, tenant, reason, nowMs: clock.nowMs() });
      },
    });
    return failures;
  }

  #noteUpload(chunk: Chunk, upload: Upload, generation: number | undefined): void {
    const { ref, minTime, maxTime, a, b } = upload;
    chunk.flushedMs = this.#deps.clock.ticksMs();
    chunk.storedAs = ref.entries === chunk.rows && !chunk.isDamaged ? ref : undefined;
    if (chunk.history !== undefined) chunk.history.storedAs = chunk.storedAs;
    this.#unindexed.set(chunk, { stored: { ref, minTime, maxTime, a, b }, generation });
  }

  /** Uploads chunks once more, and with all their rows. */
  async #storeAgain(chunks: readonly Chunk[]): Promise<void> {
    const { sink, clock } = this.#deps;
    const { generation } = sink;
    const failures: unknown[] = [];
    await uploadChunks(chunks, this.#deps, {
      pacer: new Pacer(clock, undefined, "flush"),
      onFailure: (error) => failures.push(error),
      onDone: (chunk, upload) => {
        if (upload !== undefined) this.#noteUpload(chunk, upload, generation);
      },
    });
    if (failures.length > 0) throw failures[0];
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
    return [...this.#unindexed.keys()].some(({ urgentSinceMs }) => urgentSinceMs !== undefined);
  }

  #isUnindexedLimitReached(): boolean {
    const { indexUploadBytes, flushBatchStreams } = this.#deps.settings;
    return this.#unindexedBytes >= indexUploadBytes || this.#unindexed.size >= flushBatchStreams;
  }

  /** Uploads the index of the flushed chunks, and returns whether there were any. */
  async #uploadIndex(): Promise<boolean> {
    if (this.#unindexed.size === 0) return false;
    await this.beforeIndexing?.();
    const { sink, clock } = this.#deps;
    const { generation } = sink;
    const misplaced = [...this.#unindexed].filter(([, upload]) => upload.generation !== generation);
    await this.#storeAgain(misplaced.map(([chunk]) => chunk));
    // The check after the upload is not enough, because a crash can come between the two.
    await this.#restoreDeletedChunks();
    await sink.uploadIndex();
    if (await this.#restoreDeletedChunks()) await sink.uploadIndex();
    if (sink.generation !== generation) throw new Unavailable("the store changed during a flush");
    const indexedMs = clock.ticksMs();
    // No flush runs during the upload, so the list has not changed.
    for (const [chunk, { stored }] of this.#unindexed) {
      this.#retained.add(chunk, indexedMs);
      this.sharing?.log.add(chunk.stream, stored, indexedMs);
    }
    this.#unindexed.clear();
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
    const atRisk = [...this.#unindexed].filter(
      ([chunk, { stored }]) => chunk.isReplayed || stored.ref.throughMs < lateMs,
    );
    const isMissing = await mapConcurrent(
      atRisk,
      settings.concurrentFlushes,
      async ([{ stream }, { stored }]) => {
        const location = {
          tenant: stream.tenant,
          fingerprint: stream.fingerprint,
          ref: stored.ref,
        };
        // A writer may lack the permission to read, and a second upload does no harm.
        return await sink.isMissing?.(location).catch(() => true);
      },
    );
    const missing = atRisk.filter((_, index) => isMissing[index]);
    await this.#storeAgain(missing.map(([chunk]) => chunk));
    return missing.length > 0;
  }
}
