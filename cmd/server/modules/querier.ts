/**
 * Defines the server modules for the querier role: the query engine, and the worker that pulls
 * queries from a frontend or scheduler.
 */

import type { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import type { IngesterRole } from "../../../core/server/roles/ingester.ts";
import { createQuerierRole } from "../../../core/server/roles/querier.ts";
import { openIndexSource } from "../cluster/index-gateways.ts";
import type { Server } from "../http-server.ts";
import { createWorkerModule } from "../query/query-queue.ts";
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
        : await openIndexSource(settings, cluster.instance, { buckets, logger, signal });
      return createQuerierRole(context.shared, {
        ...cluster.instance,
        ingester,
        buckets,
        index,
        withoutDeletedLines: deletes.instance.withoutDeletedLines,
      });
    },
  });
}

export function querierWorkerModule(
  { settings, cluster, deletes, telemetry, shared }: ModuleContext,
  server: InstanceModule<Server>,
): Module {
  return createWorkerModule(settings.loaded.config, {
    cluster: () => cluster.instance,
    server: () => server.instance,
    memory: shared.memory.holder("grpc"),
    deletes: () => deletes.instance,
    logger: telemetry.logger,
  });
}
