/**
 * Defines the server module for the compactor role. The compactor must stop before the ingester,
 * because it asks the ingester to flush before processing delete requests.
 */

import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { createCompactorRole } from "../../../core/server/roles/compactor.ts";
import type { IngesterRole } from "../../../core/server/roles/ingester.ts";
import { createLeaseHolderId } from "../compactor/compactor.ts";
import { createCompactorCodecs } from "../compactor/compression-offload.ts";
import { listAppliedDeletes } from "../compactor/deletes.ts";
import { createTakeoverCheck } from "../compactor/takeover.ts";
import type { ModuleContext } from "./context.ts";

export function compactorModule(
  context: ModuleContext,
  ingester: IngesterRole | undefined,
): Module {
  const { settings, hasRole, cluster, deletes, telemetry } = context;
  const { buckets } = context.store;
  const { logger } = telemetry;
  return defineModule({
    name: "compactor",
    needs: ["grpc", "deletes", hasRole("ingester") ? "ingester" : "store"],
    open: () => {
      const compactor = createCompactorRole(context.shared, {
        ...cluster.instance,
        ingester,
        buckets,
        requests: deletes.instance.requests,
        appliedDeletes: () => listAppliedDeletes(settings, logger),
        invalidateFilters: () => deletes.instance.invalidateFilters?.(),
        mayChangeBucket: createTakeoverCheck(settings, context.storage.stores[0]!, logger),
        recompressionCodecs: createCompactorCodecs(context.shared.codecs),
        holder: createLeaseHolderId(settings.instanceId),
      });
      compactor.start();
      return compactor;
    },
    close: (instance) => instance.stop(),
  });
}
