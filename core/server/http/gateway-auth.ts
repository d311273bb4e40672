/**
 * Authenticates requests at the gateway (the reverse proxy in front of a cluster). The gateway has
 * no route definitions, so it infers the required access from the method and path.
 */
import { permits } from "../auth/grants.ts";
import { type AuthMiddleware, getCredential } from "./auth-middleware.ts";
import { rejectCrossSite } from "./cross-site.ts";
import { textResponse, toHttpError } from "./errors.ts";
import type { RouteAccess } from "./route.ts";
import { normalizeRequestPath } from "./router.ts";
import { resolveTenant, resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";
import { applySubprotocolHeaders } from "./websocket-headers.ts";

const PUSH_PATHS = /^\/(api\/prom\/push|loki\/api\/v1\/push|otlp\/v1\/logs)$/;
const PAGE_PATHS = /^\/(ready|loki\/api\/v1\/(status\/buildinfo|format_query|session))$/;
const READ_ONLY_POST_PATHS =
  /^\/(api\/prom|loki\/api\/v1)\/(query|query_range|series|labels?|tail|patterns|explain|context|histogram|top_values|(line|field)_counts|detected_(fields|labels)|(label|detected_field)\/[^/]+\/values|index\/(stats|shards|volume|volume_range))$/;

/**
 * Returns the access that a request requires. An unrecognized request that is not a GET or HEAD
 * requires `admin`, because the upstream server might interpret its path as a privileged route.
 */
export function gatewayAccess(method: string, path: string): RouteAccess {
  if (path === "/") return "open";
  if (PUSH_PATHS.test(path)) return "write";
  if (PAGE_PATHS.test(path)) return "page";
  const isRead =
    method === "GET" || method === "HEAD" || (method === "POST" && READ_ONLY_POST_PATHS.test(path));
  return isRead ? "read" : "admin";
}

/** The returned function gives a rejection, or undefined when the request may be forwarded. */
export function createGatewayAuth(authMiddleware: AuthMiddleware, settings: TenantSettings) {
  return async (request: Request, env: unknown): Promise<Response | undefined> => {
    const path = normalizeRequestPath(request);
    const access = gatewayAccess(request.method, path);
    try {
      if (request.headers.has("upgrade")) applySubprotocolHeaders(request);
      const rejection = await authMiddleware(request, { path, access, env });
      const grants = getCredential(request)?.grants;
      if (rejection !== undefined || grants === undefined) return rejection;
      if (
        !settings.authEnabled &&
        (access === "read" || access === "write" || access === "admin")
      ) {
        // In single-tenant mode the auth middleware ignores the tenant header, but the upstream
        // server may use it. Replace the header if it names a tenant that the caller may not
        // access.
        const singleTenant = resolveTenant(null, settings);
        const tenants = resolveTenants(request.headers.get(TENANT_HEADER) || singleTenant, {
          ...settings,
          authEnabled: true,
        });
        if (!permits(grants, { access, tenants })) request.headers.set(TENANT_HEADER, singleTenant);
      }
      return rejectCrossSite(request, access);
    } catch (error) {
      const { status, text } = toHttpError(error);
      return textResponse(status, `${text.trimEnd()}\n`);
    }
  };
}
