/**
 * Decides when an ingester indexes its recent lines, which lets queries find and count them without
 * scanning their text. Tenants that are being queried are indexed promptly, and quiet or
 * bulk-loading ones less often. Each round of indexing (a cut) turns the new lines into in-memory
 * index segments; live-segments.ts does that work.
 *
 * The index affects only speed, because queries scan whatever it does not cover. It is therefore
 * never saved, and is freed when memory is short. Of a stream's replicas, only the owner and those
 * that answer queries in its place index it.
 */

import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { MemoryExhausted } from "../../model/errors.ts";
import { getOrInsert, groupBy } from "../../model/maps.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { ChunkCoverage, WEEK_MS } from "./chunk-coverage.ts";
import type { Instance } from "./instance.ts";
import { LiveSegments, type UncoveredChunk } from "./live-segments.ts";
import type { IngesterSettings } from "./settings.ts";
import type { MemChunk, Stream } from "./stream.ts";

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
const NO_CHUNKS: readonly MemChunk[] = [];

export interface LiveIndexDeps {
  readonly settings: IngesterSettings;
  readonly clock: Clock;
  readonly instances: Iterable<Instance>;
  readonly isOwner: (tenant: Tenant, stream: Stream) => boolean;
  readonly memory: MemoryHolder;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** The times are readings of the monotonic clock. */
interface TenantState {
  /** A segment spans a limited time, so lines with distant timestamps are kept apart. */
  readonly segmentsByWeek: Map<number, LiveSegments>;
  /** The rows that were pushed since the last cut, and since the last update. */
  rowsSinceCut: number;
  rowsSinceUpdate: number;
  isBulkLoading: boolean;
  /** Whether chunks may have unindexed lines even if nothing was pushed since the last cut. */
  hasBacklog: boolean;
  lastCutMs: number;
  lastQueryMs: number;
}

export class LiveIndex {
  readonly #deps: LiveIndexDeps;
  readonly #tenants = new Map<Instance, TenantState>();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: LiveIndexDeps) {
    this.#deps = deps;
    deps.memory.onReclaim((bytes) => this.#evict(bytes));
  }

  notePush(instance: Instance, streams: readonly PushStream[]): void {
    const rows = streams.reduce((sum, stream) => sum + stream.rows.rows, 0);
    const tenant = this.#getTenant(instance);
    tenant.rowsSinceCut += rows;
    tenant.rowsSinceUpdate += rows;
  }

  noteQuery(instance: Instance): void {
    this.#getTenant(instance).lastQueryMs = this.#deps.clock.ticksMs();
  }

  /** Runs the cuts and merges that are due, until `signal` aborts. Calls must not overlap. */
  async update(signal?: AbortSignal): Promise<void> {
    const { instances, clock, logger } = this.#deps;
    const pacer = new Pacer(clock, signal, "flush");
    for (const instance of instances) {
      if (signal?.aborted || clock.ticksMs() < this.#pausedUntilMs) break;
      try {
        await this.#updateTenant(instance, pacer);
      } catch (err) {
        if (err instanceof MemoryExhausted) this.#backOff();
        else if (!signal?.aborted)
          logger.log("warn", "failed to index recent lines", { user: instance.tenant, err });
      }
    }
    this.#reportMetrics();
  }

  async #updateTenant(instance: Instance, pacer: Pacer): Promise<void> {
    const { clock, memory, meter } = this.#deps;
    const tenant = this.#getTenant(instance);
    tenant.isBulkLoading = tenant.rowsSinceUpdate > BULK_ROWS;
    tenant.rowsSinceUpdate = 0;
    // Merging comes first, because it may free the memory that the cut needs.
    for (const [week, segments] of tenant.segmentsByWeek) {
      const merges = await segments.merge(pacer);
      if (merges > 0) meter.count("lokits_live_segment_merges_total", merges);
      if (segments.list.length === 0) tenant.segmentsByWeek.delete(week);
    }
    if (!this.#isCutDue(tenant)) return;
    tenant.rowsSinceCut = 0;
    tenant.lastCutMs = clock.ticksMs();
    const uncovered = await this.#findChunksToCut(instance, pacer);
    for (const [week, chunks] of groupBy(uncovered, ({ coverage }) => coverage.week)) {
      const segments = getOrInsert(tenant.segmentsByWeek, week, () => new LiveSegments(memory));
      await segments.cut(chunks, pacer);
    }
  }

  #isCutDue(tenant: TenantState): boolean {
    if (tenant.rowsSinceCut === 0 && !tenant.hasBacklog) return false;
    const waitedMs = this.#deps.clock.ticksMs() - tenant.lastCutMs;
    const isQueried = this.#isQueried(tenant);
    if (!isQueried && tenant.isBulkLoading) return waitedMs >= BULK_CUT_INTERVAL_MS;
    const isQuiet = tenant.rowsSinceCut > 0 && tenant.rowsSinceCut < QUIET_ROWS;
    if (!isQueried && isQuiet) return waitedMs >= QUIET_CUT_INTERVAL_MS;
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
    tenant.hasBacklog = false;
    for (const stream of instance.streams()) {
      // The chunks of other owners are not looked at, but this replica may become their owner.
      const isAnswered = this.#answersFor(instance, stream);
      tenant.hasBacklog ||= !isAnswered;
      for (const chunk of isAnswered ? stream.chunks : NO_CHUNKS) {
        if (!hasUnindexedLines(chunk)) continue;
        // The chunk may be skipped, or its cut may fail, so the next cut must look again.
        tenant.hasBacklog = true;
        if (this.#isLeftToFlush(chunk, tenant)) continue;
        chunk.coverage ??= new ChunkCoverage(stream, chunk.builder.bounds().minTime);
        if (nowMs >= chunk.coverage.pausedUntilMs)
          chunks.push({ builder: chunk.builder, coverage: chunk.coverage });
      }
      const pause = pacer.step();
      if (pause !== undefined) await pause;
    }
    return chunks;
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
    if (nsToMs(maxTime - minTime) > WEEK_MS) return true;
    if (closed && tenant.isBulkLoading) return true;
    if (this.#isQueried(tenant)) return false;
    return clock.nowMs() - nsToMs(minTime) > 2 * settings.maxChunkAgeMs;
  }

  /** Frees segments, first those of the tenants that were queried least recently. */
  #evict(bytes: number): void {
    const { memory } = this.#deps;
    const targetBytes = memory.usedBytes - bytes;
    for (const tenant of [...this.#tenants.values()].sort(byLastQuery)) {
      tenant.hasBacklog = true;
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
      rowsSinceCut: 0,
      rowsSinceUpdate: 0,
      isBulkLoading: false,
      // The tenant's first lines may have come from a WAL replay.
      hasBacklog: true,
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

function hasUnindexedLines({ builder, coverage }: MemChunk): boolean {
  return coverage?.hasTail ?? builder.rows > 0;
}

function byLastQuery(a: TenantState, b: TenantState): number {
  return a.lastQueryMs - b.lastQueryMs;
}
