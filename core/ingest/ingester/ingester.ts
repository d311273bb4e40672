/**
 * Holds pushed lines until they are flushed. A push is appended to the buffer, where queries see it at
 * once, then written to the write-ahead log (WAL), then acknowledged.
 *
 * Two rules make acknowledged lines survive a crash. A WAL segment is removed only when each of its
 * lines is in a part that a checkpoint lists, or indexed in the store. A chunk leaves the checkpoints
 * only when it and its index file are in the store.
 */

import type { MemoryCache } from "../../lib/cache/cache.ts";
import { MemoryBudget, type MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { Unavailable } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { RowRange, StreamRows } from "../../model/row-range.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Select } from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { OffloadIndexing } from "../../storage/part/part-index.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import { SpanLister } from "../recent/listing.ts";
import { PartIndexer } from "../recent/part-indexer.ts";
import { PartKeeper } from "../recent/part-keeper.ts";
import { RecentLines } from "../recent/recent-lines.ts";
import { RecordWriter } from "../recent/row-buffer.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import {
  type AcceptedRows,
  type AdmissionDeps,
  PushAdmission,
  type RingSize,
} from "./admission.ts";
import { ChunkPlanner, estimateRatio } from "./chunk-planner.ts";
import { EarlyFlushTrigger } from "./due-chunks.ts";
import { FlushBacklog } from "./flush-backlog.ts";
import { IngesterMemory } from "./ingester-memory.ts";
import { type Instance, InstanceMap } from "./instance.ts";
import type { Ownership } from "./ownership.ts";
import { type StreamSlice, splitPush } from "./push-batches.ts";
import { type ObserveRows, observeAcceptedRows } from "./row-observer.ts";
import type { IngesterSettings } from "./settings.ts";
import type { StoreHealthDeps } from "./store-health.ts";
import { StreamRates } from "./stream-rates.ts";
import { Flusher, type FlusherDeps, type FlushOptions } from "./sweep.ts";
import { Tailers } from "./tailers.ts";

/** A replica that has answered in the owner's place indexes the stream for this long. */
const STANDS_IN_FOR_MS = 5 * 60_000;
/** A query of this many streams waits for the index of the newest parts, for at most this long. */
const MANY_STREAMS = 32;
const MAX_INDEX_WAIT_MS = 2000;
/** With this many parts, queries no longer make smaller ones than a full buffer does. */
const MAX_QUERIED_PARTS = 2048;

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
  /** Caches what queries read of the parts and their indexes. */
  readonly cache?: MemoryCache;
  readonly offloadIndexing?: OffloadIndexing | undefined;
  /** The memory budget of the process. Without it, memory is unlimited. */
  readonly memoryBudget?: MemoryBudget;
  readonly probeStore?: NonNullable<StoreHealthDeps["probeStore"]>;
  /** Receives the accepted rows of the streams that this ingester owns, for pattern detection. */
  readonly observe?: ObserveRows | undefined;
  /** Used to divide the global stream limit. Absent for a standalone ingester. */
  readonly ring?: () => RingSize;
}

/** What makes the rows durable. */
export interface Durability {
  readonly wal: WalWriter;
  /** Seals the buffer and writes its part. It must not reject. */
  readonly checkpoint: () => Promise<void>;
  /** Records what damage could lose. The rows may be acknowledged once that has resolved. */
  readonly cover?: (tenant: Tenant, groups: readonly StreamRows[]) => Promise<void> | undefined;
}

export class Ingester implements Pusher {
  /** Tells the caller that the buffers of pushed rows may be reused once `push` has settled. */
  readonly returnsRows = true;
  readonly deps: IngesterDeps;
  readonly lines: RecentLines<Stream>;
  readonly parts: PartKeeper;
  readonly indexer: PartIndexer | undefined;
  readonly planner: ChunkPlanner;
  readonly tailers: Tailers;
  /** Rates are tracked only for tenants with stream sharding. */
  readonly rates: StreamRates;
  readonly budget: MemoryBudget;
  readonly memory: IngesterMemory;
  readonly backlog: FlushBacklog;
  /** The last result of `measureBacklog`. */
  backlogBytes = 0;
  /** Set while an outage of the store has nearly filled the WAL's disk. Pushes are then rejected. */
  isDiskFull = false;
  /** Set once the ingester shares its streams with other replicas. Until then it owns them all. */
  ownership: Ownership | undefined;
  readonly #admissionDeps: AdmissionDeps;
  readonly #instances = new InstanceMap();
  #durability: Durability | undefined;
  /** The error message for rejected pushes, or undefined while pushes are accepted. */
  #rejectReason: string | undefined;
  /** Tracks the chunks filled since the last sweep. */
  readonly #earlyFlush: EarlyFlushTrigger;
  #startFlush: ((options: FlushOptions) => void) | undefined;
  #sealing: Promise<void> | undefined;

  constructor(deps: IngesterDeps) {
    const { settings, clock, indexMemory, memoryBudget = new MemoryBudget() } = deps;
    const holder = memoryBudget.holder("chunks");
    const lines = new RecentLines<Stream>({ ...deps, holder });
    const instances = this.#instances;
    this.deps = deps;
    this.budget = memoryBudget;
    this.lines = lines;
    this.parts = new PartKeeper(lines, { ...deps, holder });
    const isWanted = ({ stream }: { stream: unknown }) => this.#answersQueries(stream as Stream);
    const whenWritten = () => this.#sealing;
    this.indexer =
      indexMemory &&
      new PartIndexer(lines, { ...deps, memory: indexMemory, isWanted, whenWritten });
    this.#earlyFlush = new EarlyFlushTrigger(settings.fullChunksBytes, clock);
    const startFlush = () => this.#startFlush?.({ uploadIndex: true, isUrgent: true });
    this.memory = new IngesterMemory({ ...deps, holder, instances, lines, startFlush });
    this.planner = new ChunkPlanner({
      ...deps,
      lines,
      onCreated: (chunk) => this.memory.addChunk(chunk),
      onClosed: (chunk) => this.#earlyFlush.add(this.#estimateStoredBytes(chunk)),
    });
    this.tailers = new Tailers(memoryBudget.holder("queries"));
    this.backlog = new FlushBacklog(deps, holder.maxBytes);
    this.rates = new StreamRates(clock);
    this.#admissionDeps = { ...deps, rates: this.rates };
  }

  /** Starts writing pushes to the WAL. Call it after the replay. */
  useWal(durability: Durability): void {
    this.#durability = durability;
  }

  /** Registers the callback for an early flush of full chunks. It need not flush them all. */
  onEarlyFlush(startFlush: (options: FlushOptions) => void): void {
    this.#startFlush = startFlush;
  }

  /** Creates the flusher that moves this ingester's chunks to `sink`. */
  createFlusher(sink: ChunkSink, onIndexed?: FlusherDeps["onIndexed"]): Flusher {
    const { lines, memory, parts } = this;
    return new Flusher({
      ...this.deps,
      instances: this.#instances,
      lines,
      holder: memory.holder,
      isOwner: (stream) => this.#isOwner(stream),
      earlyFlush: this.#earlyFlush,
      sink,
      onIndexed,
      onSwept: () => void this.measureBacklog(),
      onReleased: async () => {
        memory.measure();
        await parts.dropUnneeded();
      },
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

  /** Lists the chunks that are not yet in an uploaded index file, where the compactor would see them. */
  listUnindexedChunks(): Chunk[] {
    return [...this.lines.chunks.values()].filter(({ indexed }) => !indexed);
  }

  /** Estimates the stored size of the chunks that wait for this ingester's sweep. */
  measureBacklog(): number {
    let bytes = 0;
    for (const chunk of this.lines.chunks.values()) {
      const isWaiting = chunk.isQueued || chunk.closeReason === "full";
      if (isWaiting && !chunk.indexed && chunk.deferredMs === undefined)
        bytes += this.#estimateStoredBytes(chunk);
    }
    this.backlogBytes = Math.round(bytes);
    this.deps.meter.gauge("lokits_ingester_spilled_bytes", this.backlogBytes);
    return this.backlogBytes;
  }

  /** Rejects pushes from now on: before the WAL is open, and as the first step of shutdown. */
  rejectPushes(reason: string): void {
    this.#rejectReason = reason;
  }

  acceptPushes(): void {
    this.#rejectReason = undefined;
  }

  readonly gather = (bytes: number): Promise<void> | undefined =>
    this.#durability?.wal.gather(bytes);

  async push(tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    if (this.isDiskFull) throw this.#recordDiskRejection();
    this.backlog.admitPush();
    if (this.#rejectReason !== undefined) throw new Unavailable(this.#rejectReason);
    // If the WAL is still unwritable, fail before appending. Otherwise the lines of every retry
    // would accumulate in memory.
    if (this.#durability?.wal.failing) await this.#durability.wal.probeDisk();
    const { observe, clock } = this.deps;
    const admission = new PushAdmission(this.#admissionDeps, this.instance(tenant));
    const batches: AcceptedRows[][] = [];
    const writes: Promise<void>[] = [];
    let failure: { error: unknown } | undefined;
    const noteFailure = (error: unknown) => {
      failure ??= { error };
    };
    for (const slices of splitPush(streams)) {
      // A large push yields to the event loop between its batches.
      if (batches.length > 0) await new Pacer(clock, undefined, "ingest").yield();
      if (this.#mustWait) await this.#waitForRoom().catch(noteFailure);
      // Nothing may be appended once the shutdown flush has started.
      if (this.#rejectReason !== undefined) noteFailure(new Unavailable(this.#rejectReason));
      if (failure !== undefined) break;
      const accepted: AcceptedRows[] = [];
      batches.push(accepted);
      // Batches do not wait for each other, so that they share fsyncs.
      writes.push(this.#commit(tenant, admission, slices, accepted).catch(noteFailure));
    }
    await (writes.length === 1 ? writes[0] : Promise.all(writes));
    if (failure !== undefined) throw failure.error;
    if (observe !== undefined) {
      const owned = batches.flat().filter(({ stream }) => this.#isOwner(stream));
      await observeAcceptedRows(observe, tenant, owned, clock);
    }
    const rejection = admission.rejection();
    if (rejection !== undefined) throw rejection;
  }

  /** Appends rows that were accepted before, and that the WAL already has. */
  appendLogged(tenant: Tenant, found: readonly { stream: Stream; rows: RowRange }[]): void {
    const record = new RecordWriter(this.lines.buffer, tenant);
    const nowMs = this.deps.clock.ticksMs();
    for (const { stream, rows } of found) this.planner.append(record, stream, rows, nowMs);
    record.finish();
    this.lines.updateMemory();
  }

  /** Turns the buffer into a part. It never rejects, and callers share a run that has not ended. */
  seal(): Promise<void> {
    const sealInMemory = () =>
      this.lines
        .seal()
        .catch((err) => this.deps.logger.log("error", "failed to make a part", { err }));
    this.#sealing ??= (this.#durability?.checkpoint() ?? sealInMemory()).then(() => {
      this.#sealing = undefined;
      this.memory.relieve();
    });
    return this.#sealing;
  }

  /** Has the rows of a query's streams sorted, and indexed if that is quicker than reading them. */
  async prepareQuery(
    select: Select,
    streams: readonly Stream[],
    { usesColumns = true } = {},
  ): Promise<SpanLister> {
    const { lines, indexer } = this;
    const { clock } = this.deps;
    const lister = new SpanLister(lines, select, streams, clock);
    const isRead = lister.isWide && streams.some((stream) => this.#answersQueries(stream));
    if (indexer !== undefined && isRead) {
      indexer.noteQuery(select.tenant);
      const minBytes = Math.max(
        FAST_PATHS.parts.thresholds.queriedBytes,
        (lines.maxBufferBytes * lines.parts.length) / MAX_QUERIED_PARTS,
      );
      const isSealDue =
        lines.buffer.out.size >= minBytes &&
        this.#rejectReason === undefined &&
        FAST_PATHS.parts.take();
      const sealed = isSealDue ? this.seal() : this.#sealing;
      // The index is built while the checkpoint waits for the disk.
      const indexed = sealed
        ? Promise.race([sealed, lines.whenSealed()]).then(() => indexer.catchUp(streams.length))
        : indexer.catchUp(streams.length);
      if (indexed !== undefined && usesColumns && streams.length >= MANY_STREAMS)
        await waitAtMost({ clock, ms: MAX_INDEX_WAIT_MS }, indexed);
    }
    await lines.settle();
    return lister;
  }

  #estimateStoredBytes({ bytes, stream }: Chunk): number {
    return bytes / estimateRatio(stream, this.deps.settings);
  }

  #isOwner(stream: Stream): boolean {
    this.ownership?.refresh();
    return (this.ownership?.locate(stream.tenant, stream).rank ?? 0) === 0;
  }

  #answersQueries(stream: Stream): boolean {
    const { answeredMs = Number.NEGATIVE_INFINITY } = stream;
    return this.#isOwner(stream) || this.deps.clock.ticksMs() - answeredMs < STANDS_IN_FOR_MS;
  }

  /** A second buffer may fill while the first one becomes a part, but no third. */
  get #mustWait(): boolean {
    return this.memory.isFull || (this.#sealing !== undefined && this.lines.isBufferFull);
  }

  async #waitForRoom(): Promise<void> {
    while (this.#sealing !== undefined && this.lines.isBufferFull) await this.#sealing;
    if (this.memory.isFull) await this.memory.waitForRoom();
  }

  #recordDiskRejection(): Unavailable {
    this.deps.meter.count("lokits_pushes_refused_total", 1, { limit: "disk_full_threshold" });
    return new Unavailable(
      "lines that wait for the object store have filled the WAL disk (ingester.wal.disk_full_threshold)",
    );
  }

  /**
   * Appends a batch, writes it to the WAL and passes it to live tails. Its positions in the buffer and
   * in the WAL are fixed before the first await.
   */
  async #commit(
    tenant: Tenant,
    admission: PushAdmission,
    slices: readonly StreamSlice[],
    accepted: AcceptedRows[],
  ): Promise<void> {
    const { lines, planner } = this;
    const { buffer } = lines;
    const nowMs = this.deps.clock.ticksMs();
    const writer = new RecordWriter(buffer, tenant);
    for (const slice of slices) {
      let next = accepted.length;
      admission.admit(slice, nowMs, accepted);
      for (; next < accepted.length; next++)
        planner.append(writer, accepted[next]!.stream, accepted[next]!, nowMs);
    }
    const record = writer.finish();
    if (record === undefined) return;
    lines.updateMemory();
    this.ownership?.notePush(this.instance(tenant), record.length);
    const covered = this.#durability?.cover?.(tenant, accepted);
    const logged = this.#durability?.wal.log(record);
    buffer.pendingRecords++;
    if (lines.isBufferFull) void this.seal();
    if (this.#earlyFlush.shouldFlush()) {
      this.#earlyFlush.clear();
      this.#startFlush?.({});
    }
    try {
      await logged;
    } finally {
      buffer.pendingRecords--;
    }
    if (covered !== undefined) await covered;
    // Tails get lines only after the write, so that what they show survives a crash.
    if (this.tailers.count(tenant) > 0)
      for (const rows of accepted) this.tailers.offer(tenant, rows.stream, rows);
  }
}
