/**
 * Keeps the ranges that queries read from the index segments of a remote bucket on the local disk.
 *
 * Each range is a file of pages, each followed by a checksum that also covers its position. Its name
 * is `segments/<tenant>/<day>_<segment>_<offset>_<size>.tsdb.<the segment's checksum>`.
 */
import { toDataView } from "../../../lib/bytes/copy.ts";
import { crc32c } from "../../../lib/bytes/crc32c.ts";
import type { MemoryCache } from "../../../lib/cache/cache.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import { isSafeCacheName, SEGMENTS_FOLDER } from "../index/index-cache.ts";
import type { CacheFolder } from "../objects/disk-cache.ts";
import { type Partition, partitionPrefix, type SegmentFile } from "./keys.ts";

export interface SegmentCacheOptions {
  readonly folder: CacheFolder;
  /** Days that are not queried for this long are evicted. */
  readonly ttlMs: number;
  readonly memory: MemoryCache;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

const PAGE_BYTES = 16 << 10;
const CHECKSUM_BYTES = 4;
/** While the disk is this far behind, further ranges are not stored. */
const MAX_PENDING_BYTES = 64 << 20;
const FILE_PATTERN = /^[^/]+\/([^/]+)\/(-?\d+)_([^/_]+)_(\d+)_(\d+)\.tsdb\.[0-9a-f]{8}$/;

interface Range {
  readonly name: string;
  readonly offset: number;
  readonly end: number;
}

interface CachedDay extends Partition {
  /** By the segment's key. */
  readonly ranges: Map<string, Range[]>;
  usedMs: number;
}

export class SegmentCache {
  readonly #options: SegmentCacheOptions;
  /** By the prefix of the partition. */
  readonly #days = new Map<string, CachedDay>();
  #loaded: Promise<void> | undefined;
  /** Writes and removals run in order, so that a removal also covers the writes before it. */
  #queue: Promise<void> = Promise.resolve();
  #pendingBytes = 0;

  constructor(options: SegmentCacheOptions) {
    this.#options = options;
  }

  /** Whether the cache has the segment's footer. */
  async has(file: SegmentFile): Promise<boolean> {
    await this.#load();
    return this.#findCover(file, file.size - file.footerSize, file.size) !== undefined;
  }

  /** Returns undefined unless the cache has the whole range intact. */
  async get(file: SegmentFile, offset: number, size: number): Promise<Uint8Array | undefined> {
    await this.#load();
    const pieces = this.#findCover(file, offset, offset + size);
    const bytes = pieces && new Uint8Array(size);
    let position = offset;
    for (const range of pieces ?? []) {
      const end = Math.min(range.end, offset + size);
      const target = bytes!.subarray(position - offset, end - offset);
      if (!(await this.#read(file, range, position, target))) break;
      position = end;
    }
    const isHit = pieces !== undefined && position === offset + size;
    const labels = { result: isHit ? "hit" : "miss" };
    this.#options.meter.count("lokits_disk_cache_segment_reads_total", 1, labels);
    return isHit ? bytes : undefined;
  }

  /** Stores a range in the background. `bytes` must not change afterwards. */
  put(file: SegmentFile, offset: number, bytes: Uint8Array): void {
    if (this.#pendingBytes + bytes.length > MAX_PENDING_BYTES) return;
    if (!isSafeCacheName(file.tenant)) return;
    const memory = this.#options.memory.createReservation("index_downloads");
    if (!memory.tryReserveOptional(bytes.length)) {
      memory.close();
      return;
    }
    this.#pendingBytes += bytes.length;
    void this.#enqueue(() => this.#write(file, offset, bytes)).finally(() => {
      this.#pendingBytes -= bytes.length;
      memory.close();
    });
  }

  /** Removes the ranges of a partition's segments for which `isGone` holds. */
  remove(partition: Partition, isGone: (key: string) => boolean): Promise<void> {
    return this.#enqueue(async () => {
      const day = this.#days.get(partitionPrefix(partition));
      for (const [key, ranges] of day?.ranges ?? []) {
        if (!isGone(key)) continue;
        day!.ranges.delete(key);
        for (const { name } of ranges) await this.#options.folder.delete(name);
      }
      if (day?.ranges.size === 0) this.#days.delete(partitionPrefix(partition));
    });
  }

  /** Evicts the days that were not queried for `ttlMs`, and returns the others. */
  async listPartitions(): Promise<Partition[]> {
    const { folder, clock, ttlMs } = this.#options;
    await this.#load();
    for (const day of [...this.#days.values()]) {
      const isIdle = clock.ticksMs() - day.usedMs >= ttlMs;
      const isEvicted = (key: string) => !day.ranges.get(key)!.some(({ name }) => folder.has(name));
      await this.remove(day, (key) => isIdle || isEvicted(key));
    }
    return [...this.#days.values()].map(({ tenant, day }) => ({ tenant, day }));
  }

  /** Keeps a day from expiring, also while its sections are served from memory. */
  touch(prefix: string): void {
    const day = this.#days.get(prefix);
    if (day !== undefined) day.usedMs = this.#options.clock.ticksMs();
  }

  /** Resolves when the pending writes are done. */
  drain(): Promise<void> {
    return this.#queue;
  }

  /** Returns ranges that together hold [offset, end), in order. */
  #findCover(file: SegmentFile, offset: number, end: number): Range[] | undefined {
    const ranges = this.#days.get(partitionPrefix(file))?.ranges.get(file.key) ?? [];
    const cover: Range[] = [];
    for (let position = offset; position < end; position = cover.at(-1)!.end) {
      let best: Range | undefined;
      for (const range of ranges) {
        const isBetter = range.offset <= position && range.end > (best?.end ?? position);
        if (isBetter && this.#options.folder.has(range.name)) best = range;
      }
      if (best === undefined) return undefined;
      cover.push(best);
    }
    return cover;
  }

  /** Fills `target` with the segment's bytes from `offset` on. Deletes a damaged file. */
  async #read(file: SegmentFile, range: Range, offset: number, target: Uint8Array) {
    const { folder, logger } = this.#options;
    const firstPage = Math.floor((offset - range.offset) / PAGE_BYTES);
    const endPage = Math.ceil((offset + target.length - range.offset) / PAGE_BYTES);
    const start = range.offset + firstPage * PAGE_BYTES;
    const end = Math.min(range.end, range.offset + endPage * PAGE_BYTES);
    const size = end - start + CHECKSUM_BYTES * (endPage - firstPage);
    const stored = await folder.get(range.name, {
      offset: firstPage * (PAGE_BYTES + CHECKSUM_BYTES),
      size,
    });
    if (stored === undefined) return false;
    let isIntact = stored.length === size;
    for (let position = start, at = 0; position < end && isIntact; position += PAGE_BYTES) {
      const page = stored.subarray(at, at + Math.min(PAGE_BYTES, end - position));
      at += page.length + CHECKSUM_BYTES;
      isIntact =
        toDataView(stored).getInt32(at - CHECKSUM_BYTES) === checkPage(file, position, page);
      const wanted = page.subarray(
        Math.max(0, offset - position),
        offset + target.length - position,
      );
      target.set(wanted, Math.max(0, position - offset));
    }
    if (isIntact) return true;
    logger.log("warn", "cached index segment is damaged, fetching it again", { file: range.name });
    await folder.delete(range.name);
    return false;
  }

  async #write(file: SegmentFile, offset: number, bytes: Uint8Array): Promise<void> {
    const { folder } = this.#options;
    const end = offset + bytes.length;
    if (this.#findCover(file, offset, end) !== undefined) return;
    const stored = new Uint8Array(
      bytes.length + CHECKSUM_BYTES * Math.ceil(bytes.length / PAGE_BYTES),
    );
    for (let from = 0, at = 0; from < bytes.length; from += PAGE_BYTES) {
      const page = bytes.subarray(from, from + PAGE_BYTES);
      stored.set(page, at);
      toDataView(stored).setInt32(at + page.length, checkPage(file, offset + from, page));
      at += page.length + CHECKSUM_BYTES;
    }
    const segment = file.key.slice(partitionPrefix(file).length);
    const checksum = file.checksum.toString(16).padStart(8, "0");
    const name = `${SEGMENTS_FOLDER}${file.tenant}/${file.day}_${segment}_${offset}_${bytes.length}.tsdb.${checksum}`;
    if (!(await folder.put(name, stored))) return;
    const { ranges } = this.#getDay(file);
    const kept: Range[] = [{ name, offset, end }];
    for (const range of ranges.get(file.key) ?? []) {
      if (range.name === name || !folder.has(range.name)) continue;
      if (range.offset >= offset && range.end <= end) await folder.delete(range.name);
      else kept.push(range);
    }
    ranges.set(file.key, kept);
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#queue = this.#queue
      .then(() => this.#load())
      .then(work)
      .catch((err) => this.#options.logger.log("warn", "index cache", { err }));
    return this.#queue;
  }

  #getDay({ tenant, day }: Partition): CachedDay {
    return this.#days.getOrInsertComputed(partitionPrefix({ tenant, day }), () => ({
      tenant,
      day,
      ranges: new Map(),
      usedMs: this.#options.clock.ticksMs(),
    }));
  }

  #load(): Promise<void> {
    const { folder } = this.#options;
    this.#loaded ??= folder.names().then(async (names) => {
      for (const name of names.filter((name) => name.startsWith(SEGMENTS_FOLDER))) {
        const [, tenant, day, segment, offset, size] = FILE_PATTERN.exec(name) ?? [];
        if (tenant === undefined) {
          await folder.delete(name);
          continue;
        }
        const partition = { tenant, day: Number(day) };
        const range = { name, offset: Number(offset), end: Number(offset) + Number(size) };
        const key = partitionPrefix(partition) + segment;
        this.#getDay(partition)
          .ranges.getOrInsertComputed(key, () => [])
          .push(range);
      }
    });
    return this.#loaded;
  }
}

function checkPage({ checksum }: SegmentFile, position: number, page: Uint8Array): number {
  return crc32c(page) ^ checksum ^ position;
}
