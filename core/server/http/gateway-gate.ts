/** Authenticates requests at the gateway, which has no routes of its own that could declare their access. */
import { permits } from "../auth/grants.ts";
import { refuseCrossSite } from "./cross-site.ts";
import { answerOf, textResponse } from "./errors.ts";
import { credentialOf, type Gate } from "./gate.ts";
import type { RouteAccess } from "./route.ts";
import { pathOf } from "./router.ts";
import { takeSocketHeaders } from "./socket-headers.ts";
import { TENANT_HEADER, type TenantSettings, tenantOf, tenantsOf } from "./tenant.ts";

const PUSH = /^\/(api\/prom\/push|loki\/api\/v1\/push|otlp\/v1\/logs)$/;
const PAGE = /^\/(ready|loki\/api\/v1\/(status\/buildinfo|format_query|session))$/;
const POSTED_QUERY =
  /^\/(api\/prom|loki\/api\/v1)\/(query|query_range|series|labels?|tail|patterns|explain|context|histogram|top_values|(line|field)_counts|detected_(fields|labels)|(label|detected_field)\/[^/]+\/values|index\/(stats|shards|volume|volume_range))$/;

/** An unknown request that may change something needs `admin`: the server behind may read its path differently. */
export function gatewayAccess(method: string, path: string): RouteAccess {
  if (path === "/") return "open";
  if (PUSH.test(path)) return "write";
  if (PAGE.test(path)) return "page";
  const reads =
    method === "GET" || method === "HEAD" || (method === "POST" && POSTED_QUERY.test(path));
  return reads ? "read" : "admin";
}

/** The returned function gives a refusal, or undefined when the request may be forwarded. */
export function gatewayGate(gate: Gate, settings: TenantSettings) {
  return async (request: Request, env: unknown): Promise<Response | undefined> => {
    const path = pathOf(request);
    const access = gatewayAccess(request.method, path);
    try {
      if (request.headers.has("upgrade")) takeSocketHeaders(request);
      const refusal = await gate(request, { path, access, env });
      const grants = credentialOf(request)?.grants;
      if (refusal !== undefined || grants === undefined) return refusal;
      if (
        !settings.authEnabled &&
        (access === "read" || access === "write" || access === "admin")
      ) {
        // The gate has ignored the tenant header, but the server behind may not.
        const own = tenantOf(null, settings);
        const tenants = tenantsOf(request.headers.get(TENANT_HEADER) || own, {
          ...settings,
          authEnabled: true,
        });
        if (!permits(grants, { access, tenants })) request.headers.set(TENANT_HEADER, own);
      }
      return refuseCrossSite(request, access);
    } catch (error) {
      const { status, text } = answerOf(error);
      return textResponse(status, `${text.trimEnd()}\n`);
    }
  };
}
