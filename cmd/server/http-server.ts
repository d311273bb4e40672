/**
 * Starts the HTTP server with the routes of the roles that this process runs. The same routes also
 * handle the requests that other cluster members send over gRPC or through the query queue.
 */

import { bunProfiler } from "../../adapters/runtime/bun/profiler.ts";
import { maskCommandLine } from "../../core/config/mask-command-line.ts";
import type { Distributor } from "../../core/ingest/distributor/distributor.ts";
import type { MemoryHolder } from "../../core/lib/concurrency/memory-budget.ts";
import { upgrade } from "../../core/ports/http-server.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { PatternSource } from "../../core/ports/patterns.ts";
import type { QueryService } from "../../core/ports/query-service.ts";
import type { ServerCallContext } from "../../core/ports/rpc.ts";
import type { Tracer } from "../../core/ports/tracer.ts";
import type { Fetch } from "../../core/query/frontend/http-messages.ts";
import type { Route } from "../../core/server/http/route.ts";
import type { Admin, Services } from "../../core/server/http/services.ts";
import type { IngesterRole } from "../../core/server/roles/ingester.ts";
import { createHttpApp } from "../../core/server/routes/app.ts";
import { createLimitsPage } from "../../core/server/settings/limits-page.ts";
import { sharesRings } from "../../core/server/settings/ring-settings.ts";
import type { Metrics } from "../../core/server/telemetry/metrics.ts";
import { runtime } from "../platform/runtime.ts";
import { prepareHttpListener } from "./auth/http-listener.ts";
import { createRpcCallerResolver, QUERY_QUEUE_CALLER } from "./auth/rpc-caller.ts";
import type { Deletes } from "./compactor/deletes.ts";
import type { AppSettings } from "./config.ts";
import { listRulerFeatures } from "./ruler/ruler-features.ts";
import { registerServerGauges } from "./telemetry/metrics.ts";
import { createUiSource } from "./ui-files.ts";

/**
 * The services behind the HTTP routes. A role's field is undefined if this process does not run
 * that role.
 */
export interface ServerDeps {
  readonly admin: Admin;
  readonly logger: Logger;
  readonly ingester: IngesterRole | undefined;
  readonly distributor: Distributor | undefined;
  readonly querier: QueryService | undefined;
  /** If present, the frontend serves client queries instead of the querier. */
  readonly frontend: QueryService | undefined;
  readonly listTenants: Services["listTenants"];
  readonly responseMemory: MemoryHolder;
  readonly deletes: Deletes | undefined;
  readonly rings: Services["rings"] & object;
  /** Additional routes from other modules. */
  readonly routes: readonly Route[];
  readonly retentionRoutes: readonly Route[];
  readonly patterns: PatternSource | undefined;
  readonly metrics: Metrics;
  readonly tracer: Tracer | undefined;
  /** Called when an HTTP request asks the process to shut down. */
  readonly requestStop: () => void;
}

export interface Server {
  readonly url: string;
  /** The link that signs in the owner of a server with `--collect`. */
  readonly ownerLink: string | undefined;
  readonly distributor: Distributor | undefined;
  /** Handles HTTP carried over gRPC. */
  readonly handleRpc: (request: Request, call: ServerCallContext) => Response | Promise<Response>;
  /** Handles requests from the query queue, bypassing the local frontend. */
  readonly handleQueued: Fetch;
  /** Stops accepting requests and waits up to `waitMs` for those in flight. It is idempotent. */
  stop(waitMs: number): Promise<void>;
}

/**
 * Builds the routes and starts listening. Aborting the signal stops the reloading of certificate
 * and credential files.
 */
export async function startHttpServer(
  settings: AppSettings,
  deps: ServerDeps,
  signal: AbortSignal,
): Promise<Server> {
  const { clock, codecs } = runtime;
  const { limits, loaded } = settings;
  const { config } = loaded;
  const { admin, ingester, distributor, querier, deletes, patterns, logger, metrics } = deps;
  const { tracer, rings } = deps;
  const query = deps.frontend ?? querier;
  const listener = await prepareHttpListener(config, {
    tenants: settings.http,
    objects: settings.storage.stores.at(-1)!.objects,
    logger,
    meter: metrics,
    signal,
  });
  const services = {
    ...(tracer === undefined ? {} : { tracer }),
    ...(distributor && { distributor }),
    ...(query && { query }),
    responseMemory: deps.responseMemory,
    ...(ingester && { ingester: ingester.createAdmin(deps.requestStop) }),
    listTenants: deps.listTenants,
    rings,
    limitsPage: createLimitsPage(loaded, limits),
    profiler: bunProfiler(clock),
    commandLine: maskCommandLine(process.argv),
    ...(patterns === undefined ? {} : { patterns }),
    ...(config.bool("page.enabled") ? { page: createUiSource(config, logger) } : {}),
    flushedAfterMs: settings.blindSpots?.flushedAfterMs,
    rulerFeatures: listRulerFeatures(config, deps.routes),
    admin,
    limits,
    clock,
    codecs,
    logger,
    metrics,
    // A tail on a read-only server would wait for ever without a line.
    ...(loaded.readOnlyFolder === undefined && { upgrade }),
    authMiddleware: listener.authMiddleware,
  };
  const routes = [
    ...(deletes?.routes ?? []),
    ...deps.retentionRoutes,
    ...deps.routes,
    ...listener.loginRoutes,
  ];
  const publicApp = createHttpApp(services, settings.http, routes);
  const identifyCaller = await createRpcCallerResolver(config, {
    isFrontend: deps.frontend !== undefined,
  });
  // Requests over gRPC have no path prefix.
  const grpcApp = createHttpApp(services, { ...settings.http, pathPrefix: "" }, routes);
  // A queued request goes straight to the querier. The local frontend would queue it again.
  const queueApp =
    deps.frontend && querier
      ? createHttpApp({ ...services, query: querier }, { ...settings.http, pathPrefix: "" })
      : grpcApp;
  const listening = await listener.listen(
    {
      hostname: settings.http.address,
      port: settings.http.port,
      fetch: (request, env) => publicApp.fetch(request, env as object),
      // Each handler limits the body that it reads and returns its own error. Unread bodies are not
      // buffered.
      maxBodyBytes: Number.MAX_SAFE_INTEGER,
      idleMs: config.ms("server.http_server_idle_timeout"),
      writeMs: config.ms("server.http_server_write_timeout"),
      failed: (error) => logger.log("error", "request failed", { err: error }),
    },
    settings.http.pathPrefix,
  );
  const { connections } = listening;
  registerServerGauges(metrics, {
    localIngester: ingester,
    connections,
    hasSharedRing: sharesRings(config),
  });
  let stopped: Promise<void> | undefined;
  return {
    url: listening.url,
    ownerLink: listener.ownerLink && listening.url + settings.http.pathPrefix + listener.ownerLink,
    distributor,
    handleRpc: (request, call) => grpcApp.fetch(request, identifyCaller(request, call)),
    handleQueued: (request) => queueApp.fetch(request, QUERY_QUEUE_CALLER),
    stop: (waitMs) => {
      stopped ??= listening.stop(waitMs);
      return stopped;
    },
  };
}
