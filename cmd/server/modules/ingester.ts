/**
 * Defines the server modules for the ingester role: the ingester itself and the lock on its WAL
 * directory.
 */

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { ignoreErrorCodes } from "../../../adapters/disk/files.ts";
import { LocalWalDisk } from "../../../adapters/disk/log-disk.ts";
import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { IngesterRole } from "../../../core/server/roles/ingester.ts";
import { offloadIndexing } from "../../platform/background.ts";
import { hasVolatileStore } from "../../stores/store-config.ts";
import { createIngesterCodecs } from "../compactor/compression-offload.ts";
import { openBucketRequests } from "../compactor/deletes.ts";
import { openShutdownMarker } from "../ingest/shutdown-marker.ts";
import { lockWalFolder } from "../ingest/wal-lock.ts";
import type { ModuleContext } from "./context.ts";

/** Builds the ingester before any module starts, since the servers need it during the WAL replay. */
export function createIngester(context: ModuleContext): IngesterRole {
  const { settings, store, patterns, cluster } = context;
  const { config, codecs, logger, meter } = context.shared;
  return new IngesterRole(context.shared, {
    buckets: store.buckets,
    hasVolatileStore: hasVolatileStore(context.storage),
    cluster: () => cluster.instance,
    walDisk: new LocalWalDisk(settings.walDir),
    readLastWalWriteMs: () => lastWriteMs(settings.walDir),
    localIndexFiles: store.localIndexFiles,
    marker: openShutdownMarker(config.text("ingester.shutdown_marker_path"), meter),
    blockCodecs: createIngesterCodecs(codecs),
    offloadIndexing,
    openDeleteRequests: () => openBucketRequests(settings, logger),
    patterns: patterns?.store,
    hasPatternIngesters: () => patterns?.hasPatternIngesters() === true,
  });
}

/** Returns the start and stop steps. The WAL directory stays locked while the ingester runs. */
export function ingesterModules(context: ModuleContext, ingester: IngesterRole): Module[] {
  const { settings } = context;
  const { logger } = context.telemetry;
  const walLock = defineModule({
    name: "wal",
    needs: [],
    open: () =>
      settings.ingester.wal.enabled ? lockWalFolder(settings.walDir, logger) : undefined,
    close: async (unlock) => {
      if (unlock === undefined) return;
      // Queries have read stored lines from the parts until now, and no delete request would reach
      // them later.
      if (ingester.lifecycle.hasStoredAll) {
        await ingester.ingester.parts
          .removeUnlistedFiles()
          .catch((err) => logger.log("warn", "failed to remove the WAL's parts", { err }));
      }
      unlock();
    },
  });
  const role: Module = {
    name: "ingester",
    needs: ["wal", "store", "grpc"],
    start: (signal) => ingester.start(signal),
    stop: () => ingester.stop(),
    getNotReadyReason: () => ingester.getNotReadyReason(),
    state: () => ingester.state,
  };
  return [walLock, role];
}

const WAL_SEGMENT_NAME = /\d{8}$/;

/** Returns the latest modification time of any non-empty WAL segment. */
async function lastWriteMs(walDir: string): Promise<number> {
  let latestMs = 0;
  const names = await ignoreErrorCodes(["ENOENT"], readdir(walDir, { recursive: true }));
  for (const name of names ?? []) {
    if (!WAL_SEGMENT_NAME.test(name)) continue;
    const { size, mtimeMs } = await stat(join(walDir, name));
    if (size > 0) latestMs = Math.max(latestMs, Math.floor(mtimeMs));
  }
  return latestMs;
}
