/**
 * The authentication middleware, which runs before every route. Each route declares the access that
 * it needs:
 * - "open": no credentials.
 * - "page" (status pages): any valid credentials, or none if listed in `openPaths`.
 * - "read", "write" or "admin": that permission on the request's tenants.
 * - "operate" (process-wide operator routes): admin permission on all tenants.
 *
 * Operator routes are also restricted to loopback clients unless the configuration opens them, even
 * when authentication is disabled. A server with an `Owner` serves others only pushes and open paths.
 */

import {
  clientAddress,
  isLoopback,
  isTrusted,
  type Network,
  parseAddress,
} from "../../lib/net/addresses.ts";
import { POLICY_HEADER } from "../../model/label-policy.ts";
import { cacheLast } from "../../model/maps.ts";
import type { ClientCertificate } from "../../ports/authentication.ts";
import type { Authenticator, Credential } from "../auth/authenticate.ts";
import {
  type Access,
  administersAll,
  type Grants,
  permits,
  permitsMetrics,
} from "../auth/grants.ts";
import type { Sessions } from "../auth/sessions.ts";
import { textResponse } from "./errors.ts";
import { parseRequestUrl } from "./request-url.ts";
import type { RouteAccess } from "./route.ts";
import { ownsRules, type RuleTarget } from "./rule-ownership.ts";
import { resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";

/**
 * Returns a rejection, or undefined if the request may proceed. Throws for an invalid tenant id.
 */
export type AuthMiddleware = (
  request: Request,
  route: {
    readonly path: string;
    readonly access: RouteAccess;
    readonly env: unknown;
    readonly ruleTarget?: RuleTarget | undefined;
  },
) => Promise<Response | undefined>;

export interface AuthMiddlewareOptions {
  /** The authenticator. If undefined, authentication is disabled, as in Loki. */
  readonly authenticator?: Authenticator;
  /** If set, and there is no authenticator, only the owner may read. */
  readonly owner?: Owner | undefined;
  /** Browser sessions, if OpenID Connect login is configured. */
  readonly sessions?: Sessions | undefined;
  readonly tenants: TenantSettings;
  /** Pages that need no authentication. */
  readonly openPaths: readonly string[];
  /** `server.admin_routes`: which clients may use the operator routes. */
  readonly adminRoutes: AdminRoutes;
  /** Called when `adminRoutes` rejects a remote peer, such as a pod's preStop hook. */
  readonly onAdminRejected?: (path: string, peer: string) => void;
  /** Proxies whose `X-Forwarded-For` is trusted. */
  readonly trustedProxies: readonly Network[];
  /** Whether another cluster member sent the request. Members may read every tenant, and nothing else. */
  readonly isMember?: (request: Request, env: unknown) => boolean;
  /** When set, requests must be addressed to localhost, an IP address or one of these names. This stops DNS rebinding. */
  readonly hostNames?: readonly string[] | undefined;
  /** The address at the other end of the connection, where the runtime knows it. */
  readonly getPeer: (request: Request, env: unknown) => string | undefined;
  /** Returns the connection's verified client certificate, if any. */
  readonly getCertificate?: (request: Request, env: unknown) => ClientCertificate | undefined;
}

/** The account that runs the server. */
export interface Owner {
  hasSent(request: Request, env: unknown): Promise<boolean>;
  /** The text of the response to everyone else. */
  readonly refusal: string;
}

export type AdminRoutes = "loopback" | "signed-in" | "open";

const credentials = new WeakMap<Request, Credential>();

/** Returns the credential of an admitted request, or undefined if it needed no authentication. */
export function getCredential(request: Request): Credential | undefined {
  return credentials.get(request);
}

/** What other readers see in place of an administrator's query, which may name text to delete. */
export const HIDDEN_QUERY = "(visible to administrators)";

/** Whether an admitted request has a credential that does not administer all of the tenants. */
export function lacksAdmin(request: Request, tenants: readonly string[]): boolean {
  const grants = getCredential(request)?.grants;
  return grants !== undefined && !permits(grants, { access: "admin", tenants });
}

/** Requests for `/metrics` that are served, but may see nothing about any tenant. */
const withoutTenants = new WeakSet<Request>();

/** Reports whether an admitted request for `/metrics` may see the series of a tenant. */
export function maySeeMetrics(request: Request, tenant: string): boolean {
  if (withoutTenants.has(request)) return false;
  const grants = getCredential(request)?.grants;
  return grants === undefined || permitsMetrics(grants, tenant);
}

/** Any of these headers means that the peer is a proxy rather than the client. */
const FORWARDING_HEADERS = ["x-forwarded-for", "forwarded", "x-real-ip"];

const LOOPBACK_ONLY_MESSAGE =
  "this route is open to peers on the server's own machine only; to open it set server.admin_routes " +
  "to signed-in or open (-server.admin-routes)\n";

const FOREIGN_HOST_MESSAGE =
  "this server answers only for localhost and IP addresses; " +
  "list other names in server.allowed_hosts (-server.allowed-hosts)\n";

const SINGLE_TENANT_HINT =
  ': auth_enabled is false, so they must list "*" or no_auth_tenant (by default "fake")';

export function createAuthMiddleware(options: AuthMiddlewareOptions): AuthMiddleware {
  const { authenticator, owner, openPaths, adminRoutes, trustedProxies, getPeer } = options;

  return async (request, { path, access, env, ruleTarget }) => {
    // Most requests never need the address, and looking it up is a system call.
    const findPeer = () => getPeer(request, env) ?? "";
    if (access === "operate" && adminRoutes === "loopback" && !isLocal(request, findPeer())) {
      options.onAdminRejected?.(path, findPeer());
      return textResponse(403, LOOPBACK_ONLY_MESSAGE);
    }
    if (!isAllowedHost(request, findPeer)) return textResponse(403, FOREIGN_HOST_MESSAGE);
    const isMetrics = path === "/metrics";
    if (isMetrics && request.headers.has(POLICY_HEADER)) withoutTenants.add(request);
    if ((authenticator ?? owner) === undefined || access === "open") return undefined;
    if (access === "read" && options.isMember?.(request, env)) return undefined;
    const isOpenPath = access === "page" && openPaths.includes(path);
    if (isOpenPath && !isMetrics) return undefined;
    const reject = (rejection: Response): Response | undefined => {
      if (!isOpenPath) return rejection;
      withoutTenants.add(request);
      return undefined;
    };
    if (authenticator === undefined) {
      if (access === "write" || (await owner!.hasSent(request, env))) return undefined;
      return reject(challengeResponse('Bearer realm="lokits"', request, owner!.refusal));
    }

    const credential = await authenticate(authenticator, request, { peer: findPeer(), env });
    if (credential instanceof Response) return reject(credential);
    credentials.set(request, credential);
    const { grants } = credential;
    if (access === "page") return undefined;
    if (access === "operate")
      return administersAll(grants) ? undefined : forbiddenResponse("operate this server");
    return authorizeTenants(request, access, grants, ruleTarget);
  };

  /** Returns the caller's credential, or a rejection. A header takes precedence over a session. */
  async function authenticate(
    authenticator: Authenticator,
    request: Request,
    { peer, env }: { peer: string; env: unknown },
  ): Promise<Credential | Response> {
    const { sessions } = options;
    const authorization = request.headers.get("authorization");
    if (sessions !== undefined && authorization === null) {
      const credential = await sessions.authenticate(request);
      if (credential !== undefined) return credential;
    }
    const client = clientAddress(peer, request.headers.get("x-forwarded-for"), trustedProxies);
    const certificate = options.getCertificate?.(request, env);
    const result = await authenticator.authenticate(authorization, client, certificate);
    if (result.kind === "authenticated") return result.credential;
    if (result.kind === "forbidden") return textResponse(403, `${result.message}\n`);
    if (result.kind === "throttled") return throttledResponse(result.waitMs);
    const response = challengeResponse(result.challenge, request);
    // The web UI offers single sign-on when it sees this header.
    if (sessions !== undefined) response.headers.set("X-Lokits-Login", "oidc");
    return response;
  }

  function isAllowedHost(request: Request, findPeer: () => string): boolean {
    const { hostNames } = options;
    if (hostNames === undefined || isLocalhostOrIp(request.url)) return true;
    const { hostname } = parseRequestUrl(request);
    // A host name without a dot is safe, because an attacker cannot register it. Proxies often use
    // such names for their upstreams.
    return (
      !hostname.includes(".") ||
      hostNames.includes(hostname) ||
      isTrusted(findPeer(), trustedProxies)
    );
  }

  function authorizeTenants(
    request: Request,
    access: Access,
    grants: Grants,
    ruleTarget: RuleTarget | undefined,
  ): Response | undefined {
    const { headers } = request;
    const tenantHeader = headers.get(TENANT_HEADER);
    const hasTenantHeader = tenantHeader !== null && tenantHeader !== "";
    if (!hasTenantHeader && grants.defaultTenant !== undefined) {
      headers.set(TENANT_HEADER, grants.defaultTenant);
    }
    const tenants = resolveTenants(headers.get(TENANT_HEADER), options.tenants);
    if (permits(grants, { access, tenants })) return undefined;
    if (ownsRules(request, grants, ruleTarget, options.tenants)) return undefined;
    // A single-tenant server ignores the header, so grants for other tenants have no effect. The
    // hint explains this.
    const listsUnusedTenants = !options.tenants.authEnabled && grants[access].length > 0;
    return forbiddenResponse(ACTIONS[access] + (listsUnusedTenants ? SINGLE_TENANT_HINT : ""));
  }

  /**
   * Reports whether the request originated on this machine, and not from another site's page in a
   * browser.
   */
  function isLocal(request: Request, peer: string): boolean {
    const { headers } = request;
    if (FORWARDING_HEADERS.some((name) => headers.has(name))) {
      if (!isTrusted(peer, trustedProxies)) return false;
      return isLoopback(clientAddress(peer, headers.get("x-forwarded-for"), trustedProxies));
    }
    const site = headers.get("sec-fetch-site") ?? "none";
    return (
      isLoopback(peer) && ["none", "same-origin"].includes(site) && isLocalhostOrIp(request.url)
    );
  }
}

const ACTIONS: Readonly<Record<Access, string>> = {
  read: "read the tenant of this request",
  write: "write to the tenant of this request",
  admin: "administer the tenant of this request",
};

function forbiddenResponse(action: string): Response {
  return textResponse(403, `these credentials may not ${action}\n`);
}

/**
 * Builds the 401 response. The Basic scheme makes browsers open their login dialog. Requests from
 * scripts get X-Basic instead, so that the page can show its own login form.
 */
function challengeResponse(
  challenge: string,
  { headers }: Request,
  text = "sign in to use this server\n",
): Response {
  const response = textResponse(401, text);
  const byScript = (headers.get("sec-fetch-mode") ?? "navigate") !== "navigate";
  const suppressesDialog = byScript || headers.get("x-requested-with") === "lokits";
  response.headers.set(
    "WWW-Authenticate",
    suppressesDialog ? challenge.replace(/^Basic /, "X-Basic ") : challenge,
  );
  return response;
}

function throttledResponse(waitMs: number): Response {
  const response = textResponse(
    429,
    "too many failed sign-ins from this address, wait before the next\n",
  );
  response.headers.set("Retry-After", String(Math.ceil(waitMs / 1000)));
  return response;
}

/** Reports whether a request came neither through a proxy nor by way of another site's name. */
export function isDirect(request: Request): boolean {
  return (
    !FORWARDING_HEADERS.some((name) => request.headers.has(name)) && isLocalhostOrIp(request.url)
  );
}

/**
 * Accepts only localhost and IP addresses, since DNS rebinding can make any other name same-origin.
 */
const isLocalhostOrIp = cacheLast((url: string): boolean => {
  const { hostname } = parseRequestUrl({ url });
  return /(^|\.)localhost$/.test(hostname) || parseAddress(hostname) !== undefined;
});
