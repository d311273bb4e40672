/**
 * Rebuilds the ingester's in-memory streams from the write-ahead log (WAL).
 *
 * Checkpoint records come first, and restore whole streams with their chunks. Flushed chunks are
 * restored too, since their index may be lost and storing them again is harmless.
 *
 * After that, a "series" record gives a stream a number (`ref`), and an "entries" record adds
 * groups of rows to streams by that number. Each group carries its stream's running entry count
 * (`counter`), so groups that the checkpoint already contains are skipped.
 */

import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { Corrupt } from "../../model/errors.ts";
import { getOrInsert } from "../../model/maps.ts";
import { countLineBytes } from "../../model/row-range.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { toTicksMs } from "../../ports/clock.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import type { CheckpointChunk, CheckpointSeries } from "../../storage/wal/checkpoint-record.ts";
import type { EncodedEntries, ScannedRecord, SeriesRecord } from "../../storage/wal/record.ts";
import { type ReplayOptions, type ReplayReport, replayScanned } from "../../storage/wal/replay.ts";
import { type DecodedRows, ReplayBuffer } from "../../storage/wal/replay-buffer.ts";
import { appendRows, lateWindow } from "./append.ts";
import { ChunkDigests } from "./chunk-digests.ts";
import type { ChunkFactory } from "./chunk-factory.ts";
import { type ChunkMemory, estimateGrowth } from "./chunk-memory.ts";
import type { Flusher } from "./flush.ts";
import type { InstanceMap } from "./instance.ts";
import type { IngesterSettings } from "./settings.ts";
import type { MemChunk, Stream } from "./stream.ts";

/** Records are sorted by stream in a buffer of this size, or this fraction of the memory for it. */
const MAX_BUFFER_BYTES = 32 << 20;
const BUFFER_FRACTION = 1 / 8;
/** The replayed bytes between memory checks. */
const MEMORY_CHECK_BYTES = 8 << 20;
/**
 * A replay may exceed the memory for chunks by this factor, because no push or query runs yet. An
 * ingester that was full when it stopped can then start without the store.
 */
const REPLAY_HEADROOM_FACTOR = 1.25;

export interface RecoveryCounts {
  readonly entries: number;
  /**
   * The number of entry groups (one stream's rows in a WAL record) that the checkpoint already
   * contained.
   */
  readonly duplicateGroups: number;
  /**
   * The number of entry groups whose stream is unknown, because it was flushed and removed before
   * the checkpoint.
   */
  readonly orphanedGroups: number;
}

interface RecoveryDeps {
  readonly instances: InstanceMap;
  readonly chunkFactory: ChunkFactory;
  readonly memory: ChunkMemory;
  readonly bufferMemory: MemoryHolder;
  /** Stores the replayed chunks if spilling them does not free enough memory. */
  readonly flusher: Flusher;
  readonly settings: IngesterSettings;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** Applies WAL records to the ingester's in-memory streams. */
export class Recovery {
  readonly #deps: RecoveryDeps;
  readonly #streamsByRef = new Map<Tenant, Map<bigint, Stream>>();
  readonly #seenSeries = new Set<Stream>();
  readonly #buffer: ReplayBuffer<Stream>;
  #entries = 0;
  #duplicateGroups = 0;
  #orphanedGroups = 0;
  #bytesSinceCheck = 0;

  constructor(deps: RecoveryDeps) {
    this.#deps = deps;
    const { bufferMemory, settings } = deps;
    const limitBytes = Math.min(
      bufferMemory.maxBytes,
      settings.wal.replayMemoryCeiling || Infinity,
    );
    const maxBytes = Math.min(MAX_BUFFER_BYTES, BUFFER_FRACTION * limitBytes);
    this.#buffer = new ReplayBuffer(maxBytes, bufferMemory.createReservation());
  }

  /** Replays a WAL, or only one tenant's records. Call it once. */
  async run(
    disk: WalDisk,
    { tenant, ...options }: ReplayOptions & { readonly tenant?: string | undefined } = {},
  ): Promise<ReplayReport> {
    const visit = (record: ScannedRecord) =>
      tenant === undefined || record.tenant === tenant ? this.#visit(record) : undefined;
    const { memory, settings } = this.#deps;
    memory.isReplaying = true;
    try {
      const report = await replayScanned(disk, visit, options);
      await this.#appendBuffered();
      const ceiling = settings.wal.replayMemoryCeiling;
      if (ceiling > 0 && memory.holder.usedBytes > ceiling) await memory.relieve(ceiling);
      return report;
    } finally {
      memory.isReplaying = false;
      this.#buffer.close();
    }
  }

  /** Throws Corrupt if the record is invalid. */
  #visit(record: ScannedRecord): void | Promise<void> {
    switch (record.kind) {
      case "checkpoint": {
        const chunks = this.#replayCheckpoint(record);
        if (this.#deps.settings.isReplicated) return this.#restoreDigests(chunks);
        return this.#limitMemoryIfDue();
      }
      case "series":
        return this.#replaySeries(record);
      case "entries":
        if (this.#buffer.hasRoomFor(record)) return this.#bufferEntries(record);
        return this.#appendBuffered().then(() => this.#bufferEntries(record));
    }
  }

  #limitMemoryIfDue(): void | Promise<void> {
    if (this.#bytesSinceCheck > MEMORY_CHECK_BYTES || this.#deps.memory.isMeasurementDue)
      return this.#limitMemory();
  }

  async #restoreDigests(chunks: readonly MemChunk[]): Promise<void> {
    for (const chunk of chunks) chunk.digests = await ChunkDigests.from(chunk.builder);
    await this.#limitMemoryIfDue();
  }

  get counts(): RecoveryCounts {
    return {
      entries: this.#entries,
      duplicateGroups: this.#duplicateGroups,
      orphanedGroups: this.#orphanedGroups,
    };
  }

  /** Returns the restored chunks. */
  #replayCheckpoint(record: CheckpointSeries): MemChunk[] {
    const stream = this.#restoreStream(record.tenant, record.labels, record.fingerprint);
    const chunks = groupParts(record.chunks);
    for (const saved of chunks) {
      const restored = this.#restoreChunk(saved);
      stream.chunks.push(restored);
      this.#deps.memory.reserve(restored.builder.memoryBytes);
      this.#entries += restored.builder.rows;
      for (const { data, head } of saved) this.#bytesSinceCheck += data.length + head.length;
    }
    stream.summary = undefined;
    stream.entryCount = Number(record.entryCount);
    stream.restore(record);
    this.#deps.instances.getOrCreate(requireTenant(record.tenant)).raiseCounter(stream.entryCount);
    return stream.chunks.slice(stream.chunks.length - chunks.length);
  }

  #restoreChunk(saved: readonly CheckpointChunk[]): MemChunk {
    const { lastUpdated, closed } = saved.at(-1)!;
    const { settings, codecs } = this.#deps;
    const builder = UnflushedChunk.fromCheckpoint(saved, {
      encoding: ENCODINGS[settings.chunkEncoding],
      blockSize: settings.chunkBlockSize,
      targetSize: settings.chunkTargetSize,
      codecs,
    });
    const bounds = builder.rows > 0 ? builder.bounds() : undefined;
    return {
      builder,
      minHigh: bounds ? Number(bounds.minTime >> 32n) | 0 : Number.POSITIVE_INFINITY,
      maxHigh: bounds ? Number(bounds.maxTime >> 32n) | 0 : Number.NEGATIVE_INFINITY,
      lastUpdatedMs: toTicksMs(this.#deps.clock, nsToMs(lastUpdated)),
      bufferedSinceMs: undefined,
      closed,
      flushedMs: undefined,
      indexed: false,
      isReplayed: true,
    };
  }

  #replaySeries({ tenant, series }: SeriesRecord): void {
    for (const { ref, labels } of series) {
      const stream = this.#restoreStream(tenant, labels, ref);
      // A second series record means that the stream was removed and recreated. Loki then restarts
      // its counter, so the following entries are new. (lokits keeps counting; see Instance.)
      if (this.#seenSeries.has(stream)) stream.entryCount = 0;
      else this.#seenSeries.add(stream);
    }
  }

  /** The streams' counters advance here, in the order of the log. */
  #bufferEntries(record: EncodedEntries): void {
    const instance = this.#deps.instances.getOrCreate(requireTenant(record.tenant));
    const refs = this.#streamsByRef.get(instance.tenant);
    this.#buffer.addRecord(record);
    // A counter of 0 means that the record has none, so such a group is never a duplicate.
    for (const { ref, counter, offset, rows } of record.groups) {
      const stream = refs?.get(ref);
      if (stream === undefined) {
        this.#orphanedGroups++;
      } else if (counter > 0 && counter <= stream.entryCount) {
        this.#duplicateGroups++;
      } else {
        this.#buffer.addGroup(stream, offset);
        stream.entryCount = counter > 0 ? counter : stream.entryCount + rows;
        instance.raiseCounter(stream.entryCount);
      }
    }
  }

  async #appendBuffered(): Promise<void> {
    for (const batch of this.#buffer.drain()) {
      this.#append(batch);
      await this.#limitMemoryIfDue();
    }
  }

  #append(batch: readonly DecodedRows<Stream>[]): void {
    const { clock, settings, memory, chunkFactory } = this.#deps;
    // These rows were already accepted, so ordering and rate limits are turned off.
    const context = {
      nowMs: clock.ticksMs(),
      window: lateWindow(settings),
      acceptsLate: true,
      ordered: false,
      pushRate: undefined,
      rate: undefined,
      maxListedErrors: 0,
      newChunk: chunkFactory,
      settings,
    };
    memory.reserve(batch.reduce((sum, { rows }) => sum + estimateGrowth(rows), 0));
    for (const { stream, rows } of batch) {
      const { entryCount, chunks } = stream;
      const chunkCount = chunks.length;
      this.#entries += appendRows(stream, rows, context).count;
      stream.entryCount = entryCount;
      if (chunks.length > chunkCount) for (const chunk of chunks) chunk.isReplayed = true;
      this.#bytesSinceCheck += countLineBytes(rows);
    }
  }

  #restoreStream(tenantId: string, labels: Stream["labels"], ref: bigint): Stream {
    if (labels.length === 0) throw new Corrupt(`stream ${ref} of tenant ${tenantId} has no labels`);
    const instance = this.#deps.instances.getOrCreate(requireTenant(tenantId));
    const stream = instance.restore(labels, ref);
    getOrInsert(this.#streamsByRef, instance.tenant, () => new Map()).set(ref, stream);
    return stream;
  }

  /**
   * Keeps the chunks within the memory budget and `replay_memory_ceiling`. Spilling comes first,
   * because it works while the store is unavailable.
   */
  async #limitMemory(): Promise<void> {
    this.#bytesSinceCheck = 0;
    const { memory, flusher, settings, logger, meter } = this.#deps;
    const { holder } = memory;
    const ceiling = settings.wal.replayMemoryCeiling || Number.POSITIVE_INFINITY;
    meter.gauge("loki_ingester_wal_bytes_in_use", holder.usedBytes);
    if (holder.usedBytes < Math.min(ceiling, holder.maxBytes)) return await memory.relieve(ceiling);
    meter.gauge("loki_ingester_wal_replay_flushing", 1);
    try {
      await memory.relieve(ceiling);
      const bytes = memory.measure().dataBytes;
      if (bytes < ceiling && holder.usedBytes < REPLAY_HEADROOM_FACTOR * holder.maxBytes) return;
      logger.log("info", "replay reached its memory ceiling, flushing", { bytes, ceiling });
      // Later records still refer to the streams, so only chunks are released.
      await flusher.sweep({ force: true, keepStreams: true });
    } finally {
      meter.gauge("loki_ingester_wal_replay_flushing", 0);
    }
  }
}

/** Groups the saved chunks of a stream that are the parts and the buffer of one chunk. */
function groupParts(saved: readonly CheckpointChunk[]): CheckpointChunk[][] {
  const chunks: CheckpointChunk[][] = [];
  for (const [index, chunk] of saved.entries()) {
    if (chunk.continues && saved[index - 1]?.isPart) chunks.at(-1)!.push(chunk);
    else chunks.push([chunk]);
  }
  return chunks;
}

/**
 * Throws Corrupt if the tenant ID is not usable as a directory name, so that the record is skipped.
 * A WAL written by Loki may contain such IDs.
 */
function requireTenant(id: string): Tenant {
  const tenant = storedTenant(id);
  if (tenant === undefined) throw new Corrupt(`tenant ID ${JSON.stringify(id)} cannot be stored`);
  return tenant;
}
