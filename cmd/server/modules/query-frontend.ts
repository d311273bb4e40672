/**
 * Defines the two server modules for the query frontend role: one creates the frontend, and the
 * other drains running queries at shutdown.
 */

import type { Config } from "../../../core/config/config.ts";
import type { Querier } from "../../../core/query/engine/querier.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import { createFrontendRole, type FrontendRole } from "../../../core/server/roles/frontend.ts";
import { openFrontendQueue } from "../../../core/server/roles/query-queue.ts";
import { sharesRings } from "../../../core/server/settings/ring-settings.ts";
import { systemFetch } from "../../platform/network.ts";
import { getClusterAuth } from "../auth/cluster-auth.ts";
import { createNetworkPorts } from "../cluster/grpc.ts";
import { findInterfaceAddress, formatHostPort } from "../cluster/member-address.ts";
import { openCacheGenerationLookup } from "../compactor/remote-deletes.ts";
import type { Server } from "../http-server.ts";
import { createTailProxy } from "../query/tail-proxy.ts";
import { openCache } from "../storage/caches.ts";
import type { ModuleContext } from "./context.ts";

/**
 * Creates the frontend. This module starts before the HTTP and gRPC servers, which pass requests to
 * it.
 */
export function frontendModule(
  context: ModuleContext,
  querier: InstanceModule<Querier>,
): InstanceModule<FrontendRole | undefined> {
  const { hasRole, cluster, telemetry, shared } = context;
  const settings = { ...context.settings, storage: context.storage };
  const { config } = settings.loaded;
  // The connections close with the module, after the last query has finished.
  const shutdown = new AbortController();
  return defineModule({
    name: "frontend",
    needs: ["ring", "limits", ...(hasRole("querier") ? ["querier"] : [])],
    open: async () => {
      // A querier that is also an ingester, or is not clustered, needs no frontend.
      if (hasRole("querier") && (hasRole("ingester") || !sharesRings(config))) return undefined;
      const { signal } = shutdown;
      const deps = { ...telemetry, signal };
      const { headers: memberHeaders } = await getClusterAuth(config);
      const queue = await openFrontendQueue(shared, {
        ...createNetworkPorts(shared),
        rings: cluster.instance.rings,
        getOwnAddress: () => findFrontendAddress(config),
        fetch: systemFetch,
        memberHeaders,
        signal,
      });
      return createFrontendRole(shared, {
        queue,
        querier: hasRole("querier") ? querier.instance : undefined,
        generation: await openCacheGenerationLookup(settings, deps),
        openCache: (block) => openCache(config, block, deps),
        createTailProxy: (url, policy) => createTailProxy(url, memberHeaders, policy),
      });
    },
    close: () => shutdown.abort(),
    // The frontend is not ready until it can reach a querier.
    getNotReadyReason: (instance) => instance?.getNotReadyReason(),
  });
}

function findFrontendAddress(config: Config): string {
  const host =
    config.text("frontend.address") ||
    findInterfaceAddress(config.list("frontend.instance_interface_names"));
  const port = config.number("frontend.port") || config.number("server.grpc_listen_port");
  return formatHostPort(host, port);
}

/**
 * Waits for running queries at shutdown. This module starts after the HTTP and gRPC servers, so it
 * stops before them.
 */
export function frontendDrainModule(
  frontend: InstanceModule<FrontendRole | undefined>,
  server: InstanceModule<Server>,
): Module {
  return {
    name: "query-frontend",
    needs: ["frontend", "grpc"],
    // Running queries must finish before gRPC stops, since their results arrive over it.
    stop: (waitMs) => frontend.instance && server.instance.stop(waitMs),
  };
}
