/**
 * Defines the modules for the HTTP server, the gRPC server and tracing, and registers the routes
 * and handlers of each role that this process runs.
 */

import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import type { Querier } from "../../../core/query/engine/querier.ts";
import { serveCompactor } from "../../../core/server/grpc/compactor/compactor-service.ts";
import { serveHttpOverGrpc } from "../../../core/server/grpc/http-service.ts";
import { serveIndex } from "../../../core/server/grpc/index-gateway/index-gateway.ts";
import type { Admin, Services } from "../../../core/server/http/services.ts";
import {
  defineModule,
  type InstanceModule,
  type Module,
} from "../../../core/server/lifecycle/module.ts";
import type { FrontendRole } from "../../../core/server/roles/frontend.ts";
import type { IngesterRole } from "../../../core/server/roles/ingester.ts";
import { serveMemberFacts } from "../../../core/server/roles/member-facts.ts";
import { createShareService, createTenantLister } from "../../../core/server/roles/querier.ts";
import type { RulerRole } from "../../../core/server/roles/ruler.ts";
import { sharesRings } from "../../../core/server/settings/ring-settings.ts";
import { ringsToJoin } from "../cluster/cluster.ts";
import { createRingPages } from "../cluster/ring-pages.ts";
import { createRetentionForecastRoutes } from "../compactor/retention-forecast.ts";
import { type Server, type ServerDeps, startHttpServer } from "../http-server.ts";
import { expireIdleEntries, watchMemory } from "../memory-budget.ts";
import { getMemoryCache } from "../storage/caches.ts";
import { openTracer } from "../telemetry/tracing.ts";
import type { ModuleContext } from "./context.ts";
import { createDistributor } from "./distributor.ts";

/** The grace period for incoming gRPC calls at shutdown. */
const GRPC_STOP_MS = 1000;

/**
 * The roles that provide routes or handlers. A module's `instance` is available only if this
 * process runs that role.
 */
interface ServedRoles {
  readonly ingester: IngesterRole | undefined;
  readonly querier: InstanceModule<Querier>;
  readonly frontend: InstanceModule<FrontendRole | undefined>;
  readonly scheduler: InstanceModule<{ handlers(): RpcHandlers }>;
  readonly rules: InstanceModule<RulerRole>;
}

interface HttpModuleDeps {
  readonly tracing: InstanceModule<Services["tracer"]>;
  readonly admin: Admin;
  readonly requestStop: () => void;
  readonly extraRoutes: ServerDeps["routes"];
}

export function tracingModule({ settings }: ModuleContext): HttpModuleDeps["tracing"] {
  const { config } = settings.loaded;
  return defineModule({
    name: "tracing",
    needs: [],
    open: () => openTracer(config),
    close: (instance) => instance?.close(),
  });
}

/**
 * Defines the HTTP server module. It starts before the WAL replay, so that /ready can report
 * progress.
 */
export function httpModule(
  context: ModuleContext,
  { ingester, querier, frontend, rules }: ServedRoles,
  { tracing, admin, requestStop, extraRoutes }: HttpModuleDeps,
): InstanceModule<Server> {
  const { settings, hasRole, cluster, deletes, patterns } = context;
  const { logger, meter: metrics } = context.telemetry;
  const { buckets } = context.store;
  const { config } = settings.loaded;
  return defineModule({
    name: "server",
    needs: [
      "tracing",
      "ring",
      // Queries read the ingester's parts until the server has stopped.
      ...(hasRole("ingester") ? ["wal"] : []),
      ...(hasRole("querier") ? ["querier"] : []),
      ...(hasRole("query-frontend") ? ["frontend"] : []),
      ...(hasRole("ruler") ? ["rules"] : []),
      ...(hasRole("querier") || hasRole("compactor") ? ["deletes"] : []),
    ],
    open: (signal) => {
      watchMemory(context.shared.memory, signal);
      expireIdleEntries(getMemoryCache(context.settings.loaded.config), signal);
      const routes = [
        ...(hasRole("querier") || hasRole("compactor") ? deletes.instance.routes : []),
        ...(hasRole("compactor")
          ? createRetentionForecastRoutes(settings, buckets, ingester?.source)
          : []),
        ...cluster.instance.routes,
        ...extraRoutes,
        ...(hasRole("ruler") ? rules.instance.routes : []),
      ];
      const localQuerier = hasRole("querier") ? querier.instance : undefined;
      const localFrontend = hasRole("query-frontend") ? frontend.instance : undefined;
      const services = {
        admin,
        logger,
        metrics,
        ingester: ingester?.createAdmin(requestStop),
        tracer: tracing.instance,
        patterns: patterns?.createSource(localQuerier, localFrontend?.patterns),
        distributor: hasRole("distributor")
          ? createDistributor(context, ingester, signal)
          : undefined,
        query: localFrontend?.service ?? localQuerier,
        responseMemory: context.shared.memory.holder(localFrontend ? "frontend" : "queries"),
        listTenants: localQuerier
          ? createTenantLister(context.shared, { ...cluster.instance, ingester, buckets })
          : localFrontend?.listTenants,
        rings: createRingPages(config, cluster.instance),
      };
      return startHttpServer(
        settings,
        { services, routes, ingester, querier: localQuerier },
        signal,
      );
    },
    close: (instance, waitMs) => instance.stop(waitMs),
  });
}

/**
 * Defines the gRPC server module. A process that joins a shared scheduler or index gateway ring
 * serves that role's calls, even if its target does not include the role.
 */
export function grpcModule(
  context: ModuleContext,
  { ingester, frontend, scheduler, rules }: ServedRoles,
  server: InstanceModule<Server>,
): Module {
  const { settings, roles, hasRole, cluster, deletes, patterns } = context;
  const { buckets } = context.store;
  const { config } = settings.loaded;
  const serves = (role: "query-scheduler" | "index-gateway") =>
    hasRole(role) || (sharesRings(config) && ringsToJoin(settings, roles).includes(role));
  let shares: ReturnType<typeof createShareService>;
  return defineModule({
    name: "grpc",
    needs: ["server", ...(serves("query-scheduler") ? ["scheduler"] : [])],
    open: async () => {
      if (hasRole("querier"))
        shares = createShareService(context.shared, { ...cluster.instance, buckets });
      const listener = await cluster.instance.serve({
        ...shares?.handlers,
        ...serveHttpOverGrpc(server.instance.handleRpc),
        ...ingester?.createHandlers(),
        ...(hasRole("query-frontend") && frontend.instance?.handlers),
        ...(serves("query-scheduler") && scheduler.instance.handlers()),
        ...(serves("index-gateway") &&
          serveIndex(buckets.source, () => buckets.expireListings(), settings.schema)),
        ...(hasRole("compactor") &&
          serveCompactor(deletes.instance.requests, deletes.instance.isActive)),
        ...patterns?.createHandlers(),
        ...(hasRole("ruler") && rules.instance.handlers),
        ...((hasRole("ingester") || hasRole("ruler")) &&
          serveMemberFacts(context.shared, buckets, hasRole("ruler") ? rules.instance : undefined)),
      });
      shares?.join();
      return listener;
    },
    close: async (instance) => {
      await waitAtMost({ clock: context.shared.clock, ms: GRPC_STOP_MS }, shares?.leave());
      await instance?.stop(GRPC_STOP_MS);
    },
  });
}

/** The index gateway has no state: it is the store's index, served by `grpcModule`. */
export const INDEX_GATEWAY_MODULE: Module = { name: "index-gateway", needs: ["store", "grpc"] };
