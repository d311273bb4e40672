/** Listens with `node:http` and Hono's adapter, on Node and Deno, without TLS. */
import { once } from "node:events";
import { createServer, type IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { getRequestListener, RequestError } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import {
  type Connections,
  formatAuthority,
  type HttpListener,
  type ListenOptions,
  MAX_HEAD_BYTES,
  rejectInvalidRequest,
  type SocketHandler,
} from "../../../core/ports/http-server.ts";
import { ServedSockets } from "./web-socket.ts";

/** The state of one request while it is being handled. */
interface Exchange {
  readonly incoming: IncomingMessage;
  /** Whether the server has handed over the socket, as it does for an upgrade request. */
  readonly mayUpgrade: boolean;
  /** The WebSocket handler, set if the application accepted the upgrade. */
  run?: SocketHandler;
}

export async function listen(options: ListenOptions): Promise<HttpListener> {
  const { hostname, port, idleMs = 0, writeMs = 0 } = options;
  const exchanges = new WeakMap<Request, Exchange>();
  const connections = createConnections(exchanges);
  const sockets = new ServedSockets();
  const busySockets = new Set<Socket>();
  const server = createServer({
    // Allow twice our limit, so that our own check rejects an oversized request first, with a
    // helpful message.
    maxHeaderSize: 2 * MAX_HEAD_BYTES,
    // A push has its own time-out.
    requestTimeout: 0,
    keepAliveTimeout: idleMs,
    // Upgrade only WebSocket requests. Java's HTTP client offers an HTTP/2 upgrade with each push,
    // and Node does not read the body of an upgraded request.
    shouldUpgradeCallback: ({ headers }) => headers.upgrade?.toLowerCase() === "websocket",
  });
  server.timeout = idleMs;

  async function handle(exchange: Exchange, outgoing: ServerResponse): Promise<void> {
    const { incoming } = exchange;
    const { socket } = incoming;
    const disconnect = new AbortController();
    busySockets.add(socket);
    outgoing.once("close", () => {
      busySockets.delete(socket);
      if (!outgoing.writableFinished) disconnect.abort();
      // During shutdown, close the connection instead of keeping it alive.
      if (!server.listening) socket.destroySoon();
    });
    // A client that stops reading is disconnected, but not one that waits for a slow query.
    outgoing.setTimeout(writeMs, () => socket.writableLength > 0 && socket.destroy());
    // An unread body would block the connection's next request.
    outgoing.once("finish", () => incoming.removeAllListeners("readable").resume());
    const respond = async ({ url, method, headers }: Request) => {
      const body = method === "GET" || method === "HEAD" ? null : toBodyStream(incoming);
      const init = { method, headers, body, signal: disconnect.signal, duplex: "half" };
      // The Request constructor would throw, because the Fetch standard forbids TRACE.
      if (method === "TRACE") return new Response(null, { status: 405 });
      // The adapter's own request is only an imitation, which cannot be copied.
      const request = new Request(url, init);
      const rejection = rejectInvalidRequest(request) ?? checkBody(request, options.maxBodyBytes);
      if (rejection !== undefined) return rejection;
      exchanges.set(request, exchange);
      const response = await options.fetch(request, connections);
      if (exchange.run === undefined) return toStreamed(response, incoming);
      sockets.accept(incoming, exchange.run);
      return RESPONSE_ALREADY_SENT;
    };
    await getRequestListener(respond, {
      hostname: "localhost",
      overrideGlobalObjects: false,
      // The adapter would close the connection after half a second, so that a client that is still
      // sending gets a reset instead of the error, and retries.
      autoCleanupIncoming: false,
      errorHandler: (error) => {
        if (error instanceof RequestError) return toBadRequest(error);
        options.failed?.(error as Error);
        return new Response("internal error\n", { status: 500 });
      },
    })(incoming, outgoing);
  }

  server.on(
    "request",
    (incoming, outgoing) => void handle({ incoming, mayUpgrade: false }, outgoing),
  );
  server.on(
    "upgrade",
    (incoming) => void handle({ incoming, mayUpgrade: true }, createUpgradeResponse(incoming)),
  );
  await once(server.listen({ port, ...(hostname !== "" && { host: hostname }) }), "listening");
  return {
    url: `http://${formatAuthority(hostname, (server.address() as AddressInfo).port)}`,
    connections: () => busySockets.size,
    stop: async (waitMs) => {
      sockets.close();
      const forceTimer = setTimeout(() => {
        for (const socket of busySockets) socket.destroy();
      }, waitMs);
      server.close();
      await Promise.all(
        [...busySockets].map((socket) => new Promise((done) => socket.once("close", done))),
      );
      clearTimeout(forceTimer);
      server.closeAllConnections();
    },
  };
}

/** Reads lazily. Unlike with the adapter's stream, cancelling leaves the connection open. */
function toBodyStream(incoming: IncomingMessage): ReadableStream<Uint8Array> {
  const pieces = incoming.iterator({ destroyOnReturn: false });
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await pieces.next();
        if (done) controller.close();
        else controller.enqueue(new Uint8Array(value.buffer, value.byteOffset, value.length));
      },
    },
    { highWaterMark: 0 },
  );
}

function toBadRequest({ message }: Error): Response {
  const reason = /host|Invalid URL/i.test(message) ? "malformed Host header" : message;
  return new Response(`400 Bad Request: ${reason}\n`, { status: 400 });
}

function checkBody({ headers }: Request, maxBodyBytes: number): Response | undefined {
  if ((headers.get("transfer-encoding") ?? "chunked").toLowerCase() !== "chunked")
    return toBadRequest(new Error("unsupported transfer encoding"));
  const isTooLarge = Number(headers.get("content-length")) > maxBodyBytes;
  return isTooLarge ? new Response(null, { status: 413 }) : undefined;
}

function toStreamed(response: Response, { method, httpVersion }: IncomingMessage): Response {
  const { status, body } = response;
  if (body === null) return response;
  const headers = new Headers(response.headers);
  // Otherwise the adapter would send a body that fails early as a short but complete one.
  if (!headers.has("content-length") && httpVersion === "1.1" && method !== "HEAD")
    headers.set("transfer-encoding", "chunked");
  // Writes to a fast client complete without returning to the event loop.
  const yielding = new TransformStream({
    async transform(piece, controller) {
      controller.enqueue(piece);
      await setImmediate();
    },
  });
  return new Response(body.pipeThrough(yielding), { status, headers });
}

function createConnections(exchanges: WeakMap<Request, Exchange>): Connections {
  return {
    getPeerAddress: (request) => {
      const { remoteAddress: address, remotePort: port } =
        exchanges.get(request)?.incoming.socket ?? {};
      return address === undefined || port === undefined ? undefined : { address, port };
    },
    upgrade: (request, run) => {
      const exchange = exchanges.get(request);
      if (exchange?.mayUpgrade !== true) return undefined;
      exchange.run = run;
      // This response is a placeholder. `handle` upgrades the socket instead of sending it.
      return new Response(null);
    },
  };
}

/**
 * Creates the response object that is needed to reject an upgrade request, since Node provides
 * none. The connection closes after this response.
 */
function createUpgradeResponse(incoming: IncomingMessage): ServerResponse {
  const { socket } = incoming;
  const outgoing = new ServerResponse(incoming);
  outgoing.shouldKeepAlive = false;
  outgoing.assignSocket(socket);
  outgoing.once("finish", () => socket.destroySoon());
  socket.on("error", () => socket.destroy());
  return outgoing;
}
