/**
 * Decides when an ingester indexes its recent lines, which lets queries find and count them without
 * scanning their text. Tenants that are being queried are indexed promptly, and quiet or
 * bulk-loading ones less often. Each round of indexing (a cut) turns the new lines into in-memory
 * index segments; live-segments.ts does that work.
 *
 * The index affects only speed, because queries scan whatever it does not cover. It is therefore
 * rebuilt after a restart, and freed when memory or disk space is short. Of a stream's replicas, only the owner and those
 * that answer queries in its place index it.
 */

import type { MemoryCache } from "../../lib/cache/cache.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { MemoryExhausted } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { getOrInsert, groupBy } from "../../model/maps.ts";
import { countRows, rangeOf } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Select } from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { OffloadGroupTask } from "../../storage/segment/memory-group-task.ts";
import { ChunkCoverage, countCoveredRows, WEEK_MS } from "./chunk-coverage.ts";
import type { Instance } from "./instance.ts";
import { LiveSegments } from "./live-segments.ts";
import type { AppendedBatch } from "./push.ts";
import { RecentRows } from "./recent-rows.ts";
import { SegmentStorage } from "./segment-storage.ts";
import type { IngesterSettings } from "./settings.ts";
import type { SpillFiles } from "./spill-files.ts";
import type { MemChunk, Stream, UncoveredChunk } from "./stream.ts";

/** How often `LiveIndex.update` should be called. */
export const LIVE_INDEX_PERIOD_MS = 1000;

/** A tenant counts as queried for this long after a query has read its chunks. */
const QUERIED_FOR_MS = 5 * 60_000;
/** The time between cuts, for a queried tenant and for any other. */
const QUERIED_CUT_INTERVAL_MS = 2000;
const CUT_INTERVAL_MS = 15_000;
/** This many new rows are cut without waiting for the interval. */
const CUT_ROWS = 4096;
/**
 * A cut also pays for each chunk. A tenant with this many streams therefore waits until it has rows for two
 * segments, unless a query would otherwise read the text of as many chunks.
 */
const MANY_STREAMS = 512;
const MANY_STREAMS_CUT_ROWS = 48_000;
const MANY_TAILS = 256;
const SHORT_TAIL_ROWS = 64;
const SAMPLED_STREAMS = 128;
/** A query waits for a cut only until that has run for this long. */
const MAX_CUT_WAIT_MS = 10_000;
/**
 * Fewer new rows than this are quick to read as text, and the fixed cost of a segment would exceed
 * that of its rows. Unless the tenant is queried, they wait longer.
 */
const QUIET_ROWS = 512;
const QUIET_CUT_INTERVAL_MS = 60_000;
/**
 * More rows than this in one period are a bulk load. Unless the tenant is queried, its cut waits
 * for the load to end, which keeps pushes fast and gives full segments that need no merge.
 */
const BULK_ROWS = 8192;
const BULK_CUT_INTERVAL_MS = 60_000;
/** After memory ran short, nothing is built for this long, since it might be evicted at once. */
const MEMORY_BACKOFF_MS = 30_000;
/**
 * Between two visits of all its streams, a large tenant's cuts look only at those with new lines. This
 * time for each stream is how long a replica may take to notice that it has become their owner.
 */
const VISIT_INTERVAL_MS_PER_STREAM = 0.5;
const STREAMS_PER_STEP = 256;
const WEEK_NS = msToNs(WEEK_MS);
const NO_CHUNKS: readonly MemChunk[] = [];

export interface LiveIndexDeps {
  readonly settings: IngesterSettings;
  readonly clock: Clock;
  readonly instances: Iterable<Instance>;
  readonly isOwner: (tenant: Tenant, stream: Stream) => boolean;
  readonly memory: MemoryHolder;
  readonly cache?: MemoryCache;
  readonly offloadIndexing?: OffloadGroupTask | undefined;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** The times are readings of the monotonic clock. */
interface TenantState {
  /** A segment spans a limited time, so lines with distant timestamps are kept apart. */
  readonly segmentsByWeek: Map<number, LiveSegments>;
  readonly recentRows: RecentRows;
  /** The rows that were pushed since the last cut, and since the last update. */
  rowsSinceCut: number;
  rowsSinceUpdate: number;
  isBulkLoading: boolean;
  /** Whether chunks may have unindexed lines even if nothing was pushed since the last cut. */
  hasBacklog: boolean;
  /** The streams that have got lines since the last cut, or in which it found unindexed ones. */
  changed: Set<Stream>;
  /** When a cut must visit all streams again. */
  nextVisitMs: number;
  lastCutMs: number;
  lastQueryMs: number;
  /** Until then it is cut as often as a tenant with few streams. */
  promptUntilMs: number;
  /** The running cut, which never rejects. */
  cutting: Promise<void> | undefined;
  cutPacer?: Pacer;
}

export class LiveIndex {
  readonly #deps: LiveIndexDeps;
  readonly #tenants = new Map<Instance, TenantState>();
  readonly #storage: SegmentStorage;
  readonly #recentRowsMemory: MemoryReservation;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #mergesPausedUntilMs = Number.NEGATIVE_INFINITY;
  /** That of the last `update`. It also ends the cuts that queries start. */
  #signal: AbortSignal | undefined;

  constructor(deps: LiveIndexDeps) {
    this.#deps = deps;
    this.#storage = new SegmentStorage(deps);
    this.#recentRowsMemory = deps.memory.createReservation();
    deps.memory.onReclaim((bytes) => this.#evict(bytes));
  }

  useSpillFiles(spillFiles: SpillFiles): void {
    this.#storage.spillFiles = spillFiles;
  }

  /** Resolves when the cuts that are running now have ended. */
  get idle(): Promise<unknown> {
    return Promise.all(Array.from(this.#tenants.values(), ({ cutting }) => cutting));
  }

  /** Gives up the disk space of the index. */
  leaveDisk(): void {
    this.#storage.leaveDisk();
    for (const tenant of this.#tenants.values()) noteLostRuns(tenant);
  }

  /** Has the words of a tenant's lines that are stored by now removed from the index. */
  purgeStoredLines(instance: Instance): void {
    for (const stream of instance.streams()) {
      for (const chunk of stream.chunks) {
        if (!chunk.indexed) continue;
        // A released coverage keeps the chunk from being indexed again.
        chunk.coverage ??= new ChunkCoverage(stream, 0n);
        chunk.coverage.release();
      }
    }
    for (const segments of this.#getTenant(instance).segmentsByWeek.values()) segments.purge();
  }

  /**
   * Waits for a cut if many of a query's streams have a few unindexed lines in its range. The panels
   * of a dashboard then share that cut, which costs less than reading those lines even once.
   */
  async catchUp(instance: Instance, streams: readonly Stream[], select: Select): Promise<void> {
    if (instance.streamCount < MANY_STREAMS) return;
    const { clock } = this.#deps;
    const tenant = this.#getTenant(instance);
    // A running cut may lack the newest lines.
    for (let cuts = tenant.cutting === undefined ? 1 : 2; cuts > 0; cuts--) {
      if (tenant.cutting === undefined && tenant.rowsSinceCut < MANY_TAILS) return;
      if (this.#estimateShortTails(instance, streams, nsToMs(select.through)) < MANY_TAILS) return;
      const cutting = this.#cut(instance);
      const ms = tenant.lastCutMs + MAX_CUT_WAIT_MS - clock.ticksMs();
      if (ms <= 0) return;
      tenant.cutPacer?.switchTo("query");
      await waitAtMost({ clock, ms, signal: select.signal }, cutting);
    }
  }

  #estimateShortTails(instance: Instance, streams: readonly Stream[], throughMs: number): number {
    const step = Math.ceil(streams.length / SAMPLED_STREAMS);
    let tails = 0;
    for (let index = 0; index < streams.length; index += step) {
      const chunk = streams[index]!.chunks.at(-1);
      if (!chunk?.builder.rows || !this.#answersFor(instance, streams[index]!)) continue;
      const { builder, coverage } = chunk;
      const startMs = coverage?.tailStartMs ?? nsToMs(builder.bounds().minTime);
      const rows = builder.rows - countCoveredRows(coverage?.runs ?? []);
      if (startMs <= throughMs && rows <= SHORT_TAIL_ROWS) tails += step;
    }
    return tails;
  }

  notePush(instance: Instance, { logged, groups, extended }: AppendedBatch): void {
    const rows = groups.reduce((sum, group) => sum + countRows(group), 0);
    const tenant = this.#getTenant(instance);
    for (const stream of logged) tenant.changed.add(stream);
    tenant.rowsSinceCut += rows;
    tenant.rowsSinceUpdate += rows;
    if (!this.#buffersRows(instance, tenant)) return;
    for (let index = 0; index < groups.length; index++) {
      const chunk = extended[index];
      if (chunk !== undefined && this.#answersFor(instance, logged[index]!))
        tenant.recentRows.add(chunk, rangeOf(groups[index]!));
    }
    if (!tenant.recentRows.needsCut) return;
    // Once the buffer overflows, cuts must read the chunks, and fall further behind.
    if (tenant.cutting === undefined) void this.#cut(instance);
    else tenant.cutPacer?.switchTo("query");
  }

  /**
   * Most rows of a bulk load are left to the flush, or wait long for their cut. Many streams that
   * are being queried are cut promptly at any rate.
   */
  #buffersRows({ streamCount }: Instance, tenant: TenantState): boolean {
    if (this.#isPaused || !FAST_PATHS.recentRows.isEnabled) return false;
    const isBulkLoading = tenant.isBulkLoading || tenant.rowsSinceUpdate > BULK_ROWS;
    return !isBulkLoading || (streamCount >= MANY_STREAMS && this.#isQueried(tenant));
  }

  noteQuery(instance: Instance): void {
    this.#getTenant(instance).lastQueryMs = this.#deps.clock.ticksMs();
  }

  /**
   * A querier soon turns to other replicas, so its query cannot wait for `catchUp`. After a broad one,
   * tails are kept short instead.
   */
  noteRemoteQuery(instance: Instance, streams: number): void {
    this.noteQuery(instance);
    const tenant = this.#getTenant(instance);
    if (streams >= MANY_TAILS) tenant.promptUntilMs = tenant.lastQueryMs + QUERIED_FOR_MS;
  }

  /** Runs the cuts and merges that are due, until `signal` aborts. Calls must not overlap. */
  async update(signal?: AbortSignal): Promise<void> {
    this.#signal = signal;
    this.#storage.hasManyStreams = [...this.#deps.instances].some(
      ({ streamCount }) => streamCount >= MANY_STREAMS,
    );
    for (const instance of this.#deps.instances) {
      const tenant = this.#getTenant(instance);
      tenant.isBulkLoading = tenant.rowsSinceUpdate > BULK_ROWS;
      tenant.rowsSinceUpdate = 0;
      if (!this.#buffersRows(instance, tenant)) tenant.recentRows.clear();
      // Merging comes first, because it may free the memory that the cut needs.
      await this.#merge(instance, tenant);
      if (this.#isCutDue(instance, tenant)) await this.#cut(instance);
    }
    await this.#storage.spillExcess();
    this.#reportMetrics();
  }

  get #isPaused(): boolean {
    return this.#signal?.aborted || this.#deps.clock.ticksMs() < this.#pausedUntilMs;
  }

  async #merge(instance: Instance, tenant: TenantState): Promise<void> {
    const { clock, meter } = this.#deps;
    if (this.#isPaused || clock.ticksMs() < this.#mergesPausedUntilMs) return;
    const pacer = new Pacer(clock, this.#signal, "flush");
    const runDueCuts = async () => {
      for (const [other, state] of this.#tenants)
        if (this.#isCutDue(other, state)) await this.#cut(other);
      this.#reportMetrics();
    };
    // If merges waited for the cuts, a busy ingester would merge only one segment for each of them,
    // which is too few. The runs would then fill the memory that merging needs.
    let cuts: Promise<void> | undefined;
    const betweenSegments = () => {
      cuts ??= runDueCuts().finally(() => {
        cuts = undefined;
      });
    };
    const onMerged = () => meter.count("lokits_live_segment_merges_total", 1);
    try {
      for (const [week, segments] of tenant.segmentsByWeek) {
        await segments.merge(pacer, { betweenSegments, onMerged });
        if (segments.list.length === 0 && !tenant.cutting) tenant.segmentsByWeek.delete(week);
      }
    } catch (err) {
      noteLostRuns(tenant);
      this.#storage.noteShortMemory();
      this.#mergesPausedUntilMs = clock.ticksMs() + MEMORY_BACKOFF_MS;
      this.#logFailure(instance, err);
    }
    if (cuts !== undefined) await cuts;
  }

  /** Starts a cut, or joins the running one. */
  #cut(instance: Instance): Promise<void> {
    const tenant = this.#getTenant(instance);
    tenant.cutting ??= this.#runCut(instance, tenant)
      .catch((err) => {
        if (err instanceof MemoryExhausted) this.#backOff();
        this.#logFailure(instance, err);
      })
      .finally(() => {
        tenant.cutting = undefined;
      });
    return tenant.cutting;
  }

  async #runCut(instance: Instance, tenant: TenantState): Promise<void> {
    if (this.#isPaused) return;
    const { clock } = this.#deps;
    const pacer = new Pacer(clock, this.#signal, "flush");
    tenant.cutPacer = pacer;
    tenant.rowsSinceCut = 0;
    tenant.lastCutMs = clock.ticksMs();
    const { recentRows, segmentsByWeek } = tenant;
    const dropBufferedRows = recentRows.mark();
    const createSegments = () => new LiveSegments(this.#storage, this.#deps.offloadIndexing);
    let uncovered: UncoveredChunk[] = [];
    try {
      uncovered = await this.#findChunksToCut(instance, pacer);
      for (const [week, chunks] of groupBy(uncovered, ({ coverage }) => coverage.week))
        await getOrInsert(segmentsByWeek, week, createSegments).cut(chunks, pacer, recentRows);
    } finally {
      dropBufferedRows();
      for (const { coverage } of uncovered)
        if (coverage.hasTail && !coverage.isStopped) tenant.changed.add(coverage.stream as Stream);
    }
  }

  #logFailure({ tenant }: Instance, err: unknown): void {
    if (err instanceof MemoryExhausted || this.#signal?.aborted) return;
    this.#deps.logger.log("warn", "failed to index recent lines", { user: tenant, err });
  }

  #isCutDue({ streamCount }: Instance, tenant: TenantState): boolean {
    if (tenant.rowsSinceCut === 0 && !tenant.hasBacklog) return false;
    const waitedMs = this.#deps.clock.ticksMs() - tenant.lastCutMs;
    const isQueried = this.#isQueried(tenant);
    if (!isQueried && tenant.isBulkLoading) return waitedMs >= BULK_CUT_INTERVAL_MS;
    const isQuiet = tenant.rowsSinceCut > 0 && tenant.rowsSinceCut < QUIET_ROWS;
    if (!isQueried && isQuiet) return waitedMs >= QUIET_CUT_INTERVAL_MS;
    if (streamCount >= MANY_STREAMS && this.#deps.clock.ticksMs() >= tenant.promptUntilMs)
      return tenant.rowsSinceCut >= MANY_STREAMS_CUT_ROWS || waitedMs >= CUT_INTERVAL_MS;
    const intervalMs = isQueried ? QUERIED_CUT_INTERVAL_MS : CUT_INTERVAL_MS;
    return tenant.rowsSinceCut >= CUT_ROWS || waitedMs >= intervalMs;
  }

  #isQueried({ lastQueryMs }: TenantState): boolean {
    return this.#deps.clock.ticksMs() - lastQueryMs < QUERIED_FOR_MS;
  }

  async #findChunksToCut(instance: Instance, pacer: Pacer): Promise<UncoveredChunk[]> {
    const tenant = this.#getTenant(instance);
    const nowMs = this.#deps.clock.ticksMs();
    const chunks: UncoveredChunk[] = [];
    const visitsAll = instance.streamCount < MANY_STREAMS || nowMs >= tenant.nextVisitMs;
    const streams = visitsAll ? instance.streams() : tenant.changed;
    tenant.changed = new Set();
    if (visitsAll) {
      tenant.hasBacklog = false;
      tenant.nextVisitMs = nowMs + VISIT_INTERVAL_MS_PER_STREAM * instance.streamCount;
    }
    let visited = 0;
    for (const stream of streams) {
      // The chunks of other owners are not looked at, but this replica may become their owner.
      const isAnswered = this.#answersFor(instance, stream);
      tenant.hasBacklog ||= !isAnswered;
      for (const chunk of isAnswered ? stream.chunks : NO_CHUNKS) {
        if (!hasUnindexedLines(chunk)) continue;
        // The chunk may be skipped, or its cut may fail, so another cut must follow.
        tenant.hasBacklog = true;
        if (this.#prepareForCut(stream, chunk, tenant, nowMs)) chunks.push(chunk);
        else tenant.changed.add(stream);
      }
      if (++visited % STREAMS_PER_STEP === 0) await pacer.step();
    }
    return chunks;
  }

  /** Returns whether the chunk is to be indexed now. */
  #prepareForCut(
    stream: Stream,
    chunk: MemChunk,
    tenant: TenantState,
    nowMs: number,
  ): chunk is MemChunk & UncoveredChunk {
    if (this.#isLeftToFlush(chunk, tenant)) return false;
    chunk.coverage ??= new ChunkCoverage(stream, chunk.builder.bounds().minTime);
    return nowMs >= chunk.coverage.pausedUntilMs;
  }

  #answersFor({ tenant }: Instance, stream: Stream): boolean {
    const { clock, isOwner } = this.#deps;
    if (isOwner(tenant, stream)) return true;
    return stream.answeredMs !== undefined && clock.ticksMs() - stream.answeredMs < QUERIED_FOR_MS;
  }

  /**
   * Whether the chunk is likely to be stored before a query reads it. That holds for the full
   * chunks of a bulk load, and for old lines that nobody is asking about.
   */
  #isLeftToFlush({ builder, closed }: MemChunk, tenant: TenantState): boolean {
    const { clock, settings } = this.#deps;
    const { minTime, maxTime } = builder.bounds();
    // The rows of a longer chunk might not fit into one segment with the others of its week.
    if (maxTime - minTime > WEEK_NS) return true;
    if (closed && tenant.isBulkLoading) return true;
    if (this.#isQueried(tenant)) return false;
    return clock.nowMs() - nsToMs(minTime) > 2 * settings.maxChunkAgeMs;
  }

  /** Frees segments, first those of the tenants that were queried least recently. */
  #evict(bytes: number): void {
    const { memory } = this.#deps;
    this.#storage.noteShortMemory();
    const targetBytes = Math.max(memory.usedBytes - bytes, this.#storage.protectedBytes);
    if (memory.usedBytes <= targetBytes) return;
    for (const { recentRows } of this.#tenants.values()) recentRows.clear();
    if (memory.usedBytes <= targetBytes) return;
    for (const tenant of [...this.#tenants.values()].sort(byLastQuery)) {
      noteLostRuns(tenant);
      for (const segments of tenant.segmentsByWeek.values())
        while (memory.usedBytes > targetBytes && segments.list.length > 0) segments.evictNewest();
    }
    this.#backOff();
  }

  #backOff(): void {
    this.#pausedUntilMs = this.#deps.clock.ticksMs() + MEMORY_BACKOFF_MS;
  }

  #getTenant(instance: Instance): TenantState {
    return getOrInsert(this.#tenants, instance, () => ({
      segmentsByWeek: new Map(),
      recentRows: new RecentRows(this.#recentRowsMemory),
      rowsSinceCut: 0,
      rowsSinceUpdate: 0,
      isBulkLoading: false,
      // The tenant's first lines may have come from a WAL replay.
      hasBacklog: true,
      changed: new Set(),
      nextVisitMs: Number.NEGATIVE_INFINITY,
      promptUntilMs: Number.NEGATIVE_INFINITY,
      cutting: undefined,
      // Both times are backdated, so that a new tenant has already waited one interval and does not
      // count as queried.
      lastCutMs: this.#deps.clock.ticksMs() - CUT_INTERVAL_MS,
      lastQueryMs: this.#deps.clock.ticksMs() - QUERIED_FOR_MS,
    }));
  }

  #reportMetrics(): void {
    const segments = [...this.#tenants.values()]
      .flatMap((tenant) => [...tenant.segmentsByWeek.values()])
      .flatMap(({ list }) => list);
    const rows = segments.reduce((sum, { usedRows }) => sum + usedRows, 0);
    this.#deps.meter.gauge("lokits_live_segments", segments.length);
    this.#deps.meter.gauge("lokits_live_segment_lines", rows);
  }
}

function noteLostRuns(tenant: TenantState): void {
  tenant.hasBacklog = true;
  tenant.nextVisitMs = Number.NEGATIVE_INFINITY;
}

function hasUnindexedLines({ builder, coverage }: MemChunk): boolean {
  return coverage?.hasTail ?? builder.rows > 0;
}

function byLastQuery(a: TenantState, b: TenantState): number {
  return a.lastQueryMs - b.lastQueryMs;
}
