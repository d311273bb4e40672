/**
 * Saves requests when queries read index segments from a remote store.
 *
 * A query reads a segment in steps, each of which waits for the one before: the footer, a
 * dictionary, its posting lists, the columns. For a small segment one transfer of all of it takes
 * less time than those round trips, so it is read when the segment is opened. Every range that was
 * fetched also goes to the disk cache.
 */
import type { CacheRegion, MemoryCache } from "../../../lib/cache/cache.ts";
import type { ScanStats } from "../../../model/stats.ts";
import { readExactly, type SegmentSource } from "../../segment/section-reader.ts";
import type { SegmentFile } from "./keys.ts";
import type { SegmentCache } from "./segment-cache.ts";

/** A search for an ID usually reads only the ID index, which lies just before the footer. */
export type ReadPurpose = "columns" | "ids";

export interface RemoteReadsOptions {
  readonly memory: MemoryCache;
  /** The limit of the bytes that were read ahead and are kept in memory. */
  readonly maxBytes: number;
  readonly diskCache: SegmentCache | undefined;
}

/** Byte ranges at most this far apart are fetched in one request. */
const MAX_GAP_BYTES = 512 << 10;
/** A connection to S3 transfers about this much in the time of one round trip. */
const MAX_SMALL_SEGMENT_BYTES = 2 << 20;
/** The share of a segment that its ID index seldom exceeds. */
const ID_INDEX_SHARE = 1 / 4;

export class RemoteReads {
  /** The ends of segments, by key. */
  readonly #tails: CacheRegion<Uint8Array>;
  readonly #diskCache: SegmentCache | undefined;
  /** The bytes that each query has read ahead. Past the region's size, it would evict its own. */
  readonly #readAheadBytes = new WeakMap<ScanStats, number>();

  constructor({ memory, maxBytes, diskCache }: RemoteReadsOptions) {
    this.#tails = memory.region("segment_bytes", { maxBytes });
    this.#diskCache = diskCache;
  }

  /** Call it before the segment is opened. `source` reads from the store. */
  async readAhead(
    file: SegmentFile,
    source: SegmentSource,
    purpose: ReadPurpose,
    stats: ScanStats,
  ) {
    if (file.size > MAX_SMALL_SEGMENT_BYTES || file.kind !== "chunks") return;
    if (this.#tails.peek(file.key) !== undefined || (await this.#diskCache?.has(file))) return;
    const idBytes = file.footerSize + Math.ceil(ID_INDEX_SHARE * file.size);
    const size = purpose === "ids" ? Math.min(file.size, idBytes) : file.size;
    const total = (this.#readAheadBytes.get(stats) ?? 0) + size;
    if (total > this.#tails.maxBytes) return;
    this.#readAheadBytes.set(stats, total);
    const bytes = await readExactly(source, file.size - size, size, { stats });
    this.#tails.set(file.key, bytes, size);
    this.#diskCache?.put(file, file.size - size, bytes);
  }

  /** Returns a source that asks the caches before `source`. */
  wrap(file: SegmentFile, source: SegmentSource): SegmentSource {
    return {
      ...source,
      maxGap: MAX_GAP_BYTES,
      read: async (offset, size, access) => {
        const tail = this.#tails.get(file.key);
        const start = offset - (file.size - (tail?.length ?? 0));
        if (tail !== undefined && start >= 0) return tail.subarray(start, start + size);
        const cached = await this.#diskCache?.get(file, offset, size);
        if (cached !== undefined) return cached;
        const bytes = await source.read(offset, size, access);
        if (bytes.length === size) this.#diskCache?.put(file, offset, bytes);
        return bytes;
      },
    };
  }

  async forget(file: SegmentFile): Promise<void> {
    this.#tails.delete(file.key);
    await this.#diskCache?.remove(file, (key) => key === file.key);
  }
}
