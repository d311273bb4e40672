/**
 * Gives a running server its access to stored logs. It adds chunk and index caches and request
 * metrics to the configured buckets. Index files of a remote bucket are cached on the local disk,
 * and a background task keeps them current.
 */

import { resolve } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Role } from "../../../core/config/targets.ts";
import type { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import { isBolt } from "../../../core/model/schema.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { FETCH_BOUNDS, type FetchBounds } from "../../../core/query/engine/scan/prefetch.ts";
import type { TenantLimits } from "../../../core/server/settings/tenant-limits.ts";
import { IndexCache } from "../../../core/storage/store/index/index-cache.ts";
import type { IndexCacheSettings } from "../../../core/storage/store/index/index-files.ts";
import { IndexSync, type PrefetchDays } from "../../../core/storage/store/index/index-sync.ts";
import { LISTING_MS } from "../../../core/storage/store/index/listings.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { prefixedStore } from "../../../core/storage/store/objects/prefixed.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";
import { createServerBuckets } from "../../stores/open-buckets.ts";
import { createServerSegmentSettings } from "../../stores/segment-settings.ts";
import type { ConfiguredStore, PeriodStore } from "../../stores/store-config.ts";
import { sharesRings } from "../cluster/rings.ts";
import { getMemoryCache, withMemcached } from "./caches.ts";
import { LocalIndexFiles } from "./local-index-files.ts";

export interface ServerStorageDeps {
  readonly config: Config;
  readonly storage: ConfiguredStore;
  readonly limits: TenantLimits;
  readonly logger: Logger;
  readonly memory: MemoryBudget;
  readonly meter: Meter;
  /** The name that identifies this process in the names of uploaded index files. */
  readonly uploader: string;
  readonly roles: readonly Role[];
}

/** Roles that use the shared memcached caches. */
const CACHING_ROLES: readonly string[] = ["ingester", "querier", "index-gateway", "ruler"];

/**
 * How long shutdown waits for pending index segments to be written. The compactor builds any
 * missing ones later.
 */
const SEGMENT_DRAIN_MS = 5000;

/**
 * The buckets of a running server, together with the background work that keeps their index caches
 * current.
 */
export class ServerStorage {
  readonly buckets: Buckets;
  readonly #syncs: readonly IndexSync[];
  readonly #deps: ServerStorageDeps;
  readonly #localIndexFiles: LocalIndexFiles;
  /** How many recent days of each tenant's index are downloaded before any query needs them. */
  readonly #prefetchDays: PrefetchDays;
  readonly #shutdown = new AbortController();
  #backgroundTasks: Promise<unknown> = Promise.resolve();

  constructor(deps: ServerStorageDeps) {
    const { config, storage, limits, logger, meter, uploader } = deps;
    this.#deps = deps;
    this.#localIndexFiles = new LocalIndexFiles(config, logger);

    const indexConfigBlock = getIndexConfigBlock(storage.stores.at(-1)!);
    const resyncMs = config.ms(`${indexConfigBlock}.resync_interval`);
    const days = config.number(`${indexConfigBlock}.query_ready_num_days`);
    this.#prefetchDays = {
      forTenant: (tenant) => Math.max(days, limits.forTenant(tenant as Tenant).queryReadyIndexDays),
      max: () => Math.max(days, limits.maxQueryReadyIndexDays),
    };
    const indexCacheSettings = storage.stores.map((store) =>
      this.#createIndexCacheSettings(store, resyncMs),
    );
    storage.setTelemetry({ meter, logger });
    const cacheDeps = {
      logger,
      meter,
      signal: this.#shutdown.signal,
      compacts: deps.roles.includes("compactor"),
    };
    const isCached = deps.roles.some((role) => CACHING_ROLES.includes(role));
    this.buckets = createServerBuckets(
      isCached ? withMemcached(config, storage, cacheDeps) : storage,
      {
        limits,
        logger,
        meter,
        uploader,
        indexCaches: indexCacheSettings,
        segments: createServerSegmentSettings(
          config,
          storage.stores.length,
          deps.memory.holder("segment_builds"),
        ),
        memory: getMemoryCache(config),
        cacheBytes: chunkCacheBytes(config, storage) / storage.stores.length,
        failFast: true,
      },
    );
    this.#syncs = this.buckets.all.flatMap(({ files }, index) => {
      const { cache } = indexCacheSettings[index]!;
      if (cache === undefined) return [];
      const deps = { files, cache, clock: runtime.clock, logger, meter };
      return [new IndexSync({ ...deps, resyncMs, ready: this.#prefetchDays })];
    });
  }

  #createIndexCacheSettings(store: PeriodStore, resyncMs: number): IndexCacheSettings {
    const { config, storage, roles, logger } = this.#deps;
    // A clustered ingester keeps local copies of its index uploads, so that it still knows its
    // recently flushed chunks after a restart.
    const keepsCopies = roles.includes("ingester") && sharesRings(config);
    const location = config.text(`${getIndexConfigBlock(store)}.cache_location`);
    const folder = openIndexCacheFolder(location, store, storage);
    const ttlMs = config.ms(`${getIndexConfigBlock(store)}.cache_ttl`);
    return {
      ...(keepsCopies && {
        onUpload: this.#localIndexFiles.saveLocalCopy.bind(this.#localIndexFiles),
      }),
      listingMs: Math.min(LISTING_MS, resyncMs),
      readersBytes:
        config.bytes("storage_config.tsdb_shipper.open_files_bytes") / storage.stores.length,
      ...(folder && {
        cache: new IndexCache({ folder, clock: runtime.clock, logger, ttlMs }),
      }),
    };
  }

  /** Downloads the index of the recent days, then keeps syncing in the background. */
  async start(): Promise<void> {
    await this.#localIndexFiles.uploadLeftovers(this.buckets);
    if (this.#prefetchDays.max() > 0) await Promise.all(this.#syncs.map((sync) => sync.sync()));
    const { signal } = this.#shutdown;
    const loops = this.#syncs.map((sync) => sync.run(signal));
    if (this.#deps.roles.includes("ingester"))
      loops.push(this.#localIndexFiles.runExpiryLoop(signal));
    this.#backgroundTasks = Promise.all(loops);
  }

  async close(): Promise<void> {
    const stopMs = this.#deps.config.ms("server.graceful_shutdown_timeout");
    // Segments get at most a sixth of the shutdown timeout.
    const drainMs = Math.min(SEGMENT_DRAIN_MS, stopMs / 6);
    await Promise.all(this.buckets.all.map(({ segmentWriter }) => segmentWriter?.close(drainMs)));
    this.#shutdown.abort();
    await this.#backgroundTasks;
  }
}

/**
 * Returns how many bytes and concurrent reads (`spans`) one query may have in flight. Concurrency
 * is capped, because a low value suffices for any store and keeps cancellation fast.
 */
export function readFetchBounds(config: Config): FetchBounds {
  const parallel = config.number("storage_config.max_parallel_get_chunk");
  return {
    bytes: config.bytes("storage_config.max_bytes_in_flight"),
    spans: Math.max(1, Math.min(FETCH_BOUNDS.spans, parallel)),
  };
}

/**
 * Opens the local folder that caches a store's index files. Returns undefined if no location is
 * configured or the store is already local.
 */
function openIndexCacheFolder(
  location: string,
  store: PeriodStore,
  { stores }: ConfiguredStore,
): ObjectStore | undefined {
  const isLocal = store.indexObjects === undefined && store.form === "filesystem";
  if (location === "" || isLocal) return undefined;
  const folder = new DiskObjectStore(resolve(location));
  if (stores.length === 1) return folder;
  // Two stores may have tables with the same name, so each store gets its own subfolder, named as
  // in Loki.
  const [first] = [...(store.periods ?? [])];
  const day = new Date(first?.fromMs ?? 0).toISOString().slice(0, 10);
  return prefixedStore(folder, `${first?.objectStore ?? "store"}_${day}/`);
}

/**
 * Returns the chunk cache size. The default is reduced if memory is scarce, or if chunks are on
 * local disk, where the OS page cache already holds them.
 */
function chunkCacheBytes(config: Config, { stores }: ConfiguredStore): number {
  const key = "storage_config.chunk_cache_bytes";
  const bytes = config.bytes(key);
  if (!config.isDefault(key)) return bytes;
  const isLocal = stores.every(({ form }) => form === "filesystem");
  return Math.min(isLocal ? bytes / 4 : bytes, memoryLimit() / 16);
}

/** Returns the path of the configuration block for the index type of a store. */
function getIndexConfigBlock(store: PeriodStore): string {
  const periods = [...(store.periods ?? [])];
  const isBoltOnly = periods.length > 0 && periods.every(isBolt);
  return `storage_config.${isBoltOnly ? "boltdb_shipper" : "tsdb_shipper"}`;
}
