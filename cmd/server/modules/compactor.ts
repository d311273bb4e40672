/**
 * Defines the server module for the compactor role. The compactor must stop before the ingester,
 * because it asks the ingester to flush before processing delete requests.
 */

import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { startCompactor } from "../compactor/compactor.ts";
import { createServerFlushBarrier } from "../compactor/flush-barrier.ts";
import type { LocalIngester } from "../ingest/ingester.ts";
import type { ModuleContext } from "./context.ts";

export function compactorModule(
  context: ModuleContext,
  ingester: LocalIngester | undefined,
): Module {
  const { settings, hasRole, cluster, deletes, telemetry } = context;
  const { buckets } = context.store;
  const { logger } = telemetry;
  return defineModule({
    name: "compactor",
    needs: ["grpc", "deletes", hasRole("ingester") ? "ingester" : "store"],
    open: () => {
      const { rings } = cluster.instance;
      // The barrier delays each delete request until the ingesters have flushed its lines.
      const barrier = createServerFlushBarrier(settings, cluster.instance, ingester, logger);
      return startCompactor(settings, {
        rings,
        buckets,
        barrier: (...args) => {
          // The ingester keeps serving flushed chunks for a while, so queries must know of a
          // request before it counts as processed.
          deletes.instance.invalidateFilters?.();
          return barrier(...args);
        },
        memory: context.memory.holder("compactor"),
        requests: deletes.instance.requests,
        ...telemetry,
      });
    },
    close: (instance) => instance.stop(),
  });
}
