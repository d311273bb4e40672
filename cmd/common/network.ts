/** Requests and WebSockets with certificates, headers and a proxy, on every runtime. Bun's own take these as they are. */

import type { FetchOptions } from "../../adapters/node/fetch.ts";
import type { SocketOptions } from "../../adapters/node/web-socket.ts";
import type { Transport } from "../../core/remote/transport.ts";
import { trustSystemAuthorities } from "./authorities.ts";

/** `fetch`, whose errors have a `code` when the connection failed. */
export async function fetchBy(url: string, options: FetchOptions): Promise<Response> {
  const trusting = await withAuthorities(url, options);
  if ("Bun" in globalThis) return await fetch(url, trusting as RequestInit);
  return await (await import("../../adapters/node/fetch.ts")).nodeFetch(url, options);
}

/** The runtime's own `fetch`, which follows the proxy variables, with the system's authorities. */
export async function systemFetch(url: string, init: RequestInit): Promise<Response> {
  const ca = await trustSystemAuthorities(url);
  return await fetch(url, { ...init, ...(ca && { tls: { ca } }) });
}

/** One that is still connecting: handlers that are set at once miss no event. */
export async function openWebSocket(url: string, options: SocketOptions): Promise<WebSocket> {
  const trusting = await withAuthorities(url, options);
  if ("Bun" in globalThis) return new WebSocket(url, trusting as unknown as string[]);
  return await (await import("../../adapters/node/web-socket.ts")).nodeWebSocket(url, options);
}

/** A configured authority replaces those of the system. */
async function withAuthorities<T extends Transport>(url: string, options: T): Promise<T> {
  const ca = options.tls?.ca === undefined ? await trustSystemAuthorities(url) : undefined;
  return ca === undefined ? options : { ...options, tls: { ...options.tls, ca } };
}
