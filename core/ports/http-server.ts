/** A runtime's HTTP server, without TLS, and the bounds that each of them keeps. */

/** Fails when the address is taken. */
export type Listen = (options: ListenOptions) => Listening | Promise<Listening>;

export interface ListenOptions {
  readonly hostname: string;
  readonly port: number;
  readonly fetch: (request: Request, env: Connections) => Response | Promise<Response>;
  /** The largest request body, bytes. */
  readonly bodyBytesMax: number;
  /** How long a connection may wait for its next request, and for a client to take more of an answer; 0 for ever. */
  readonly idleMs?: number;
  readonly writeMs?: number;
  /** Told of an error that no handler answered. */
  readonly failed?: (error: Error) => void;
}

export interface Listening {
  readonly url: string;
  /** Connections with a request or a WebSocket on them now. */
  connections(): number;
  /**
   * Takes no more requests, ends WebSockets, and waits for requests under way; those that take longer than
   * `waitMs` are cut off.
   */
  stop(waitMs: number): Promise<void>;
}

/** A WebSocket whose client only listens. */
export interface ServedSocket {
  send(text: string): Promise<void>;
  ping(): void;
  /** With ABNORMAL_CLOSURE, drops the connection without a close frame. */
  close(code: number, reason: string): void;
  readonly gone: AbortSignal;
}

export type RunSocket = (socket: ServedSocket) => Promise<void>;

/** What a server knows of its requests beyond the standard. It gives the same object with each of them. */
export interface Connections {
  /** The other end of a request's connection. */
  peerOf(request: Request): { readonly address: string; readonly port: number } | undefined;
  /** Undefined when the request is no WebSocket's; else an answer that is not sent. */
  upgrade(request: Request, run: RunSocket): Response | undefined;
}

/** The upgrade of core/server/http, which hands `env` on without knowing it. */
export function upgrade(request: Request, env: unknown, run: RunSocket): Response | undefined {
  return (env as Connections).upgrade(request, run);
}

/** WebSocket's close code of a server that stops. */
export const GOING_AWAY = 1001;

/** The close code of a connection that ended without a close frame. Grafana resumes a tail only after this one. */
export const ABNORMAL_CLOSURE = 1006;

/** Bytes that may wait for a client before `send` waits too. */
export const WAITING_BYTES_MAX = 1 << 20;

/** Bytes of a request's address and headers: Go's bound, and so Loki's. Grafana asks by GET. */
export const HEAD_BYTES_MAX = 1 << 20;

/** Clients of WebSockets only listen; whatever they say is not for us, so they may not say much. */
export const FRAME_BYTES_MAX = 1 << 16;

/** Host and port as an address has them; every address of this machine is one that it knows itself by. */
export function authorityOf(hostname: string, port: number): string {
  const host = hostname === "" || hostname === "0.0.0.0" ? "127.0.0.1" : hostname;
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** The answer to a request that no handler is to see. */
export function refusalOf(request: Request): Response | undefined {
  return malformed(request) ?? tooLarge(request);
}

/** The answer to a request whose host is no host, or two. Without one it is of HTTP/1.0, as health checks are. */
function malformed({ url, headers }: Request): Response | undefined {
  const host = headers.get("host") ?? "";
  if (host === "" || (URL.canParse(url) && !host.includes(","))) return undefined;
  const text = "400 Bad Request: malformed Host header\n";
  return new Response(text, { status: 400, headers: { "Content-Type": "text/plain" } });
}

/** The answer to a request whose address and headers are over the bound. */
function tooLarge({ url, headers }: Request): Response | undefined {
  let bytes = url.length;
  for (const [name, value] of headers) bytes += name.length + value.length + ": \r\n".length;
  if (bytes <= HEAD_BYTES_MAX) return undefined;
  const text = `the address and the headers of the request have ${bytes} bytes, want at most ${HEAD_BYTES_MAX}; a query may come as a form by POST\n`;
  return new Response(text, { status: 431, headers: { "Content-Type": "text/plain" } });
}
