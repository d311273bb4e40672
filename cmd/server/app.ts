/** The one composition root of a server: settings and this machine's adapters in, a running process out. */
import { watchGarbage, watchLimit, watchSpares } from "../../adapters/runtime/bun/garbage.ts";
import type { Role } from "../../core/config/targets.ts";
import type { QueryMemory } from "../../core/query/engine/runtime/query-memory.ts";
import { Querier } from "../../core/query/engine/service.ts";
import { serveCompactor } from "../../core/server/grpc/compactor/compactor-service.ts";
import { serveFlush } from "../../core/server/grpc/compactor/flush-barrier.ts";
import { httpCalls } from "../../core/server/grpc/http-service.ts";
import { serveIndex } from "../../core/server/grpc/index-gateway/index-gateway.ts";
import { defineModule, type Module } from "../../core/server/lifecycle/module.ts";
import { ModuleManager } from "../../core/server/lifecycle/module-manager.ts";
import { withShutdownTimeout } from "../../core/server/lifecycle/shutdown-timeout.ts";
import { querierSources } from "../../core/server/settings/querier-sources.ts";
import { reloadLimits } from "../../core/server/settings/reload-limits.ts";
import type { LineLogger } from "../../core/server/telemetry/logger.ts";
import type { Metrics } from "../../core/server/telemetry/metrics.ts";
import type { Buckets } from "../../core/storage/store/objects/buckets.ts";
import { StoreCalls } from "../../core/storage/store/objects/calls.ts";
import { memoryLimit } from "../platform/memory.ts";
import { meteredBucket } from "../platform/request-metrics.ts";
import { runtime } from "../platform/runtime.ts";
import { throughCalls } from "../stores/store-config.ts";
import { makeAdmin } from "./auth/admin.ts";
import { type Cluster, openCluster, placesOf } from "./cluster/cluster.ts";
import { openIndex } from "./cluster/index-gateways.ts";
import { follow, ingesterCalls, sourcesOf } from "./cluster/ingester-calls.ts";
import { ringPages } from "./cluster/ring-pages.ts";
import { sharesRings } from "./cluster/rings.ts";
import { startedRoles } from "./cluster/roles.ts";
import { startCompactor } from "./compactor/compactor.ts";
import { type Deletes, openDeletes } from "./compactor/deletes.ts";
import { openDeletesElsewhere } from "./compactor/deletes-elsewhere.ts";
import { localFlush, serverBarrier } from "./compactor/flush-barrier.ts";
import { retentionOf } from "./compactor/retention.ts";
import type { AppSettings } from "./config.ts";
import { beginFolder } from "./data-folder.ts";
import { openWay } from "./ingest/distributor.ts";
import {
  type IngesterParts,
  ingesterPart,
  instanceOf,
  isKept,
  openIngester,
} from "./ingest/ingester.ts";
import { isPrepared } from "./ingest/shutdown-marker.ts";
import { lockWalFolder } from "./ingest/wal-folder.ts";
import { openFrontend } from "./query/frontend.ts";
import { Patterns } from "./query/patterns.ts";
import { queryMemory } from "./query/query-memory.ts";
import { openScheduler, workerPart } from "./query/query-queue.ts";
import { evaluatesHere, openRuler } from "./ruler/ruler.ts";
import { openServer, type Served } from "./server.ts";
import { makeChunkFolder } from "./storage/chunk-folder.ts";
import { fetchBounds, ServedStore } from "./storage/served-store.ts";
import { openMetrics } from "./telemetry/metrics.ts";
import { exportOverrides } from "./telemetry/overrides-exporter.ts";
import { openJournal } from "./telemetry/server-journal.ts";
import { openTracer } from "./telemetry/tracing.ts";

export interface App {
  readonly url: string;
  readonly journal: LineLogger;
  /** Resolves when a request asked the process to end. */
  readonly asked: Promise<void>;
  /** From now on /ready says that this process is about to stop, and everything else goes on. */
  leave(): void;
  stop(): Promise<void>;
}

export async function startApp(settings: AppSettings): Promise<App> {
  const { clock } = runtime;
  const { schema, limits, loaded } = settings;
  const { config } = loaded;
  const roles = startedRoles(settings);
  const isA = (role: Role) => roles.includes(role);
  const metrics = openMetrics(config);
  if (settings.target.includes("overrides-exporter")) exportOverrides(settings, metrics);
  const journal = openJournal(settings, metrics);
  if (settings.isNewFolder) await beginFolder(settings.dataDir);
  if (isA("ingester")) await makeChunkFolder(config, schema);

  const told = { journal, meter: metrics };
  const calls = new StoreCalls({ clock, journal });
  const storage = throughCalls(settings.storage, {
    through: (objects) => calls.through(meteredBucket(objects, metrics)),
  });
  const uploader = `${instanceOf(settings)}-${clock.now()}`;
  const store = new ServedStore({ config, storage, limits, uploader, roles, ...told });
  const { buckets } = store;
  const patterns = config.bool("pattern_ingester.enabled")
    ? new Patterns(config, roles, () => cluster.instance)
    : undefined;
  const ingesters = () => cluster.instance.rings.ring("ingester").instances().length;
  const memory = isA("ingester")
    ? openIngester(settings, {
        ...told,
        buckets,
        ingesters,
        patterns: patterns?.store,
        hasPatternIngesters: () => patterns?.hasPatternIngesters() === true,
        place: () => cluster.instance.rings.place("ingester"),
      })
    : undefined;
  const forQueries = queryMemory(config, metrics);
  const { promise: asked, resolve: askToStop } = Promise.withResolvers<void>();

  const wal = defineModule({
    name: "wal",
    needs: [],
    open: () =>
      settings.ingester.wal.enabled ? lockWalFolder(settings.walDir, journal) : () => {},
    close: (release) => release(),
  });
  const deletes = defineModule({
    name: "deletes",
    // Whoever has that folder has the others.
    needs: isA("ingester") ? ["wal"] : [],
    open: (signal) =>
      isA("compactor")
        ? openDeletes({ ...settings, storage }, { journal, metrics })
        : openDeletesElsewhere({ ...settings, storage }, { journal, metrics, signal }),
    close: (it) => it.close(),
  });
  const tracing = defineModule({
    name: "tracing",
    needs: [],
    open: () => openTracer(config),
    close: (it) => it?.close(),
  });
  const cluster = defineModule({
    name: "ring",
    needs: [],
    open: (signal) => openCluster(settings, { ...told, roles, signal }),
    close: (it) => it.close(),
  });
  const { querier, frontend, scheduler, rules, ruler } = readingParts(
    { ...settings, storage },
    { told, roles, cluster, deletes, memory, buckets, forQueries },
  );
  // The door opens before the replay, so that /ready can tell how far it is; pushes wait behind it.
  const server = defineModule({
    name: "server",
    needs: [
      ...["tracing", "ring"],
      ...(isA("querier") ? ["querier"] : []),
      ...(isA("query-frontend") ? ["frontend"] : []),
      ...(isA("ruler") ? ["rules"] : []),
      ...(isA("querier") || isA("compactor") ? ["deletes"] : []),
    ],
    open: (signal) => {
      watchGarbage(signal);
      watchSpares(signal);
      watchLimit(signal, memoryLimit());
      const { rings, peers, routes } = cluster.instance;
      const way = { ingester: memory?.ingester, rings, peers, meter: metrics };
      const served: Served = {
        admin: makeAdmin(settings, { target, journal }),
        journal,
        metrics,
        askToStop,
        ingester: memory,
        tracer: tracing.instance,
        patterns: patterns?.source(isA("query-frontend") ? frontend.instance?.patterns : undefined),
        routes: isA("ruler") ? [...routes, ...rules.instance.routes] : routes,
        distributor: isA("distributor") ? openWay(settings, way) : undefined,
        querier: isA("querier") ? querier.instance : undefined,
        frontend: isA("query-frontend") ? frontend.instance?.service : undefined,
        deletes: isA("querier") || isA("compactor") ? deletes.instance : undefined,
        rings: ringPages(config, rings),
        retention: isA("compactor") ? retentionOf(settings, buckets) : [],
      };
      return openServer(settings, served, signal);
    },
    close: (it, waitMs) => it.stop(waitMs),
  });
  const serves = (role: "query-scheduler" | "index-gateway") =>
    isA(role) || (sharesRings(config) && placesOf(settings, roles).includes(role));
  const calling = defineModule({
    name: "grpc",
    needs: ["server", ...(serves("query-scheduler") ? ["scheduler"] : [])],
    open: () =>
      cluster.instance.serve({
        ...httpCalls(server.instance.answer),
        ...(memory && ingesterCalls(memory, settings, forQueries)),
        ...(isA("query-frontend") && frontend.instance?.handlers),
        ...(serves("query-scheduler") && scheduler.instance.handlers()),
        ...(serves("index-gateway") && serveIndex(buckets.source, schema)),
        ...(isA("compactor") &&
          serveCompactor(deletes.instance.requests, deletes.instance.isActive)),
        ...(memory && serveFlush(localFlush(memory))),
        ...patterns?.handlers(),
        ...(isA("ruler") && rules.instance.handlers),
      }),
    close: (it) => it?.stop(GRPC_STOP_MS),
  });
  const compactor = defineModule({
    name: "compactor",
    needs: ["grpc", "deletes", isA("ingester") ? "ingester" : "store"],
    open: () => {
      const { rings } = cluster.instance;
      const barrier = serverBarrier(settings, cluster.instance, memory, journal);
      return startCompactor(settings, {
        rings,
        buckets,
        barrier,
        requests: deletes.instance.requests,
        ...told,
      });
    },
    close: (it) => it.stop(),
  });
  const parts: readonly Module[] = [
    ...[wal, deletes, tracing, cluster, querier, scheduler, server, calling, compactor],
    ...[frontend, rules, ruler],
    // What they do others ask them for.
    {
      name: "query-frontend",
      needs: ["frontend", "grpc"],
      // Queriers bring the answers of running queries as calls.
      stop: (waitMs) => frontend.instance && server.instance.stop(waitMs),
    },
    { name: "query-scheduler", needs: ["scheduler", "grpc"] },
    { name: "index-gateway", needs: ["store", "grpc"] },
    workerPart(config, {
      cluster: () => cluster.instance,
      server: () => server.instance,
      deletes: () => deletes.instance,
      journal,
    }),
    { name: "store", needs: [], start: () => store.start(), stop: () => store.close() },
    ...(patterns ? [patterns.part(deletes)] : []),
    { name: "runtime-config", needs: ["limits"] },
    ...(memory === undefined
      ? []
      : [ingesterPart(settings, memory, { rings: () => cluster.instance.rings, needs: ["grpc"] })]),
    // Whoever is being answered is answered before their data goes away.
    {
      name: "distributor",
      needs: ["server", "limits", ...(isA("ingester") ? ["ingester"] : [])],
      stop: (waitMs) => server.instance.stop(waitMs),
    },
    {
      name: "limits",
      needs: [],
      start: (signal) => {
        const everyMs = settings.limitsReloadMs;
        void reloadLimits(limits, { everyMs, clock, ...told, signal });
      },
    },
  ];
  const target = new ModuleManager(namesOf(settings, roles), parts, {
    journal,
    within: async (stop) => {
      const kept = memory === undefined || (await isKept(settings, memory));
      await withShutdownTimeout(
        { totalMs: settings.gracefulStopMs, canRelyOnWal: kept, calls, clock },
        stop,
      );
    },
  });
  if (memory !== undefined && (await isPrepared(memory.marker, journal)))
    journal.log("info", "prepared for shutdown: the next stop flushes");
  await target.start();
  return {
    url: server.instance.url,
    journal,
    asked,
    leave: () => target.leave(),
    stop: () => target.stop(),
  };
}

/** How long calls of other processes may take at the end. */
const GRPC_STOP_MS = 1000;

// The parts of a process that run queries or hand them on: querier, frontend, scheduler and rules.

interface ReadingNeeds {
  readonly told: { readonly journal: LineLogger; readonly meter: Metrics };
  readonly roles: readonly Role[];
  /** These two are open by the time a part that needs them is. */
  readonly cluster: { readonly instance: Cluster };
  readonly deletes: { readonly instance: Deletes };
  /** Undefined of a process that is no ingester. */
  readonly memory: IngesterParts | undefined;
  readonly buckets: Buckets;
  readonly forQueries: QueryMemory;
}

function readingParts(
  settings: AppSettings,
  { told, roles, cluster, deletes, memory, buckets, forQueries }: ReadingNeeds,
) {
  const { clock, search } = runtime;
  const {
    limits,
    loaded: { config },
  } = settings;
  const { journal } = told;
  const isA = (role: Role) => roles.includes(role);
  const querier = defineModule({
    name: "querier",
    needs: ["deletes", "ring"],
    open: async (signal) => {
      // Whoever answers for the index reads it.
      const index = isA("index-gateway")
        ? buckets.source
        : await openIndex(settings, cluster.instance, { buckets, journal, signal });
      const withinMs = config.ms("querier.query_ingesters_within");
      const from = sourcesOf(memory, cluster.instance, {
        buckets,
        index,
        withinMs,
        schema: settings.schema,
      });
      return new Querier({
        sources: querierSources(config, from).map(deletes.instance.through),
        schema: settings.schema,
        follow: follow(memory, cluster.instance),
        limits,
        search,
        clock,
        workers: runtime.workers,
        memory: forQueries,
        fetch: fetchBounds(config),
      });
    },
  });
  const frontend = defineModule({
    name: "frontend",
    needs: ["ring", "limits", ...(isA("querier") ? ["querier"] : [])],
    open: async () => {
      // A process that has lines in its memory, or knows no others, answers by itself.
      if (isA("querier") && (isA("ingester") || !sharesRings(config))) return undefined;
      const own = isA("querier") ? querier.instance : undefined;
      return await openFrontend(settings, cluster.instance, { limits, querier: own, ...told });
    },
    close: (it) => it?.close(),
    // Nobody is answered before there is a querier to ask.
    unready: (it) => it?.unready(),
  });
  const scheduler = defineModule({
    name: "scheduler",
    needs: ["ring", "limits"],
    open: (signal) => openScheduler(config, { limits, signal, ...told }),
  });
  const rules = defineModule({
    name: "rules",
    needs: ["deletes", evaluatesHere(config) ? "querier" : "ring"],
    open: () => {
      const asks = evaluatesHere(config) ? querier.instance : undefined;
      return openRuler(settings, {
        ...told,
        querier: asks,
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
      ...(isA("ingester") ? ["ingester"] : evaluatesHere(config) ? ["store"] : []),
    ],
    start: () => rules.instance.start(),
    stop: (waitMs) => rules.instance.stop(waitMs),
  };
  return { querier, frontend, scheduler, rules, ruler };
}

// The parts that a process starts for its roles, by the names that Loki has for them.

/** Loki's names of what this process has, in the order in which they start. */
function namesOf({ loaded, limitsReloadMs }: AppSettings, roles: readonly Role[]): string[] {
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
