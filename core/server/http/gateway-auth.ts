/**
 * Authenticates requests at the gateway (the reverse proxy in front of a cluster). The gateway has
 * no route definitions, so it infers the required access from the method and path.
 */

import { POLICY_HEADER } from "../../model/label-policy.ts";
import { type Access, type Grants, grantedSelectors, permits } from "../auth/grants.ts";
import { type AuthMiddleware, getCredential } from "./auth-middleware.ts";
import { rejectCrossSite } from "./cross-site.ts";
import { textResponse, toHttpError } from "./errors.ts";
import { resolveLabelPolicy } from "./label-policy.ts";
import type { RouteAccess } from "./route.ts";
import { normalizeRequestPath } from "./router.ts";
import { parseRuleTarget } from "./rule-ownership.ts";
import { resolveTenant, resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";
import { applySubprotocolHeaders } from "./websocket-headers.ts";

const PUSH_PATHS = /^\/(api\/prom\/push|loki\/api\/v1\/push|otlp\/v1\/logs)$/;
const PAGE_PATHS = /^\/(ready|loki\/api\/v1\/(status\/buildinfo|format_query|session))$/;
const READ_ONLY_POST_PATHS =
  /^\/(api\/prom|loki\/api\/v1)\/(query|query_range|series|labels?|tail|patterns|explain|context|histogram|top_values|outliers|cost|(line|field)_counts|detected_(fields|labels)|(label|detected_field)\/[^/]+\/values|index\/(stats|shards|volume|volume_range))$/;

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
    const ruleTarget = parseRuleTarget(request.method, path);
    try {
      if (request.headers.has("upgrade")) applySubprotocolHeaders(request);
      const rejection = await authMiddleware(request, { path, access, env, ruleTarget });
      if (rejection !== undefined) return rejection;
      const grants = getCredential(request)?.grants;
      if (grants !== undefined && !settings.authEnabled && isTenantAccess(access)) {
        replaceForbiddenTenant(request, { grants, access }, settings);
      }
      // The upstream server knows which routes can be limited to certain streams (a label
      // policy), and rejects a limited caller on the others.
      resolveLabelPolicy(request, { access, supportsLabelPolicy: true, ruleTarget }, settings);
      if (!settings.authEnabled && request.headers.has(POLICY_HEADER)) {
        // The policy covers only this tenant, so the upstream server must not read another.
        request.headers.set(TENANT_HEADER, resolveTenant(null, settings));
      }
      // The cross-site check applies only to callers with a credential.
      if (grants === undefined) return undefined;
      return rejectCrossSite(request, access);
    } catch (error) {
      const { status, text } = toHttpError(error);
      return textResponse(status, `${text.trimEnd()}\n`);
    }
  };
}

function isTenantAccess(access: RouteAccess): access is Access {
  return access === "read" || access === "write" || access === "admin";
}

/**
 * In single-tenant mode the auth middleware ignores the tenant header, but the upstream server may
 * use it. This replaces the header if it names a tenant that the caller may not access in full.
 */
function replaceForbiddenTenant(
  { headers }: Request,
  { grants, access }: { grants: Grants; access: Access },
  settings: TenantSettings,
): void {
  const singleTenant = resolveTenant(null, settings);
  const header = headers.get(TENANT_HEADER) || singleTenant;
  const tenants = resolveTenants(header, { ...settings, authEnabled: true });
  const isRestricted = access !== "write" && tenants.some((id) => grantedSelectors(grants, id));
  if (isRestricted || !permits(grants, { access, tenants })) {
    headers.set(TENANT_HEADER, singleTenant);
  }
}
