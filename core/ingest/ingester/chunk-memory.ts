/**
 * Keeps the ingester's streams and chunks within their part of the memory budget. As that part
 * fills, it takes these steps, cheapest first:
 *
 * 1. Compress the open blocks ("heads") of the largest chunks early.
 * 2. Close the largest open chunks, and start a flush.
 * 3. Spill closed chunks to the local disk, if the flush does not keep up.
 * 4. Make pushes wait, and finally reject them.
 *
 * Measuring visits every chunk, so between measurements the growth is estimated from the pushes.
 */

import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { type Block, lineBytes } from "../../model/block.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { InstanceMap } from "./instance.ts";
import type { SpillFiles } from "./spill-files.ts";
import type { MemChunk } from "./stream.ts";

/** The approximate sizes of the objects that stay in memory even when a chunk is spilled. */
const STREAM_OVERHEAD_BYTES = 1000;
const CHUNK_OVERHEAD_BYTES = 500;
const BLOCK_OVERHEAD_BYTES = 250;
/** What a row adds to a head besides its line: its columns and typical metadata. */
const ROW_OVERHEAD_BYTES = 100;

/** Fractions of the room for chunk data: where flushing and spilling start, and their target. */
const FLUSH_FRACTION = 3 / 4;
const SPILL_FRACTION = 7 / 8;
const TARGET_FRACTION = 1 / 2;
/** Chunk data keeps this fraction of the holder's maximum, however much other holders use. */
const MIN_ROOM_FRACTION = 1 / 4;
/** Memory is measured again after an estimated growth of this fraction of the maximum. */
const MEASURE_FRACTION = 1 / 16;
/** Compressing a smaller head would save little more than its block's objects take. */
const MIN_EARLY_CUT_BYTES = 4 << 10;
/** Closed chunks beyond this size are spilled even if there is room, since the store is far behind. */
const MAX_WAITING_BYTES = 256 << 20;

const PUSH_WAIT_MS = 3000;
const SPILL_RETRY_MS = 10_000;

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
  /** The size on disk of the spilled chunks that are not yet indexed. */
  spilledBytes: number;
}

export class ChunkMemory {
  readonly holder: MemoryHolder;
  /** As of the last measurement; see `ChunkUsage`. */
  spilledBytes = 0;
  readonly #deps: ChunkMemoryDeps;
  readonly #reservation: MemoryReservation;
  #spillFiles: SpillFiles | undefined;
  #spillPausedUntilMs = 0;
  #unmeasuredBytes = 0;
  #relieving: Promise<void> | undefined;

  constructor(deps: ChunkMemoryDeps) {
    this.#deps = deps;
    this.holder = deps.holder;
    this.#reservation = deps.holder.createReservation();
  }

  /** Without spill files, chunks leave memory only through a flush. */
  useSpillFiles(spillFiles: SpillFiles): void {
    this.#spillFiles = spillFiles;
  }

  /** Reserves the estimated memory for rows that are about to be appended to one stream. */
  reserveRows(rows: Block): void {
    this.reserve(STREAM_OVERHEAD_BYTES + lineBytes(rows) + ROW_OVERHEAD_BYTES * rows.rows);
  }

  reserve(estimatedBytes: number): void {
    this.#unmeasuredBytes += estimatedBytes;
    this.#reservation.forceReserve(estimatedBytes);
  }

  /** Whether the chunks have grown so much that `relieve` should be called. */
  get isMeasurementDue(): boolean {
    return this.#unmeasuredBytes > MEASURE_FRACTION * this.holder.maxBytes;
  }

  /**
   * Whether pushes must wait. If the room is short only because of other holders, they wait just
   * for a running spill, so that a slow query cannot hold them up.
   */
  get isFull(): boolean {
    const { holder } = this;
    if (holder.usedBytes > holder.maxBytes) return true;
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

  /** Measures all streams, and replaces the estimate in the budget with the result. */
  measure(): ChunkUsage {
    const usage = {
      overheadBytes: 0,
      dataBytes: 0,
      openBytes: 0,
      waitingBytes: 0,
      spilledBytes: 0,
    };
    for (const instance of this.#deps.instances) {
      for (const { labelText, lastLine, chunks } of instance.streams()) {
        usage.overheadBytes += STREAM_OVERHEAD_BYTES + labelText.length + lastLine.length;
        for (const chunk of chunks) addChunkUsage(usage, chunk);
      }
    }
    this.#unmeasuredBytes = 0;
    this.spilledBytes = usage.spilledBytes;
    this.#reservation.resize(usage.overheadBytes + usage.dataBytes);
    this.#deps.meter.gauge("lokits_ingester_spilled_bytes", usage.spilledBytes);
    return usage;
  }

  /**
   * Measures, and frees memory if the chunk data nears its limit or `ceilingBytes`. It never waits
   * for the store and never rejects. Concurrent callers share one run.
   */
  relieve(ceilingBytes = Number.POSITIVE_INFINITY): Promise<void> {
    const { clock, logger } = this.#deps;
    this.#relieving ??= this.#relieve(ceilingBytes)
      .catch((err) => {
        this.#spillPausedUntilMs = clock.ticksMs() + SPILL_RETRY_MS;
        logger.log("error", "failed to move chunks from memory to the WAL disk", { err });
      })
      .finally(() => {
        this.#relieving = undefined;
      });
    return this.#relieving;
  }

  /** Resolves when no spill is running. */
  get idle(): Promise<void> {
    return this.#relieving ?? Promise.resolve();
  }

  async #relieve(ceilingBytes: number): Promise<void> {
    const { clock, startFlush } = this.#deps;
    const pacer = new Pacer(clock, undefined, "flush");
    let usage = this.measure();
    const roomBytes = Math.min(ceilingBytes, this.#roomForData(usage));
    const targetBytes = TARGET_FRACTION * roomBytes;
    if (usage.dataBytes > FLUSH_FRACTION * roomBytes) {
      await this.#shrinkOpenChunks(usage.openBytes - targetBytes, pacer);
      usage = this.measure();
      // Any data beyond the open chunks is in closed ones, which a flush can free.
      if (usage.dataBytes > usage.openBytes) startFlush();
    }
    if (usage.dataBytes > SPILL_FRACTION * roomBytes)
      await this.#spill(usage.dataBytes - targetBytes, pacer);
    else if (usage.waitingBytes > MAX_WAITING_BYTES) await this.#spill(usage.waitingBytes, pacer);
  }

  /**
   * Returns the memory that lines may use. `maxBytes` is the hard cap, while the limit also
   * shrinks as other holders grow. Queries do not count: they end within seconds, whereas a chunk
   * that is closed early stays small.
   */
  #roomForData({ overheadBytes }: ChunkUsage): number {
    const { limitWithoutQueries: limitBytes, maxBytes } = this.holder;
    const preferredBytes = Math.max(limitBytes - overheadBytes, MIN_ROOM_FRACTION * maxBytes);
    return Math.max(0, Math.min(preferredBytes, maxBytes - overheadBytes));
  }

  /** Reduces the open chunks by `excessBytes`: it compresses heads, and then closes chunks. */
  async #shrinkOpenChunks(excessBytes: number, pacer: Pacer): Promise<void> {
    if (excessBytes <= 0) return;
    let remainingBytes = excessBytes;
    for (const { builder, closed } of this.#selectLargest(isOpen, Number.POSITIVE_INFINITY)) {
      if (remainingBytes <= 0) return;
      // A chunk may have been closed during an earlier await.
      if (closed || builder.headMemoryBytes < MIN_EARLY_CUT_BYTES) continue;
      const bytesBefore = builder.memoryBytes;
      await builder.compressHead();
      remainingBytes -= bytesBefore - builder.memoryBytes;
      await pacer.step();
    }
    for (const chunk of this.#selectLargest(isOpen, remainingBytes)) chunk.closed = true;
  }

  async #spill(bytes: number, pacer: Pacer): Promise<void> {
    if (this.#deps.clock.ticksMs() < this.#spillPausedUntilMs) return;
    await this.#spillFiles?.spill(this.#selectLargest(canSpill, bytes), pacer);
    this.measure();
  }

  /** Returns the largest matching chunks, as many as it takes to reach `totalBytes` of memory. */
  #selectLargest(matches: (chunk: MemChunk) => boolean, totalBytes: number): MemChunk[] {
    const candidates = [...this.#deps.instances.chunks()].filter(matches);
    candidates.sort((a, b) => b.builder.memoryBytes - a.builder.memoryBytes);
    let count = 0;
    for (let bytes = 0; bytes < totalBytes && count < candidates.length; count++)
      bytes += candidates[count]!.builder.memoryBytes;
    return candidates.slice(0, count);
  }
}

function addChunkUsage(usage: ChunkUsage, chunk: MemChunk): void {
  const { builder, closed, flushedMs, indexed, digests } = chunk;
  usage.overheadBytes += digests?.memoryBytes ?? 0;
  const { memoryBytes } = builder;
  usage.overheadBytes += CHUNK_OVERHEAD_BYTES + BLOCK_OVERHEAD_BYTES * builder.blocks.length;
  usage.dataBytes += memoryBytes;
  if (!closed) usage.openBytes += memoryBytes;
  else if (flushedMs === undefined) usage.waitingBytes += memoryBytes;
  if (builder.isSpilled && !indexed) usage.spilledBytes += builder.compressedSize;
}

function isOpen({ closed }: MemChunk): boolean {
  return !closed;
}

function canSpill({ closed, builder }: MemChunk): boolean {
  return closed && !builder.isSpilled;
}
