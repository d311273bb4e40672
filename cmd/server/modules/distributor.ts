/**
 * Fits the distributor, which validates pushes and forwards them to ingesters, into the server's
 * startup and shutdown.
 */

import type { Distributor } from "../../../core/ingest/distributor/distributor.ts";
import type { InstanceModule, Module } from "../../../core/server/lifecycle/module.ts";
import { createDistributorRole } from "../../../core/server/roles/distributor.ts";
import type { IngesterRole } from "../../../core/server/roles/ingester.ts";
import type { Server } from "../http-server.ts";
import type { ModuleContext } from "./context.ts";

/** Creates the distributor for the HTTP push routes. The process must have joined its cluster. */
export function createDistributor(
  { settings, cluster, shared }: ModuleContext,
  localIngester: IngesterRole | undefined,
  signal: AbortSignal,
): Distributor {
  return createDistributorRole(shared, {
    ...cluster.instance,
    ingester: localIngester?.ingester,
    maxDecompressedBytes: settings.http.maxDecompressedPushBytes,
    signal,
  });
}

/**
 * Returns the distributor's step in the shutdown order. There is nothing to start, because the
 * distributor works only inside HTTP requests.
 */
export function distributorModule(
  { hasRole }: ModuleContext,
  server: InstanceModule<Server>,
): Module {
  return {
    name: "distributor",
    needs: ["server", "limits", ...(hasRole("ingester") ? ["ingester"] : [])],
    // Drain the HTTP server here, so that in-flight pushes finish before the ingester stops.
    stop: (waitMs) => server.instance.stop(waitMs),
  };
}
