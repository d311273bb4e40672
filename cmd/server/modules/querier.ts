/**
 * Defines the server modules for the querier role: the query engine, and the worker that pulls
 * queries from a frontend or scheduler.
 */

import { hostname } from "node:os";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import { withBlindSpotNotes } from "../../../core/query/engine/blind-spots.ts";
import type { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import type { IngesterRole } from "../../../core/server/roles/ingester.ts";
import { createQuerierRole } from "../../../core/server/roles/querier.ts";
import { startQuerierWorker } from "../../../core/server/roles/query-queue.ts";
import { createNetworkPorts } from "../cluster/grpc.ts";
import { openIndexSource } from "../cluster/index-gateways.ts";
import type { Server } from "../http-server.ts";
import type { ModuleContext } from "./context.ts";

export function querierModule(
  context: ModuleContext,
  ingester: IngesterRole | undefined,
): InstanceModule<Querier> {
  const { hasRole, cluster, deletes } = context;
  const { buckets } = context.store;
  const { logger } = context.telemetry;
  const settings = { ...context.settings, storage: context.storage };
  return defineModule({
    name: "querier",
    needs: ["deletes", "ring"],
    open: async (signal) => {
      // An index gateway reads the index directly.
      const index = hasRole("index-gateway")
        ? buckets.source
        : await openIndexSource(settings, cluster.instance, {
            buckets,
            logger,
            signal,
            memory: context.shared.memory.holder("grpc"),
          });
      return createQuerierRole(context.shared, {
        ...cluster.instance,
        ingester,
        buckets,
        index: settings.blindSpots
          ? withBlindSpotNotes(index, settings.blindSpots, context.shared.clock)
          : index,
        withoutDeletedLines: deletes.instance.withoutDeletedLines,
      });
    },
  });
}

/** Pulls queries from a queue. Running queries finish before it stops. */
export function querierWorkerModule(
  { cluster, deletes, shared }: ModuleContext,
  server: InstanceModule<Server>,
): Module {
  let worker: Awaited<ReturnType<typeof startQuerierWorker>>;
  return {
    name: "querier-worker",
    needs: ["server", "querier", "grpc"],
    start: async (signal) => {
      worker = await startQuerierWorker(shared, {
        ...createNetworkPorts(shared),
        rings: cluster.instance.rings,
        handleRequest: server.instance.handleQueued,
        generation: deletes.instance.generation,
        hostname: hostname(),
        signal,
      });
    },
    stop: (waitMs) => waitAtMost({ clock: shared.clock, ms: waitMs }, worker?.done),
  };
}
