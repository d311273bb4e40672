/**
 * Defines the server modules for the query scheduler role, which queues queries between frontends
 * and queriers over gRPC.
 */

import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { createSchedulerRole } from "../../../core/server/roles/query-queue.ts";
import { createNetworkPorts } from "../cluster/grpc.ts";
import type { ModuleContext } from "./context.ts";

/** Creates the scheduler. This module starts before the gRPC server, which needs its handlers. */
export function schedulerModule({ shared, telemetry }: ModuleContext) {
  return defineModule({
    name: "scheduler",
    needs: ["ring", "limits"],
    open: async (signal) => {
      const scheduler = await createSchedulerRole(shared, {
        ...createNetworkPorts(shared),
        signal,
      });
      telemetry.meter.onPrint((meter) => scheduler.gauge(meter));
      return scheduler;
    },
  });
}

/**
 * The module that `-target=query-scheduler` selects. It only pulls in the scheduler and the gRPC
 * server.
 */
export const SCHEDULER_TARGET_MODULE: Module = {
  name: "query-scheduler",
  needs: ["scheduler", "grpc"],
};
