/**
 * Provides `fetch` and WebSockets with TLS options, headers and a proxy on every runtime. Only Bun
 * supports these natively.
 */

import type { FetchOptions } from "../../adapters/runtime/node/fetch.ts";
import type { SocketOptions } from "../../adapters/runtime/node/web-socket.ts";
import type { Fetch, Transport } from "../../core/lib/net/transport.ts";
import { trustSystemAuthorities } from "./ca-certificates.ts";
import { resolveProxy } from "./proxy.ts";

/**
 * Bun queues every `fetch` of a process beyond 256, whatever its destination, and a running program cannot raise that limit.
 * Requests beyond this number use `node:http`, which is slower but has none. The rest of the 256 is left to other threads
 * and to responses whose body is being read.
 */
const NATIVE_REQUESTS_MAX = 160;
/** Requests of this thread that await their response headers. */
let nativeRequests = 0;

/** `fetch`, whose errors have a `code` when the connection failed. It uses no proxy but that of the options. */
export async function fetchWithTransport(url: string, options: FetchOptions): Promise<Response> {
  if (!("Bun" in globalThis)) return await unlimitedFetch(url, options);
  const init = { ...(await withAuthorities(url, options)), proxy: bunProxy(options) };
  return await withOverflow(
    () => fetch(url, init as RequestInit),
    () => unlimitedFetch(url, options),
  );
}

/** Like `fetchWithTransport`, for any number of responses that may stay open for long. */
export async function unlimitedFetch(url: string, options: FetchOptions): Promise<Response> {
  const { nodeFetch } = await import("../../adapters/runtime/node/fetch.ts");
  if (options.tls?.ca === undefined) await trustSystemAuthorities(url);
  return await nodeFetch(url, options);
}

/** `fetch` that follows the proxy variables. */
export async function systemFetch(url: string, init: RequestInit): Promise<Response> {
  const proxy = resolveProxy(new URL(url), process.env);
  return await fetchWithTransport(url, { ...init, ...(proxy && { proxy }) });
}

/** On Bun only: `fetch` with a connection pool of its own, which does not decompress bodies. */
export function pooledFetch(transport: Transport, idleMs: number): Fetch {
  const session = new Bun.FetchSession({
    tls: transport.tls,
    proxy: bunProxy(transport),
    keepAlive: { idleTimeout: Math.ceil(idleMs / 1000) },
  });
  return (url, init) =>
    withOverflow(
      () => session.fetch(url, { ...init, decompress: false }),
      () => unlimitedFetch(url, { ...init, ...transport, decompress: false }),
    );
}

async function withOverflow(
  native: () => Promise<Response>,
  overflow: () => Promise<Response>,
): Promise<Response> {
  if (nativeRequests >= NATIVE_REQUESTS_MAX) return await overflow();
  nativeRequests++;
  try {
    return await native();
  } finally {
    nativeRequests--;
  }
}

/** Keeps Bun from applying the proxy variables by its own rules. */
function bunProxy({ proxy }: Transport): Bun.FetchProxyOption {
  return proxy === undefined ? false : { url: proxy, respectNoProxy: false };
}

/**
 * Returns the socket while it is still connecting, so handlers that are set immediately miss no
 * event.
 */
export async function openWebSocket(url: string, options: SocketOptions): Promise<WebSocket> {
  const optionsWithCa = await withAuthorities(url, options);
  if ("Bun" in globalThis) return new WebSocket(url, optionsWithCa as unknown as string[]);
  return await (await import("../../adapters/runtime/node/web-socket.ts")).nodeWebSocket(
    url,
    options,
  );
}

/** A configured authority replaces those of the system. */
async function withAuthorities<T extends Transport>(url: string, options: T): Promise<T> {
  const ca = options.tls?.ca === undefined ? await trustSystemAuthorities(url) : undefined;
  return ca === undefined ? options : { ...options, tls: { ...options.tls, ca } };
}
