/** The distributor role, which serves the push routes of the HTTP server. */

import type { Distributor } from "../../../core/ingest/distributor/distributor.ts";
import type { InstanceModule, Module } from "../../../core/server/lifecycle/module.ts";
import type { Server } from "../http-server.ts";
import { openDistributor } from "../ingest/distributor.ts";
import type { LocalIngester } from "../ingest/ingester.ts";
import type { ModuleContext } from "./context.ts";

/** Call this once the ring is open. */
export function createDistributor(
  { settings, cluster, telemetry }: ModuleContext,
  local: LocalIngester | undefined,
  signal: AbortSignal,
): Distributor {
  const { rings, peers } = cluster.instance;
  return openDistributor(settings, {
    ingester: local?.ingester,
    rings,
    peers,
    ...telemetry,
    signal,
  });
}

export function distributorModule(
  { hasRole }: ModuleContext,
  server: InstanceModule<Server>,
): Module {
  return {
    name: "distributor",
    needs: ["server", "limits", ...(hasRole("ingester") ? ["ingester"] : [])],
    // In-flight requests finish before the ingester stops.
    stop: (waitMs) => server.instance.stop(waitMs),
  };
}
