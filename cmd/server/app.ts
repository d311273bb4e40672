/** The server's composition root: builds and starts the modules that its roles need. */
import { watchBufferPool, watchGarbage, watchLimit } from "../../adapters/runtime/bun/gc.ts";
import type { Role } from "../../core/config/targets.ts";
import { Querier } from "../../core/query/engine/querier.ts";
import type { QueryMemory } from "../../core/query/engine/runtime/query-memory.ts";
import { serveCompactor } from "../../core/server/grpc/compactor/compactor-service.ts";
import { serveFlush } from "../../core/server/grpc/compactor/flush-barrier.ts";
import { serveHttpOverGrpc } from "../../core/server/grpc/http-service.ts";
import { serveIndex } from "../../core/server/grpc/index-gateway/index-gateway.ts";
import { defineModule, type Module } from "../../core/server/lifecycle/module.ts";
import { ModuleManager } from "../../core/server/lifecycle/module-manager.ts";
import { withShutdownTimeout } from "../../core/server/lifecycle/shutdown-timeout.ts";
import { querierSources } from "../../core/server/settings/querier-sources.ts";
import { reloadLimits } from "../../core/server/settings/reload-limits.ts";
import type { LineLogger } from "../../core/server/telemetry/logger.ts";
import type { Metrics } from "../../core/server/telemetry/metrics.ts";
import type { Buckets } from "../../core/storage/store/objects/buckets.ts";
import { StoreCalls } from "../../core/storage/store/objects/shutdown-timeout.ts";
import { memoryLimit } from "../platform/memory.ts";
import { meteredBucket } from "../platform/request-metrics.ts";
import { runtime } from "../platform/runtime.ts";
import { wrapStores } from "../stores/store-config.ts";
import { createAdmin } from "./auth/admin.ts";
import { type Cluster, openCluster, ringsToJoin } from "./cluster/cluster.ts";
import { openIndex } from "./cluster/index-gateways.ts";
import {
  createIngesterHandlers,
  createQuerySources,
  createTailSource,
} from "./cluster/ingester-rpc.ts";
import { ringPages } from "./cluster/ring-pages.ts";
import { sharesRings } from "./cluster/rings.ts";
import { resolveRoles } from "./cluster/roles.ts";
import { startCompactor } from "./compactor/compactor.ts";
import { type Deletes, openDeletes } from "./compactor/deletes.ts";
import { localFlush, serverBarrier } from "./compactor/flush-barrier.ts";
import { openRemoteDeletes } from "./compactor/remote-deletes.ts";
import { wireRetentionRoutes } from "./compactor/retention.ts";
import type { AppSettings } from "./config.ts";
import { initDataFolder } from "./data-folder.ts";
import { openServer, type ServerDeps } from "./http-server.ts";
import { openForwarding } from "./ingest/distributor.ts";
import {
  createIngesterModule,
  instanceName,
  isCoveredByWal,
  type LocalIngester,
  openIngester,
} from "./ingest/ingester.ts";
import { isMarkerSet } from "./ingest/shutdown-marker.ts";
import { lockWalFolder } from "./ingest/wal-lock.ts";
import { openFrontend } from "./query/frontend.ts";
import { Patterns } from "./query/patterns.ts";
import { queryMemory } from "./query/query-memory.ts";
import { createWorkerModule, openScheduler } from "./query/query-queue.ts";
import { evaluatesLocally, openRuler } from "./ruler/ruler.ts";
import { makeChunkFolder } from "./storage/chunk-folder.ts";
import { fetchBounds, ServedStore } from "./storage/served-store.ts";
import { openMetrics } from "./telemetry/metrics.ts";
import { exportOverrides } from "./telemetry/overrides-exporter.ts";
import { openLogger } from "./telemetry/server-logger.ts";
import { openTracer } from "./telemetry/tracing.ts";

export interface App {
  readonly url: string;
  readonly logger: LineLogger;
  /** Resolves when a request asked the process to end. */
  readonly stopRequested: Promise<void>;
  /** Makes /ready report the coming shutdown while the server keeps serving. */
  leave(): void;
  stop(): Promise<void>;
}

export async function startApp(settings: AppSettings): Promise<App> {
  const { clock } = runtime;
  const { schema, limits, loaded } = settings;
  const { config } = loaded;
  const roles = resolveRoles(settings);
  const hasRole = (role: Role) => roles.includes(role);
  const metrics = openMetrics(config);
  if (settings.target.includes("overrides-exporter")) exportOverrides(settings, metrics);
  const logger = openLogger(settings, metrics);
  if (settings.isNewFolder) await initDataFolder(settings.dataDir);
  if (hasRole("ingester")) await makeChunkFolder(config, schema);

  const telemetry = { logger, meter: metrics };
  const calls = new StoreCalls({ clock, logger });
  const storage = wrapStores(settings.storage, {
    through: (objects) => calls.through(meteredBucket(objects, metrics)),
  });
  const uploader = `${instanceName(settings)}-${clock.now()}`;
  const store = new ServedStore({ config, storage, limits, uploader, roles, ...telemetry });
  const { buckets } = store;
  const patterns = config.bool("pattern_ingester.enabled")
    ? new Patterns(config, roles, () => cluster.instance)
    : undefined;
  const ingesters = () => cluster.instance.rings.ring("ingester").instances().length;
  const ingester = hasRole("ingester")
    ? openIngester(settings, {
        ...telemetry,
        buckets,
        ingesters,
        patterns: patterns?.store,
        hasPatternIngesters: () => patterns?.hasPatternIngesters() === true,
        lifecycler: () => cluster.instance.rings.lifecycler("ingester"),
      })
    : undefined;
  const queryBudget = queryMemory(config, metrics);
  const { promise: stopRequested, resolve: requestStop } = Promise.withResolvers<void>();

  const wal = defineModule({
    name: "wal",
    needs: [],
    open: () => (settings.ingester.wal.enabled ? lockWalFolder(settings.walDir, logger) : () => {}),
    close: (release) => release(),
  });
  const deletes = defineModule({
    name: "deletes",
    // The lock on the WAL directory protects the other directories too.
    needs: hasRole("ingester") ? ["wal"] : [],
    open: (signal) =>
      hasRole("compactor")
        ? openDeletes({ ...settings, storage }, { logger, metrics })
        : openRemoteDeletes({ ...settings, storage }, { logger, metrics, signal }),
    close: (instance) => instance.close(),
  });
  const tracing = defineModule({
    name: "tracing",
    needs: [],
    open: () => openTracer(config),
    close: (instance) => instance?.close(),
  });
  const cluster = defineModule({
    name: "ring",
    needs: [],
    open: (signal) => openCluster(settings, { ...telemetry, roles, signal }),
    close: (instance) => instance.close(),
  });
  const { querier, frontend, scheduler, rules, ruler } = createReadModules(
    { ...settings, storage },
    { telemetry, roles, cluster, deletes, ingester, buckets, queryBudget },
  );
  // The listener opens before the WAL replay so that /ready can report progress. Pushes wait for
  // the replay.
  const server = defineModule({
    name: "server",
    needs: [
      ...["tracing", "ring"],
      ...(hasRole("querier") ? ["querier"] : []),
      ...(hasRole("query-frontend") ? ["frontend"] : []),
      ...(hasRole("ruler") ? ["rules"] : []),
      ...(hasRole("querier") || hasRole("compactor") ? ["deletes"] : []),
    ],
    open: (signal) => {
      watchGarbage(signal);
      watchBufferPool(signal);
      watchLimit(signal, memoryLimit());
      const { rings, peers, routes } = cluster.instance;
      const forwardingDeps = { ingester: ingester?.ingester, rings, peers, meter: metrics };
      const served: ServerDeps = {
        admin: createAdmin(settings, { target, logger }),
        logger,
        metrics,
        requestStop,
        ingester,
        tracer: tracing.instance,
        patterns: patterns?.source(
          hasRole("query-frontend") ? frontend.instance?.patterns : undefined,
        ),
        routes: hasRole("ruler") ? [...routes, ...rules.instance.routes] : routes,
        distributor: hasRole("distributor") ? openForwarding(settings, forwardingDeps) : undefined,
        querier: hasRole("querier") ? querier.instance : undefined,
        frontend: hasRole("query-frontend") ? frontend.instance?.service : undefined,
        deletes: hasRole("querier") || hasRole("compactor") ? deletes.instance : undefined,
        rings: ringPages(config, rings),
        retention: hasRole("compactor") ? wireRetentionRoutes(settings, buckets) : [],
      };
      return openServer(settings, served, signal);
    },
    close: (instance, waitMs) => instance.stop(waitMs),
  });
  const serves = (role: "query-scheduler" | "index-gateway") =>
    hasRole(role) || (sharesRings(config) && ringsToJoin(settings, roles).includes(role));
  const grpc = defineModule({
    name: "grpc",
    needs: ["server", ...(serves("query-scheduler") ? ["scheduler"] : [])],
    open: () =>
      cluster.instance.serve({
        ...serveHttpOverGrpc(server.instance.handleRpc),
        ...(ingester && createIngesterHandlers(ingester, settings, queryBudget)),
        ...(hasRole("query-frontend") && frontend.instance?.handlers),
        ...(serves("query-scheduler") && scheduler.instance.handlers()),
        ...(serves("index-gateway") && serveIndex(buckets.source, schema)),
        ...(hasRole("compactor") &&
          serveCompactor(deletes.instance.requests, deletes.instance.isActive)),
        ...(ingester && serveFlush(localFlush(ingester))),
        ...patterns?.handlers(),
        ...(hasRole("ruler") && rules.instance.handlers),
      }),
    close: (instance) => instance?.stop(GRPC_STOP_MS),
  });
  const compactor = defineModule({
    name: "compactor",
    needs: ["grpc", "deletes", hasRole("ingester") ? "ingester" : "store"],
    open: () => {
      const { rings } = cluster.instance;
      const barrier = serverBarrier(settings, cluster.instance, ingester, logger);
      return startCompactor(settings, {
        rings,
        buckets,
        barrier,
        requests: deletes.instance.requests,
        ...telemetry,
      });
    },
    close: (instance) => instance.stop(),
  });
  const modules: readonly Module[] = [
    ...[wal, deletes, tracing, cluster, querier, scheduler, server, grpc, compactor],
    ...[frontend, rules, ruler],
    // These modules only serve calls from other processes.
    {
      name: "query-frontend",
      needs: ["frontend", "grpc"],
      // Running queries must finish before gRPC stops, since their results arrive over it.
      stop: (waitMs) => frontend.instance && server.instance.stop(waitMs),
    },
    { name: "query-scheduler", needs: ["scheduler", "grpc"] },
    { name: "index-gateway", needs: ["store", "grpc"] },
    createWorkerModule(config, {
      cluster: () => cluster.instance,
      server: () => server.instance,
      deletes: () => deletes.instance,
      logger,
    }),
    { name: "store", needs: [], start: () => store.start(), stop: () => store.close() },
    ...(patterns ? [patterns.createModule(deletes)] : []),
    { name: "runtime-config", needs: ["limits"] },
    ...(ingester === undefined
      ? []
      : [
          createIngesterModule(settings, ingester, {
            rings: () => cluster.instance.rings,
            needs: ["grpc"],
          }),
        ]),
    // In-flight requests finish before the ingester stops.
    {
      name: "distributor",
      needs: ["server", "limits", ...(hasRole("ingester") ? ["ingester"] : [])],
      stop: (waitMs) => server.instance.stop(waitMs),
    },
    {
      name: "limits",
      needs: [],
      start: (signal) => {
        const everyMs = settings.limitsReloadMs;
        void reloadLimits(limits, { everyMs, clock, ...telemetry, signal });
      },
    },
  ];
  const target = new ModuleManager(listModuleNames(settings, roles), modules, {
    logger,
    within: async (stop) => {
      const kept = ingester === undefined || (await isCoveredByWal(settings, ingester));
      await withShutdownTimeout(
        { totalMs: settings.gracefulStopMs, canRelyOnWal: kept, calls, clock },
        stop,
      );
    },
  });
  if (ingester !== undefined && (await isMarkerSet(ingester.marker, logger)))
    logger.log("info", "prepared for shutdown: the next stop flushes");
  await target.start();
  return {
    url: server.instance.url,
    logger,
    stopRequested,
    leave: () => target.leave(),
    stop: () => target.stop(),
  };
}

/** The grace period for incoming gRPC calls at shutdown. */
const GRPC_STOP_MS = 1000;

// The read path: querier, frontend, scheduler and ruler.

interface ReadModuleDeps {
  readonly telemetry: { readonly logger: LineLogger; readonly meter: Metrics };
  readonly roles: readonly Role[];
  /** `cluster` and `deletes` are open before any module that depends on them. */
  readonly cluster: { readonly instance: Cluster };
  readonly deletes: { readonly instance: Deletes };
  /** Undefined without the ingester role. */
  readonly ingester: LocalIngester | undefined;
  readonly buckets: Buckets;
  readonly queryBudget: QueryMemory;
}

function createReadModules(
  settings: AppSettings,
  { telemetry, roles, cluster, deletes, ingester, buckets, queryBudget }: ReadModuleDeps,
) {
  const { clock, search } = runtime;
  const {
    limits,
    loaded: { config },
  } = settings;
  const { logger } = telemetry;
  const hasRole = (role: Role) => roles.includes(role);
  const querier = defineModule({
    name: "querier",
    needs: ["deletes", "ring"],
    open: async (signal) => {
      // An index gateway reads the index directly.
      const index = hasRole("index-gateway")
        ? buckets.source
        : await openIndex(settings, cluster.instance, { buckets, logger, signal });
      const withinMs = config.ms("querier.query_ingesters_within");
      const from = createQuerySources(ingester, cluster.instance, {
        buckets,
        index,
        withinMs,
        schema: settings.schema,
      });
      return new Querier({
        sources: querierSources(config, from).map(deletes.instance.through),
        schema: settings.schema,
        follow: createTailSource(ingester, cluster.instance),
        limits,
        search,
        clock,
        workers: runtime.workers,
        memory: queryBudget,
        fetch: fetchBounds(config),
      });
    },
  });
  const frontend = defineModule({
    name: "frontend",
    needs: ["ring", "limits", ...(hasRole("querier") ? ["querier"] : [])],
    open: async () => {
      // A querier that is also an ingester, or is not clustered, needs no frontend.
      if (hasRole("querier") && (hasRole("ingester") || !sharesRings(config))) return undefined;
      const localQuerier = hasRole("querier") ? querier.instance : undefined;
      return await openFrontend(settings, cluster.instance, {
        limits,
        querier: localQuerier,
        ...telemetry,
      });
    },
    close: (instance) => instance?.close(),
    // The frontend is not ready until it can reach a querier.
    unready: (instance) => instance?.unready(),
  });
  const scheduler = defineModule({
    name: "scheduler",
    needs: ["ring", "limits"],
    open: (signal) => openScheduler(config, { limits, signal, ...telemetry }),
  });
  const rules = defineModule({
    name: "rules",
    needs: ["deletes", evaluatesLocally(config) ? "querier" : "ring"],
    open: () => {
      const localQuerier = evaluatesLocally(config) ? querier.instance : undefined;
      return openRuler(settings, {
        ...telemetry,
        querier: localQuerier,
        deletes: deletes.instance.filters,
        rings: cluster.instance.rings,
      });
    },
  });
  const ruler: Module = {
    name: "ruler",
    needs: [
      "grpc",
      "limits",
      ...(hasRole("ingester") ? ["ingester"] : evaluatesLocally(config) ? ["store"] : []),
    ],
    start: () => rules.instance.start(),
    stop: (waitMs) => rules.instance.stop(waitMs),
  };
  return { querier, frontend, scheduler, rules, ruler };
}

/** Returns Loki's names of the modules to run, in start order. */
function listModuleNames(
  { loaded, limitsReloadMs }: AppSettings,
  roles: readonly Role[],
): string[] {
  const { config } = loaded;
  const isShared = sharesRings(config);
  // A querier beside an ingester answers its own port, and works for a queue only when one is configured.
  const hasQueue =
    config.text("frontend_worker.frontend_address") !== "" ||
    config.text("frontend_worker.scheduler_address") !== "" ||
    (isShared &&
      loaded.isSet("query_scheduler.use_scheduler_ring") &&
      config.bool("query_scheduler.use_scheduler_ring"));
  return [
    ...["server", ...(isShared ? ["ring"] : []), ...(usesStore(roles) ? ["store"] : [])],
    ...(config.bool("pattern_ingester.enabled") && !roles.includes("pattern-ingester")
      ? ["pattern-ingester"]
      : []),
    ...roles,
    ...(roles.includes("querier") && (hasQueue || !roles.includes("ingester"))
      ? ["querier-worker"]
      : []),
    ...(limitsReloadMs > 0 ? ["runtime-config"] : []),
  ];
}

/** Distributors, frontends and schedulers never see a chunk. */
function usesStore(roles: readonly Role[]): boolean {
  return (["ingester", "querier", "index-gateway", "compactor"] as const).some((role) =>
    roles.includes(role),
  );
}
