/**
 * The common first step of read endpoints: resolves the tenants, parameters and timeout of a
 * request.
 */

import { createTimeoutError, withTimeout } from "../../lib/concurrency/timeout.ts";
import { addWarning } from "../../model/stats.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { QueryService, Warn } from "../../ports/query-service.ts";
import { setAuditDetails } from "./audit-log.ts";
import { DownstreamError } from "./errors.ts";
import { type Form, readForm } from "./form.ts";
import { type Handler, type Route, type RouteCall, type RouteDoc, route } from "./route.ts";
import { translateSearchParameter } from "./search-parameter.ts";
import type { HttpSettings, Services } from "./services.ts";
import { resolveTenants, TENANT_HEADER } from "./tenant.ts";
import { createWarningCheck } from "./warnings.ts";

export interface ReadRequest {
  readonly tenants: readonly Tenant[];
  /** The query service, limited to the streams that this request may read. */
  readonly service: QueryService;
  readonly form: Form;
  /** The time of the request in Unix nanoseconds. */
  readonly now: bigint;
  /** Runs `work` within the tenants' query timeout. Failures are wrapped in `DownstreamError`. */
  execute<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T>;
  /** Every result's warnings must pass through this. It throws if the request is strict. */
  checkWarnings(warnings: readonly string[]): void;
  /** Like `execute`, but collects and checks warnings about skipped data. */
  executeWithWarnings<T>(
    work: (warn: Warn, signal: AbortSignal) => Promise<T>,
  ): Promise<WithWarnings<T>>;
}

export interface WithWarnings<T> {
  readonly result: T;
  readonly warnings: readonly string[];
}

export interface ReadRouteDeps {
  /**
   * Returns the query service under the request's label policy. Read routes have no access to the
   * unrestricted service.
   */
  readonly getQueryService: (request: Request) => QueryService;
  readonly services: Pick<Services, "limits" | "clock" | "metrics" | "responseMemory">;
  readonly settings: HttpSettings;
}

export type ReadHandler = (readRequest: ReadRequest, call: RouteCall) => Promise<Response>;

/** Creates a route that takes its parameters by GET or POST, and formats errors as Loki's do. */
export function readRoute(
  deps: ReadRouteDeps,
  path: string,
  handler: ReadHandler,
  doc: RouteDoc,
): Route {
  const handle: Handler = async (call) => await handler(await parseReadRequest(deps, call), call);
  return route(["GET", "POST"], path, handle, { errorsEndWithNewline: false, ...doc });
}

async function parseReadRequest(
  { getQueryService, services, settings }: ReadRouteDeps,
  call: RouteCall,
): Promise<ReadRequest> {
  const { clock, limits } = services;
  const tenants = resolveTenants(call.request.headers.get(TENANT_HEADER), settings);
  const form = await readForm(call.request, { clock, settings });
  setAuditDetails(call.request, { form });
  const checkWarnings = createWarningCheck(call.request, form, {
    strictQueries: settings.strictQueries,
    meter: services.metrics,
  });
  // The shortest timeout of the tenants applies. A timeout of 0 means none.
  const timeouts = tenants
    .map((tenant) => limits.forTenant(tenant).queryTimeoutMs)
    .filter((ms) => ms > 0);
  const timeoutMs = Math.min(Infinity, ...timeouts);
  async function execute<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    try {
      const timeout = { clock, ms: timeoutMs, signal: call.signal };
      return await withTimeout(timeout, work, createTimeoutError);
    } catch (error) {
      throw new DownstreamError(error);
    }
  }
  const request: ReadRequest = {
    tenants,
    service: getQueryService(call.request),
    form,
    now: clock.now(),
    execute,
    checkWarnings,
    executeWithWarnings: (work) =>
      execute(async (signal) => {
        const collected = { warnings: [] as string[] };
        const result = await work((text) => addWarning(collected, text), signal);
        checkWarnings(collected.warnings);
        return { result, ...collected };
      }),
  };
  if (form.get("search") === "") return request;
  const translated = form.with("query", await translateSearchParameter(request));
  setAuditDetails(call.request, { form: translated });
  return { ...request, form: translated };
}
