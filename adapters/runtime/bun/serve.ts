/** The plain HTTP listener for Bun, including WebSocket upgrades. For HTTPS, see serve-tls.ts. */
import http from "node:http";
import type { Server, ServerWebSocket } from "bun";
import { Pacer } from "../../../core/lib/concurrency/pacer.ts";
import {
  ABNORMAL_CLOSURE,
  type Connections,
  formatAuthority,
  GOING_AWAY,
  type HttpListener,
  type ListenOptions,
  MAX_FRAME_BYTES,
  MAX_HEAD_BYTES,
  MAX_SEND_BUFFER_BYTES,
  rejectInvalidRequest,
  type SocketHandler,
  truncateCloseReason,
} from "../../../core/ports/http-server.ts";
import { systemClock } from "./clock.ts";

interface SocketState {
  readonly run: SocketHandler;
  /** Aborted when the WebSocket closes. */
  readonly gone: AbortController;
  /** Called when the socket's send buffer has drained. */
  drained: (() => void) | undefined;
}

export function listen(options: ListenOptions): HttpListener {
  const { hostname, port, fetch, maxBodyBytes } = options;
  const idleSeconds = toTimeoutSeconds(options.idleMs);
  const writeSeconds = toTimeoutSeconds(options.writeMs);
  // This process-wide setting is the only way to raise Bun's 16 KiB header limit. It is set to
  // twice our limit so that our own check rejects the request first, since Bun's 431 response has
  // no message.
  (http as { maxHeaderSize: number }).maxHeaderSize = 2 * MAX_HEAD_BYTES;
  const sockets = new Set<ServerWebSocket<SocketState>>();
  const connections: Connections = {
    getPeerAddress: (request) => server.requestIP(request) ?? undefined,
    upgrade: (request, run) => upgrade(server, request, run),
  };
  const server: Server<SocketState> = Bun.serve<SocketState>({
    hostname,
    port,
    // Otherwise Bun's error page exposes source code.
    development: false,
    // Otherwise a second process could silently bind the port and receive half of the requests.
    reusePort: false,
    error: (error) => {
      options.failed?.(error);
      return new Response("internal error\n", { status: 500 });
    },
    idleTimeout: idleSeconds,
    maxRequestBodySize: maxBodyBytes,
    fetch: async (request, bunServer) => {
      const rejection = rejectInvalidRequest(request);
      if (rejection !== undefined) return rejection;
      // Disable the timeout while the handler runs. A query may take long to produce its first
      // byte, and a push has its own timeout.
      bunServer.timeout(request, 0);
      const response = await fetch(request, connections);
      // An upgraded connection needs no timeout, because WebSockets use pings.
      if (request.headers.has("upgrade")) return response;
      if (response.status === 204 || request.method === "HEAD") {
        // There is no body to write.
        bunServer.timeout(request, idleSeconds);
        return response;
      }
      return withWriteTimeout(response, {
        startWriteTimeout: () => bunServer.timeout(request, writeSeconds),
        disableTimeout: () => bunServer.timeout(request, 0),
        startIdleTimeout: () => bunServer.timeout(request, idleSeconds),
      });
    },
    websocket: {
      idleTimeout: 0,
      backpressureLimit: 16 << 20,
      closeOnBackpressureLimit: false,
      open: (socket) => {
        sockets.add(socket);
        void run(socket);
      },
      maxPayloadLength: MAX_FRAME_BYTES,
      // Messages from the client are ignored.
      message: () => {},
      drain: ({ data }) => data.drained?.(),
      close: (socket) => {
        sockets.delete(socket);
        const { data } = socket;
        data.gone.abort();
        data.drained?.();
      },
    },
  });
  return {
    url: `http://${formatAuthority(hostname, server.port!)}`,
    connections: () => server.pendingRequests + server.pendingWebSockets,
    stop: async (waitMs) => {
      for (const socket of sockets) socket.close(GOING_AWAY, "the server is stopping");
      const forceTimer = setTimeout(() => void server.stop(true), waitMs);
      await server.stop(false);
      clearTimeout(forceTimer);
    },
  };
}

/** The longest timeout that Bun supports. Its timers have a granularity of four seconds. */
const MAX_SECONDS = 255;

function toTimeoutSeconds(ms = 0): number {
  return Math.min(MAX_SECONDS, Math.ceil(ms / 1000));
}

/** A response of this size fits in the socket buffer. */
const SOCKET_BUFFER_BYTES = 1 << 16;

/** Callbacks that switch a connection's timeout as its response progresses. */
interface TimeoutHooks {
  readonly startWriteTimeout: () => void;
  readonly disableTimeout: () => void;
  readonly startIdleTimeout: () => void;
}

/** Wraps a response so that a client that stops reading is disconnected. */
function withWriteTimeout(
  response: Response,
  { startWriteTimeout, disableTimeout, startIdleTimeout }: TimeoutHooks,
): Response {
  const { body, status, statusText, headers } = response;
  // A missing body, or one with a Content-Length, is already complete and needs no wrapper. If it
  // fits in the socket buffer, only the idle timeout applies.
  const size = body === null ? "0" : headers.get("content-length");
  if (body === null || size !== null) {
    if (Number(size) <= SOCKET_BUFFER_BYTES) startIdleTimeout();
    else startWriteTimeout();
    return response;
  }
  const reader = body.getReader();
  const pacer = new Pacer(systemClock);
  const pieces = new ReadableStream<Uint8Array>({
    async pull(controller) {
      disableTimeout();
      // Yield, or an in-memory body sent to a fast client would starve other work.
      await pacer.step();
      const { done, value } = await reader.read();
      if (done) {
        controller.close();
        startIdleTimeout();
        return;
      }
      controller.enqueue(value);
      startWriteTimeout();
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return new Response(pieces, { status, statusText, headers });
}

function upgrade(
  server: Server<SocketState>,
  request: Request,
  run: SocketHandler,
): Response | undefined {
  const data: SocketState = { run, gone: new AbortController(), drained: undefined };
  // Bun answers an upgraded request by itself; what we return then is not sent.
  return server.upgrade(request, { data }) ? new Response(null) : undefined;
}

async function run(socket: ServerWebSocket<SocketState>): Promise<void> {
  const { data } = socket;
  await data.run({
    gone: data.gone.signal,
    ping: () => void socket.ping(),
    // The protocol forbids sending ABNORMAL_CLOSURE, so that code drops the connection.
    close: (code, reason) =>
      code === ABNORMAL_CLOSURE
        ? socket.terminate()
        : socket.close(code, truncateCloseReason(reason)),
    send: async (text) => {
      socket.sendText(text);
      if (socket.getBufferedAmount() < MAX_SEND_BUFFER_BYTES || data.gone.signal.aborted) return;
      await new Promise<void>((resolve) => {
        data.drained = () => {
          data.drained = undefined;
          resolve();
        };
      });
    },
  });
}
