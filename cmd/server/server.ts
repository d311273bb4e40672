/** The HTTP server as a part of the process: what it serves, over which listener. */

import { bunProfiler } from "../../adapters/runtime/bun/profiler.ts";
import { maskCommandLine } from "../../core/config/mask-command-line.ts";
import { upgrade } from "../../core/ports/http-server.ts";
import type { Journal } from "../../core/ports/logger.ts";
import type { PatternSource } from "../../core/ports/patterns.ts";
import type { QueryService } from "../../core/ports/query-service.ts";
import type { ServerCallContext } from "../../core/ports/rpc.ts";
import type { Tracer } from "../../core/ports/tracer.ts";
import type { Fetch } from "../../core/query/frontend/http-messages.ts";
import type { Route } from "../../core/server/http/route.ts";
import type { Admin, Services } from "../../core/server/http/services.ts";
import { makeApp } from "../../core/server/routes/app.ts";
import { limitsPage } from "../../core/server/settings/limits-page.ts";
import type { Metrics } from "../../core/server/telemetry/metrics.ts";
import { runtime } from "../platform/runtime.ts";
import { openEntrance } from "./auth/auth.ts";
import { QUERY_QUEUE, rpcCallers } from "./auth/rpc-caller.ts";
import { sharesRings } from "./cluster/rings.ts";
import { startRateStore } from "./cluster/stream-rates.ts";
import type { Deletes } from "./compactor/deletes.ts";
import type { AppSettings } from "./config.ts";
import type { WayToIngesters } from "./ingest/distributor.ts";
import { type IngesterParts, ingesterAdmin } from "./ingest/ingester.ts";
import { pageOf } from "./page-files.ts";
import { watch } from "./telemetry/metrics.ts";

/** What this process has of each; a role that is not there is undefined. */
export interface Served {
  readonly admin: Admin;
  readonly journal: Journal;
  readonly ingester: IngesterParts | undefined;
  readonly distributor: WayToIngesters | undefined;
  readonly querier: QueryService | undefined;
  /** Where there is one, it is what clients ask. */
  readonly frontend: QueryService | undefined;
  readonly deletes: Deletes | undefined;
  readonly rings: Services["rings"] & object;
  /** Of parts that have their own. */
  readonly routes: readonly Route[];
  readonly retention: readonly Route[];
  readonly patterns: PatternSource | undefined;
  readonly metrics: Metrics;
  readonly tracer: Tracer | undefined;
  /** Called when a request wants the process to end. */
  readonly askToStop: () => void;
}

export interface Server {
  readonly url: string;
  /** Answers HTTP carried over gRPC. */
  readonly answer: (request: Request, call: ServerCallContext) => Response | Promise<Response>;
  /** The same past the frontend of this process: for what comes from a queue. */
  readonly answerQueued: Fetch;
  /** Lets nobody in any more, and waits so long for those who are being answered. May be called again. */
  stop(waitMs: number): Promise<void>;
}

/** The signal ends what watches over files and rates. */
export async function openServer(
  settings: AppSettings,
  served: Served,
  signal: AbortSignal,
): Promise<Server> {
  const { clock, codecs } = runtime;
  const { limits, loaded } = settings;
  const { config } = loaded;
  const { admin, ingester, distributor, querier, deletes, patterns, journal, metrics } = served;
  const { tracer, rings } = served;
  const query = served.frontend ?? querier;
  const watching = { journal, meter: metrics, signal };
  const entrance = await openEntrance(config, {
    tenants: settings.http,
    zeroConfig: settings.zeroConfig,
    ...watching,
  });
  const services = {
    ...(tracer === undefined ? {} : { tracer }),
    ...(distributor && {
      streamRates: startRateStore(distributor.rates, { config, clock, ...watching }),
      chunkAgeMaxMs: config.ms("ingester.max_chunk_age"),
      pusher: distributor.pusher,
      distributors: distributor.distributors,
    }),
    ...(query && { query }),
    ...(ingester && { ingester: ingesterAdmin(ingester, served.askToStop) }),
    rings,
    limitsPage: limitsPage(loaded, limits),
    profiler: bunProfiler(clock),
    commandLine: maskCommandLine(process.argv),
    ...(patterns === undefined ? {} : { patterns }),
    ...(config.bool("page.enabled") ? { page: pageOf(config, journal) } : {}),
    admin,
    limits,
    clock,
    codecs,
    journal,
    metrics,
    upgrade,
    gate: entrance.gate,
  };
  const routes = [...(deletes?.routes ?? []), ...served.retention, ...served.routes];
  const web = makeApp(services, settings.http, routes);
  const identify = await rpcCallers(config, { isFrontend: served.frontend !== undefined });
  const inner = makeApp(services, { ...settings.http, pathPrefix: "" }, routes);
  const queued =
    served.frontend && querier
      ? makeApp({ ...services, query: querier }, { ...settings.http, pathPrefix: "" })
      : inner;
  const listening = await entrance.listen(
    {
      hostname: settings.http.address,
      port: settings.http.port,
      fetch: (request, env) => web.fetch(request, env as object),
      // Bodies are bounded where they are read, and refused with a word; what nobody reads is not held.
      bodyBytesMax: Number.MAX_SAFE_INTEGER,
      idleMs: config.ms("server.http_server_idle_timeout"),
      writeMs: config.ms("server.http_server_write_timeout"),
      failed: (error) => journal.log("error", "request failed", { err: error }),
    },
    settings.http.pathPrefix,
  );
  const { connections } = listening;
  watch(metrics, { memory: ingester, connections, isShared: sharesRings(config) });
  let stopped: Promise<void> | undefined;
  return {
    url: listening.url,
    answer: (request, call) => inner.fetch(request, identify(request, call)),
    answerQueued: (request) => queued.fetch(request, QUERY_QUEUE),
    stop: (waitMs) => {
      stopped ??= listening.stop(waitMs);
      return stopped;
    },
  };
}
