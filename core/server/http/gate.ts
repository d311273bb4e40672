/**
 * Stands before every route: lets in whom sign-in knows for the tenants they may touch, and keeps what
 * operates the process for peers on this machine unless the configuration opens it.
 */

import {
  clientAddress,
  isLoopback,
  isTrusted,
  type Network,
  parseAddress,
} from "../../lib/net/addresses.ts";
import type { ClientCertificate } from "../../ports/authentication.ts";
import type { Authenticator, Credential } from "../auth/authenticate.ts";
import { type Access, administersAll, type Grants, permits } from "../auth/grants.ts";
import { urlOf } from "./address.ts";
import { textResponse } from "./errors.ts";
import type { RouteAccess } from "./route.ts";
import { TENANT_HEADER, type TenantSettings, tenantsOf } from "./tenant.ts";

/** Undefined when the request may go on. Throws for a tenant id that is none. */
export type Gate = (
  request: Request,
  route: { readonly path: string; readonly access: RouteAccess; readonly env: unknown },
) => Promise<Response | undefined>;

export interface GateOptions {
  /** Undefined when everybody is believed, as in Loki. */
  readonly signIn?: Authenticator;
  readonly tenants: TenantSettings;
  /** Pages that need no sign-in. */
  readonly openPaths: readonly string[];
  /** `server.admin_routes`: from where what operates the process may be asked for. */
  readonly adminRoutes: AdminRoutes;
  /** Told of a route that `adminRoutes` keeps closed to another machine: a hook that stops a pod asks from there. */
  readonly closed?: (path: string, peer: string) => void;
  /** Proxies whose `X-Forwarded-For` is believed. */
  readonly trustedProxies: readonly Network[];
  /** Whether another cluster member sent the request. Members may read every tenant, and nothing else. */
  readonly isMember?: (request: Request, env: unknown) => boolean;
  /** When set, requests must be addressed to localhost, an IP address or one of these names. This stops DNS rebinding. */
  readonly hostNames?: readonly string[] | undefined;
  /** The address at the other end of the connection, where the runtime knows it. */
  readonly peerOf: (request: Request, env: unknown) => string | undefined;
  /** What its client showed when the connection was made, verified; undefined when it showed none. */
  readonly certificateOf?: (request: Request, env: unknown) => ClientCertificate | undefined;
}

export type AdminRoutes = "loopback" | "signed-in" | "open";

const credentials = new WeakMap<Request, Credential>();

/** Who sent a request that the gate has let in; undefined when nobody had to sign in for it. */
export function credentialOf(request: Request): Credential | undefined {
  return credentials.get(request);
}

/** Headers of a proxy: with one of them the peer is not who asks. */
const FORWARDED = ["x-forwarded-for", "forwarded", "x-real-ip"];

const CLOSED =
  "this route is open to peers on the server's own machine only; to open it set server.admin_routes " +
  "to signed-in or open (-server.admin-routes)\n";

const FOREIGN_HOST =
  "without a configuration file this server answers only for localhost and IP addresses; " +
  "behind a proxy, start it with -server.trusted-proxies=127.0.0.1\n";

export function makeGate(options: GateOptions): Gate {
  const { signIn, openPaths, adminRoutes, trustedProxies, peerOf } = options;

  return async (request, { path, access, env }) => {
    const peer = peerOf(request, env) ?? "";
    if (access === "operate" && adminRoutes === "loopback" && !isLocal(request, peer)) {
      options.closed?.(path, peer);
      return textResponse(403, CLOSED);
    }
    if (!isAllowedHost(request, peer)) return textResponse(403, FOREIGN_HOST);
    if (signIn === undefined || access === "open") return undefined;
    if (access === "read" && options.isMember?.(request, env)) return undefined;
    if (access === "page" && openPaths.includes(path)) return undefined;

    const client = clientAddress(peer, request.headers.get("x-forwarded-for"), trustedProxies);
    const certificate = options.certificateOf?.(request, env);
    const verdict = await signIn.authenticate(
      request.headers.get("authorization"),
      client,
      certificate,
    );
    if (verdict.kind === "stranger") return textResponse(403, `${verdict.why}\n`);
    if (verdict.kind === "unknown") return challengeResponse(verdict.challenge, request);
    if (verdict.kind === "throttled") return throttledResponse(verdict.waitMs);
    credentials.set(request, verdict.credential);
    const { grants } = verdict.credential;
    if (access === "page") return undefined;
    if (access === "operate")
      return administersAll(grants) ? undefined : refused("operate this server");
    return tenantCheck(request, access, grants);
  };

  function isAllowedHost(request: Request, peer: string): boolean {
    const { hostNames } = options;
    if (hostNames === undefined || isOwnName(request)) return true;
    const { hostname } = urlOf(request);
    // No site can register a name without a dot, and proxies send such names for their upstreams.
    return (
      !hostname.includes(".") || hostNames.includes(hostname) || isTrusted(peer, trustedProxies)
    );
  }

  function tenantCheck(request: Request, access: Access, grants: Grants): Response | undefined {
    const { headers } = request;
    const named = headers.get(TENANT_HEADER);
    const isNamed = named !== null && named !== "";
    if (!isNamed && grants.defaultTenant !== undefined) {
      headers.set(TENANT_HEADER, grants.defaultTenant);
    }
    const tenants = tenantsOf(headers.get(TENANT_HEADER), options.tenants);
    return permits(grants, { access, tenants }) ? undefined : refused(DOING[access]);
  }

  /** Whether it was sent from this machine: no proxy between, and no page of another site in a browser. */
  function isLocal(request: Request, peer: string): boolean {
    const { headers } = request;
    if (FORWARDED.some((name) => headers.has(name))) {
      if (!isTrusted(peer, trustedProxies)) return false;
      return isLoopback(clientAddress(peer, headers.get("x-forwarded-for"), trustedProxies));
    }
    const site = headers.get("sec-fetch-site") ?? "none";
    return isLoopback(peer) && ["none", "same-origin"].includes(site) && isOwnName(request);
  }
}

const DOING: Readonly<Record<Access, string>> = {
  read: "read the tenant of this request",
  write: "write to the tenant of this request",
  admin: "administer the tenant of this request",
};

function refused(doing: string): Response {
  return textResponse(403, `these credentials may not ${doing}\n`);
}

/**
 * At the word Basic browsers open a dialog of their own. For a page that asks by script, and has a dialog itself, the scheme
 * has a name that they don't know.
 */
function challengeResponse(challenge: string, { headers }: Request): Response {
  const response = textResponse(401, "sign in to use this server\n");
  const byScript = (headers.get("sec-fetch-mode") ?? "navigate") !== "navigate";
  const isPage = byScript || headers.get("x-requested-with") === "lokits";
  response.headers.set(
    "WWW-Authenticate",
    isPage ? challenge.replace(/^Basic /, "X-Basic ") : challenge,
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

/** A site that gives its own name this machine's address would be same-origin: only our names count. */
function isOwnName(request: Request): boolean {
  const { hostname } = urlOf(request);
  return /(^|\.)localhost$/.test(hostname) || parseAddress(hostname) !== undefined;
}
