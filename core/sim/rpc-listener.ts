/** The server side of the simulated RPC network. */
import {
  RPC_CODES,
  RpcFailure,
  type RpcHandler,
  type RpcHandlers,
  type RpcListener,
} from "../ports/rpc.ts";

export class SimListener implements RpcListener {
  readonly address: string;
  readonly #handlers: RpcHandlers;
  readonly #unregister: () => void;
  readonly #shutdown = new AbortController();
  readonly #calls = new Set<Promise<unknown>>();

  constructor(address: string, handlers: RpcHandlers, unregister: () => void) {
    this.address = address;
    this.#handlers = handlers;
    this.#unregister = unregister;
  }

  get shutdownSignal(): AbortSignal {
    return this.#shutdown.signal;
  }

  handler<K extends "unary" | "stream">(
    path: string,
    kind: K,
  ): Extract<RpcHandler, Record<K, unknown>> {
    const handler = Object.hasOwn(this.#handlers, path) ? this.#handlers[path] : undefined;
    if (handler === undefined || !(kind in handler)) {
      throw new RpcFailure(RPC_CODES.unimplemented, `unknown method ${path}`);
    }
    return handler as Extract<RpcHandler, Record<K, unknown>>;
  }

  /** Tracks a call as in flight, and converts its error to an RpcFailure. */
  async serve<T>(call: Promise<T>): Promise<T> {
    const done = call.catch(() => {});
    this.#calls.add(done);
    try {
      return await call;
    } catch (error) {
      throw toRpcFailure(error);
    } finally {
      this.#calls.delete(done);
    }
  }

  crash(): void {
    this.#unregister();
    this.#shutdown.abort(new RpcFailure(RPC_CODES.unavailable, "connection reset"));
  }

  async stop(waitMs: number): Promise<void> {
    this.#unregister();
    if (waitMs > 0) await Promise.all(this.#calls);
    this.crash();
  }
}

function toRpcFailure(error: unknown): RpcFailure {
  if (error instanceof RpcFailure) return error;
  return new RpcFailure(RPC_CODES.unknown, error instanceof Error ? error.message : String(error));
}
