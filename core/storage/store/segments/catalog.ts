/**
 * Opens the index segments (search indexes over the lines of many chunks) for queries. Segments are
 * stored in partitions, one per tenant and day. The catalog lists each partition and reads the
 * footers of its segments, which list their chunks. Listings and footers are cached in memory, and
 * what is read from a remote store also on the local disk.
 */
import type { CacheRegion, MemoryCache } from "../../../lib/cache/cache.ts";
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { unlessAborted } from "../../../lib/concurrency/unless-aborted.ts";
import { Corrupt, Unavailable } from "../../../model/errors.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { ChunkIndex, ChunkKey, IndexAccess } from "../../../ports/chunk-index.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { IdSummary } from "../../segment/id-summary.ts";
import { type LocatedChunks, openSegment, type Segment } from "../../segment/reader.ts";
import type { SegmentSource } from "../../segment/section-reader.ts";
import { ListingBatcher } from "../objects/listing-batcher.ts";
import { listSegments, SegmentGone, segmentSource } from "./files.ts";
import { type Listing, type Opened, SegmentFinder } from "./finder.ts";
import {
  DAMAGED_SUFFIX,
  type Partition,
  parseListing,
  partitionPrefix,
  type SegmentFile,
} from "./keys.ts";
import { type ReadPurpose, RemoteReads } from "./remote-reads.ts";
import type { SegmentCache } from "./segment-cache.ts";

export interface CatalogSettings {
  /** If false, lookups find nothing and send no requests. */
  readonly enabled?: boolean;
  /** Limit of decoded sections in the cache. Footers may take as much again. */
  readonly cacheBytes?: number;
  /** Whether damage is recorded in the store, for the compactor to repair. */
  readonly marksDamage?: boolean;
  readonly diskCache?: SegmentCache | undefined;
}

export interface CatalogOptions extends CatalogSettings {
  readonly objects: ObjectStore;
  /** Whether the store is a local disk, where requests are cheap and are not combined. */
  readonly isLocal: boolean;
  readonly memory: MemoryCache;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** A query's lookups in the segments of one tenant. */
export interface Lookup extends IndexAccess {
  readonly tenant: string;
  readonly purpose: ReadPurpose;
}

export type Sample = Omit<ChunkKey, "tenant">;

const LISTING_TTL_MS = 60_000;
/**
 * If a listing's segments do not cover all requested chunks, the lookup is repeated with a listing
 * at most this old.
 */
const INCOMPLETE_LISTING_TTL_MS = 5000;
const DEFAULT_CACHE_BYTES = 32 << 20;
const MIN_FOOTER_CACHE_BYTES = 64 << 20;
const LISTING_CACHE_BYTES = 8 << 20;
const LISTING_ENTRY_BYTES = 300;
const MAX_PREFETCHES = 64;
const CONCURRENT_LISTINGS = 64;

export class SegmentCatalog implements ChunkIndex {
  readonly #options: CatalogOptions;
  readonly #listings: CacheRegion<Listing>;
  readonly #footers: CacheRegion<Opened>;
  readonly #sections: CacheRegion<unknown>;
  readonly #remote: { readonly batcher: ListingBatcher; readonly reads: RemoteReads } | undefined;
  /** The keys of the segments that were found damaged. */
  readonly #damaged = new Set<string>();
  #runningPrefetches = 0;

  constructor(options: CatalogOptions) {
    const { objects, memory, diskCache, cacheBytes = DEFAULT_CACHE_BYTES } = options;
    this.#options = options;
    this.#listings = memory.region("segment_listings", { maxBytes: LISTING_CACHE_BYTES });
    const maxBytes = Math.max(MIN_FOOTER_CACHE_BYTES, cacheBytes);
    this.#footers = memory.region("segment_footers", { maxBytes });
    this.#sections = memory.region("segments", { maxBytes: cacheBytes });
    if (options.isLocal) return;
    const reads = new RemoteReads({ memory, maxBytes: cacheBytes / 2, diskCache });
    this.#remote = { batcher: new ListingBatcher(objects), reads };
  }

  get isEnabled(): boolean {
    return this.#options.enabled ?? true;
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
    { stats, signal }: IndexAccess,
  ): Promise<(LocatedChunks | undefined)[]> {
    signal?.throwIfAborted();
    const results = new Array<LocatedChunks | undefined>(keys.length).fill(undefined);
    if (!this.isEnabled) return results;
    const positionsByTenant = new Map<string, number[]>();
    for (const [position, { tenant }] of keys.entries())
      positionsByTenant.getOrInsertComputed(tenant, () => []).push(position);
    let uncovered = 0;
    for (let [tenant, positions] of positionsByTenant) {
      await this.search({ tenant, stats, signal, purpose: "columns" }, (finder) => {
        positions = positions.filter((position) => {
          const { fingerprint, ref } = keys[position]!;
          results[position] = finder.findRun(fingerprint, [ref], 0, 1);
          return results[position] === undefined;
        });
      });
      uncovered += positions.length;
    }
    this.countLookups(keys.length - uncovered, uncovered);
    return results;
  }

  /** Locates a chunk if that needs no request. */
  findCached({ tenant, fingerprint, ref }: ChunkKey): LocatedChunks | undefined {
    const lookup = { tenant, stats: newScanStats(), purpose: "columns" } as const;
    return this.#createFinder(lookup).findRun(fingerprint, [ref], 0, 1);
  }

  /** Calls `attempt` until none of its lookups has failed for want of a listing or a footer. */
  async search(lookup: Lookup, attempt: (finder: SegmentFinder) => void): Promise<void> {
    const { signal } = lookup;
    const finder = this.#createFinder(lookup);
    do {
      signal?.throwIfAborted();
      attempt(finder);
      // Loads are shared between queries, so a cancelled query stops waiting without aborting them.
    } while (await (signal ? unlessAborted(signal, finder.load()) : finder.load()));
  }

  countLookups(covered: number, uncovered: number): void {
    const { meter } = this.#options;
    meter.count("lokits_segment_lookups_total", covered, { result: "covered" });
    meter.count("lokits_segment_lookups_total", uncovered, { result: "uncovered" });
  }

  /**
   * Loads the listings and footers for some chunks. Without that, a search for many chunks would go
   * through all of them once for each round trip.
   */
  openFor(samples: readonly Sample[], lookup: Lookup): Promise<void> {
    return this.search(lookup, (finder) => {
      for (const { fingerprint, ref } of samples) {
        if (lookup.purpose !== "ids" || finder.findInSummary(fingerprint, ref) === "none")
          finder.findRun(fingerprint, [ref], 0, 1);
      }
    });
  }

  /**
   * Starts to load the listing and the footers that a lookup will need for a chunk. On a remote
   * store, their two round trips then overlap the caller's search for further chunks.
   */
  prefetch(sample: Sample, lookup: Lookup): void {
    if (!this.isEnabled || !this.#remote || this.#runningPrefetches >= MAX_PREFETCHES) return;
    this.#runningPrefetches++;
    this.openFor([sample], lookup)
      // Only a cancellation gets here, and the lookup reports that.
      .catch(() => {})
      .finally(() => this.#runningPrefetches--);
  }

  /** Starts to list these days, which a remote store can do in a few requests if asked at once. */
  prefetchListings(days: readonly number[], { tenant, stats }: Lookup): void {
    if (!this.isEnabled || !this.#remote) return;
    for (const day of days.slice(-CONCURRENT_LISTINGS)) {
      if (this.#peekListing({ tenant, day }, LISTING_TTL_MS) === undefined)
        void this.#loadListing({ tenant, day }, { stats });
    }
  }

  /** Drops a partition's cached listing after its segments have changed. */
  invalidate(partition: Partition): void {
    this.#listings.delete(partitionPrefix(partition));
  }

  /** Drops what is cached of a segment that this process has removed. */
  async forget(file: SegmentFile): Promise<void> {
    this.#footers.delete(file.key);
    await this.#remote?.reads.forget(file);
  }

  /** Removes from the disk cache the segments that other processes have removed. */
  async syncDiskCache(): Promise<void> {
    const { diskCache } = this.#options;
    if (diskCache === undefined) return;
    await mapConcurrent(
      await diskCache.listPartitions(),
      CONCURRENT_LISTINGS,
      async (partition) => {
        const listing = this.isEnabled ? await this.#loadListing(partition) : undefined;
        if (listing?.hasFailed) return;
        const keys = new Set(listing?.files.map(({ key }) => key));
        await diskCache.remove(partition, (key) => !keys.has(key));
      },
    );
  }

  #createFinder(lookup: Lookup): SegmentFinder {
    const { tenant } = lookup;
    return new SegmentFinder({
      peekListing: (day, isIncomplete) =>
        this.#peekListing(
          { tenant, day },
          isIncomplete ? INCOMPLETE_LISTING_TTL_MS : LISTING_TTL_MS,
        ),
      loadListing: (day) => this.#loadListing({ tenant, day }, lookup),
      peek: (file) => (this.#isDamaged(file) ? null : this.#footers.get(file.key)),
      open: async (file) => (await this.#open(file, lookup)) ?? null,
    });
  }

  #peekListing(partition: Partition, ttlMs: number): Listing | undefined {
    const { clock, diskCache } = this.#options;
    const prefix = partitionPrefix(partition);
    diskCache?.touch(prefix);
    const cached = this.#listings.get(prefix);
    return cached && clock.ticksMs() - cached.listedMs < ttlMs ? cached : undefined;
  }

  /** If the store fails, this falls back to the previous listing. */
  async #loadListing(partition: Partition, access?: IndexAccess): Promise<Listing> {
    const prefix = partitionPrefix(partition);
    const listing = await this.#listings.load(prefix, async () => {
      if (access !== undefined) access.stats.segmentRequests++;
      const files = await this.#list(prefix).catch((error) => this.#logFailure(prefix, error));
      const value = {
        files: files ?? this.#listings.peek(prefix)?.files ?? [],
        listedMs: this.#options.clock.ticksMs(),
        hasFailed: files === undefined,
      };
      return { value, bytes: LISTING_ENTRY_BYTES * (value.files.length + 1) };
    });
    return listing!;
  }

  async #list(prefix: string): Promise<SegmentFile[]> {
    const listed = await this.#remote?.batcher.list(prefix);
    return listed ? parseListing(listed) : await listSegments(prefix, this.#options);
  }

  #isDamaged({ key, isMarkedDamaged }: SegmentFile): boolean {
    return isMarkedDamaged || this.#damaged.has(key);
  }

  async #open(file: SegmentFile, lookup: Lookup): Promise<Opened | undefined> {
    if (this.#isDamaged(file)) return undefined;
    const { stats, purpose } = lookup;
    const load = async () => {
      try {
        const source = this.#createSource(file);
        await this.#remote?.reads.readAhead(
          file,
          segmentSource(file, this.#options),
          purpose,
          stats,
        );
        const segment = await openSegment(source, { stats });
        if (file.kind !== "summary") return { value: segment, bytes: segment.memoryBytes };
        const value = new IdSummary(segment.footer, (name, access) =>
          this.#openPart(file, name, access),
        );
        return { value, bytes: segment.memoryBytes };
      } catch (error) {
        if (error instanceof Corrupt) this.#discard(file, error);
        else this.#logFailure(file.key, error);
        return undefined;
      }
    };
    return this.#footers.peek(file.key) ?? (await this.#footers.load(file.key, load));
  }

  async #openPart(head: SegmentFile, name: string, access: IndexAccess) {
    const key = partitionPrefix(head) + name;
    let part = this.#footers.get(key);
    if (part === undefined) {
      const { files } = this.#peekListing(head, LISTING_TTL_MS) ?? (await this.#loadListing(head));
      const file = files.find((listed) => listed.key === key);
      part = file && (await this.#open(file, { ...access, tenant: head.tenant, purpose: "ids" }));
    }
    if (part === undefined) throw new SegmentGone(`part ${key} of an ID summary cannot be read`);
    return (part as Segment).sections;
  }

  #createSource(file: SegmentFile): SegmentSource {
    const source = segmentSource(file, this.#options);
    return {
      ...(this.#remote?.reads.wrap(file, source) ?? source),
      cache: this.#sections,
      onDamage: (error) => this.#discard(file, error),
    };
  }

  #discard(file: SegmentFile, error: Corrupt): void {
    const { objects, logger, meter, marksDamage } = this.#options;
    const { key } = file;
    void this.forget(file);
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
  #logFailure(key: string, err: unknown): undefined {
    const level = err instanceof Unavailable ? "debug" : "warn";
    this.#options.logger.log(level, "failed to read index segments", { key, err });
  }
}
