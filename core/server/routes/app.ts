/** Assembles the HTTP API from the services that the target runs. */

import type { Hono } from "hono";
import type { QueryService } from "../../ports/query-service.ts";
import { createAuditLog } from "../http/audit-log.ts";
import { withGzip } from "../http/gzip.ts";
import { getLabelPolicy } from "../http/label-policy.ts";
import { createPushErrorLog } from "../http/push-errors.ts";
import { createQueryLog } from "../http/query-log.ts";
import { QueryTracker } from "../http/query-tracker.ts";
import type { ReadRouteDeps } from "../http/read-request.ts";
import { type Handler, type Route, requiredAccess } from "../http/route.ts";
import { mountRoutes } from "../http/router.ts";
import { RunningQueries, runningQueryRoutes } from "../http/running-queries.ts";
import { DEFAULT_HTTP_SETTINGS, type HttpSettings, type Services } from "../http/services.ts";
import { TopQueries, topQueriesRoute } from "../http/top-queries.ts";
import { createRequestObserver } from "../telemetry/request-observer.ts";
import { adminRoutes } from "./admin-routes.ts";
import { analysisRoutes } from "./analysis-routes.ts";
import { contextRoutes } from "./context-routes.ts";
import { countRoutes } from "./count-routes.ts";
import { detectedRoutes } from "./detected-routes.ts";
import { drilldownRoutes } from "./drilldown-routes.ts";
import { explainRoutes } from "./explain-routes.ts";
import { formatRoutes } from "./format-routes.ts";
import { histogramRoutes } from "./histogram-routes.ts";
import { indexRoutes } from "./index-routes.ts";
import { ingesterRoutes } from "./ingester-routes.ts";
import { labelRoutes } from "./label-routes.ts";
import { openApiRoute } from "./openapi-routes.ts";
import { patternsRoutes } from "./patterns-routes.ts";
import { profileRoutes } from "./profile-routes.ts";
import { pushRoutes } from "./push-routes.ts";
import { queryRoutes } from "./query-routes.ts";
import { NO_MEMBERLIST, ringRoutes } from "./ring-routes.ts";
import { NO_RULER, ruleRoutes } from "./rule-routes.ts";
import { sessionRoutes, tenantsRoute } from "./session-routes.ts";
import { shardsRoutes } from "./shards-routes.ts";
import { tailRoutes } from "./tail-routes.ts";
import { uiRoutes } from "./ui-routes.ts";

/** Creates the app. Other modules supply their routes as `extraRoutes`. */
export function createHttpApp(
  services: Services,
  settings: HttpSettings = DEFAULT_HTTP_SETTINGS,
  extraRoutes: readonly Route[] = [],
): Hono {
  const observer = createRequestObserver({
    clock: services.clock,
    meter: services.metrics,
    logger: services.logger,
    logAtInfo: settings.logRequestsAtInfo,
    tracer: services.tracer,
  });
  const routes = createRoutes(services, settings, extraRoutes);
  return mountRoutes(routes, {
    prefix: settings.pathPrefix,
    observer,
    tenantSettings: settings,
    listTenants: services.listTenants,
    authMiddleware: services.authMiddleware,
    auditLog: createAuditLog(services.logger, settings),
    pushErrorLog: createPushErrorLog({ ...services, meter: services.metrics }),
  });
}

/**
 * Lists all routes, both for mounting and for the API description. Placeholders stand in for the
 * memberlist page and, on a querier, for the rule routes, unless `extraRoutes` has the real ones.
 */
export function createRoutes(
  services: Services,
  settings: HttpSettings,
  extraRoutes: readonly Route[] = [],
): readonly Route[] {
  const { distributor, query, ingester, upgrade } = services;
  const routes: Route[] = [
    ...adminRoutes(services, settings),
    ...ringRoutes(services, settings),
    ...formatRoutes({ clock: services.clock, settings }),
  ];
  if (distributor !== undefined) routes.push(...pushRoutes(distributor, services, settings));
  if (query !== undefined) {
    const getQueryService = (request: Request) => {
      const policy = getLabelPolicy(request);
      return policy === undefined ? query : query.restrict(policy);
    };
    const deps = { getQueryService, services, settings };
    const readRoutes = createReadRoutes(deps, (...args) => query.explain(...args));
    routes.push(
      ...(settings.compressResponses ? readRoutes.map((route) => withGzip(route)) : readRoutes),
    );
    if (upgrade !== undefined) routes.push(...tailRoutes(deps, upgrade));
  }
  if (ingester !== undefined)
    routes.push(...ingesterRoutes(ingester, { clock: services.clock, settings }));
  if (services.listTenants !== undefined) routes.push(tenantsRoute(services.listTenants, settings));
  if (services.page !== undefined) routes.push(...uiRoutes(services.page));
  if (services.profiler !== undefined) routes.push(...profileRoutes(services.profiler, services));
  if (services.limitsPage !== undefined) {
    routes.push(...drilldownRoutes(services.limitsPage, services, settings));
  }
  const verifyStore = ingester?.verifyStore;
  routes.push(
    ...extraRoutes.map((route) => (verifyStore ? guardChanges(route, verifyStore) : route)),
  );
  if (!routes.some(({ path }) => path === NO_MEMBERLIST.path)) routes.push(NO_MEMBERLIST);
  if (query !== undefined) {
    const paths = new Set(routes.map(({ path }) => path));
    const fallbackRoutes = ruleRoutes(async () => NO_RULER, { settings, clock: services.clock });
    routes.push(...fallbackRoutes.filter(({ path }) => !paths.has(path)));
  }
  if (query !== undefined) {
    routes.push(...sessionRoutes(services, settings, new Set(routes.map(({ path }) => path))));
  }
  routes.push(openApiRoute(routes, services, settings));
  return routes;
}

/** Rules and delete requests that went to a wrong store would be gone when the right one is back. */
function guardChanges(route: Route, verifyStore: () => Promise<void>): Route {
  const methods = Object.entries(route.methods).map(([method, handler]) => {
    const guarded: Handler = (call) => verifyStore().then(() => handler(call));
    return [method, requiredAccess(route, method) === "admin" ? guarded : handler];
  });
  return { ...route, methods: Object.fromEntries(methods) };
}

/** Creates the querier's routes, except for tail. `explain` serves the log of slow queries. */
function createReadRoutes(
  deps: ReadRouteDeps & { services: Services },
  explain: QueryService["explain"],
): Route[] {
  const { clock, logger, metrics: meter } = deps.services;
  const { slowQueryMs: slowMs } = deps.settings;
  const topQueries = new TopQueries(clock);
  const log = createQueryLog({
    clock,
    logger,
    meter,
    slowMs,
    explain,
    onFinished: (...args) => topQueries.record(...args),
  });
  const running = new RunningQueries(clock);
  const tracker = new QueryTracker({ log, running });
  return [
    ...runningQueryRoutes(running, { clock, settings: deps.settings }),
    topQueriesRoute(topQueries, deps.settings),
    ...queryRoutes(deps, tracker),
    ...labelRoutes(deps),
    ...indexRoutes(deps),
    ...explainRoutes(deps),
    ...contextRoutes(deps),
    ...histogramRoutes(deps, tracker),
    ...countRoutes(deps, tracker),
    ...analysisRoutes(deps, tracker),
    ...detectedRoutes(deps),
    ...shardsRoutes(deps),
    ...patternsRoutes(deps, deps.services.patterns),
  ];
}
