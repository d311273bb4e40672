/** The query scheduler role, which only serves gRPC calls from other processes. */

import { defineModule, type Module } from "../../../core/server/lifecycle/module.ts";
import { openScheduler } from "../query/query-queue.ts";
import type { ModuleContext } from "./context.ts";

export function schedulerModule({ settings, telemetry }: ModuleContext) {
  const { limits } = settings;
  const { config } = settings.loaded;
  return defineModule({
    name: "scheduler",
    needs: ["ring", "limits"],
    open: (signal) => openScheduler(config, { limits, signal, ...telemetry }),
  });
}

export const QUERY_SCHEDULER_MODULE: Module = {
  name: "query-scheduler",
  needs: ["scheduler", "grpc"],
};
