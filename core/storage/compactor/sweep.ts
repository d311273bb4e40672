/**
 * The sweep deletes the chunks listed in mark files (see marks.ts). A mark file is "due" once it is
 * older than the configured delay.
 *
 * A marked chunk is kept if an index still references it. That happens in three cases:
 * - The compactor crashed after writing the mark.
 * - The chunk crosses midnight, and only one of its two tables dropped it.
 * - The chunk was written by the compactor, which marks new chunks before uploading them.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { getOrInsert } from "../../model/maps.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { ChunkLocation } from "../store/sink.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { tableNumber, tenantMatcher, withoutTenant } from "../tsdb/table.ts";
import { type IndexDeps, listTable, withIndex } from "./index-io.ts";
import { MARKS_PREFIX, parseKeyTimestamp } from "./keys.ts";
import { decodeMarks, formatChunkName } from "./marks.ts";
import { limitToShare, TaskMemory } from "./task-memory.ts";

export interface SweepOptions extends Omit<IndexDeps, "store" | "prefix"> {
  /** Holds the marks and the chunks. */
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  /** Every index that can reference a chunk in this store. */
  readonly indexes: readonly Pick<IndexDeps, "store" | "prefix">[];
  readonly meter: Meter;
  /** How long a chunk stays after it was marked: readers may still have the old index. */
  readonly delayMs: number;
  /** The number of concurrent chunk deletions. */
  readonly workers: number;
}

/** A chunk whose mark is due, but which is still indexed or has a more recent mark. */
export interface KeptChunk {
  readonly name: ChunkName;
  /** The time of its latest mark, or Infinity if it is still indexed. */
  readonly lastIndexedMs: number;
  /** The labels of its stream, if it is still indexed. */
  readonly labels: Labels | undefined;
}

export interface SweepReport {
  /** The numbers of mark files processed and remaining. */
  readonly markFiles: number;
  readonly left: number;
  readonly chunksDeleted: number;
  /** The number of marked chunks kept because they are still indexed. */
  readonly chunksNamed: number;
}

/** The memory for each chunk of a batch that is checked against the index. */
const BYTES_PER_CHUNK = 500;
const MAX_BATCH_BYTES = 100_000_000;
const BATCH_MEMORY_SHARE = 1 / 4;
const CONCURRENT_READS = 4;
/** A chunk that spans more days is searched for in every table. */
export const MAX_CHUNK_SPAN_DAYS = 400;
/**
 * A listing may omit an index file, so a chunk counts as unindexed only after this many listings.
 */
const REQUIRED_LISTINGS = 2;

/**
 * Deletes the chunks that are due, and then their mark files. If `needsMark` returns true for a
 * kept chunk, the mark files stay for the next sweep.
 */
export async function sweep(
  options: SweepOptions,
  needsMark = async (_chunk: KeptChunk) => false,
): Promise<SweepReport> {
  const { objects, meter } = options;
  const listed = await listMarkKeys(options);
  let left = listed.notDue.length;
  const report = { markFiles: 0, chunksDeleted: 0, chunksNamed: 0 };
  for await (const { keys, deletable, kept, indexed, damaged } of readDueBatches(listed, options)) {
    left += damaged;
    await mapConcurrent(deletable, options.workers, (name) => deleteChunk(name, options));
    report.chunksDeleted += deletable.length;
    report.chunksNamed += indexed;
    if ((await mapConcurrent(kept, CONCURRENT_READS, needsMark)).includes(true)) {
      left += keys.length;
      continue;
    }
    for (const key of keys) await objects.delete(key);
    report.markFiles += keys.length;
  }
  meter.gauge("loki_boltdb_shipper_retention_sweeper_marker_files_current", left);
  return { ...report, left };
}

/** The chunks that a sweep would delete. */
export async function* dueChunks(options: SweepOptions): AsyncGenerator<ChunkName> {
  for await (const { deletable } of readDueBatches(await listMarkKeys(options), options))
    yield* deletable;
}

/** The keys of mark files that are due, and not yet due. */
interface MarkKeys {
  readonly due: string[];
  readonly notDue: readonly string[];
}

async function listMarkKeys({ objects, clock, delayMs }: SweepOptions): Promise<MarkKeys> {
  const dueMs = clock.nowMs() - delayMs;
  const due: string[] = [];
  const notDue: string[] = [];
  for await (const { key } of objects.list(MARKS_PREFIX)) {
    const stampMs = parseKeyTimestamp(MARKS_PREFIX, key);
    if (stampMs === undefined) continue;
    if (stampMs <= dueMs) due.push(key);
    else notDue.push(key);
  }
  return { due, notDue };
}

interface DueBatch {
  /** The keys of the mark files. */
  readonly keys: readonly string[];
  readonly deletable: readonly ChunkName[];
  readonly kept: readonly KeptChunk[];
  /** The numbers of chunks that are still indexed and of corrupt mark files. */
  readonly indexed: number;
  readonly damaged: number;
}

async function* readDueBatches(
  { due, notDue }: MarkKeys,
  options: SweepOptions,
): AsyncGenerator<DueBatch> {
  const memory = new TaskMemory(options);
  while (due.length > 0) {
    options.signal?.throwIfAborted();
    try {
      yield await classifyMarks(await nextBatch(due, memory, options), notDue, options);
    } finally {
      memory.releaseAll();
    }
  }
}

/** The contents of some mark files. */
interface MarkBatch extends Pick<DueBatch, "keys" | "damaged"> {
  readonly chunks: ReadonlyMap<string, ChunkName>;
}

/** Decides which of the marked chunks can be deleted. */
async function classifyMarks(
  { keys, chunks, damaged }: MarkBatch,
  notDue: readonly string[],
  options: SweepOptions,
): Promise<DueBatch> {
  const indexed = await findIndexedChunks(chunks, options);
  // Recent marks matter only for chunks that are no longer indexed.
  const recentMarks =
    indexed.size < chunks.size ? await findRecentMarks(chunks, notDue, options.objects) : undefined;
  const deletable: ChunkName[] = [];
  const kept: KeptChunk[] = [];
  for (const [chunkKey, name] of chunks) {
    const lastIndexedMs = indexed.has(chunkKey) ? Infinity : recentMarks?.get(chunkKey);
    if (lastIndexedMs === undefined) deletable.push(name);
    else kept.push({ name, lastIndexedMs, labels: indexed.get(chunkKey) });
  }
  return { keys, deletable, kept, indexed: indexed.size, damaged };
}

/**
 * Returns the time of the latest mark for the chunks that have one which is not due. The delay
 * counts from that mark. An older one may date from the chunk's upload or from an interrupted run,
 * while readers still use an index that references the chunk.
 */
async function findRecentMarks(
  chunks: ReadonlyMap<string, ChunkName>,
  notDue: readonly string[],
  objects: ObjectStore,
): Promise<Map<string, number>> {
  const latest = new Map<string, number>();
  await mapConcurrent(notDue, CONCURRENT_READS, async (key) => {
    const bytes = await objects.get(key);
    if (bytes === undefined) return;
    const markedMs = parseKeyTimestamp(MARKS_PREFIX, key)!;
    try {
      for (const name of decodeMarks(bytes)) {
        const chunkKey = formatChunkName(name);
        if (chunks.has(chunkKey))
          latest.set(chunkKey, Math.max(markedMs, latest.get(chunkKey) ?? 0));
      }
    } catch (error) {
      // A corrupt mark file is reported later, when it becomes due.
      if (!(error instanceof Corrupt)) throw error;
    }
  });
  return latest;
}

/**
 * Whether any mark file was written at or before `dueMs`. Only the first is checked, because the
 * keys sort by time.
 */
export async function isSweepDue(objects: ObjectStore, dueMs: number): Promise<boolean> {
  for await (const { key } of objects.list(MARKS_PREFIX)) {
    const stampMs = parseKeyTimestamp(MARKS_PREFIX, key);
    if (stampMs !== undefined) return stampMs <= dueMs;
  }
  return false;
}

/**
 * Reads mark files, removing their keys from the front of `due`, until the batch is full. A corrupt
 * file is counted and left in the store.
 */
async function nextBatch(
  due: string[],
  memory: TaskMemory,
  options: SweepOptions,
): Promise<MarkBatch> {
  const { objects, logger, meter } = options;
  const maxChunks = maxChunksPerBatch(options);
  const keys: string[] = [];
  const chunks = new Map<string, ChunkName>();
  let damaged = 0;
  while (due.length > 0 && chunks.size < maxChunks) {
    const key = due.shift()!;
    const bytes = await objects.get(key);
    if (bytes === undefined) continue;
    const stampMs = parseKeyTimestamp(MARKS_PREFIX, key)!;
    meter.gauge(
      "loki_boltdb_shipper_retention_sweeper_marker_file_processing_current_time",
      stampMs / 1000,
    );
    try {
      for (const name of decodeMarks(bytes)) chunks.set(formatChunkName(name), name);
      keys.push(key);
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      damaged++;
      logger.log("error", "marks are damaged", { key, err: error.message });
    }
  }
  // The last file may overfill the batch. That is tolerated, since the sweep must free the store.
  await memory.reserve(BYTES_PER_CHUNK * Math.min(chunks.size, maxChunks), "marked chunks");
  return { keys, chunks, damaged };
}

/** Returns how many chunks to pass to `findIndexedChunks` at a time. */
export function maxChunksPerBatch(options: SweepOptions): number {
  return Math.ceil(limitToShare(MAX_BATCH_BYTES, BATCH_MEMORY_SHARE, options) / BYTES_PER_CHUNK);
}

/** Returns a chunk's location. Its sizes are 0, because fetching and deleting do not need them. */
export function toChunkLocation({ tenant, fingerprint, ...ref }: ChunkName): ChunkLocation {
  return { tenant, fingerprint, ref: { ...ref, kb: 0, entries: 0 } };
}

export async function deleteChunk(
  name: ChunkName,
  { chunks, clock, meter }: SweepOptions,
): Promise<void> {
  const startMs = clock.ticksMs();
  const observe = (status: string) => {
    const seconds = (clock.ticksMs() - startMs) / 1000;
    meter.observe("loki_boltdb_shipper_retention_sweeper_chunk_deleted_duration_seconds", seconds, {
      status,
    });
  };
  try {
    await chunks.remove(toChunkLocation(name));
  } catch (error) {
    observe("failure");
    throw error;
  }
  observe("success");
}

/**
 * Returns the chunks that an index references, each with the labels of its stream. Throws if a
 * relevant index file is unreadable.
 */
export async function findIndexedChunks(
  chunks: ReadonlyMap<string, ChunkName>,
  options: SweepOptions,
): Promise<Map<string, Labels>> {
  const indexed = new Map<string, Labels>();
  if (chunks.size === 0) return indexed;
  const days = spannedDays(chunks.values());
  const tenants = new Set([...chunks.values()].map(({ tenant }) => tenant as Tenant));
  const search = (tenant: Tenant, allSeries: ReturnType<IndexReader["wholeSeries"]>) => {
    for (const series of allSeries) {
      let labels: Labels | undefined;
      for (const ref of series.chunks) {
        const chunkKey = formatChunkName({ tenant, fingerprint: series.fingerprint, ...ref });
        if (!chunks.has(chunkKey)) continue;
        labels ??= withoutTenant(series.labels);
        indexed.set(chunkKey, labels);
      }
    }
  };
  const visitedKeys = new Map<ObjectStore, Set<string>>();
  for (let round = 0; round < REQUIRED_LISTINGS && indexed.size < chunks.size; round++) {
    for await (const { key, tenant, deps } of indexFiles(options, days)) {
      const keys = getOrInsert(visitedKeys, deps.store, () => new Set());
      if (keys.has(key) || (tenant !== undefined && !tenants.has(tenant))) continue;
      keys.add(key);
      await withIndex(key, deps, (reader) => {
        if (tenant !== undefined) search(tenant, reader.wholeSeries());
        else for (const owner of tenants) search(owner, reader.wholeSeries([tenantMatcher(owner)]));
      });
    }
  }
  return indexed;
}

/**
 * Yields the index files of the tables that may cover `days`, or of all tables. `tenant` is absent
 * for a multi-tenant file.
 */
export async function* indexFiles(
  options: SweepOptions,
  days?: ReadonlySet<number>,
): AsyncGenerator<{ key: string; tenant?: Tenant; deps: IndexDeps }> {
  // Older indexes may use weekly tables.
  const numbers = days && new Set([...days].flatMap((day) => [day, Math.floor(day / 7)]));
  for (const index of options.indexes) {
    const deps = { ...options, ...index };
    const { folders } = await index.store.folders(index.prefix);
    for (const table of folders) {
      const number = tableNumber(table);
      if (number === undefined || numbers?.has(number) === false) continue;
      const files = await listTable(index.store, index.prefix, table, options.logger);
      for (const [tenant, keys] of files.tenantFiles)
        for (const key of keys) yield { key, tenant, deps };
      for (const key of files.multiTenantFiles) yield { key, deps };
    }
  }
}

/** Returns the days that the chunks span, or undefined if all tables must be searched. */
export function spannedDays(
  chunks: Iterable<Pick<ChunkName, "fromMs" | "throughMs">>,
): Set<number> | undefined {
  const days = new Set<number>();
  for (const { fromMs, throughMs } of chunks) {
    const first = Math.floor(fromMs / DAY_MS);
    const final = Math.floor(throughMs / DAY_MS);
    if (final - first > MAX_CHUNK_SPAN_DAYS) return undefined;
    for (let day = first; day <= final; day++) days.add(day);
  }
  return days;
}
