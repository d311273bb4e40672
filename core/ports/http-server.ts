/**
 * The port for a runtime's HTTP server, without TLS, and the limits that every implementation
 * enforces.
 */

import { cacheLast } from "../model/maps.ts";

/** Starts a server. It fails if the address is in use. */
export type Listen = (options: ListenOptions) => HttpListener | Promise<HttpListener>;

export interface ListenOptions {
  readonly hostname: string;
  readonly port: number;
  readonly fetch: (request: Request, env: Connections) => Response | Promise<Response>;
  /** The maximum size of a request body in bytes. */
  readonly maxBodyBytes: number;
  /**
   * `idleMs` is the timeout for an idle connection, and `writeMs` for a client that stops reading a
   * response. 0 disables a timeout.
   */
  readonly idleMs?: number;
  readonly writeMs?: number;
  /** Called with an error that no handler caught. */
  readonly failed?: (error: Error) => void;
}

export interface HttpListener {
  readonly url: string;
  /** The number of connections with an active request or WebSocket. */
  connections(): number;
  /**
   * Stops accepting requests, closes WebSockets, and waits up to `waitMs` for requests in flight
   * before aborting them.
   */
  stop(waitMs: number): Promise<void>;
}

/** A WebSocket whose client only listens. */
export interface ServerSocket {
  send(text: string): Promise<void>;
  ping(): void;
  /** With ABNORMAL_CLOSURE, drops the connection without a close frame. */
  close(code: number, reason: string): void;
  /** Aborts when the connection closes. */
  readonly gone: AbortSignal;
}

export type SocketHandler = (socket: ServerSocket) => Promise<void>;

/**
 * Runtime features beyond the standard Request. A server passes the same object with every request.
 */
export interface Connections {
  /** Returns the remote address of a request's connection. */
  getPeerAddress(request: Request): { readonly address: string; readonly port: number } | undefined;
  /**
   * Upgrades the request to a WebSocket. Returns a placeholder response that is never sent, or
   * undefined if this is not a WebSocket request.
   */
  upgrade(request: Request, run: SocketHandler): Response | undefined;
}

/** Upgrades a request for the HTTP layer, which treats `env` as opaque. */
export function upgrade(request: Request, env: unknown, run: SocketHandler): Response | undefined {
  return (env as Connections).upgrade(request, run);
}

/** The WebSocket close code for a server shutdown. */
export const GOING_AWAY = 1001;

/** The close code of a connection that ended without a close frame. Grafana resumes a tail only after this one. */
export const ABNORMAL_CLOSURE = 1006;

/** The WebSocket protocol's size limit for a close reason. */
const MAX_REASON_BYTES = 123;

/** Returns the longest prefix of whole characters that fits in a close frame. */
export function truncateCloseReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(MAX_REASON_BYTES));
  return reason.slice(0, read);
}

/** The bytes buffered for a client before `send` applies backpressure. */
export const MAX_SEND_BUFFER_BYTES = 1 << 20;

/**
 * The limit on a request's URL and headers, as in Loki. It must be large, because Grafana sends
 * whole queries in the URL.
 */
export const MAX_HEAD_BYTES = 1 << 20;

/** The limit on incoming WebSocket frames, which are ignored anyway. */
export const MAX_FRAME_BYTES = 1 << 16;

/** Formats `host:port` for a URL, replacing the IPv4 wildcard address with loopback. */
export function formatAuthority(hostname: string, port: number): string {
  const host = hostname === "" || hostname === "0.0.0.0" ? "127.0.0.1" : hostname;
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Returns an error response for a request that must not reach a handler. */
export function rejectInvalidRequest(request: Request): Response | undefined {
  return checkHost(request) ?? checkHeadSize(request);
}

const canParseUrl = cacheLast((url: string): boolean => URL.canParse(url));

/** Rejects an invalid or repeated Host header. It may be absent, as in HTTP/1.0 health checks. */
function checkHost({ url, headers }: Request): Response | undefined {
  const host = headers.get("host") ?? "";
  // `Headers` joins repeated headers with commas.
  if (host === "" || (canParseUrl(url) && !host.includes(","))) return undefined;
  const text = "400 Bad Request: malformed Host header\n";
  return new Response(text, { status: 400, headers: { "Content-Type": "text/plain" } });
}

/** Rejects a request whose URL and headers exceed the limit. */
function checkHeadSize({ url, headers }: Request): Response | undefined {
  let bytes = url.length;
  // Unlike an iterator, `forEach` allocates no objects for each header.
  headers.forEach((value, name) => {
    bytes += name.length + value.length + ": \r\n".length;
  });
  if (bytes <= MAX_HEAD_BYTES) return undefined;
  const text = `the address and the headers of the request have ${bytes} bytes, want at most ${MAX_HEAD_BYTES}; send a long query as a POST form\n`;
  return new Response(text, { status: 431, headers: { "Content-Type": "text/plain" } });
}
