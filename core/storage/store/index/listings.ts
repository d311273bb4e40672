/**
 * Caches the listings of index folders. A listing is valid for a minute, and is served for another
 * minute while it is refreshed in the background. During an outage, the last listing is used as a
 * fallback.
 *
 * An eventually consistent store may omit a file, even one that it listed before. A known file
 * therefore stays listed until a direct request confirms that it is gone.
 *
 * The compactor moves series from a table's folder into its tenant subfolders. A subfolder's
 * listing is trusted only if it was requested after the last observed change to the table's folder.
 */

import { type CacheRegion, MemoryCache, type Sized } from "../../../lib/cache/cache.ts";
import { createExpiryClock } from "../../../lib/concurrency/expiry-clock.ts";
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { Unavailable } from "../../../model/errors.ts";
import { type Clock, toTicksMs } from "../../../ports/clock.ts";
import type { Folders, ObjectStore } from "../../../ports/object-store.ts";
import { isIndexKey } from "../../tsdb/table.ts";
import { ListingBatcher } from "../objects/listing-batcher.ts";
import { objectExists } from "../objects/visibility.ts";

/** How long a listing is valid, as in Loki. This process's own uploads appear immediately. */
export const LISTING_MS = 60_000;
/** How long after its upload a file may be missing from a listing. */
export const MAX_LISTING_LAG_MS = 600_000;
const CACHE_BYTES = 32 << 20;
const ESTIMATED_BYTES_PER_NAME = 150;
const CONCURRENT_PROBES = 16;

/** The subfolders and index file keys of a folder, both sorted. */
export interface Listing {
  readonly folders: readonly string[];
  readonly keys: readonly string[];
}

/** Options that say how recent a listing must be. */
export interface Freshness {
  /** Bypasses the cache, also when the store fails. */
  readonly fresh?: boolean;
  /** Shortens the validity of a cached listing. */
  readonly maxAgeMs?: number | undefined;
  /** Called when a stale listing is served because the store is unavailable. */
  readonly onStale?: (lag: Lag) => void;
}

/** The age of a stale listing, and the error that prevented its refresh. */
export interface Lag {
  readonly ageMs: number;
  readonly cause: Unavailable;
  /** Set if the folder is known to have changed, or the ingesters that cover for it have. */
  readonly isOutdated?: true;
}

export interface ListingsOptions {
  readonly objects: ObjectStore;
  /** The key prefix of the tables, such as `index/`. With it, their listings share requests. */
  readonly batchedPrefix?: string | undefined;
  readonly clock: Clock;
  readonly listingMs?: number;
  /** For how long queries find newly flushed chunks without a new listing. By default, never. */
  readonly flushCoverageMs?: number;
  readonly memory?: MemoryCache;
}

interface Entry {
  listing: Listing;
  readonly requestedMs: number;
  /** The sequence number of the request that produced this listing. */
  readonly request: number;
  /**
   * The latest request number at the time this folder's files were seen to change. Subfolder
   * listings must be newer.
   */
  readonly changedAfter: number;
  /** Set if the listing is known to be outdated. It is then used only if the store fails. */
  readonly isInvalid?: boolean;
  /** Why the last refresh failed. */
  failure?: Unavailable;
}

export class Listings {
  readonly #options: ListingsOptions;
  readonly #cache: CacheRegion<Entry>;
  readonly #batcher: ListingBatcher;
  readonly #readExpiryMs: () => number;
  /** Upload times of recent files on the monotonic clock, by key. */
  readonly #recentUploads = new Map<string, number>();
  /** For each request in flight, the files that this process has uploaded meanwhile. */
  readonly #concurrentUploads = new Set<string[]>();
  #lastRequestNumber = 0;
  /** Listings from requests up to this number are outdated. */
  #expiredRequest = 0;
  /** The tick time of the latest start, expiry or upload. What was stored before needs the index. */
  #coveredSinceMs: number;
  /** Added to a tick time, this gives the earliest date that the listed files' dates allow. */
  #minEpochMs = Number.NEGATIVE_INFINITY;

  constructor(options: ListingsOptions) {
    this.#options = options;
    this.#coveredSinceMs = options.clock.ticksMs();
    this.#readExpiryMs = createExpiryClock(options.clock);
    this.#batcher = new ListingBatcher(options.objects);
    // Use a separate cache. In the shared one, a large index file and its listings would evict each
    // other.
    const memory = options.memory?.createSeparate("index_listings") ?? new MemoryCache();
    this.#cache = memory.region("index_listings", { maxBytes: CACHE_BYTES, keepsOversized: true });
  }

  /**
   * Lists a folder, whose name must end in "/". Throws Unavailable if the store fails and no cached
   * listing can be used.
   */
  async get(folder: string, freshness?: Freshness): Promise<Listing> {
    return (await this.#getEntry(folder, freshness)).listing;
  }

  /**
   * Returns the keys of a folder and of its subfolder `name`. The subfolder's listing is newer than
   * the folder's last observed change, so data that compaction moved there is not missed.
   */
  async withSubfolder(
    folder: string,
    name: string,
    freshness?: Freshness,
  ): Promise<readonly string[]> {
    const { listing, changedAfter } = await this.#getEntry(folder, freshness);
    if (!listing.folders.includes(name)) return listing.keys;
    const subfolder = await this.#getEntry(`${folder}${name}/`, freshness, changedAfter);
    return [...subfolder.listing.keys, ...listing.keys];
  }

  /**
   * Returns a listing from a request numbered above `changedAfter`. If the store is unavailable, it falls
   * back to the cached listing and reports that to the caller.
   */
  async #getEntry(
    folder: string,
    { fresh, maxAgeMs, onStale }: Freshness = {},
    changedAfter = 0,
  ): Promise<Entry> {
    const afterRequest = Math.max(changedAfter, this.#expiredRequest);
    const { listingMs = LISTING_MS } = this.#options;
    const cached = this.#cache.get(folder);
    if (fresh || cached === undefined) return await this.#refresh(folder, afterRequest);
    const ttlMs = Math.min(maxAgeMs ?? LISTING_MS, listingMs);
    const ageMs = this.#readExpiryMs() - cached.requestedMs;
    const isOutdated = cached.isInvalid || cached.request <= afterRequest;
    if (isOutdated || ageMs >= 2 * ttlMs) {
      return await this.#refresh(folder, afterRequest).catch((error: unknown) => {
        if (!(error instanceof Unavailable)) throw error;
        onStale?.({ ageMs, cause: error, ...(isOutdated && { isOutdated }) });
        return cached;
      });
    }
    if (ageMs >= ttlMs) {
      if (cached.failure !== undefined) onStale?.({ ageMs, cause: cached.failure });
      this.#refresh(folder).catch(() => {});
    }
    return cached;
  }

  /**
   * Whether a query from this time on finds all lines despite a stale listing or, without `lag`,
   * despite an unreachable index. It assumes that no line is stored before its timestamp.
   */
  isCovered(fromMs: number, lag?: Lag): boolean {
    const { flushCoverageMs = 0 } = this.#options;
    if (lag !== undefined && !lag.isOutdated && lag.ageMs < flushCoverageMs) return true;
    return fromMs > this.coveredAfterMs;
  }

  /** Lines after this time are found without the index. It is Infinity if there are none. */
  get coveredAfterMs(): number {
    const { clock, flushCoverageMs = 0 } = this.#options;
    if (flushCoverageMs === 0) return Infinity;
    // A clock that has been set back would take days of stored lines for recent ones.
    const nowMs = Math.max(clock.nowMs(), this.#minEpochMs + clock.ticksMs());
    return nowMs - Math.min(flushCoverageMs, clock.ticksMs() - this.#coveredSinceMs);
  }

  /** Adds a file that this process uploaded to the cached listings. */
  add(key: string): void {
    this.#coveredSinceMs = this.#options.clock.ticksMs();
    this.#recentUploads.set(key, this.#options.clock.ticksMs());
    this.#expireRecent();
    for (const uploads of this.#concurrentUploads) uploads.push(key);
    for (const folder of this.#cache.keys()) {
      const cached = key.startsWith(folder) && this.#cache.peek(folder);
      if (!cached) continue;
      this.#addNewFolders(folder, cached, key);
      cached.listing = withFiles(folder, cached.listing, [key]);
    }
  }

  /**
   * A subfolder that a listing lacks was empty at that time, so it has only the uploaded file. This
   * keeps a new table readable if the store fails before a query has listed it.
   */
  #addNewFolders(folder: string, parent: Entry, key: string): void {
    const slash = key.indexOf("/", folder.length);
    if (slash < 0 || parent.listing.folders.includes(key.slice(folder.length, slash))) return;
    const subfolder = key.slice(0, slash + 1);
    if (this.#cache.peek(subfolder) !== undefined) return;
    const entry = { ...parent, listing: { folders: [], keys: [] }, changedAfter: 0 };
    this.#addNewFolders(subfolder, entry, key);
    const listing = withFiles(subfolder, entry.listing, [key]);
    this.#cache.set(subfolder, { ...entry, listing }, listingBytes(listing));
  }

  /**
   * Records that a file is gone, and invalidates all listings under `within`, where its replacement
   * may be.
   */
  markDeleted(key: string, within: string): void {
    this.#recentUploads.delete(key);
    for (const folder of this.#cache.keys().filter((name) => name.startsWith(within))) {
      const cached = this.#cache.peek(folder);
      // A refresh in flight may be outdated too.
      this.#cache.delete(folder);
      if (cached === undefined) continue;
      const listing = {
        ...cached.listing,
        keys: cached.listing.keys.filter((listedKey) => listedKey !== key),
      };
      this.#cache.set(folder, { ...cached, listing, isInvalid: true }, listingBytes(listing));
    }
  }

  /** Outdates all listings, including those in flight. They remain as a fallback for an outage. */
  expire(): void {
    this.#coveredSinceMs = this.#options.clock.ticksMs();
    this.#expiredRequest = this.#lastRequestNumber;
  }

  clear(): void {
    this.#cache.clear();
  }

  async #refresh(folder: string, afterRequest = 0): Promise<Entry> {
    try {
      for (;;) {
        // This may join an older request that is still in flight. If so, the loop sends another.
        const entry = (await this.#cache.load(folder, () => this.#load(folder)))!;
        if (entry.request > afterRequest) return entry;
      }
    } catch (error) {
      const cached = this.#cache.peek(folder);
      if (cached !== undefined && error instanceof Unavailable) cached.failure = error;
      throw error;
    }
  }

  async #load(folder: string): Promise<Sized<Entry>> {
    const requestedMs = this.#readExpiryMs();
    const request = ++this.#lastRequestNumber;
    const uploads: string[] = [];
    this.#concurrentUploads.add(uploads);
    try {
      const listed = await this.#list(folder);
      // Include files uploaded during the request even if they are already deleted, because the
      // response predates their replacement.
      const listing = withFiles(
        folder,
        listed,
        uploads.filter((key) => key.startsWith(folder)),
      );
      const last = this.#cache.peek(folder);
      const isUnchanged =
        last && !last.isInvalid && last.listing.keys.join() === listing.keys.join();
      const changedAfter = isUnchanged ? last.changedAfter : this.#lastRequestNumber;
      return {
        value: { listing, requestedMs, request, changedAfter },
        bytes: listingBytes(listing),
      };
    } finally {
      this.#concurrentUploads.delete(uploads);
    }
  }

  async #list(folder: string): Promise<Listing> {
    const previous = this.#cache.peek(folder)?.listing ?? { folders: [], keys: [] };
    const { folders, objects } = await this.#request(folder);
    const { clock } = this.#options;
    const keys = new Set<string>();
    for (const { key, modifiedMs = 0 } of objects.filter(({ key }) => isIndexKey(key))) {
      keys.add(key);
      this.#minEpochMs = Math.max(this.#minEpochMs, modifiedMs - clock.ticksMs());
      const uploadedMs = toTicksMs(clock, modifiedMs);
      this.#recentUploads.set(key, Math.max(uploadedMs, this.#recentUploads.get(key) ?? -Infinity));
    }
    this.#expireRecent();
    const recent = () => [...this.#recentUploads.keys()].filter((key) => key.startsWith(folder));
    const expectedKeys = new Set([...previous.keys, ...recent()]);
    // These are the expected files, directly in this folder, that the store did not list.
    const omitted = [...expectedKeys].filter(
      (key) => !keys.has(key) && !key.includes("/", folder.length),
    );
    await mapConcurrent(omitted, CONCURRENT_PROBES, async (key) => {
      if (await this.#mayExist(key)) keys.add(key);
      else this.#recentUploads.delete(key);
    });
    const names = new Set(folders);
    const omittedFolders = previous.folders.filter((name) => !names.has(name));
    await mapConcurrent(omittedFolders, CONCURRENT_PROBES, async (name) => {
      const { listing } = await this.#refresh(`${folder}${name}/`);
      if (listing.folders.length + listing.keys.length > 0) names.add(name);
    });
    return withFiles(folder, { folders: [...names], keys: [...keys] }, recent());
  }

  #request(folder: string): Promise<Folders> {
    const { objects, batchedPrefix } = this.#options;
    if (batchedPrefix === undefined || folder === batchedPrefix) return objects.folders(folder);
    const table = folder.slice(0, folder.indexOf("/", batchedPrefix.length) + 1);
    return this.#batcher.folders(folder, table);
  }

  async #mayExist(key: string): Promise<boolean> {
    try {
      return await objectExists(this.#options.objects, key);
    } catch (error) {
      // An outage is no proof that the file is gone.
      if (error instanceof Unavailable) return true;
      throw error;
    }
  }

  #expireRecent(): void {
    const oldestMs = this.#options.clock.ticksMs() - MAX_LISTING_LAG_MS;
    for (const [key, uploadedMs] of this.#recentUploads) {
      if (uploadedMs <= oldestMs) this.#recentUploads.delete(key);
    }
  }
}

/** Adds files from any depth below the folder to its listing. */
function withFiles(folder: string, listing: Listing, files: readonly string[]): Listing {
  const folders = new Set(listing.folders);
  const keys = new Set(listing.keys);
  for (const key of files) {
    const slash = key.indexOf("/", folder.length);
    if (slash < 0) keys.add(key);
    else folders.add(key.slice(folder.length, slash));
  }
  return { folders: [...folders].sort(), keys: [...keys].sort() };
}

function listingBytes({ folders, keys }: Listing): number {
  return ESTIMATED_BYTES_PER_NAME * (1 + folders.length + keys.length);
}
