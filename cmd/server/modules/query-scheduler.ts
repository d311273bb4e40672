/**
 * Defines the server modules for the query scheduler role, which queues queries between frontends
 * and queriers over gRPC.
 */

import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { openScheduler } from "../query/query-queue.ts";
import type { ModuleContext } from "./context.ts";

/** Creates the scheduler. This module starts before the gRPC server, which needs its handlers. */
export function schedulerModule({ settings, telemetry }: ModuleContext) {
  const { limits } = settings;
  const { config } = settings.loaded;
  return defineModule({
    name: "scheduler",
    needs: ["ring", "limits"],
    open: (signal) => openScheduler(config, { limits, signal, ...telemetry }),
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
