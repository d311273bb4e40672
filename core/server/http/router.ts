/**
 * Dispatches HTTP requests to routes, and does what every route needs: authentication, request
 * metrics and error responses. As in Loki, an unknown path gets 404 with Go's text, and an
 * unsupported method an empty 405.
 */

import { type Context, Hono } from "hono";
import { POLICY_APPLIED_HEADER } from "../../model/label-policy.ts";
import type { RequestObserver } from "../telemetry/request-observer.ts";
import type { AuditLog } from "./audit-log.ts";
import { type AuthMiddleware, getCredential } from "./auth-middleware.ts";
import { rejectCrossSite } from "./cross-site.ts";
import { textResponse, toHttpError, unwrapDownstreamError } from "./errors.ts";
import { mustCloseConnection } from "./form.ts";
import { resolveLabelPolicy } from "./label-policy.ts";
import type { PushErrorLog } from "./push-errors.ts";
import { parseRequestUrl } from "./request-url.ts";
import { type Handler, type Method, type Route, requiredAccess } from "./route.ts";
import { parseRuleTarget } from "./rule-ownership.ts";
import { expandAllTenants, type ListTenants, type TenantSettings } from "./tenant.ts";
import { applySubprotocolHeaders } from "./websocket-headers.ts";

export interface MountOptions {
  /** Prepended to every path. */
  readonly prefix: string;
  readonly observer: RequestObserver;
  readonly tenantSettings: TenantSettings;
  /** Enables queries of all tenants. */
  readonly listTenants?: ListTenants | undefined;
  /** The authentication middleware. If undefined, every request is allowed. */
  readonly authMiddleware?: AuthMiddleware | undefined;
  readonly auditLog?: AuditLog;
  readonly pushErrorLog?: PushErrorLog;
}

/** Creates the Hono app that serves the routes. */
export function mountRoutes(routes: readonly Route[], options: MountOptions): Hono {
  const { prefix, observer, auditLog, pushErrorLog } = options;
  const app = new Hono({ getPath: normalizeRequestPath });
  for (const route of routes) {
    const metricLabel = routeLabel(route.path);
    app.all(prefix + route.path, async (context) => {
      const response = await handleRequest(route, metricLabel, context, options);
      const { raw: request, path } = context.req;
      const access = requiredAccess(route, request.method);
      auditLog?.(request, { path, access, status: response.status });
      if (access === "write" && response.status !== 204) await pushErrorLog?.(request, response);
      return recordSize(response, context, metricLabel);
    });
  }
  app.notFound((context) => {
    const recordOutcome = observer.begin(context.req.raw, "other");
    recordOutcome(404);
    return recordSize(notFound(), context, "other");
  });
  return app;

  function recordSize(response: Response, { req }: Context, route: string): Response {
    return observer.recordResponseSize?.(response, { method: req.raw.method, route }) ?? response;
  }
}

export function notFound(): Response {
  return textResponse(404, "404 page not found\n");
}

async function handleRequest(
  route: Route,
  metricLabel: string,
  context: Context,
  { prefix, observer, authMiddleware, tenantSettings, listTenants }: MountOptions,
): Promise<Response> {
  const request = context.req.raw;
  const recordOutcome = observer.begin(request, metricLabel);
  const params = context.req.param();
  // An escaped slash (%2F) counts as a path separator. A parameter that contains one therefore
  // gives 404, unless the route allows it.
  const hasForbiddenSlash = Object.entries(params).some(
    ([name, value]) => value.includes("/") && name !== route.allowsSlashIn,
  );
  if (hasForbiddenSlash) {
    recordOutcome(404);
    return notFound();
  }
  const handler = findHandler(route, request.method);
  if (handler === undefined) {
    recordOutcome(405);
    return new Response(null, { status: 405 });
  }
  let isRestricted = false;
  try {
    const { path, supportsLabelPolicy = false } = route;
    const access = requiredAccess(route, request.method);
    const ruleTarget = parseRuleTarget(request.method, context.req.path.slice(prefix.length));
    if (request.headers.has("upgrade")) applySubprotocolHeaders(request);
    const rejection =
      rejectCrossSite(request, access) ??
      (await authMiddleware?.(request, { path, access, ruleTarget, env: context.env }));
    if (rejection !== undefined) {
      recordOutcome(rejection.status);
      return rejection;
    }
    // The tenant `*` is expanded to all tenants only for a caller with a credential. Otherwise it
    // stays an ordinary ID, since a proxy may have authorized it as one.
    if (route.tenants === "many" && listTenants && getCredential(request)) {
      await expandAllTenants(request, listTenants, tenantSettings);
    }
    isRestricted = resolveLabelPolicy(
      request,
      { access, supportsLabelPolicy, ruleTarget },
      tenantSettings,
    );
    const call = { request, params, signal: request.signal, env: context.env };
    const response = await handler(call);
    recordOutcome(response.status);
    return isRestricted ? confirmLabelPolicy(response) : response;
  } catch (error) {
    const { status, text, level, retryAfter } = toHttpError(error);
    recordOutcome(status, { cause: unwrapDownstreamError(error), level });
    // Loki's 401 messages end with a newline on every route.
    const needsNewline = route.errorsEndWithNewline !== false || status === 401;
    const response = textResponse(
      status,
      needsNewline && !text.endsWith("\n") ? `${text}\n` : text,
    );
    if (retryAfter !== undefined) response.headers.set("Retry-After", `${retryAfter}`);
    if (mustCloseConnection(request, error)) response.headers.set("Connection", "close");
    return isRestricted ? confirmLabelPolicy(response) : response;
  }
}

/** Adds the header that tells the client that the label policy was applied. */
function confirmLabelPolicy(response: Response): Response {
  // The response to a WebSocket upgrade may be immutable, and no client can read its headers.
  if (response.status !== 101) response.headers.set(POLICY_APPLIED_HEADER, "true");
  return response;
}

/** HEAD uses the GET handler, unless that has side effects. */
function findHandler(
  { methods, hasSideEffects, anyMethod }: Route,
  method: string,
): Handler | undefined {
  if (anyMethod === true) return methods.GET;
  const name = method === "HEAD" && hasSideEffects !== true ? "GET" : method;
  // The method is arbitrary client text, so inherited properties must not match.
  return Object.hasOwn(methods, name) ? methods[name as Method] : undefined;
}

/** Converts a route's path to its metric label, such as `loki_api_v1_label_name_values`. */
function routeLabel(path: string): string {
  const metricLabel = path.replaceAll("/", "_").replaceAll(":", "").replace(/^_/, "").toLowerCase();
  return metricLabel === "" ? "root" : metricLabel;
}

/** Matches a URL whose path needs no normalizing, and captures the path. Parsing costs more. */
const PLAIN_URL = /^https?:\/\/[\w.:-]+((?:\/[\w-]+)+)(?:\?|$)/;
const ESCAPED = /%[\da-f]{2}/gi;
/**
 * Characters that mean the same when escaped (RFC 3986 §6.2.2.2). Route segments use only these.
 */
const UNRESERVED = /[\w.~-]/;

/**
 * Decodes unreserved characters, as Go's mux does. Separators and percent signs stay escaped, so
 * that path parameters are decoded exactly once. Repeated slashes, caused by a base URL with a
 * trailing slash, are collapsed; Loki redirects instead, which push clients do not follow.
 */
export function normalizeRequestPath(request: Pick<Request, "url">): string {
  const plainPath = PLAIN_URL.exec(request.url)?.[1];
  if (plainPath !== undefined) return plainPath;
  const { pathname: rawPath } = parseRequestUrl(request);
  const pathname = rawPath.includes("//") ? rawPath.replace(/\/{2,}/g, "/") : rawPath;
  // Most paths contain no escapes.
  if (!pathname.includes("%")) return pathname;
  return pathname.replace(ESCAPED, (escaped) => {
    const char = String.fromCharCode(Number.parseInt(escaped.slice(1), 16));
    return UNRESERVED.test(char) ? char : escaped;
  });
}
