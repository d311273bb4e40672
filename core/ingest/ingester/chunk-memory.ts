/**
 * Keeps the ingester's streams and chunks within their part of the memory budget, by moving
 * ("spilling") lines to the local disk. Their chunks stay open.
 *
 * Slow chunks take little memory, whatever the budget, and among many streams they share their rows
 * (row-files.ts). The others will soon be flushed, so they are spilled only when memory is short.
 * Chunks are closed early only without a working disk, or if their descriptors alone fill the memory.
 * As a last resort, pushes wait and are rejected.
 *
 * Measuring visits every chunk, so between measurements the growth is estimated from the pushes.
 */

import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Unavailable } from "../../model/errors.ts";
import { countLineBytes, countRows, type StreamRows } from "../../model/row-range.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { RowBuffer } from "../../storage/chunk/row-generation.ts";
import type { Instance, InstanceMap } from "./instance.ts";
import { PartFiles } from "./part-files.ts";
import { RowFiles } from "./row-files.ts";
import type { SpillFiles } from "./spill-files.ts";
import type { MemChunk, Stream } from "./stream.ts";

/** The approximate sizes of the objects that stay in memory even when a chunk is spilled. */
const STREAM_OVERHEAD_BYTES = 1000;
const CHUNK_OVERHEAD_BYTES = 650;
const BLOCK_OVERHEAD_BYTES = 120;
const SHARED_OVERHEAD_BYTES = 150;
/** What a row adds to a head besides its line: its columns and typical metadata. */
const ROW_OVERHEAD_BYTES = 100;

/** Fractions of the room for chunk data: where flushing and spilling start, and their target. */
const FLUSH_FRACTION = 3 / 4;
const SPILL_FRACTION = 7 / 8;
const TARGET_FRACTION = 1 / 2;
/** A flush that would free less is not worth a sweep and an index file. */
const MIN_FLUSHED_FRACTION = 1 / 8;
/** Chunk data keeps this fraction of the holder's maximum, however much other holders use. */
const MIN_ROOM_FRACTION = 3 / 16;
/** The rest of the maximum is only for descriptors, which cannot be spilled. */
const MAX_ROOM_FRACTION = 3 / 4;
/** Memory is measured again after an estimated growth of this fraction of the maximum. */
const MEASURE_FRACTION = 1 / 16;
/** A chunk that grows more slowly takes several minutes to fill. */
const SLOW_BYTES_PER_MS = 8;
/** Rows are assumed to be this old when a measurement first sees them. */
const INITIAL_AGE_MS = 1000;
/** The memory for slow chunks. It grows with the streams, so that their parts are not tiny. */
const SLOW_BYTES = 32 << 20;
const SLOW_BYTES_PER_STREAM = 1 << 10;
/** A spill of slow chunks frees this fraction of that memory. */
const SLOW_SPILL_FRACTION = 1 / 4;
/** Without a disk, compressing a smaller buffer would save too little. */
const MIN_COMPRESSED_BUFFER_BYTES = 4 << 10;
/** Descriptors may take this fraction of the holder's maximum. Beyond it, chunks are closed. */
const MAX_OVERHEAD_FRACTION = 15 / 16;
const CLOSED_OVERHEAD_FRACTION = 1 / 8;
/** Closed chunks beyond this size are spilled even if there is room, since the store is far behind. */
const MAX_WAITING_BYTES = 256 << 20;

const PUSH_WAIT_MS = 3000;
const RECLAIM_PERIOD_MS = 30_000;
/** Routine measurements are this far apart for each stream beyond the first few thousand. */
const MEASURE_INTERVAL_MS_PER_STREAM = 0.3;
/** Looking for unused files visits every part without a pause. */
const MEASUREMENTS_PER_RECLAIM = 4;
const FEW_STREAMS = 5000;
const STREAMS_PER_STEP = 256;

export interface ChunkMemoryDeps {
  readonly holder: MemoryHolder;
  readonly instances: InstanceMap;
  /** Starts uploading and indexing the closed chunks. */
  readonly startFlush: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

export interface ChunkUsage {
  /** The memory of the objects that describe streams and chunks. Only a flush frees it. */
  overheadBytes: number;
  /** The memory of the lines in all chunks, and in those that still accept lines. */
  dataBytes: number;
  openBytes: number;
  /** The memory of the closed chunks that are not yet uploaded. */
  waitingBytes: number;
  /** The memory of the slow chunks, and what they may take if memory is ample. */
  slowBytes: number;
  maxSlowBytes: number;
  /** The size on disk of the closed chunks that this ingester has yet to store and index. */
  spilledBytes: number;
  /** The size on disk of the open chunks. */
  openDiskBytes: number;
  /** The oldest generation that has rows of a chunk, or Infinity. */
  firstGeneration: number;
  /** Whether a chunk has shared rows, or a buffer, that should become a part. */
  hasManySharedRows: boolean;
  couldShareMore: boolean;
}

export class ChunkMemory {
  readonly holder: MemoryHolder;
  /** As of the last measurement; see `ChunkUsage`. */
  spilledBytes = 0;
  openDiskBytes = 0;
  /** Set during a replay, which leaves optional work until the ingester is ready. */
  isReplaying = false;
  readonly #deps: ChunkMemoryDeps;
  readonly #reservation: MemoryReservation;
  #partFiles: PartFiles | undefined;
  #rowFiles: RowFiles | undefined;
  #rowFilesBytes = 0;
  #measuredStreams = 0;
  #nextMergeMs = Number.NEGATIVE_INFINITY;
  #nextReclaimMs = 0;
  #mustRewriteFiles = false;
  #unmeasuredBytes = 0;
  #overheadBytes = 0;
  #nextCheckMs = 0;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #relieving: Promise<void> | undefined;

  constructor(deps: ChunkMemoryDeps) {
    this.#deps = deps;
    this.holder = deps.holder;
    this.#reservation = deps.holder.createReservation();
  }

  /** Without spill files, chunks leave memory only through a flush. */
  useSpillFiles(spillFiles: SpillFiles): void {
    const { holder, clock } = this.#deps;
    this.#partFiles = new PartFiles(spillFiles);
    const onFailure = this.#logFailure;
    this.#rowFiles = new RowFiles({ spillFiles, maxBytes: holder.maxBytes, clock, onFailure });
  }

  /** Returns the buffer for the rows of a tenant's quiet chunks, if they should share one now. */
  getRowBuffer({ streamCount }: Instance): RowBuffer | undefined {
    return this.#rowFiles?.getBuffer(Math.max(streamCount, this.#measuredStreams));
  }

  /** Makes the next `relieve` look for unused disk space. */
  reclaimSoon(): void {
    this.#nextCheckMs = 0;
    this.#nextReclaimMs = 0;
  }

  /** Has the lines that are stored by now removed from the disk once their chunks are released. */
  purgeStoredLines(): void {
    this.#mustRewriteFiles = true;
    this.#rowFiles?.purge();
    this.reclaimSoon();
  }

  /** Encodes the shared rows on the disk as parts, which every later checkpoint only has to copy. */
  async prepareCheckpoint(): Promise<void> {
    if (!this.#rowFiles?.expireFiles()) return;
    await this.#relieving;
    await this.relieve();
  }

  reserve(estimatedBytes: number): void {
    this.#unmeasuredBytes += estimatedBytes;
    this.#reservation.forceReserve(estimatedBytes + this.#updateRowFiles());
  }

  /** Returns by how much their memory has grown. */
  #updateRowFiles(): number {
    const bytesBefore = this.#rowFilesBytes;
    this.#rowFiles?.update();
    this.#rowFilesBytes = this.#rowFiles?.memoryBytes ?? 0;
    return this.#rowFilesBytes - bytesBefore;
  }

  /** Lowers the estimate, since measuring after each batch of a flush would take quadratic time. */
  release(bytes: number): void {
    this.#reservation.release(Math.min(bytes, this.#reservation.usedBytes));
  }

  /** Whether the chunks have grown so much that `relieve` should be called. */
  get isMeasurementDue(): boolean {
    return this.#unmeasuredBytes > MEASURE_FRACTION * this.holder.maxBytes;
  }

  /**
   * Whether pushes must wait. If the room is short only because of other holders, they wait just
   * for a running spill, so that a slow query cannot hold them up. Within the minimum room they
   * do not, since the descriptors of very many streams can exceed the limit whatever is spilled.
   */
  get isFull(): boolean {
    const { holder } = this;
    if (holder.usedBytes > holder.maxBytes) return true;
    if (holder.usedBytes - this.#overheadBytes <= MIN_ROOM_FRACTION * holder.maxBytes) return false;
    return this.#relieving !== undefined && holder.availableBytes < 0;
  }

  /** Waits until a push may be appended. Throws Unavailable if that takes too long. */
  async waitForRoom(): Promise<void> {
    const { clock, meter } = this.#deps;
    if (this.#unmeasuredBytes > 0) void this.relieve();
    await this.holder.waitQueue.wait({ isReady: () => !this.isFull }, { clock, ms: PUSH_WAIT_MS });
    const { usedBytes, maxBytes } = this.holder;
    if (usedBytes <= maxBytes) return;
    meter.count("lokits_pushes_refused_total", 1, { limit: "memory" });
    throw new Unavailable(
      `unflushed lines use ${usedBytes} bytes, and the memory limit of the ingester allows ${maxBytes}; check the object store and the WAL disk, or raise the limit`,
    );
  }

  /** Measures, unless there are very many streams and it has done so recently. */
  refresh(): void {
    if (this.#deps.clock.ticksMs() >= this.#measuredMs + this.#measureIntervalMs) this.measure();
  }

  get #measureIntervalMs(): number {
    let streams = 0;
    for (const { streamCount } of this.#deps.instances) streams += streamCount;
    return MEASURE_INTERVAL_MS_PER_STREAM * Math.max(0, streams - FEW_STREAMS);
  }

  /** Measures all streams, and replaces the estimate in the budget with the result. */
  measure(): ChunkUsage {
    const usage = {
      overheadBytes: 0,
      dataBytes: 0,
      openBytes: 0,
      waitingBytes: 0,
      slowBytes: 0,
      maxSlowBytes: SLOW_BYTES,
      spilledBytes: 0,
      openDiskBytes: 0,
      firstGeneration: Number.POSITIVE_INFINITY,
      hasManySharedRows: false,
      couldShareMore: false,
    };
    this.#measuredStreams = 0;
    const nowMs = this.#deps.clock.ticksMs();
    const hasDisk = this.#partFiles?.isWritable ?? false;
    for (const instance of this.#deps.instances) {
      usage.maxSlowBytes += SLOW_BYTES_PER_STREAM * instance.streamCount;
      this.#measuredStreams += instance.streamCount;
      for (const stream of instance.streams()) {
        const { labelText, chunks } = stream;
        usage.overheadBytes += STREAM_OVERHEAD_BYTES + labelText.length;
        for (const chunk of chunks) addChunkUsage(usage, chunk, nowMs, hasDisk);
      }
    }
    this.#rowFiles?.dropBefore(usage.firstGeneration);
    this.#updateRowFiles();
    usage.overheadBytes += this.#rowFilesBytes;
    this.#unmeasuredBytes = 0;
    this.#measuredMs = nowMs;
    this.#overheadBytes = usage.overheadBytes;
    this.spilledBytes = usage.spilledBytes;
    this.openDiskBytes = usage.openDiskBytes;
    this.#reservation.resize(usage.overheadBytes + usage.dataBytes);
    this.#deps.meter.gauge("lokits_ingester_spilled_bytes", usage.spilledBytes);
    return usage;
  }

  /**
   * Measures, and frees memory if the chunk data nears its limit or `ceilingBytes`. It never waits
   * for the store and never rejects. Concurrent callers share one run.
   */
  relieve(ceilingBytes = Number.POSITIVE_INFINITY): Promise<void> {
    // The estimate is generous, and during a long run it would reach the maximum and reject pushes.
    if (this.#relieving !== undefined && this.isMeasurementDue) this.measure();
    this.#relieving ??= this.#relieve(ceilingBytes)
      .catch(this.#logFailure)
      .finally(() => {
        this.#relieving = undefined;
      });
    return this.#relieving;
  }

  /** Call it periodically. It skips `relieve` if there are very many streams and that ran recently. */
  async check(): Promise<void> {
    if (this.#deps.clock.ticksMs() >= this.#nextCheckMs) await this.relieve();
  }

  /** Resolves when no spill is running. */
  get idle(): Promise<unknown> {
    return (this.#relieving ?? Promise.resolve()).then(() => this.#rowFiles?.idle);
  }

  readonly #logFailure = (err: unknown): void => {
    this.#deps.logger.log("error", "failed to move chunks from memory to the WAL disk", { err });
  };

  async #relieve(ceilingBytes: number): Promise<void> {
    const { clock, startFlush } = this.#deps;
    const pacer = new Pacer(clock, undefined, "flush");
    this.#nextCheckMs = clock.ticksMs() + this.#measureIntervalMs;
    let usage = this.measure();
    const spill = async (matches: ChunkFilter, bytes: number) => {
      if (bytes <= 0) return;
      await this.#spill(matches, bytes, pacer).catch(this.#logFailure);
      usage = this.measure();
    };
    const roomBytes = Math.min(ceilingBytes, this.#roomForData(usage));
    const targetBytes = TARGET_FRACTION * roomBytes;
    const maxSlowBytes = Math.min(usage.maxSlowBytes, targetBytes);
    if (usage.slowBytes > maxSlowBytes)
      await spill(isSlow, usage.slowBytes - (1 - SLOW_SPILL_FRACTION) * maxSlowBytes);
    if (usage.dataBytes > FLUSH_FRACTION * roomBytes) {
      await spill(isOpen, usage.openBytes - targetBytes);
      if (!this.#partFiles?.isWritable) {
        this.#closeLargest(({ builder }) => builder.memoryBytes, usage.openBytes - targetBytes);
        usage = this.measure();
      }
      // Any data beyond the open chunks is in closed ones, which a flush can free.
      if (usage.dataBytes - usage.openBytes > MIN_FLUSHED_FRACTION * roomBytes) startFlush();
    }
    if (usage.dataBytes > SPILL_FRACTION * roomBytes)
      await spill(isClosed, usage.dataBytes - targetBytes);
    else if (usage.waitingBytes > MAX_WAITING_BYTES) await spill(isClosed, usage.waitingBytes);
    if (usage.overheadBytes > MAX_OVERHEAD_FRACTION * this.holder.maxBytes) {
      this.#closeLargest(measureOverhead, CLOSED_OVERHEAD_FRACTION * usage.overheadBytes);
      startFlush();
    }
    if (clock.ticksMs() >= this.#nextMergeMs) await this.#mergeSharedRows(usage, pacer);
    if (clock.ticksMs() >= this.#nextReclaimMs) await this.#reclaim(pacer);
  }

  /**
   * Turns old or numerous shared rows into parts, so that a chunk has few runs and their files can go.
   * It does the same with the buffers of the chunks that could share their next rows.
   */
  async #mergeSharedRows(usage: ChunkUsage, pacer: Pacer): Promise<void> {
    const { instances, clock } = this.#deps;
    const files = this.#partFiles;
    if (!files?.isWritable || this.isReplaying) return;
    const firstKept = this.#rowFiles!.findFirstKept(usage.firstGeneration);
    const sharesMore =
      usage.couldShareMore && this.#rowFiles!.getBuffer(this.#measuredStreams) !== undefined;
    if (usage.firstGeneration >= firstKept && !usage.hasManySharedRows && !sharesMore) return;
    const isDue = (chunk: MemChunk) =>
      chunk.builder.firstGeneration < firstKept ||
      hasManySharedRows(chunk) ||
      (sharesMore && couldShare(chunk));
    const failures: unknown[] = [];
    let visited = 0;
    for (const instance of instances) {
      for (const stream of instance.streams()) {
        for (const chunk of stream.chunks.filter(isDue)) {
          if (!files.isWritable) break;
          // Rows that cannot be read must not keep the others from being merged.
          await this.#spillChunk(stream, chunk, true).catch((error) => failures.push(error));
          await pacer.step();
        }
        if (++visited % STREAMS_PER_STEP === 0) await pacer.step();
      }
    }
    await files.finish().catch((error) => failures.push(error));
    this.measure();
    if (failures.length === 0) return;
    this.#nextMergeMs = clock.ticksMs() + RECLAIM_PERIOD_MS;
    this.#logFailure(failures[0]);
  }

  async #reclaim(pacer: Pacer): Promise<void> {
    const { clock, instances } = this.#deps;
    if (this.#mustRewriteFiles) this.#partFiles?.rewriteAll();
    this.#mustRewriteFiles = false;
    const periodMs = Math.max(
      RECLAIM_PERIOD_MS,
      MEASUREMENTS_PER_RECLAIM * this.#measureIntervalMs,
    );
    this.#nextReclaimMs = clock.ticksMs() + periodMs;
    if (await this.#partFiles?.reclaim(instances, pacer)) this.#nextReclaimMs = 0;
  }

  /**
   * Returns the memory that lines may use. `maxBytes` is the hard cap, while the limit also
   * shrinks as other holders grow. Queries do not count: they end within seconds, whereas a chunk
   * that is closed early stays small.
   */
  #roomForData({ overheadBytes }: ChunkUsage): number {
    const { limitWithoutQueries: limitBytes, maxBytes } = this.holder;
    const preferredBytes = Math.max(limitBytes - overheadBytes, MIN_ROOM_FRACTION * maxBytes);
    return Math.max(
      0,
      Math.min(preferredBytes, MAX_ROOM_FRACTION * maxBytes, maxBytes - overheadBytes),
    );
  }

  /**
   * Compresses matching chunks that take `bytes` of memory, and moves them to the disk if there is
   * one. Choosing them by size times age gives the fewest parts for a given amount of memory.
   */
  async #spill(matches: ChunkFilter, bytes: number, pacer: Pacer): Promise<void> {
    const { instances, clock } = this.#deps;
    const files = this.#partFiles?.isWritable ? this.#partFiles : undefined;
    const nowMs = clock.ticksMs();
    const minBytes = files === undefined ? MIN_COMPRESSED_BUFFER_BYTES : 1;
    const candidates = [];
    let visited = 0;
    for (const instance of instances) {
      for (const stream of instance.streams()) {
        for (const chunk of stream.chunks) {
          const size = files === undefined ? chunk.builder.bufferBytes : chunk.builder.memoryBytes;
          if (size >= minBytes && matches(chunk, nowMs))
            candidates.push({ stream, chunk, size, score: size * getAgeMs(chunk, nowMs) });
        }
        if (++visited % STREAMS_PER_STEP === 0) await pacer.step();
      }
    }
    candidates.sort((a, b) => b.score - a.score);
    let remainingBytes = bytes;
    for (const { stream, chunk, size } of candidates) {
      if (remainingBytes <= 0) break;
      remainingBytes -= size;
      await this.#spillChunk(stream, chunk, false);
      await pacer.step();
    }
    await files?.finish();
  }

  async #spillChunk(stream: Stream, chunk: MemChunk, encodesShared: boolean): Promise<void> {
    chunk.bufferedSinceMs = undefined;
    const bytesBefore = chunk.builder.memoryBytes;
    await chunk.builder.freeze({ defersJoin: this.isReplaying, encodesShared });
    stream.summary = undefined;
    if (this.#partFiles?.isWritable) await this.#partFiles.add(chunk);
    // Pushes may be waiting, and spilling very many chunks takes seconds.
    this.release(Math.max(0, bytesBefore - chunk.builder.memoryBytes));
  }

  /** Closes the largest open chunks, as many as it takes to reach `totalBytes`. */
  #closeLargest(sizeOf: (chunk: MemChunk) => number, totalBytes: number): void {
    const candidates = [...this.#deps.instances.chunks()].filter(isOpen);
    let remainingBytes = totalBytes;
    for (const chunk of candidates.sort((a, b) => sizeOf(b) - sizeOf(a))) {
      if (remainingBytes <= 0) return;
      remainingBytes -= sizeOf(chunk);
      chunk.closed = true;
    }
  }
}

/** Estimates generously what some rows add, as if their stream were new. */
export function estimateGrowth(rows: StreamRows): number {
  return STREAM_OVERHEAD_BYTES + countLineBytes(rows) + ROW_OVERHEAD_BYTES * countRows(rows);
}

function addChunkUsage(usage: ChunkUsage, chunk: MemChunk, nowMs: number, hasDisk: boolean): void {
  const { builder, closed } = chunk;
  const { memoryBytes, bufferBytes, parts } = builder;
  usage.overheadBytes += measureOverhead(chunk);
  usage.dataBytes += memoryBytes;
  if (memoryBytes > 0) chunk.bufferedSinceMs ??= nowMs;
  if (memoryBytes > 0 && isSlow(chunk, nowMs))
    usage.slowBytes += hasDisk ? memoryBytes : bufferBytes;
  usage.firstGeneration = Math.min(usage.firstGeneration, builder.firstGeneration);
  usage.hasManySharedRows ||= hasManySharedRows(chunk);
  usage.couldShareMore ||= couldShare(chunk);
  const partBytes = Math.max(0, (parts?.size ?? 0) - (memoryBytes - bufferBytes));
  const diskBytes = partBytes + builder.sharedBytes;
  if (!closed) {
    usage.openBytes += memoryBytes;
    usage.openDiskBytes += diskBytes;
    return;
  }
  if (chunk.flushedMs === undefined) usage.waitingBytes += memoryBytes;
  if (!chunk.indexed && chunk.deferredMs === undefined) usage.spilledBytes += diskBytes;
}

function measureOverhead({ builder, digests }: MemChunk): number {
  const blocks = builder.bufferedBlocks + (builder.parts?.blockCount ?? 0);
  const fixedBytes = CHUNK_OVERHEAD_BYTES + (builder.sharedBytes > 0 ? SHARED_OVERHEAD_BYTES : 0);
  return fixedBytes + BLOCK_OVERHEAD_BYTES * blocks + (digests?.memoryBytes ?? 0);
}

type ChunkFilter = (chunk: MemChunk, nowMs: number) => boolean;

function getAgeMs({ bufferedSinceMs }: MemChunk, nowMs: number): number {
  return INITIAL_AGE_MS + Math.max(0, nowMs - (bufferedSinceMs ?? nowMs));
}

function isSlow(chunk: MemChunk, nowMs: number): boolean {
  return chunk.builder.bufferBytes < SLOW_BYTES_PER_MS * getAgeMs(chunk, nowMs);
}

function hasManySharedRows({ closed, builder }: MemChunk): boolean {
  return !closed && builder.hasManySharedRows;
}

function couldShare({ closed, builder }: MemChunk): boolean {
  return !closed && builder.couldShare;
}

function isOpen({ closed }: MemChunk): boolean {
  return !closed;
}

function isClosed({ closed }: MemChunk): boolean {
  return closed;
}
