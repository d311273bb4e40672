/**
 * Defines the server modules for the ingester role: the ingester itself and the lock on its WAL
 * directory.
 */

import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { createIngesterModule, type LocalIngester, openIngester } from "../ingest/ingester.ts";
import { isShutdownMarkerSet } from "../ingest/shutdown-marker.ts";
import { lockWalFolder } from "../ingest/wal-lock.ts";
import type { ModuleContext } from "./context.ts";

/** Builds the ingester before any module starts, since the servers need it during the WAL replay. */
export async function createIngester(context: ModuleContext): Promise<LocalIngester> {
  const { settings, telemetry, store, patterns, cluster } = context;
  const ingester = openIngester(settings, {
    ...telemetry,
    memory: context.memory,
    buckets: store.buckets,
    ingesters: () => cluster.instance.rings.ring("ingester").instances().length,
    patterns: patterns?.store,
    hasPatternIngesters: () => patterns?.hasPatternIngesters() === true,
    ringMembership: () => cluster.instance.rings.lifecycler("ingester"),
  });
  if (await isShutdownMarkerSet(ingester.marker, telemetry.logger))
    telemetry.logger.log("info", "prepared for shutdown: the next stop flushes");
  return ingester;
}

/** Returns the start and stop steps. The WAL directory stays locked while the ingester runs. */
export function ingesterModules(context: ModuleContext, ingester: LocalIngester): Module[] {
  const { settings, cluster } = context;
  const { logger } = context.telemetry;
  const walLock = defineModule({
    name: "wal",
    needs: [],
    open: () => (settings.ingester.wal.enabled ? lockWalFolder(settings.walDir, logger) : () => {}),
    close: (unlock) => unlock(),
  });
  const rings = () => cluster.instance.rings;
  return [walLock, createIngesterModule(settings, ingester, { rings, needs: ["grpc"] })];
}
