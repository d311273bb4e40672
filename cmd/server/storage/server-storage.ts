/**
 * Gives a running server its access to stored logs. It adds chunk and index caches and request
 * metrics to the configured buckets. Index files and segments of a remote bucket are cached on the
 * local disk, and a background task keeps them current.
 */

import { resolve } from "node:path";
import { DiskObjectStore, measureDiskAbove } from "../../../adapters/disk/object-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { RoleContext } from "../../../core/server/roles/context.ts";
import { DiskCaches } from "../../../core/server/roles/disk-caches.ts";
import { createRoleBuckets, getIndexConfigBlock } from "../../../core/server/roles/store.ts";
import type { TenantLimits } from "../../../core/server/settings/tenant-limits.ts";
import type { IndexSync, PrefetchDays } from "../../../core/storage/store/index/index-sync.ts";
import { LocalIndexFiles } from "../../../core/storage/store/index/local-index-files.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { startSegmentBuild } from "../../platform/background.ts";
import { runtime } from "../../platform/runtime.ts";
import type { ConfiguredStore } from "../../stores/store-config.ts";
import { withMemcached } from "./caches.ts";

export interface ServerStorageDeps extends RoleContext {
  readonly storage: ConfiguredStore;
  readonly limits: TenantLimits;
  /** Set if `storage` keeps index segments on the local disk. */
  readonly hasLocalSegments: boolean;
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
  readonly #diskCaches: DiskCaches;
  readonly #syncs: readonly IndexSync[];
  readonly #deps: ServerStorageDeps;
  readonly localIndexFiles: LocalIndexFiles;
  /** How many recent days of each tenant's index are downloaded before any query needs them. */
  readonly #prefetchDays: PrefetchDays;
  readonly #shutdown = new AbortController();
  #backgroundTasks: Promise<unknown> = Promise.resolve();

  constructor(deps: ServerStorageDeps) {
    const { config, storage, limits, logger, meter } = deps;
    this.#deps = deps;
    this.localIndexFiles = openLocalIndexFiles(config, logger);

    const indexConfigBlock = getIndexConfigBlock(storage.stores.at(-1)!);
    const days = config.number(`${indexConfigBlock}.query_ready_num_days`);
    this.#prefetchDays = {
      forTenant: (tenant) => Math.max(days, limits.forTenant(tenant as Tenant).queryReadyIndexDays),
      max: () => Math.max(days, limits.maxQueryReadyIndexDays),
    };
    storage.setTelemetry({ meter, logger });
    const cacheDeps = {
      logger,
      meter,
      signal: this.#shutdown.signal,
      compacts: deps.roles.includes("compactor"),
    };
    const isCached = deps.roles.some((role) => CACHING_ROLES.includes(role));
    const cached = isCached ? withMemcached(config, storage, cacheDeps) : storage;
    this.#diskCaches = new DiskCaches(deps, {
      stores: cached.stores,
      hasLocalSegments: deps.hasLocalSegments,
      openFolder(location) {
        const folder = new DiskObjectStore(resolve(location), { isDurable: false });
        return { folder, measureDisk: () => measureDiskAbove(resolve(location)) };
      },
    });
    const caches = this.#diskCaches.byStore;
    const stores = cached.stores.map((store, index) => ({ ...store, ...caches[index]! }));
    this.buckets = createRoleBuckets(deps, {
      stores,
      schema: storage.schema,
      unsupportedPeriods: storage.unsupportedPeriods,
      localIndexFiles: this.localIndexFiles,
      startBuild: startSegmentBuild,
    });
    this.#syncs = this.#diskCaches.createSyncs(this.buckets.all, this.#prefetchDays);
  }

  /** Downloads the index of the recent days, then keeps syncing in the background. */
  async start(): Promise<void> {
    await this.localIndexFiles.uploadLeftovers(this.buckets);
    if (this.#prefetchDays.max() > 0) await Promise.all(this.#syncs.map((sync) => sync.sync()));
    const { signal } = this.#shutdown;
    const loops = [this.#diskCaches, ...this.#syncs].map((task) => task.run(signal));
    if (this.#deps.roles.includes("ingester"))
      loops.push(this.localIndexFiles.runExpiryLoop(signal));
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

export function openLocalIndexFiles(config: Config, logger: Logger): LocalIndexFiles {
  const open = (shipper: string) => {
    const path = config.text(`storage_config.${shipper}.active_index_directory`);
    return path === "" ? undefined : new DiskObjectStore(resolve(path));
  };
  return new LocalIndexFiles({
    ...runtime,
    logger,
    tsdbFolder: open("tsdb_shipper"),
    boltFolder: open("boltdb_shipper"),
  });
}
