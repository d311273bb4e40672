/**
 * Periodically syncs the on-disk index cache with the bucket: prefetches recent tables, downloads
 * new files of cached tables, and evicts deleted files and unused tables. Deleted index segments
 * are evicted at the same times.
 */

import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { DAY_MS } from "../../../model/schema.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import { parseIndexKey, tableNumber } from "../../tsdb/table.ts";
import { countOutcome } from "../metered.ts";
import type { SegmentCatalog } from "../segments/catalog.ts";
import type { IndexCache } from "./index-cache.ts";
import { CONCURRENT_FETCHES, CONCURRENT_LISTINGS, type IndexFiles } from "./index-files.ts";

const CLEANUP_INTERVAL_MS = 3_600_000;

export interface IndexSyncOptions {
  readonly files: IndexFiles;
  readonly cache: IndexCache;
  readonly segments?: Pick<SegmentCatalog, "syncDiskCache">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  /** The pause between syncs. */
  readonly resyncMs: number;
  /** How many days of tables to download before any query asks for them. */
  readonly ready: PrefetchDays;
}

/** How many past days to prefetch; 0 for none. The values are read again for each sync. */
export interface PrefetchDays {
  /** Applies to one tenant's files. */
  forTenant(tenant: string): number;
  /** The maximum over all tenants, which applies to multi-tenant files. */
  max(): number;
}

export class IndexSync {
  readonly #options: IndexSyncOptions;

  constructor(options: IndexSyncOptions) {
    this.#options = options;
  }

  /** Syncs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, cache, resyncMs } = this.#options;
    let cleanedMs = clock.ticksMs();
    while (!signal.aborted) {
      await this.sync();
      if (clock.ticksMs() - cleanedMs >= CLEANUP_INTERVAL_MS) {
        await cache.expire();
        cleanedMs = clock.ticksMs();
      }
      await clock.sleep(resyncMs, signal);
    }
  }

  /** Syncs once. A failure is logged and left to the next sync. */
  async sync(): Promise<void> {
    const { files, cache, segments, clock, logger, meter } = this.#options;
    await segments?.syncDiskCache();
    const startMs = clock.ticksMs();
    await countOutcome(meter, "loki_tsdb_shipper_tables_sync_operation_total", async () => {
      const cached = await cache.tables();
      const stored = new Set(await files.tables({ fresh: true }));
      for (const [table, paths] of cached) if (!stored.has(table)) await cache.remove(paths);
      const tables = [...stored].filter((name) => cached.has(name) || this.#shouldPrefetch(name));
      const listings = await mapConcurrent(tables, CONCURRENT_LISTINGS, (table) =>
        this.#listTable(table, cached.get(table) ?? []),
      );
      for (const [index, table] of tables.entries())
        await this.#syncFiles(listings[index]!, cached.get(table) ?? []);
      const seconds = (clock.ticksMs() - startMs) / 1000;
      meter.gauge("loki_tsdb_shipper_tables_download_operation_duration_seconds", seconds);
    }).catch((err) => logger.log("error", "syncing index tables failed", { err }));
  }

  /** Lists the multi-tenant files and those of tenants that are cached or must be prefetched. */
  async #listTable(table: string, cached: readonly string[]): Promise<string[]> {
    const { files, logger } = this.#options;
    const { folders, keys } = await files.folder(table, { fresh: true });
    const cachedTenants = new Set(cached.map((path) => parseIndexKey("", path)?.tenant));
    const keysToCache = [...keys];
    for (const tenant of folders) {
      if (!cachedTenants.has(tenant) && !this.#shouldPrefetch(table, tenant)) continue;
      keysToCache.push(...(await files.folder(`${table}/${tenant}`, { fresh: true })).keys);
    }
    logger.log("debug", "listed files", { "table-name": table, count: keysToCache.length });
    return keysToCache;
  }

  async #syncFiles(keysToCache: readonly string[], cached: readonly string[]): Promise<void> {
    const { files, cache, logger } = this.#options;
    await mapConcurrent(keysToCache, CONCURRENT_FETCHES, async (file) => {
      try {
        if (!(await cache.has(files.cachePath(file)))) await files.download(file);
      } catch (err) {
        // One bad file must not stop the others.
        logger.log("error", "downloading an index file failed", { file, err });
      }
    });
    const listed = new Set(keysToCache.map((key) => files.cachePath(key)));
    await cache.remove(cached.filter((path) => !listed.has(path)));
  }

  /** Without a tenant, checks whether any tenant needs the table. */
  #shouldPrefetch(table: string, tenant?: string): boolean {
    const { clock, ready } = this.#options;
    const days = tenant === undefined ? ready.max() : ready.forTenant(tenant);
    if (days <= 0) return false;
    const today = Math.floor(clock.nowMs() / DAY_MS);
    const day = tableNumber(table);
    return day !== undefined && day >= today - days && day <= today;
  }
}
