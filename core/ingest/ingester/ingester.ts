/**
 * Holds pushed lines until they are flushed. A push is appended to memory, where queries see it at
 * once, then written to the write-ahead log (WAL), then acknowledged.
 *
 * Two rules make acknowledged lines survive a crash. A WAL segment is removed only when each of its
 * lines is in a checkpoint or indexed in the store. A chunk leaves its stream only when it and its
 * index file are in the store.
 */

import type { MemoryCache } from "../../lib/cache/cache.ts";
import { MemoryBudget, type MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Unavailable } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { StreamRows } from "../../model/row-range.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { OffloadGroupTask } from "../../storage/segment/memory-group-task.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import { type ChunkFactory, createChunkFactory } from "./chunk-factory.ts";
import { ChunkMemory } from "./chunk-memory.ts";
import { Flusher, type FlusherDeps, type FlushOptions } from "./flush.ts";
import { FlushBacklog } from "./flush-backlog.ts";
import { EarlyFlushTrigger } from "./flush-policy.ts";
import { type Instance, InstanceMap } from "./instance.ts";
import { LiveIndex } from "./live-index.ts";
import type { Ownership } from "./ownership.ts";
import type { RingSize } from "./push.ts";
import {
  type AppendedBatch,
  type AppenderDeps,
  PushAppender,
  PushWalWriter,
  splitPush,
} from "./push.ts";
import { type ObserveRows, observeAcceptedRows } from "./row-observer.ts";
import type { IngesterSettings } from "./settings.ts";
import type { SpillFiles } from "./spill-files.ts";
import type { StoreHealthDeps } from "./store-health.ts";
import type { Stream } from "./stream.ts";
import { StreamRates } from "./stream-rates.ts";
import { Tailers } from "./tailers.ts";
import { Recovery } from "./wal-replay.ts";

export interface IngesterDeps {
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly limits: LimitsProvider;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  /** The memory for the index of recent lines. Without it, queries read them as text. */
  readonly indexMemory?: MemoryHolder | undefined;
  /** Caches what queries read of the index on the disk. */
  readonly cache?: MemoryCache;
  readonly offloadIndexing?: OffloadGroupTask | undefined;
  /** The memory budget of the process. Without it, memory is unlimited. */
  readonly memoryBudget?: MemoryBudget;
  readonly probeStore?: NonNullable<StoreHealthDeps["probeStore"]>;
  /** Receives the accepted rows of the streams that this ingester owns, for pattern detection. */
  readonly observe?: ObserveRows | undefined;
  /** Used to divide the global stream limit. Absent for a standalone ingester. */
  readonly ring?: () => RingSize;
}

/** Records what a damaged WAL could lose. The rows may be acknowledged once that has resolved. */
interface WalBounds {
  cover(tenant: Tenant, groups: readonly StreamRows[]): Promise<void> | undefined;
}

export class Ingester implements Pusher {
  /** Tells the caller that the buffers of pushed rows may be reused once `push` has settled. */
  readonly returnsRows = true;
  readonly deps: IngesterDeps;
  readonly liveIndex: LiveIndex | undefined;
  readonly tailers: Tailers;
  /** Rates are tracked only for tenants with stream sharding. */
  readonly rates: StreamRates;
  readonly budget: MemoryBudget;
  readonly memory: ChunkMemory;
  readonly backlog: FlushBacklog;
  /** Set while an outage of the store has nearly filled the WAL's disk. Pushes are then rejected. */
  isDiskFull = false;
  /** Set once the ingester shares its streams with other replicas. Until then it owns them all. */
  ownership: Ownership | undefined;
  readonly #chunkFactory: ChunkFactory;
  readonly #appenderDeps: AppenderDeps;
  readonly #instances = new InstanceMap();
  readonly #pushWalWriter = new PushWalWriter();
  #wal: WalWriter | undefined;
  #walBounds: WalBounds | undefined;
  /** The error message for rejected pushes, or undefined while pushes are accepted. */
  #rejectReason: string | undefined;
  /** Tracks the chunks filled since the last sweep. */
  readonly #earlyFlush: EarlyFlushTrigger;
  #startFlush: ((options: FlushOptions) => void) | undefined;

  constructor(deps: IngesterDeps) {
    this.deps = deps;
    this.#earlyFlush = new EarlyFlushTrigger(deps.settings.fullChunksBytes, deps.clock);
    const memory = deps.indexMemory;
    const isOwner = this.#isOwner.bind(this);
    this.liveIndex =
      memory && new LiveIndex({ ...deps, memory, isOwner, instances: this.#instances });
    this.#chunkFactory = createChunkFactory(deps);
    this.budget = deps.memoryBudget ?? new MemoryBudget();
    this.tailers = new Tailers(this.budget.holder("queries"));
    this.memory = new ChunkMemory({
      ...deps,
      holder: this.budget.holder("chunks"),
      instances: this.#instances,
      startFlush: () => this.#startFlush?.({ uploadIndex: true, isUrgent: true }),
    });
    this.backlog = new FlushBacklog(deps, this.memory.holder.maxBytes);
    this.rates = new StreamRates(deps.clock);
    this.#appenderDeps = { ...deps, rates: this.rates, chunkFactory: this.#chunkFactory };
  }

  /** Starts writing pushes to the WAL. Call it after the replay. */
  useWal(wal: WalWriter, bounds?: WalBounds): void {
    this.#wal = wal;
    this.#walBounds = bounds;
  }

  /** Lets the text and the index of unflushed lines move to the local disk. */
  useSpillFiles(spillFiles: SpillFiles): void {
    this.memory.useSpillFiles(spillFiles);
    this.liveIndex?.useSpillFiles(spillFiles);
  }

  /** Has the tenant's lines that are stored by now removed from the spill files, in the background. */
  purgeStoredLines(tenant: Tenant): void {
    const instance = this.find(tenant);
    if (instance === undefined) return;
    this.memory.purgeStoredLines();
    this.liveIndex?.purgeStoredLines(instance);
  }

  /** Registers the callback for an early flush of full chunks. It need not flush them all. */
  onEarlyFlush(startFlush: (options: FlushOptions) => void): void {
    this.#startFlush = startFlush;
  }

  /** Creates the flusher that moves this ingester's chunks to `sink`. */
  createFlusher(sink: ChunkSink, onIndexed?: FlusherDeps["onIndexed"]): Flusher {
    return new Flusher({
      ...this.deps,
      instances: this.#instances,
      earlyFlush: this.#earlyFlush,
      sink,
      onIndexed,
      onReleased: (bytes) => this.memory.release(bytes),
      onSwept: () => this.memory.refresh(),
    });
  }

  /** Prepares the replay of a WAL into this ingester. */
  createRecovery(flusher: Flusher): Recovery {
    return new Recovery({
      ...this.deps,
      instances: this.#instances,
      chunkFactory: this.#chunkFactory,
      memory: this.memory,
      // No push arrives during a replay.
      bufferMemory: this.budget.holder("pushes"),
      flusher,
    });
  }

  instances(): InstanceMap {
    return this.#instances;
  }

  tenants(): Tenant[] {
    return Array.from(this.#instances, ({ tenant }) => tenant);
  }

  /** Returns the tenant's set of in-memory streams (its "instance"), if it has one. */
  find(tenant: Tenant): Instance | undefined {
    return this.#instances.get(tenant);
  }

  /** Like `find`, but creates the instance if it is missing. */
  instance(tenant: Tenant): Instance {
    return this.#instances.getOrCreate(tenant);
  }

  /** Rejects pushes from now on: before the WAL is open, and as the first step of shutdown. */
  rejectPushes(reason: string): void {
    this.#rejectReason = reason;
  }

  acceptPushes(): void {
    this.#rejectReason = undefined;
  }

  async push(tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    if (this.isDiskFull) throw this.#recordDiskRejection();
    this.backlog.admitPush();
    if (this.memory.isFull) await this.memory.waitForRoom();
    if (this.#rejectReason !== undefined) throw new Unavailable(this.#rejectReason);
    // If the WAL is still unwritable, fail before appending. Otherwise the lines of every retry
    // would accumulate in memory.
    if (this.#wal?.failing) await this.#wal.probeDisk();
    const { observe, clock } = this.deps;
    const appender = new PushAppender(this.#appenderDeps, this.instance(tenant), {
      hasWal: this.#wal !== undefined,
    });
    const batches: AppendedBatch[] = [];
    const writes: Promise<void>[] = [];
    let failure: { error: unknown } | undefined;
    for (const slices of splitPush(streams)) {
      // A large push yields to the event loop between its batches.
      if (batches.length > 0) {
        await new Pacer(clock, undefined, "ingest").yield();
        // Nothing may be appended once the shutdown flush has started.
        if (this.#rejectReason !== undefined)
          failure ??= { error: new Unavailable(this.#rejectReason) };
        if (failure !== undefined) break;
      }
      const batch = appender.appendBatch(slices, this.memory.getRowBuffer(this.instance(tenant)));
      this.memory.reserve(batch.grownBytes);
      batches.push(batch);
      this.liveIndex?.notePush(this.instance(tenant), batch);
      // Batches do not wait for each other, so that they share fsyncs.
      const write = this.#commitBatch(tenant, batch).catch((error) => {
        failure ??= { error };
      });
      writes.push(write);
    }
    if (this.memory.isMeasurementDue) void this.memory.relieve();
    await Promise.all(writes);
    if (failure !== undefined) throw failure.error;
    if (observe !== undefined) {
      const isWanted = (stream: Stream) => this.#isOwner(tenant, stream);
      for (const batch of batches)
        await observeAcceptedRows(observe, { tenant, isWanted, ...batch }, clock);
    }
    const rejection = appender.rejection();
    if (rejection !== undefined) throw rejection;
  }

  /**
   * Returns whether the WAL can be discarded because every line in memory is indexed. If so, marks
   * each stream as needing a new series record, the WAL record that declares its labels.
   */
  prepareWalReset(): boolean {
    const streams = [...this.#instances].flatMap((instance) => [...instance.streams()]);
    const isStored = streams.every(({ chunks }) =>
      chunks.every(({ indexed, builder }) => indexed || builder.rows === 0),
    );
    if (isStored) for (const stream of streams) stream.needsSeriesRecord = true;
    return isStored;
  }

  #isOwner(tenant: Tenant, stream: Stream): boolean {
    this.ownership?.refresh();
    return (this.ownership?.locate(tenant, stream).rank ?? 0) === 0;
  }

  #recordDiskRejection(): Unavailable {
    this.deps.meter.count("lokits_pushes_refused_total", 1, { limit: "disk_full_threshold" });
    return new Unavailable(
      "lines that wait for the object store have filled the WAL disk (ingester.wal.disk_full_threshold)",
    );
  }

  /**
   * Writes a batch to the WAL and passes it to live tails. Its position in the WAL is fixed before
   * the first await.
   */
  async #commitBatch(tenant: Tenant, batch: AppendedBatch): Promise<void> {
    const { newSeries, logged, groups, filledChunkBytes } = batch;
    this.#earlyFlush.add(filledChunkBytes);
    if (this.#earlyFlush.shouldFlush()) {
      this.#earlyFlush.clear();
      this.#startFlush?.({});
    }
    const covered = this.#walBounds?.cover(tenant, groups);
    await this.#pushWalWriter.write(this.#wal, tenant, batch);
    if (covered !== undefined) await covered;
    for (const stream of newSeries) stream.needsSeriesRecord = false;
    for (let index = 0; index < groups.length; index++) {
      const group = groups[index]!;
      const stream = logged[index]!;
      // The counters differ if the stream has had another append since, which may not be in the WAL
      // yet.
      if (stream.unloggedCounter === group.counter) stream.unloggedCounter = undefined;
      // Tails get lines only after the write, so that what they show survives a crash.
      this.tailers.offer(tenant, stream, group);
    }
  }
}
