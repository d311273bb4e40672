/**
 * Defines the two server modules for the query frontend role: one creates the frontend, and the
 * other drains running queries at shutdown.
 */

import type { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import { createQueryMemory } from "../../../core/server/roles/memory.ts";
import { sharesRings } from "../../../core/server/settings/ring-settings.ts";
import type { Server } from "../http-server.ts";
import { type OpenedFrontend, openFrontend } from "../query/frontend.ts";
import type { ModuleContext } from "./context.ts";

/**
 * Creates the frontend. This module starts before the HTTP and gRPC servers, which pass requests to
 * it.
 */
export function frontendModule(
  context: ModuleContext,
  querier: InstanceModule<Querier>,
): InstanceModule<OpenedFrontend | undefined> {
  const { hasRole, cluster, telemetry } = context;
  const settings = { ...context.settings, storage: context.storage };
  const { config } = settings.loaded;
  return defineModule({
    name: "frontend",
    needs: ["ring", "limits", ...(hasRole("querier") ? ["querier"] : [])],
    open: async () => {
      // A querier that is also an ingester, or is not clustered, needs no frontend.
      if (hasRole("querier") && (hasRole("ingester") || !sharesRings(config))) return undefined;
      const localQuerier = hasRole("querier") ? querier.instance : undefined;
      return await openFrontend(settings, cluster.instance, {
        limits: settings.limits,
        querier: localQuerier,
        queryMemory: createQueryMemory(context.shared, "frontend"),
        ...telemetry,
      });
    },
    close: (instance) => instance?.close(),
    // The frontend is not ready until it can reach a querier.
    getNotReadyReason: (instance) => instance?.getNotReadyReason(),
  });
}

/**
 * Waits for running queries at shutdown. This module starts after the HTTP and gRPC servers, so it
 * stops before them.
 */
export function frontendDrainModule(
  frontend: InstanceModule<OpenedFrontend | undefined>,
  server: InstanceModule<Server>,
): Module {
  return {
    name: "query-frontend",
    needs: ["frontend", "grpc"],
    // Running queries must finish before gRPC stops, since their results arrive over it.
    stop: (waitMs) => frontend.instance && server.instance.stop(waitMs),
  };
}
