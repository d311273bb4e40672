/**
 * Cached listings of index folders. A listing is valid for a minute, and for another minute it is
 * served while it is refreshed. While the store is unavailable the last one stands in.
 *
 * An eventually consistent store may omit a recent file, even one that it has listed before. Such a
 * file stays listed until a request for it finds it gone.
 */

import { type CacheRegion, MemoryCache, type Sized } from "../../cache/cache.ts";
import { isIndexKey } from "../../index/table.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";

/** The same as in Loki's list cache. Uploads of this process show at once. */
export const LISTING_MS = 60_000;
/** How long after its upload a file may be missing from a listing. */
export const RECENT_MS = 600_000;
const CACHE_BYTES = 32 << 20;
const NAME_BYTES = 150;

/** Both are sorted. */
export interface Listing {
  readonly folders: readonly string[];
  readonly keys: readonly string[];
}

export interface Freshness {
  /** Bypasses the cache, also when the store fails. */
  readonly fresh?: boolean;
  /** Shortens the validity of a cached listing. */
  readonly maxAgeMs?: number | undefined;
  /** Called when an expired listing stands in. */
  readonly lagging?: (lag: Lag) => void;
}

export interface Lag {
  readonly ms: number;
  readonly why: Unavailable;
}

export interface ListingsOptions {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly listingMs?: number;
}

interface Entry {
  listing: Listing;
  readonly requestedMs: number;
  /** Known to be outdated, so it only stands in when the store fails. */
  readonly isInvalid?: boolean;
  /** Why the last refresh failed. */
  failure?: Unavailable;
}

export class Listings {
  readonly #options: ListingsOptions;
  readonly #cache: CacheRegion<Entry>;
  /** Upload times of recent files, by key. */
  readonly #recent = new Map<string, number>();

  constructor(options: ListingsOptions) {
    this.#options = options;
    // Outside the shared budget, where a large index file and its listings would evict each other.
    const memory = new MemoryCache();
    this.#cache = memory.region("index_listings", { maxBytes: CACHE_BYTES, keepsOversized: true });
  }

  /** `folder` ends in "/". Throws Unavailable if there is no listing to stand in. */
  async of(folder: string, { fresh, maxAgeMs, lagging }: Freshness = {}): Promise<Listing> {
    const { clock, listingMs = LISTING_MS } = this.#options;
    const cached = this.#cache.get(folder);
    if (fresh || cached === undefined) return await this.#refresh(folder);
    const ttlMs = Math.min(maxAgeMs ?? LISTING_MS, listingMs);
    const ageMs = clock.nowMs() - cached.requestedMs;
    if (cached.isInvalid || ageMs >= 2 * ttlMs) {
      return await this.#refresh(folder).catch((error: unknown) => {
        if (!(error instanceof Unavailable)) throw error;
        lagging?.({ ms: ageMs, why: error });
        return cached.listing;
      });
    }
    if (ageMs >= ttlMs) {
      if (cached.failure !== undefined) lagging?.({ ms: ageMs, why: cached.failure });
      this.#refresh(folder).catch(() => {});
    }
    return cached.listing;
  }

  /** Lists a file that this process has uploaded. */
  add(key: string): void {
    this.#recent.set(key, this.#options.clock.nowMs());
    this.#expireRecent();
    for (const folder of this.#cache.keys()) {
      const cached = key.startsWith(folder) && this.#cache.peek(folder);
      if (cached) cached.listing = withFiles(folder, cached.listing, [key]);
    }
  }

  /** A listed file is gone, and its replacement may be anywhere below the folder `within`. */
  gone(key: string, within: string): void {
    this.#recent.delete(key);
    for (const folder of this.#cache.keys().filter((name) => name.startsWith(within))) {
      const cached = this.#cache.peek(folder);
      // A refresh in flight may be outdated too.
      this.#cache.delete(folder);
      if (cached === undefined) continue;
      const listing = { ...cached.listing, keys: cached.listing.keys.filter((own) => own !== key) };
      this.#cache.set(folder, { ...cached, listing, isInvalid: true }, listingBytes(listing));
    }
  }

  clear(): void {
    this.#cache.clear();
  }

  async #refresh(folder: string): Promise<Listing> {
    try {
      const { listing } = (await this.#cache.load(folder, () => this.#list(folder)))!;
      return listing;
    } catch (error) {
      const cached = this.#cache.peek(folder);
      if (cached !== undefined && error instanceof Unavailable) cached.failure = error;
      throw error;
    }
  }

  async #list(folder: string): Promise<Sized<Entry>> {
    const requestedMs = this.#options.clock.nowMs();
    const { folders, objects } = await this.#options.objects.folders(folder);
    const keys = new Set<string>();
    for (const { key, modifiedMs = 0 } of objects.filter(({ key }) => isIndexKey(key))) {
      keys.add(key);
      this.#recent.set(key, Math.max(modifiedMs, this.#recent.get(key) ?? 0));
    }
    this.#expireRecent();
    const recent = () => [...this.#recent.keys()].filter((key) => key.startsWith(folder));
    const omitted = recent().filter((key) => !keys.has(key) && !key.includes("/", folder.length));
    await Promise.all(omitted.map((key) => this.#probe(key)));
    const listing = withFiles(folder, { folders, keys: [...keys] }, recent());
    return { value: { listing, requestedMs }, bytes: listingBytes(listing) };
  }

  async #probe(key: string): Promise<void> {
    try {
      const found = await this.#options.objects.get(key, { range: { offset: 0, size: 0 } });
      if (found === undefined) this.#recent.delete(key);
    } catch (error) {
      // An outage is no proof that the file is gone.
      if (!(error instanceof Unavailable)) throw error;
    }
  }

  #expireRecent(): void {
    const oldestMs = this.#options.clock.nowMs() - RECENT_MS;
    for (const [key, uploadedMs] of this.#recent) {
      if (uploadedMs <= oldestMs) this.#recent.delete(key);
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
  return NAME_BYTES * (1 + folders.length + keys.length);
}
