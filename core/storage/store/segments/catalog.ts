/**
 * Finds the index segments (search indexes over the lines of many chunks) that cover a query's
 * chunks. Segments are stored in partitions, one per tenant and day. The catalog lists each
 * partition, selects segments by the range of chunk end times in their names, and reads their
 * footers, which list the chunks. Listings and footers are cached.
 */
import type { CacheRegion, MemoryCache } from "../../../lib/cache/cache.ts";
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { unlessAborted } from "../../../lib/concurrency/unless-aborted.ts";
import { Corrupt, Unavailable } from "../../../model/errors.ts";
import type {
  ChunkIndex,
  ChunkKey,
  IndexAccess,
  IndexedChunk,
} from "../../../ports/chunk-index.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { openSegment, type Segment } from "../../segment/reader.ts";
import type { SegmentSource } from "../../segment/section-reader.ts";
import { listSegments, SegmentGone, segmentSource } from "./files.ts";
import {
  DAMAGED_SUFFIX,
  type Partition,
  partitionDay,
  partitionPrefix,
  type SegmentFile,
} from "./keys.ts";

export interface CatalogSettings {
  /** If false, lookups find nothing and send no requests. */
  readonly enabled?: boolean;
  /** Limit of decoded sections in the cache. */
  readonly cacheBytes?: number;
  /** Whether damage is recorded in the store, for the compactor to repair. */
  readonly marksDamage?: boolean;
}

export interface CatalogOptions extends CatalogSettings {
  readonly objects: ObjectStore;
  /**
   * Whether the store is a local disk. Requests are cheap there, so distant ranges are not combined
   * into one read.
   */
  readonly isLocal: boolean;
  readonly memory: MemoryCache;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

const LISTING_TTL_MS = 60_000;
/**
 * If a listing's segments do not cover all requested chunks, the lookup is repeated with a listing
 * at most this old.
 */
const INCOMPLETE_LISTING_TTL_MS = 5000;
const DEFAULT_CACHE_BYTES = 32 << 20;
const FOOTER_CACHE_BYTES = 64 << 20;
const LISTING_CACHE_BYTES = 8 << 20;
const LISTING_ENTRY_BYTES = 300;
/** On a remote store, byte ranges at most this far apart are fetched in one request. */
const MAX_REMOTE_GAP_BYTES = 512 << 10;
const CONCURRENT_PARTITIONS = 16;
const CONCURRENT_FOOTERS = 32;
const MAX_PREFETCHES = 16;

interface Listing {
  readonly files: readonly SegmentFile[];
  readonly listedMs: number;
}

/** The requested chunks of one partition: their positions in the request, and their end times. */
interface PartitionKeys extends Partition {
  readonly positions: number[];
  readonly endsMs: number[];
}

export class SegmentCatalog implements ChunkIndex {
  readonly #options: CatalogOptions;
  readonly #listings: CacheRegion<Listing>;
  readonly #footers: CacheRegion<Segment>;
  readonly #sections: CacheRegion<unknown>;
  /** The keys of the segments that were found damaged. */
  readonly #damaged = new Set<string>();
  #runningPrefetches = 0;

  constructor(options: CatalogOptions) {
    const { memory, cacheBytes = DEFAULT_CACHE_BYTES } = options;
    this.#options = options;
    this.#listings = memory.region("segment_listings", { maxBytes: LISTING_CACHE_BYTES });
    this.#footers = memory.region("segment_footers", { maxBytes: FOOTER_CACHE_BYTES });
    this.#sections = memory.region("segments", { maxBytes: cacheBytes });
  }

  /** Segments that this process has found damaged since it started. */
  get damagedCount(): number {
    return this.#damaged.size;
  }

  /**
   * Returns each chunk's location in a segment, in the order of `keys`, or undefined where no
   * usable segment covers it.
   */
  async locate(
    keys: readonly ChunkKey[],
    access: IndexAccess,
  ): Promise<(IndexedChunk | undefined)[]> {
    const { enabled = true, meter } = this.#options;
    const { signal } = access;
    signal?.throwIfAborted();
    const results = new Array<IndexedChunk | undefined>(keys.length).fill(undefined);
    if (!enabled) return results;
    let covered = 0;
    const done = mapConcurrent(groupByPartition(keys), CONCURRENT_PARTITIONS, async (partition) => {
      let found = 0;
      let searched: Listing | undefined;
      for (const ttlMs of [LISTING_TTL_MS, INCOMPLETE_LISTING_TTL_MS]) {
        const listing = await this.#list(partitionPrefix(partition), ttlMs, access);
        // The first listing was already recent enough, so a second search would find nothing new.
        if (listing === searched) break;
        searched = listing;
        const opened = await this.#openCovering(listing, partition.endsMs, access);
        found += findChunks(keys, partition, opened, results);
        if (found === partition.positions.length) break;
      }
      covered += found;
    });
    // Loads are shared between queries, so a cancelled query stops waiting without aborting them.
    await (signal ? unlessAborted(signal, done) : done);
    signal?.throwIfAborted();
    meter.count("lokits_segment_lookups_total", covered, { result: "covered" });
    meter.count("lokits_segment_lookups_total", keys.length - covered, { result: "uncovered" });
    return results;
  }

  /**
   * Starts to load the listing and the footers that `locate` will need for a chunk. On a remote
   * store, their two round trips then overlap the caller's search for further chunks.
   */
  prefetch({ tenant, ref }: Pick<ChunkKey, "tenant" | "ref">, access: IndexAccess): void {
    const { enabled = true, isLocal } = this.#options;
    if (!enabled || isLocal || this.#runningPrefetches >= MAX_PREFETCHES) return;
    this.#runningPrefetches++;
    this.#list(partitionPrefix({ tenant, day: partitionDay(ref) }), LISTING_TTL_MS, access)
      .then((listing) => this.#openCovering(listing, [ref.throughMs], access))
      // Only a cancellation gets here, and `locate` reports that.
      .catch(() => {})
      .finally(() => this.#runningPrefetches--);
  }

  /** Drops a partition's cached listing after its segments have changed. */
  invalidate(partition: Partition): void {
    this.#listings.delete(partitionPrefix(partition));
  }

  /**
   * Returns a listing at most `ttlMs` old. If the store fails, it falls back to the previous
   * listing.
   */
  async #list(prefix: string, ttlMs: number, { stats, signal }: IndexAccess): Promise<Listing> {
    const { clock } = this.#options;
    signal?.throwIfAborted();
    const cached = this.#listings.get(prefix);
    if (cached !== undefined && clock.ticksMs() - cached.listedMs < ttlMs) return cached;
    const listing = await this.#listings.load(prefix, async () => {
      stats.segmentRequests++;
      const files = await listSegments(prefix, this.#options).catch((error: unknown) => {
        this.#logFailure(prefix, error);
        return cached?.files ?? [];
      });
      const value = { files, listedMs: clock.ticksMs() };
      return { value, bytes: LISTING_ENTRY_BYTES * (files.length + 1) };
    });
    return listing!;
  }

  /** Opens the segments that may have chunks with these end times. */
  async #openCovering(listing: Listing, endsMs: readonly number[], access: IndexAccess) {
    const files = listing.files.filter((file) =>
      endsMs.some((ms) => file.firstEndMs <= ms && ms <= file.lastEndMs),
    );
    const open = (file: SegmentFile) => this.#open(file, access);
    return { files, segments: await mapConcurrent(files, CONCURRENT_FOOTERS, open) };
  }

  async #open(file: SegmentFile, { stats, signal }: IndexAccess): Promise<Segment | undefined> {
    signal?.throwIfAborted();
    if (file.isMarkedDamaged || this.#damaged.has(file.key)) return undefined;
    const cached = this.#footers.get(file.key);
    if (cached !== undefined) return cached;
    return await this.#footers.load(file.key, async () => {
      try {
        const value = await openSegment(this.#createSource(file), { stats });
        return { value, bytes: value.memoryBytes };
      } catch (error) {
        if (error instanceof Corrupt) this.#discard(file, error);
        else this.#logFailure(file.key, error);
        return undefined;
      }
    });
  }

  #createSource(file: SegmentFile): SegmentSource {
    return {
      ...segmentSource(file, this.#options),
      cache: this.#sections,
      onDamage: (error) => this.#discard(file, error),
      ...(!this.#options.isLocal && { maxGap: MAX_REMOTE_GAP_BYTES }),
    };
  }

  #discard(file: SegmentFile, error: Corrupt): void {
    const { objects, logger, meter, marksDamage } = this.#options;
    const { key } = file;
    this.#footers.delete(key);
    if (error instanceof SegmentGone) {
      this.invalidate(file);
      return;
    }
    if (this.#damaged.has(key)) return;
    this.#damaged.add(key);
    meter.count("lokits_segments_damaged_total", 1);
    logger.log("warn", "index segment is damaged, its chunks are scanned", {
      key,
      err: error.message,
    });
    if (!marksDamage) return;
    objects
      .put(key + DAMAGED_SUFFIX, new Uint8Array())
      .catch((err) => logger.log("warn", "failed to mark index segment for repair", { key, err }));
  }

  /**
   * Logs outages only at debug level, since the store client and the subsequent chunk reads report
   * them.
   */
  #logFailure(key: string, err: unknown): void {
    const level = err instanceof Unavailable ? "debug" : "warn";
    this.#options.logger.log(level, "failed to read index segments", { key, err });
  }
}

/**
 * Fills in the missing results of one partition, and returns their number. `segments[i]` is the
 * opened `files[i]`, or undefined if that is unusable.
 */
function findChunks(
  keys: readonly ChunkKey[],
  { positions, endsMs }: PartitionKeys,
  { files, segments }: { files: readonly SegmentFile[]; segments: (Segment | undefined)[] },
  results: (IndexedChunk | undefined)[],
): number {
  const firstEndsMs = Float64Array.from(files, (file) => file.firstEndMs);
  const lastEndsMs = Float64Array.from(files, (file) => file.lastEndMs);
  let found = 0;
  for (let index = 0; index < positions.length; index++) {
    const position = positions[index]!;
    if (results[position] !== undefined) continue;
    const endMs = endsMs[index]!;
    const { fingerprint, ref } = keys[position]!;
    let chunk: IndexedChunk | undefined;
    for (let file = 0; file < files.length && chunk === undefined; file++) {
      if (endMs >= firstEndsMs[file]! && endMs <= lastEndsMs[file]!)
        chunk = segments[file]?.find(fingerprint, ref);
    }
    results[position] = chunk;
    if (chunk !== undefined) found++;
  }
  return found;
}

function groupByPartition(keys: readonly ChunkKey[]): PartitionKeys[] {
  const partitions = new Map<string, PartitionKeys>();
  let last: PartitionKeys | undefined;
  keys.forEach(({ tenant, ref }, position) => {
    const day = partitionDay(ref);
    if (last?.day !== day || last.tenant !== tenant) {
      const name = `${day}/${tenant}`;
      last = partitions.get(name) ?? { tenant, day, positions: [], endsMs: [] };
      partitions.set(name, last);
    }
    last.positions.push(position);
    last.endsMs.push(ref.throughMs);
  });
  return [...partitions.values()];
}
