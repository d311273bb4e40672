/**
 * Sets up authentication and TLS for the HTTP listener, and reloads their files when they change.
 */

import { hostname } from "node:os";
import {
  getClientCertificate,
  getPeerAddress,
  type ListeningTls,
  listenTls,
} from "../../../adapters/runtime/bun/serve-tls.ts";
import { assertTls, type HandshakeErrorHandler } from "../../../adapters/runtime/bun/tls-proxy.ts";
import { MEMBER_HEADER } from "../../../core/cluster/rpc/cluster-secret.ts";
import type { Config } from "../../../core/config/config.ts";
import type { ListenerBlock } from "../../../core/config/tls.ts";
import { hasAuthentication } from "../../../core/config/validate-auth.ts";
import { isLoopback, parseNetwork } from "../../../core/lib/net/addresses.ts";
import type { HttpListener, ListenOptions } from "../../../core/ports/http-server.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { Authenticator } from "../../../core/server/auth/authenticate.ts";
import { FileReloader, type ReloadDeps, reloadEvery } from "../../../core/server/auth/reload.ts";
import { Throttle } from "../../../core/server/auth/throttle.ts";
import {
  type AdminRoutes,
  type AuthMiddleware,
  createAuthMiddleware,
} from "../../../core/server/http/auth-middleware.ts";
import type { Route } from "../../../core/server/http/route.ts";
import { loginRoutes } from "../../../core/server/routes/login-routes.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { listen } from "../../platform/listen.ts";
import { systemFetch } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import { readTextFile } from "../../platform/text-file.ts";
import type { AppSettings } from "../config.ts";
import { getClusterAuth } from "./cluster-auth.ts";
import { CredentialLoader } from "./credentials.ts";
import { describeTlsSettings, isTlsEnabled, readListenerTls } from "./listener-tls.ts";
import { openOidc } from "./oidc.ts";
import { OwnerAccess } from "./owner-access.ts";
import { isOwnerOnly } from "./owner-only.ts";
import { passwords } from "./passwords.ts";
import { RpcCaller } from "./rpc-caller.ts";

export interface HttpListenerDeps {
  readonly logger: Logger;
  readonly meter: Meter;
  /** Stops the reloading of files. */
  readonly signal: AbortSignal;
}

/** The authentication middleware and a function that starts listening. */
export interface ListenerSetup {
  /** The middleware that authenticates and authorizes each request. */
  readonly authMiddleware: AuthMiddleware;
  /** The routes of OpenID Connect login or of the owner's link, if there is either. */
  readonly loginRoutes: readonly Route[];
  /** The path and query of the link that signs in the owner of a server with `--collect`. */
  readonly ownerLink: string | undefined;
  /**
   * Opens the main listener and, if enabled, the internal one, and starts reloading certificate and
   * credential files. A listener uses TLS if a certificate is configured for it. `pathPrefix` is
   * the prefix of the routes that `fetch` serves.
   */
  listen(fetch: ListenOptions["fetch"], pathPrefix?: string): Promise<HttpListener>;
}

/**
 * Loads the credentials and builds the authentication middleware. No port is opened until `listen`
 * is called on the result.
 */
export async function prepareHttpListener(
  { loaded: { config }, http, storage }: AppSettings,
  { logger, meter, signal }: HttpListenerDeps,
): Promise<ListenerSetup> {
  const { clock } = runtime;
  const read = readTextFile;
  const reloadDeps: ReloadDeps = { clock, logger, meter, read };
  const reloaders: FileReloader[] = [];
  const authenticator = hasAuthentication(config)
    ? await openAuthenticator(config, reloadDeps, reloaders)
    : undefined;
  // Replicas share sign-outs through this store.
  const oidc = await openOidc(config, { objects: storage.stores.at(-1)!.objects, logger });
  const memberAuth = await getClusterAuth(config);
  const owner = isOwnerOnly(config) ? await OwnerAccess.open(config) : undefined;
  const authMiddleware = createAuthMiddleware({
    ...(authenticator === undefined ? {} : { authenticator }),
    owner,
    sessions: oidc?.sessions,
    tenants: http,
    openPaths: config.list("auth.open_paths"),
    adminRoutes: config.text("server.admin_routes") as AdminRoutes,
    trustedProxies: config.list("server.trusted_proxies").map((text) => parseNetwork(text)!),
    hostNames: listHostNames(config),
    // `env` is an RpcCaller if the request was tunneled over gRPC.
    getPeer: (request, env) => (env instanceof RpcCaller ? env.peer : getPeerAddress(request, env)),
    getCertificate: (request, env) =>
      env instanceof RpcCaller ? undefined : getClientCertificate(request, env),
    isMember: (request, env) =>
      env instanceof RpcCaller
        ? env.isMember
        : memberAuth.verify(request.headers.get(MEMBER_HEADER)),
    onAdminRejected: createAdminRejectionLogger(logger),
  });
  const open = (block: ListenerBlock, options: ListenOptions): Promise<HttpListener> =>
    isTlsEnabled(config, block)
      ? openTlsListener(config, block, { options, reload: reloadDeps, reloaders })
      : withKeysInError(describeListenSettings(config, block), () => listen(options));
  return {
    authMiddleware,
    loginRoutes: [
      ...(oidc ? loginRoutes({ ...oidc, logger, meter }) : []),
      ...(owner ? [owner.createLinkRoute()] : []),
    ],
    ownerLink: owner?.link,
    listen: async (fetch, pathPrefix = "") => {
      const options: ListenOptions = {
        hostname: http.address,
        port: http.port,
        fetch,
        // The handler that reads a body limits it and returns its own error. Unread bodies are not
        // buffered.
        maxBodyBytes: Number.MAX_SAFE_INTEGER,
        idleMs: config.ms("server.http_server_idle_timeout"),
        writeMs: config.ms("server.http_server_write_timeout"),
        failed: (err) => logger.log("error", "request failed", { err }),
      };
      const server = await open("server", options);
      let internal: HttpListener | undefined;
      try {
        if (config.bool("internal_server.enable"))
          internal = await open(
            "internal_server",
            createInternalListenOptions(config, options, pathPrefix),
          );
      } catch (error) {
        await server.stop(0);
        throw error;
      }
      const withdraw = owner?.announce(server.url, logger);
      const periodMs = config.ms("server.files_reload_period");
      void reloadEvery(reloaders, { periodMs, clock, signal });
      return {
        url: server.url,
        connections: () => server.connections(),
        stop: async (waitMs) => {
          withdraw?.();
          await Promise.all([server.stop(waitMs), internal?.stop(waitMs)]);
        },
      };
    },
  };
}

/**
 * Returns the options of the internal listener (`internal_server`), a second port for health
 * probes. That port usually requires no client certificate, so it serves only /ready.
 */
function createInternalListenOptions(
  config: Config,
  main: ListenOptions,
  pathPrefix: string,
): ListenOptions {
  const address = config.text("internal_server.http_listen_address");
  return {
    ...main,
    // Loki binds "localhost" to the IPv4 address, and existing health probes rely on that.
    hostname: address === "localhost" ? "127.0.0.1" : address,
    port: config.number("internal_server.http_listen_port"),
    fetch: (request, env) => {
      const url = new URL(request.url, "http://localhost");
      if (url.pathname !== "/ready")
        return new Response("internal_server serves only /ready\n", { status: 404 });
      if (pathPrefix === "") return main.fetch(request, env);
      url.pathname = `${pathPrefix}/ready`;
      const { method, headers } = request;
      return main.fetch(new Request(url.href, { method, headers }), env);
    },
  };
}

/**
 * Returns the names that the Host header may have, or undefined for any name. The check protects a
 * local server without authentication from DNS rebinding, as a certificate does with TLS.
 */
function listHostNames(config: Config): string[] | undefined {
  const allowed = config.list("server.allowed_hosts");
  const address = config.text("server.http_listen_address");
  const isExposed =
    (address === "localhost" || isLoopback(address)) &&
    !hasAuthentication(config) &&
    !isTlsEnabled(config);
  if (!isExposed && allowed.length === 0) return undefined;
  return [hostname(), ...allowed, ...CONTAINER_HOSTS].map((name) => name.toLowerCase());
}

/**
 * The host names by which containers reach their host's loopback address. A local-only server can
 * safely accept them in the Host header, because they cannot be registered in public DNS.
 */
const CONTAINER_HOSTS = [
  "host.docker.internal",
  "host.containers.internal",
  "host.lima.internal",
  "host.minikube.internal",
];

/**
 * Each rejected path is logged once. The number of paths is bounded because clients choose them.
 */
const MAX_LOGGED_PATHS = 100;

function createAdminRejectionLogger(logger: Logger): (path: string, peer: string) => void {
  const logged = new Set<string>();
  return (path, peer) => {
    if (logged.has(path) || logged.size >= MAX_LOGGED_PATHS) return;
    logged.add(path);
    const why = "server.admin_routes allows it only from this machine";
    logger.log("warn", "rejected a request for an admin route from another machine", {
      path,
      peer,
      why,
    });
  };
}

function describeListenSettings(config: Config, block: ListenerBlock): string {
  const address = config.text(`${block}.http_listen_address`);
  const port = `${block}.http_listen_port ${config.number(`${block}.http_listen_port`)}`;
  return address === "" ? port : `${port}, ${block}.http_listen_address ${address}`;
}

async function openAuthenticator(
  config: Config,
  reloadDeps: ReloadDeps,
  reloaders: FileReloader[],
): Promise<Authenticator> {
  const { clock, logger, meter } = reloadDeps;
  const loader = new CredentialLoader(config, { clock, logger, fetch: systemFetch });
  let authenticator: Authenticator | undefined;
  const reloader = new FileReloader(
    "sign-in",
    async (read) => {
      const settings = await loader.loadSettings(read);
      const salt = runtime.random.bytes(16).toHex();
      if (authenticator !== undefined) authenticator.replace(settings);
      else authenticator = new Authenticator(settings, { clock, logger, meter, passwords, salt });
    },
    reloadDeps,
  );
  // `open` runs the callback for the first time, which creates the authenticator.
  await withKeysInError("auth", () => reloader.open());
  reloaders.push(reloader);
  return authenticator!;
}

async function openTlsListener(
  config: Config,
  block: ListenerBlock,
  {
    options,
    reload: reloadDeps,
    reloaders,
  }: { options: ListenOptions; reload: ReloadDeps; reloaders: FileReloader[] },
): Promise<ListeningTls> {
  let server: ListeningTls | undefined;
  const onHandshakeError = reportHandshakeFailures(reloadDeps);
  const reloader = new FileReloader(
    block === "server" ? "tls" : "internal-tls",
    async (read) => {
      const tls = await withKeysInError(describeTlsSettings(config, block), async () => {
        const found = await readListenerTls(config, read, block);
        assertTls(found);
        return found;
      });
      if (server !== undefined) server.renew(tls);
      else {
        const open = () => listenTls({ ...options, tls, onHandshakeError }, listen);
        server = await withKeysInError(describeListenSettings(config, block), open);
      }
    },
    reloadDeps,
  );
  // `open` runs the callback for the first time, which starts the server.
  await reloader.open();
  reloaders.push(reloader);
  return server!;
}

/** The minimum interval between logged handshake failures of one peer. */
const HANDSHAKE_LOG_INTERVAL_MS = 60_000;

/**
 * Returns a handler that counts and logs failed TLS handshakes. It ignores connection resets, which
 * TCP health checks cause.
 */
function reportHandshakeFailures({ clock, logger, meter }: ReloadDeps): HandshakeErrorHandler {
  const peers = new Throttle({ maxFailures: 1, windowMs: HANDSHAKE_LOG_INTERVAL_MS }, clock);
  return ({ code, reason }, peer) => {
    if (code === "ECONNRESET") return;
    meter.count("lokits_tls_handshake_failures_total", 1, { code });
    // Only a peer's first failure in each interval is logged.
    if (peers.recordFailure(peer) === 1)
      logger.log("warn", "TLS handshake refused", { peer, why: reason });
  };
}
