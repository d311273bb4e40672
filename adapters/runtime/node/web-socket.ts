/**
 * The WebSocket client and server for Node and Deno. They use the `ws` package, because Node has no
 * built-in WebSocket server, and its client has no certificate options.
 */

import type { IncomingMessage } from "node:http";
import { WebSocketServer, WebSocket as Ws } from "ws";
import type { Transport } from "../../../core/lib/net/transport.ts";
import {
  ABNORMAL_CLOSURE,
  GOING_AWAY,
  MAX_FRAME_BYTES,
  MAX_SEND_BUFFER_BYTES,
  type ServerSocket,
  type SocketHandler,
  truncateCloseReason,
} from "../../../core/ports/http-server.ts";
import { connectionOptions } from "./transport.ts";

export interface SocketOptions extends Transport {
  readonly headers: Readonly<Record<string, string>>;
}

export async function nodeWebSocket(url: string, options: SocketOptions): Promise<WebSocket> {
  const connection = await connectionOptions(new URL(url), options);
  const socket = new Ws(url, { ...connection, headers: options.headers });
  // Errors can be ignored, because each is followed by the close event that callers wait for.
  socket.on("error", () => {});
  return socket as unknown as WebSocket;
}

/** Accepts the WebSocket connections of one HTTP server, and closes them at shutdown. */
export class ServedSockets {
  readonly #server = new WebSocketServer({ noServer: true, maxPayload: MAX_FRAME_BYTES });

  /** Upgrades the request's connection to a WebSocket. An invalid handshake gets status 400. */
  accept(request: IncomingMessage, run: SocketHandler): void {
    this.#server.handleUpgrade(
      request,
      request.socket,
      Buffer.alloc(0),
      (socket) => void run(wrapSocket(socket)),
    );
  }

  close(): void {
    for (const socket of this.#server.clients) socket.close(GOING_AWAY, "the server is stopping");
  }
}

function wrapSocket(socket: Ws): ServerSocket {
  const gone = new AbortController();
  socket.on("close", () => gone.abort());
  socket.on("error", () => gone.abort());
  return {
    gone: gone.signal,
    ping: () => socket.ping(),
    close: (code, reason) => {
      if (code === ABNORMAL_CLOSURE) return socket.terminate();
      socket.close(code, truncateCloseReason(reason));
    },
    send: (text) =>
      new Promise((resolve) => {
        socket.send(text, () => resolve());
        // The caller waits for the write only if the send buffer is full.
        if (socket.bufferedAmount < MAX_SEND_BUFFER_BYTES) resolve();
      }),
  };
}
