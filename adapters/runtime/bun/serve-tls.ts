/**
 * The HTTPS listener: a TLS proxy on the requested address, in front of an HTTP server on loopback.
 */

import type { ClientCertificate } from "../../../core/ports/authentication.ts";
import {
  type Connections,
  formatAuthority,
  type HttpListener,
  type Listen,
  type ListenOptions,
} from "../../../core/ports/http-server.ts";
import { listen as listenOnBun } from "./serve.ts";
import {
  type HandshakeErrorHandler,
  startTlsProxy,
  type TlsPeer,
  type TlsProxy,
  type TlsProxyConfig,
} from "./tls-proxy.ts";

export interface ListeningTls extends HttpListener {
  /**
   * Replaces the certificate for new connections. Throws and changes nothing if it or its key is
   * invalid.
   */
  renew(tls: TlsProxyConfig): void;
}

/**
 * Maps each HTTP server's `env` (the second argument of its fetch handler) to the proxy in front of
 * that server.
 */
const proxyByServerEnv = new WeakMap<object, TlsProxy>();

/** How long the last responses may take to reach clients at shutdown. */
const DRAIN_MS = 1_000;

/** Starts the HTTP server and its TLS proxy. `onHandshakeError` is called for each failed handshake. */
export async function listenTls(
  options: ListenOptions & {
    readonly tls: TlsProxyConfig;
    readonly onHandshakeError?: HandshakeErrorHandler;
  },
  listen: Listen = listenOnBun,
): Promise<ListeningTls> {
  const { tls, hostname, port, onHandshakeError, ...rest } = options;
  let proxy: TlsProxy | undefined;
  const backend = await listen({
    ...rest,
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request, env) => {
      // Register the proxy here, because `env` is available only inside this handler.
      if (proxy !== undefined) proxyByServerEnv.set(env, proxy);
      const isFromProxy = proxy !== undefined && findPeer(request, env) !== undefined;
      return isFromProxy
        ? rest.fetch(request, env)
        : new Response(DIRECT_ACCESS_MESSAGE, { status: 403 });
    },
  });
  const backendPort = Number(new URL(backend.url).port);
  try {
    proxy = await startTlsProxy({ hostname, port, tls, backendPort, onHandshakeError });
  } catch (error) {
    await backend.stop(0);
    throw error;
  }
  const { port: openPort, renew, close, drain } = proxy;
  return {
    url: `https://${formatAuthority(hostname, openPort)}`,
    renew,
    connections: backend.connections,
    stop: async (waitMs) => {
      close();
      await backend.stop(waitMs);
      // The last responses may still be in transit.
      await drain(DRAIN_MS);
    },
  };
}

const DIRECT_ACCESS_MESSAGE = "this port is for the TLS listener of the same process\n";

/** Returns the client's address rather than the proxy's. */
export function getPeerAddress(request: Request, env: unknown): string | undefined {
  return getPeer(request, env)?.address;
}

export function getPeer(
  request: Request,
  env: unknown,
): Pick<TlsPeer, "address" | "port"> | undefined {
  return proxyByServerEnv.has(env as object)
    ? findPeer(request, env)
    : (env as Connections).getPeerAddress(request);
}

/** The verified certificate that the client showed when the connection was made. */
export function getClientCertificate(
  request: Request,
  env: unknown,
): ClientCertificate | undefined {
  return findPeer(request, env)?.certificate;
}

function findPeer(request: Request, env: unknown): TlsPeer | undefined {
  const sourcePort = (env as Connections).getPeerAddress(request)?.port;
  return sourcePort === undefined
    ? undefined
    : proxyByServerEnv.get(env as object)?.findPeerByPort(sourcePort);
}
