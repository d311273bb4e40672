/** The WebSocket interface that tail needs. Each runtime's socket is adapted to it. */
export interface TailSocket {
  /** Sends a text frame. Resolves when the connection is ready for another frame. */
  send(text: string): Promise<void>;
  ping(): void;
  close(code: number, reason: string): void;
  /** Aborted when the client disconnects for any reason. */
  readonly gone: AbortSignal;
}

/**
 * Upgrades a request to a WebSocket and calls `run` once the socket is open. Returns the response
 * that the route handler must return, or undefined if the request is not an upgrade request. `env`
 * is the runtime's second argument to `app.fetch` (in Bun, the server).
 */
export type Upgrade = (
  request: Request,
  env: unknown,
  run: (socket: TailSocket) => Promise<void>,
) => Response | Promise<Response> | undefined;
