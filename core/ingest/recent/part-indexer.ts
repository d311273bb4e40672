/**
 * Gives the parts their indexes, in the background. An index is optional: it is not synced, it is built
 * again if it is damaged, and a query reads the text of whatever it lacks.
 */

import { type CacheRegion, MemoryCache } from "../../lib/cache/cache.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Corrupt } from "../../model/errors.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, startOfMs } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { IndexedGroup } from "../../ports/log-source.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import {
  encodeIndexTrailer,
  type IndexLayout,
  readIndexTrailer,
} from "../../storage/part/index-trailer.ts";
import {
  type BuiltPartIndex,
  buildPartIndex,
  type OffloadIndexing,
} from "../../storage/part/part-index.ts";
import { decodeRunTable } from "../../storage/part/run-table.ts";
import type { ReadRange } from "../../storage/part/section.ts";
import { openSegment } from "../../storage/segment/reader.ts";
import { advanceExtension } from "./extend-indexes.ts";
import { type Part, type PartIndex, readFileRange } from "./part.ts";
import { INDEX_SUFFIX } from "./part-keeper.ts";
import type { PlannedChunk } from "./planned-chunk.ts";
import type { RecentLines, RecentLinesDeps } from "./recent-lines.ts";

export const INDEX_PERIOD_MS = 1000;
/** A tenant counts as queried for this long. Its parts are then indexed at once. */
const QUERIED_FOR_MS = 5 * 60_000;
/** Other parts wait, because in a bulk load they are stored within seconds. */
const UNQUERIED_DELAY_MS = 5000;
/** After memory or the disk ran short, nothing is built for this long. */
const BACKOFF_MS = 30_000;
/** Without queries, a part is not indexed if open chunks have less than this fraction of its rows. */
const MIN_OPEN_FRACTION = 1 / 4;
/** A query waits for this many parts, and for one more for so many streams, which are slow as text. */
const NEWEST_PARTS = 2;
const STREAMS_PER_AWAITED_PART = 10_000;
/** Looking for indexes to extend visits every chunk, so it pauses this long for each. */
const EXTENSION_PAUSE_MS_PER_CHUNK = 0.05;
const LACKED_KEY_BYTES = 32;
const MAX_CACHE_BYTES = 128 << 20;
const CACHE_FRACTION = 1 / 2;

export interface PartIndexerDeps extends Omit<RecentLinesDeps, "holder"> {
  readonly memory: MemoryHolder;
  readonly codecs: Codecs;
  readonly offloadIndexing?: OffloadIndexing | undefined;
  /** Whether this replica answers the queries for the chunk's stream. */
  readonly isWanted: (chunk: PlannedChunk) => boolean;
  /** Returns a promise while new parts are being written to the disk. It must not reject. */
  readonly whenWritten?: () => Promise<void> | undefined;
}

export class PartIndexer {
  readonly #lines: RecentLines;
  readonly #deps: PartIndexerDeps;
  readonly #memory: MemoryReservation;
  readonly #cache: CacheRegion<unknown>;
  readonly #queriedMs = new Map<string, number>();
  /** When each part was first seen. Infinity marks one that gets no index. */
  readonly #seenMs = new WeakMap<Part, number>();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #nextExtensionMs = Number.NEGATIVE_INFINITY;
  #builds = 0;
  #isStopped = false;
  #updating: Promise<void> | undefined;
  /** The queries that wait, by the number of newest parts that they wait for. */
  readonly #waiting = new Map<number, ReturnType<typeof Promise.withResolvers<void>>>();

  constructor(lines: RecentLines, deps: PartIndexerDeps) {
    const { memory, cache = new MemoryCache() } = deps;
    this.#lines = lines;
    this.#deps = deps;
    this.#memory = memory.createReservation();
    const maxBytes = Math.min(MAX_CACHE_BYTES, CACHE_FRACTION * memory.maxBytes);
    this.#cache = cache.region("live_segments", { maxBytes });
    memory.onReclaim(() => this.#drop(({ fileBytes }) => fileBytes === 0));
  }

  /** Opens the indexes that an earlier process has left. Call it once, before any query. */
  async restore(disk: WalDisk): Promise<void> {
    for (const part of this.#lines.parts) {
      // The replay has just made this part, so an index of its name is that of another.
      if (part.isInMemory) continue;
      const path = part.path + INDEX_SUFFIX;
      const read = createFileReader(disk, part);
      try {
        const fileBytes = await disk.size(path);
        const { layout, omittedKeys } = await readIndexTrailer(read, fileBytes);
        const lackedKeys = this.#noteOmitted(part, omittedKeys);
        part.index = await this.#open(part, layout, read, {
          fileBytes,
          memoryBytes: 0,
          lackedKeys,
        });
      } catch {
        // The part had no index yet, or a crash has cut it off. It gets a new one.
      }
    }
    this.#report();
  }

  noteQuery(tenant: Tenant): void {
    this.#queriedMs.set(tenant, this.#deps.clock.ticksMs());
  }

  /** Indexes the parts that are due, newest first. It never rejects, and callers share one run. */
  update(): Promise<void> {
    this.#updating ??= this.#update().finally(() => {
      this.#updating = undefined;
    });
    return this.#updating;
  }

  /** Like `update`, but resolves as soon as the newest parts are indexed, unless they are already. */
  catchUp(streams: number): Promise<void> | undefined {
    const count = NEWEST_PARTS + Math.floor(streams / STREAMS_PER_AWAITED_PART);
    if (this.#lines.parts.slice(-count).every(({ index }) => index)) {
      void this.update();
      return undefined;
    }
    const { promise } = this.#waiting.getOrInsertComputed(count, () => Promise.withResolvers());
    return Promise.race([this.update(), promise]);
  }

  /** Resolves when nothing is written any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#updating;
  }

  /** Gives up the indexes, because the disk is nearly full. */
  async leaveDisk(disk: WalDisk): Promise<void> {
    const parts = this.#lines.parts.filter(({ index }) => index?.fileBytes);
    this.#drop(({ fileBytes }) => fileBytes > 0);
    for (const { path } of parts) await disk.remove(path + INDEX_SUFFIX);
  }

  #drop(isDropped: (index: PartIndex) => boolean): void {
    const dropped = this.#lines.parts.filter(({ index }) => index && isDropped(index));
    for (const part of dropped) part.index = undefined;
    this.#pausedUntilMs = this.#deps.clock.ticksMs() + BACKOFF_MS;
    // While memory is short, every reservation of the process calls this.
    if (dropped.length > 0) this.#report();
  }

  async #update(): Promise<void> {
    const { clock, logger } = this.#deps;
    for (let part = this.#findDue(); part !== undefined; part = this.#findDue()) {
      for (const [count, { resolve }] of this.#waiting) {
        if (!part.isExtended && this.#lines.parts.slice(-count).includes(part)) continue;
        this.#waiting.delete(count);
        resolve();
      }
      try {
        if (!this.#isQueried(part) && (await this.#isAboutToBeStored(part))) {
          this.#seenMs.set(part, clock.ticksMs());
          continue;
        }
        part.index = await this.#build(part);
        if (part.lostFrames.size > 0) part.index = undefined;
        if (part.index === undefined) this.#seenMs.set(part, Number.POSITIVE_INFINITY);
      } catch (err) {
        // A query or the sweep reports the damage of a part.
        if (err instanceof Corrupt) this.#seenMs.set(part, Number.POSITIVE_INFINITY);
        else this.#pausedUntilMs = clock.ticksMs() + BACKOFF_MS;
        if (this.#lines.parts.includes(part))
          logger.log("warn", "failed to index recent lines", { file: part.path, err });
      }
      this.#report();
    }
    this.#report();
  }

  #findDue(): Part | undefined {
    const nowMs = this.#deps.clock.ticksMs();
    if (this.#isStopped || nowMs < this.#pausedUntilMs) return undefined;
    for (const [tenant, queriedMs] of this.#queriedMs)
      if (nowMs - queriedMs > QUERIED_FOR_MS) this.#queriedMs.delete(tenant);
    const waiting = this.#lines.parts.filter(({ index }) => index === undefined);
    for (const part of waiting) if (!this.#seenMs.has(part)) this.#seenMs.set(part, nowMs);
    const due = waiting.findLast(
      (part) => nowMs - this.#seenMs.get(part)! >= (this.#isQueried(part) ? 0 : UNQUERIED_DELAY_MS),
    );
    return due ?? this.#beginExtension(nowMs);
  }

  #beginExtension(nowMs: number): Part | undefined {
    if (nowMs < this.#nextExtensionMs || this.#queriedMs.size === 0) return undefined;
    const part = advanceExtension(
      this.#lines,
      (chunk) => this.#queriedMs.has(chunk.stream.tenant) && this.#deps.isWanted(chunk),
    );
    const pauseMs = EXTENSION_PAUSE_MS_PER_CHUNK * this.#lines.chunks.size;
    if (part === undefined) this.#nextExtensionMs = nowMs + pauseMs;
    else part.isExtended = true;
    return part;
  }

  #isQueried({ directory }: Part): boolean {
    return [...directory.tenants.keys()].some((tenant) => this.#queriedMs.has(tenant));
  }

  /** Most rows of a bulk load are in full chunks, which get a stored segment within seconds. */
  async #isAboutToBeStored(part: Part): Promise<boolean> {
    let openBytes = 0;
    for (const { key, bytes } of await part.readShares())
      if (this.#lines.chunks.get(key)?.closed === false) openBytes += bytes;
    return openBytes < MIN_OPEN_FRACTION * part.directory.rowBytes;
  }

  /** Returns undefined if the part has no rows that are worth an index. */
  async #build(part: Part): Promise<PartIndex | undefined> {
    const { offloadIndexing, codecs, clock } = this.#deps;
    const { directory } = part;
    const { keys, omittedKeys } = await this.#selectChunks(part);
    const lackedKeys = this.#noteOmitted(part, omittedKeys);
    if (keys.length === 0) return undefined;
    const isDisposable = !part.isInMemory;
    const bytes = await part.read({ start: 0, end: directory.frames.offsets.at(-1)! });
    const task = { kind: "part", bytes, isDisposable, directory, keys } as const;
    const pacer = new Pacer(clock, undefined, "flush");
    const built = await (offloadIndexing?.(task) ??
      buildPartIndex(task, codecs, () => pacer.step()));
    if (part.isInMemory) await this.#deps.whenWritten?.();
    const { content } = part;
    const { segment, tables, footerSize, groups } = built;
    const layout = { segmentSize: segment.length, footerSize, groups };
    const size = segment.length + tables.length;
    if (content instanceof Uint8Array) {
      if (!this.#memory.tryReserveOptional(size)) throw new Error("memory is short");
      return await this.#open(part, layout, createReader(built), {
        fileBytes: 0,
        memoryBytes: size,
        lackedKeys,
      });
    }
    const trailer = encodeIndexTrailer({ layout, omittedKeys });
    const path = part.path + INDEX_SUFFIX;
    part.index = undefined;
    part.indexWrites++;
    await content.remove(path);
    const file = await content.append(path, { isScratch: true });
    try {
      await file.write(segment);
      await file.write(tables);
      await file.write(trailer);
    } finally {
      await file.close();
    }
    // The part's files may have been removed meanwhile, and this one may have deleted text.
    if (!this.#lines.parts.includes(part)) return void (await content.remove(path));
    const sizes = { fileBytes: size + trailer.length, memoryBytes: 0, lackedKeys };
    return await this.#open(part, layout, createFileReader(content, part), sizes);
  }

  /** Divides the part's chunks into those to index and the others. */
  async #selectChunks(part: Part): Promise<{ keys: Float64Array; omittedKeys: number[] }> {
    const oldestMs = part.findOldestIndexableMs();
    const isWanted = (chunk: PlannedChunk) => part.isExtended || this.#deps.isWanted(chunk);
    const keys: number[] = [];
    const omittedKeys: number[] = [];
    for (const { key } of await part.readShares()) {
      const chunk = this.#lines.chunks.get(key);
      // A chunk that is stored by now returns after a crash, if the last checkpoint still lists it.
      if (chunk && chunk.firstMs >= oldestMs && isWanted(chunk)) keys.push(key);
      else omittedKeys.push(key);
    }
    return { keys: Float64Array.from(keys), omittedKeys };
  }

  /** Makes queries read the text of these chunks, up to and including the part. Returns `lackedKeys`. */
  #noteOmitted(part: Part, keys: readonly number[]): PartIndex["lackedKeys"] {
    const chunks = keys.flatMap((key) => this.#lines.chunks.get(key) ?? []);
    for (const chunk of chunks)
      chunk.firstIndexedPart = Math.max(chunk.firstIndexedPart, part.number + 1);
    const oldestMs = part.findOldestIndexableMs();
    const areTooOld = chunks.every(({ firstMs }) => firstMs < oldestMs);
    return areTooOld ? new Set(chunks.map(({ key }) => key)) : undefined;
  }

  /**
   * It must not be given the bytes of the index. On Bun, a function that is created inside an async
   * function keeps all arguments of that call alive, and those below live as long as the part.
   */
  async #open(
    part: Part,
    layout: IndexLayout,
    read: ReadRange,
    { fileBytes, memoryBytes, lackedKeys }: Omit<PartIndex, "groups">,
  ): Promise<PartIndex> {
    const { segmentSize: size, footerSize } = layout;
    const onDamage = () => {
      if (part.index?.groups === groups) part.index = undefined;
    };
    const source = { id: `part ${this.#builds++}`, size, footerSize, read };
    const options = { codecs: this.#deps.codecs, cache: this.#cache, onDamage };
    const segment = await openSegment({ ...source, ...options }, { stats: newScanStats() });
    const groups = new Map<string, IndexedGroup[]>();
    for (const [number, { tenant, table, runCount, ...bounds }] of layout.groups.entries()) {
      const runTable = {
        offset: size + table.start,
        size: table.end - table.start,
        runs: runCount,
      };
      const load = async () => {
        const stored = await read(runTable.offset, runTable.size);
        return { value: decodeRunTable(stored, runCount), bytes: 16 * runCount };
      };
      groups
        .getOrInsertComputed(tenant, () => [])
        .push({
          ...bounds,
          minTime: startOfMs(bounds.firstMs),
          maxTime: msToNs(bounds.lastMs),
          part: part.number,
          group: segment.groups[number]!,
          runTable,
          listRuns: (access) => segment.sections.loadCached(`runs ${number}`, access, load),
        });
    }
    const ownBytes = segment.memoryBytes + LACKED_KEY_BYTES * (lackedKeys?.size ?? 0);
    return { groups, fileBytes, memoryBytes: memoryBytes + ownBytes, lackedKeys };
  }

  #report(): void {
    const { meter } = this.#deps;
    const indexes = this.#lines.parts.flatMap(({ index }) => index ?? []);
    const groups = indexes.flatMap((index) => [...index.groups.values()].flat());
    const lines = groups.reduce((sum, { group }) => sum + group.rows, 0);
    this.#memory.resize(indexes.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0));
    meter.gauge("lokits_live_segments", indexes.length);
    meter.gauge("lokits_live_segment_lines", lines);
  }
}

/** A running query may still have an index whose file has been replaced. It then reads the text. */
function createFileReader(disk: WalDisk, part: Part): ReadRange {
  const { indexWrites, path } = part;
  return async (start, size) => {
    const bytes = await readFileRange(disk, path + INDEX_SUFFIX, { start, end: start + size });
    if (part.indexWrites !== indexWrites) throw new Corrupt("the index has been replaced");
    return bytes;
  };
}

function createReader({ segment, tables }: BuiltPartIndex): ReadRange {
  return async (offset, size) =>
    offset < segment.length
      ? segment.subarray(offset, offset + size)
      : tables.subarray(offset - segment.length, offset - segment.length + size);
}
