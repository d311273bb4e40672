/** The buckets of a server, with the cache of their index files and the metrics of their requests. */

import { resolve } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Role } from "../../../core/config/targets.ts";
import { isBolt } from "../../../core/model/schema.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { FETCH_BOUNDS, type FetchBounds } from "../../../core/query/engine/scan/prefetch.ts";
import type { TenantLimits } from "../../../core/server/settings/tenant-limits.ts";
import { IndexCache } from "../../../core/storage/store/index/index-cache.ts";
import type { IndexCacheSettings } from "../../../core/storage/store/index/index-files.ts";
import { IndexSync, type ReadyDays } from "../../../core/storage/store/index/index-sync.ts";
import { LISTING_MS } from "../../../core/storage/store/index/listings.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { prefixedStore } from "../../../core/storage/store/objects/prefixed.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";
import { createBuckets } from "../../stores/bucket.ts";
import { serverSegments } from "../../stores/segments.ts";
import type { ConfiguredStore, PeriodStore } from "../../stores/store-config.ts";
import { sharesRings } from "../cluster/rings.ts";
import { ActiveIndex } from "./active-index.ts";
import { memoryCache, withMemcached } from "./caches.ts";

export interface ServedStoreDeps {
  readonly config: Config;
  readonly storage: ConfiguredStore;
  readonly limits: TenantLimits;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly uploader: string;
  readonly roles: readonly Role[];
}

/** Roles that use the shared memcached caches. */
const CACHING_ROLES: readonly string[] = ["ingester", "querier", "index-gateway", "ruler"];

/** How long a stop waits for index segments. The compactor builds the rest later. */
const SEGMENT_DRAIN_MS = 5000;

export class ServedStore {
  readonly buckets: Buckets;
  readonly #syncs: readonly IndexSync[];
  readonly #deps: ServedStoreDeps;
  readonly #active: ActiveIndex;
  readonly #ready: ReadyDays;
  readonly #shutdown = new AbortController();
  #running: Promise<unknown> = Promise.resolve();

  constructor(deps: ServedStoreDeps) {
    const { config, storage, limits, logger, meter, uploader } = deps;
    this.#deps = deps;
    this.#active = new ActiveIndex(config, logger);
    const keepsCopies = deps.roles.includes("ingester") && sharesRings(config);
    const shipper = (store: PeriodStore) => {
      const periods = [...(store.periods ?? [])];
      const isBoltOnly = periods.length > 0 && periods.every(isBolt);
      return `storage_config.${isBoltOnly ? "boltdb_shipper" : "tsdb_shipper"}`;
    };
    const newest = shipper(storage.stores.at(-1)!);
    const resyncMs = config.ms(`${newest}.resync_interval`);
    const days = config.number(`${newest}.query_ready_num_days`);
    this.#ready = {
      of: (tenant) => Math.max(days, limits.of(tenant as Tenant).queryReadyIndexDays),
      most: () => Math.max(days, limits.queryReadyIndexDaysMax),
    };
    const keepings = storage.stores.map((store): IndexCacheSettings => {
      const location = config.text(`${shipper(store)}.cache_location`);
      const folder = cacheFolder(location, store, storage);
      const ttlMs = config.ms(`${shipper(store)}.cache_ttl`);
      return {
        ...(keepsCopies && { onUpload: this.#active.keep.bind(this.#active) }),
        listingMs: Math.min(LISTING_MS, resyncMs),
        readersBytes:
          config.bytes("storage_config.tsdb_shipper.open_files_bytes") / storage.stores.length,
        ...(folder && {
          cache: new IndexCache({ folder, clock: runtime.clock, logger, ttlMs }),
        }),
      };
    });
    storage.setTelemetry({ meter, logger });
    const cacheDeps = {
      logger,
      meter,
      signal: this.#shutdown.signal,
      compacts: deps.roles.includes("compactor"),
    };
    const isCached = deps.roles.some((role) => CACHING_ROLES.includes(role));
    this.buckets = createBuckets(isCached ? withMemcached(config, storage, cacheDeps) : storage, {
      limits,
      logger,
      meter,
      uploader,
      keepings,
      segments: serverSegments(config, storage.stores.length),
      memory: memoryCache(config),
      cacheBytes: chunkCacheBytes(config, storage) / storage.stores.length,
      impatient: true,
    });
    this.#syncs = this.buckets.all.flatMap(({ files }, index) => {
      const { cache } = keepings[index]!;
      if (cache === undefined) return [];
      const deps = { files, cache, clock: runtime.clock, logger, meter };
      return [new IndexSync({ ...deps, resyncMs, ready: this.#ready })];
    });
  }

  /** Waits for the query-ready index tables, then keeps syncing in the background. */
  async start(): Promise<void> {
    await this.#active.takeLeftovers(this.buckets);
    if (this.#ready.most() > 0) await Promise.all(this.#syncs.map((sync) => sync.sync()));
    const { signal } = this.#shutdown;
    const loops = this.#syncs.map((sync) => sync.run(signal));
    if (this.#deps.roles.includes("ingester")) loops.push(this.#active.expireUntil(signal));
    this.#running = Promise.all(loops);
  }

  async close(): Promise<void> {
    const stopMs = this.#deps.config.ms("server.graceful_shutdown_timeout");
    const drainMs = Math.min(SEGMENT_DRAIN_MS, stopMs / 6);
    await Promise.all(this.buckets.all.map(({ segmentWriter }) => segmentWriter?.close(drainMs)));
    this.#shutdown.abort();
    await this.#running;
  }
}

/**
 * The prefetch limits of one query. Low concurrency suffices for any store and is quick to cancel.
 */
export function fetchBounds(config: Config): FetchBounds {
  const parallel = config.number("storage_config.max_parallel_get_chunk");
  return {
    bytes: config.bytes("storage_config.max_bytes_in_flight"),
    spans: Math.max(1, Math.min(FETCH_BOUNDS.spans, parallel)),
  };
}

/** Returns undefined if no location is configured or the store is already local. */
function cacheFolder(
  location: string,
  store: PeriodStore,
  { stores }: ConfiguredStore,
): ObjectStore | undefined {
  const isLocal = store.indexObjects === undefined && store.form === "filesystem";
  if (location === "" || isLocal) return undefined;
  const folder = new DiskObjectStore(resolve(location));
  if (stores.length === 1) return folder;
  // Two stores may have tables of one name; Loki tells their folders apart in the same way.
  const [first] = [...(store.periods ?? [])];
  const day = new Date(first?.fromMs ?? 0).toISOString().slice(0, 10);
  return prefixedStore(folder, `${first?.objectStore ?? "store"}_${day}/`);
}

/** The default shrinks in a small process, and on a local disk, where the page cache has the chunks. */
function chunkCacheBytes(config: Config, { stores }: ConfiguredStore): number {
  const key = "storage_config.chunk_cache_bytes";
  const bytes = config.bytes(key);
  if (!config.isDefault(key)) return bytes;
  const isLocal = stores.every(({ form }) => form === "filesystem");
  return Math.min(isLocal ? bytes / 4 : bytes, memoryLimit() / 16);
}
