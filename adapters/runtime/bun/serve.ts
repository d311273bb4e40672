/** Listens with Bun's HTTP server, without TLS, and turns its WebSockets into ours. */
import http from "node:http";
import type { Server, ServerWebSocket } from "bun";
import { Pacer } from "../../../core/lib/concurrency/pacer.ts";
import {
  ABNORMAL_CLOSURE,
  type Connections,
  FRAME_BYTES_MAX,
  formatAuthority,
  GOING_AWAY,
  HEAD_BYTES_MAX,
  type HttpListener,
  type ListenOptions,
  rejectInvalidRequest,
  SEND_BUFFER_BYTES_MAX,
  type SocketHandler,
} from "../../../core/ports/http-server.ts";
import { systemClock } from "./clock.ts";

interface Attached {
  readonly run: SocketHandler;
  readonly gone: AbortController;
  /** Called when the client has taken what was sent. */
  drained: (() => void) | undefined;
}

export function listen(options: ListenOptions): HttpListener {
  const { hostname, port, fetch, bodyBytesMax } = options;
  const idleSeconds = secondsOf(options.idleMs);
  const writeSeconds = secondsOf(options.writeMs);
  // Bun's own bound is 16 KiB and this is its only switch inside of a process. Past it Bun says 431 without
  // a word, so it gets twice of what we take, and we have the word. It counts for every server of the process.
  (http as { maxHeaderSize: number }).maxHeaderSize = 2 * HEAD_BYTES_MAX;
  const sockets = new Set<ServerWebSocket<Attached>>();
  const connections: Connections = {
    peerOf: (request) => server.requestIP(request) ?? undefined,
    upgrade: (request, run) => upgrade(server, request, run),
  };
  const server: Server<Attached> = Bun.serve<Attached>({
    hostname,
    port,
    // Otherwise Bun answers what fails with a page that shows our sources.
    development: false,
    // Which without a word lets a second process listen on the same port, and take half of the requests.
    reusePort: false,
    error: (error) => {
      options.failed?.(error);
      return new Response("internal error\n", { status: 500 });
    },
    idleTimeout: idleSeconds,
    maxRequestBodySize: bodyBytesMax,
    fetch: async (request, own) => {
      const refusal = rejectInvalidRequest(request);
      if (refusal !== undefined) return refusal;
      // A query may think for long before its first byte, and a push has its own time-out.
      own.timeout(request, 0);
      const response = await fetch(request, connections);
      // From then on it is a WebSocket, which has pings.
      if (request.headers.has("upgrade")) return response;
      if (request.method === "HEAD") {
        // Nobody takes the pieces of a body that is not sent.
        own.timeout(request, idleSeconds);
        return response;
      }
      return timed(response, {
        waiting: () => own.timeout(request, writeSeconds),
        working: () => own.timeout(request, 0),
        ended: () => own.timeout(request, idleSeconds),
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
      maxPayloadLength: FRAME_BYTES_MAX,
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
      const late = setTimeout(() => void server.stop(true), waitMs);
      await server.stop(false);
      clearTimeout(late);
    },
  };
}

/** Bun counts up to 255 seconds, in steps of four. */
const SECONDS_MAX = 255;

function secondsOf(ms = 0): number {
  return Math.min(SECONDS_MAX, Math.ceil(ms / 1000));
}

/** Bytes of an answer that a socket has room for. */
const TAKEN_AT_ONCE = 1 << 16;

/** Who waits for whom: the client for us while we are working, or we for the client. */
interface Patience {
  readonly waiting: () => void;
  readonly working: () => void;
  readonly ended: () => void;
}

/** The same answer, whose client is cut off when it does not take it. */
function timed(response: Response, { waiting, working, ended }: Patience): Response {
  const { body, status, statusText, headers } = response;
  // All of it is there. What the network takes at once leaves only the next request to wait for.
  const size = body === null ? "0" : headers.get("content-length");
  if (body === null || size !== null) {
    (Number(size) <= TAKEN_AT_ONCE ? ended : waiting)();
    return response;
  }
  const reader = body.getReader();
  const pacer = new Pacer(systemClock);
  const pieces = new ReadableStream<Uint8Array>({
    async pull(controller) {
      working();
      // Pieces that are made from memory for a quick client would follow each other with no turn for anybody else.
      await pacer.step();
      const { done, value } = await reader.read();
      if (done) {
        controller.close();
        ended();
        return;
      }
      controller.enqueue(value);
      waiting();
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return new Response(pieces, { status, statusText, headers });
}

function upgrade(
  server: Server<Attached>,
  request: Request,
  run: SocketHandler,
): Response | undefined {
  const data: Attached = { run, gone: new AbortController(), drained: undefined };
  // Bun answers an upgraded request by itself; what we return then is not sent.
  return server.upgrade(request, { data }) ? new Response(null) : undefined;
}

async function run(socket: ServerWebSocket<Attached>): Promise<void> {
  const { data } = socket;
  await data.run({
    gone: data.gone.signal,
    ping: () => void socket.ping(),
    close: (code, reason) =>
      code === ABNORMAL_CLOSURE ? socket.terminate() : socket.close(code, reason.slice(0, 123)),
    send: async (text) => {
      socket.sendText(text);
      if (socket.getBufferedAmount() < SEND_BUFFER_BYTES_MAX || data.gone.signal.aborted) return;
      await new Promise<void>((resolve) => {
        data.drained = () => {
          data.drained = undefined;
          resolve();
        };
      });
    },
  });
}
