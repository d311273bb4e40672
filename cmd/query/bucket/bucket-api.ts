/**
 * Lets commands such as `lokits labels --store …` work without a server. They normally call Loki's
 * HTTP API, so this file runs the server's own routes in this process, on top of the bucket. It is
 * imported on demand, so that queries do not load the routes.
 */

import { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import { mountRoutes } from "../../../core/server/http/router.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../../core/server/http/services.ts";
import { TENANT_HEADER } from "../../../core/server/http/tenant.ts";
import { analysisRoutes } from "../../../core/server/routes/analysis-routes.ts";
import { detectedRoutes } from "../../../core/server/routes/detected-routes.ts";
import { indexRoutes } from "../../../core/server/routes/index-routes.ts";
import { labelRoutes } from "../../../core/server/routes/label-routes.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import type { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import { NEVER_ABORTED, type RemoteSource } from "../user-query.ts";
import type { LocalSource } from "./in-process.ts";

export function createBucketApi(
  { tenant, createQuerier }: LocalSource,
  limits: typeof COMMAND_LIMITS,
): RemoteSource["get"] {
  const query = createQuerier();
  const responseMemory = new MemoryBudget().holder("queries");
  const services = { limits, clock: runtime.clock, metrics: new Metrics(), responseMemory };
  // The caller decides whether an incomplete result is an error.
  const settings = { ...DEFAULT_HTTP_SETTINGS, strictQueries: false };
  const context = { getQueryService: () => query, services, settings };
  const routes = [
    ...labelRoutes(context),
    ...indexRoutes(context),
    ...detectedRoutes(context),
    ...analysisRoutes(context, { run: (_, work) => work(NEVER_ABORTED) }),
  ];
  const app = mountRoutes(routes, {
    prefix: "",
    tenantSettings: DEFAULT_HTTP_SETTINGS,
    // In-process requests need no instrumentation, so the observer does nothing.
    observer: { begin: () => () => {} },
  });
  return async (path, params, signal) => {
    const request = new Request(`http://bucket${path}?${params}`, {
      headers: { [TENANT_HEADER]: tenant },
      signal: signal ?? null,
    });
    const response = await app.fetch(request);
    if (!response.ok) throw new Error((await response.text()).trim());
    return await response.json();
  };
}
