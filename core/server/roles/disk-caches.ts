/**
 * Builds the caches that a server keeps of remote stores on its local disk: index files, and ranges
 * of index segments. Those in one `cache_location` share its space.
 */
import type { MeasureDisk, ObjectStore } from "../../ports/object-store.ts";
import type { Bucket, BucketOptions } from "../../storage/store/bucket.ts";
import { ANY_CACHE_FILE_PATTERN, IndexCache } from "../../storage/store/index/index-cache.ts";
import { IndexSync, type PrefetchDays } from "../../storage/store/index/index-sync.ts";
import { type CacheFolder, DiskCache } from "../../storage/store/objects/disk-cache.ts";
import { SegmentCache } from "../../storage/store/segments/segment-cache.ts";
import type { RoleContext } from "./context.ts";
import { getIndexConfigBlock, type StoreCaches } from "./store.ts";

type Store = Pick<BucketOptions, "indexObjects" | "form" | "periods">;

export interface DiskCachePorts {
  /** The stores, starting with that of the oldest period. */
  readonly stores: readonly Store[];
  /** Opens a `cache_location`. Its writes need not be durable. */
  readonly openFolder: (location: string) => { folder: ObjectStore; measureDisk: MeasureDisk };
  /** Set if segments are on the local disk although the store is remote. */
  readonly hasLocalSegments?: boolean;
}

export class DiskCaches {
  /** One element for each store. */
  readonly byStore: readonly StoreCaches[];
  readonly #context: RoleContext;
  readonly #ports: DiskCachePorts;
  readonly #byLocation = new Map<string, DiskCache>();

  constructor(context: RoleContext, ports: DiskCachePorts) {
    const { config, clock, logger, meter, cache: memory } = context;
    const { stores, hasLocalSegments = false } = ports;
    this.#context = context;
    this.#ports = ports;
    this.byStore = stores.map((store) => {
      const folder = this.#openFolder(store);
      const ttlMs = config.ms(`${getIndexConfigBlock(store)}.cache_ttl`);
      const options = folder && { folder, clock, logger, meter, memory, ttlMs };
      const cachesSegments = store.form !== "filesystem" && !hasLocalSegments;
      return {
        indexCache: options && new IndexCache(options),
        segmentCache: options && cachesSegments ? new SegmentCache(options) : undefined,
        hasLocalSegments,
      };
    });
  }

  /** Returns what keeps the caches of these buckets current. They are in the order of the stores. */
  createSyncs(buckets: readonly Bucket[], ready: PrefetchDays): IndexSync[] {
    const { config, clock, logger, meter } = this.#context;
    const block = getIndexConfigBlock(this.#ports.stores.at(-1)!);
    const resyncMs = config.ms(`${block}.resync_interval`);
    return buckets.flatMap(({ files, segments }, index) => {
      const cache = this.byStore[index]!.indexCache;
      const options = { files, segments, clock, logger, meter, resyncMs, ready };
      return cache === undefined ? [] : new IndexSync({ ...options, cache });
    });
  }

  /** Keeps the caches within the free space until the signal aborts, and then ends their writes. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([...this.#byLocation.values()].map((cache) => cache.run(signal)));
    for (const { segmentCache } of this.byStore) await segmentCache?.drain();
  }

  /** Returns undefined if no location is configured or the store is already local. */
  #openFolder(store: Store): CacheFolder | undefined {
    const { config, clock, logger, meter } = this.#context;
    const location = config.text(`${getIndexConfigBlock(store)}.cache_location`);
    const isLocal = store.indexObjects === undefined && store.form === "filesystem";
    if (location === "" || isLocal) return undefined;
    const cache =
      this.#byLocation.get(location) ??
      new DiskCache({
        ...this.#ports.openFolder(location),
        maxBytes: config.bytes("storage_config.disk_cache_bytes"),
        pattern: ANY_CACHE_FILE_PATTERN,
        clock,
        logger,
        meter,
      });
    this.#byLocation.set(location, cache);
    if (this.#ports.stores.length === 1) return cache;
    // Two stores may have tables with the same name, so each store gets its own subfolder, named as
    // in Loki.
    const [first] = [...(store.periods ?? [])];
    const day = new Date(first?.fromMs ?? 0).toISOString().slice(0, 10);
    return cache.subfolder(`${first?.objectStore ?? "store"}_${day}/`);
  }
}
