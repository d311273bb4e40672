/**
 * The server's composition root. It defines the modules of all roles (see modules/) and starts those
 * that the target needs.
 */

import type { Role } from "../../core/config/targets.ts";
import type { Distributor } from "../../core/ingest/distributor/distributor.ts";
import type { Admin } from "../../core/server/http/services.ts";
import { ModuleManager } from "../../core/server/lifecycle/module-manager.ts";
import { withShutdownTimeout } from "../../core/server/lifecycle/shutdown-timeout.ts";
import { sharesRings } from "../../core/server/settings/ring-settings.ts";
import type { LineLogger } from "../../core/server/telemetry/logger.ts";
import { runtime } from "../platform/runtime.ts";
import { BUILD } from "../platform/version.ts";
import type { AppSettings } from "./config.ts";
import { collectorModule, type StartCollector } from "./modules/collector.ts";
import { compactorModule } from "./modules/compactor.ts";
import { createContext, sharedModules } from "./modules/context.ts";
import { distributorModule } from "./modules/distributor.ts";
import { createIngester, ingesterModules } from "./modules/ingester.ts";
import { querierModule, querierWorkerModule } from "./modules/querier.ts";
import { frontendDrainModule, frontendModule } from "./modules/query-frontend.ts";
import { SCHEDULER_TARGET_MODULE, schedulerModule } from "./modules/query-scheduler.ts";
import { readOnlyModule } from "./modules/read-only.ts";
import { rulerApiModule, rulerEvaluationModule } from "./modules/ruler.ts";
import { grpcModule, httpModule, INDEX_GATEWAY_MODULE, tracingModule } from "./modules/servers.ts";

/** A running server process. */
export interface App {
  readonly url: string;
  /** The link that signs in the owner of a server with `--collect`. */
  readonly ownerLink?: string | undefined;
  readonly logger: LineLogger;
  /** Resolves when an HTTP request asks the process to shut down. */
  readonly stopRequested: Promise<void>;
  /** Makes /ready report the coming shutdown while the server keeps serving. */
  leave(): void;
  stop(): Promise<void>;
}

/** Starts the modules of the configured `-target`, and resolves once they have all started. */
export async function startApp(
  settings: AppSettings,
  startCollector?: StartCollector,
): Promise<App> {
  const context = await createContext(settings);
  const { logger } = context.telemetry;
  const { promise: stopRequested, resolve: requestStop } = Promise.withResolvers<void>();

  const ingester = context.hasRole("ingester") ? createIngester(context) : undefined;
  const querier = querierModule(context, ingester);
  const frontend = frontendModule(context, querier);
  const scheduler = schedulerModule(context);
  const rulerApi = rulerApiModule(context, querier);
  const tracing = tracingModule(context);
  const roleModules = { ingester, querier, frontend, scheduler, rules: rulerApi };
  const admin: Admin = {
    ready: () => manager.ready(),
    config: settings.loaded.text,
    services: () => manager.states(),
    logLevel: () => logger.level,
    setLogLevel: (level) => {
      logger.level = level;
    },
    build: BUILD,
  };
  const getDistributor = (): Distributor => server.instance.distributor!;
  const collector = startCollector && collectorModule(context, getDistributor, startCollector);
  const server = httpModule(context, roleModules, {
    tracing,
    admin,
    requestStop,
    extraRoutes: collector ? [collector.route] : [],
  });

  const modules = [
    ...sharedModules(context),
    tracing,
    server,
    grpcModule(context, roleModules, server),
    distributorModule(context, server),
    ...(ingester ? ingesterModules(context, ingester) : []),
    querier,
    querierWorkerModule(context, server),
    frontend,
    frontendDrainModule(frontend, server),
    scheduler,
    SCHEDULER_TARGET_MODULE,
    INDEX_GATEWAY_MODULE,
    compactorModule(context, ingester),
    readOnlyModule(context),
    rulerApi,
    rulerEvaluationModule(context, rulerApi),
    ...(collector ? [collector] : []),
  ];
  const names = [...listModuleNames(settings, context.roles), ...(collector ? ["collector"] : [])];
  const manager: ModuleManager = new ModuleManager(names, modules, {
    logger,
    runShutdown: async (stop) => {
      const canRelyOnWal = ingester === undefined || (await ingester.isCoveredByWal());
      const totalMs = settings.gracefulStopMs;
      const flushMs = settings.loaded.config.ms("ingester.shutdown_flush_timeout");
      await withShutdownTimeout(
        { totalMs, canRelyOnWal, flushMs, calls: context.storeCalls, clock: runtime.clock },
        stop,
      );
    },
  });
  await manager.start();
  return {
    url: server.instance.url,
    ownerLink: server.instance.ownerLink,
    logger,
    stopRequested,
    leave: () => manager.leave(),
    stop: () => manager.stop(),
  };
}

/** Returns Loki's names of the modules to run, in start order. */
function listModuleNames(
  { loaded, limitsReloadMs }: AppSettings,
  roles: readonly Role[],
): string[] {
  const { config } = loaded;
  const hasSharedRings = sharesRings(config);
  const usesSchedulerRing =
    hasSharedRings &&
    loaded.isSet("query_scheduler.use_scheduler_ring") &&
    config.bool("query_scheduler.use_scheduler_ring");
  // A querier in the same process as an ingester serves queries directly. It pulls queries from a
  // frontend or scheduler queue only if one is configured.
  const hasQueue =
    config.text("frontend_worker.frontend_address") !== "" ||
    config.text("frontend_worker.scheduler_address") !== "" ||
    usesSchedulerRing;

  const names = ["server"];
  if (hasSharedRings) names.push("ring");
  if (usesStore(roles)) names.push("store");
  if (config.bool("pattern_ingester.enabled") && !roles.includes("pattern-ingester"))
    names.push("pattern-ingester");
  names.push(...roles);
  // Without the worker, a querier opens no gRPC port either.
  if (loaded.readOnlyFolder !== undefined) names.push("read-only");
  else if (roles.includes("querier") && (hasQueue || !roles.includes("ingester")))
    names.push("querier-worker");
  if (limitsReloadMs > 0) names.push("runtime-config");
  return names;
}

/**
 * Whether any of the roles needs the chunk store. Distributors, frontends and schedulers do not.
 */
function usesStore(roles: readonly Role[]): boolean {
  return (["ingester", "querier", "index-gateway", "compactor"] as const).some((role) =>
    roles.includes(role),
  );
}
