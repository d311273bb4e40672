/**
 * Starts the HTTP server with the routes of the roles that this process runs. The same routes also
 * handle the requests that other cluster members send over gRPC or through the query queue.
 */

import { bunProfiler } from "../../adapters/runtime/bun/profiler.ts";
import { maskCommandLine } from "../../core/config/mask-command-line.ts";
import type { Distributor } from "../../core/ingest/distributor/distributor.ts";
import { updateMemoryGauges } from "../../core/ingest/ingester/metrics.ts";
import { upgrade } from "../../core/ports/http-server.ts";
import type { QueryService } from "../../core/ports/query-service.ts";
import type { ServerCallContext } from "../../core/ports/rpc.ts";
import type { Fetch } from "../../core/query/frontend/http-messages.ts";
import type { Route } from "../../core/server/http/route.ts";
import type { Services } from "../../core/server/http/services.ts";
import type { IngesterRole } from "../../core/server/roles/ingester.ts";
import { createHttpApp } from "../../core/server/routes/app.ts";
import { createLimitsPage } from "../../core/server/settings/limits-page.ts";
import { runtime } from "../platform/runtime.ts";
import { prepareHttpListener } from "./auth/http-listener.ts";
import { createRpcCallerResolver, QUERY_QUEUE_CALLER } from "./auth/rpc-caller.ts";
import type { AppSettings } from "./config.ts";
import { listRulerFeatures } from "./ruler/ruler-features.ts";
import { createUiSource } from "./ui-files.ts";

export interface ServerDeps {
  /** What the roles of this process provide. A frontend takes the querier's place as `query`. */
  readonly services: Omit<Services, "limits" | "clock" | "codecs">;
  readonly routes: readonly Route[];
  readonly ingester: IngesterRole | undefined;
  readonly querier: QueryService | undefined;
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
  const { ingester, querier } = deps;
  const { logger, metrics, distributor, query } = deps.services;
  const isFrontend = query !== querier;
  const listener = await prepareHttpListener(settings, { logger, meter: metrics, signal });
  const services = {
    ...deps.services,
    limitsPage: createLimitsPage(loaded, limits),
    profiler: bunProfiler(clock),
    commandLine: maskCommandLine(process.argv),
    ...(config.bool("page.enabled") ? { page: createUiSource(config, logger) } : {}),
    flushedAfterMs: settings.blindSpots?.flushedAfterMs,
    rulerFeatures: listRulerFeatures(config, deps.routes),
    limits,
    clock,
    codecs,
    // A tail on a read-only server would wait for ever without a line.
    ...(loaded.readOnlyFolder === undefined && { upgrade }),
    authMiddleware: listener.authMiddleware,
  };
  const routes = [...deps.routes, ...listener.loginRoutes];
  const publicApp = createHttpApp(services, settings.http, routes);
  const identifyCaller = await createRpcCallerResolver(config, { isFrontend });
  // Requests over gRPC have no path prefix.
  const grpcApp = createHttpApp(services, { ...settings.http, pathPrefix: "" }, routes);
  // A queued request goes straight to the querier. The local frontend would queue it again.
  const queueApp =
    isFrontend && querier
      ? createHttpApp({ ...services, query: querier }, { ...settings.http, pathPrefix: "" })
      : grpcApp;
  const listening = await listener.listen(
    (request, env) => publicApp.fetch(request, env as object),
    settings.http.pathPrefix,
  );
  metrics.onPrint((meter) => {
    if (ingester !== undefined) updateMemoryGauges(meter, ingester.ingester.instances());
    meter.gauge("loki_tcp_connections", listening.connections(), { protocol: "http" });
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
