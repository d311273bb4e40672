/** The side of the simulated network that answers calls. */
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
  readonly #left: () => void;
  readonly #ending = new AbortController();
  readonly #calls = new Set<Promise<unknown>>();

  constructor(address: string, handlers: RpcHandlers, left: () => void) {
    this.address = address;
    this.#handlers = handlers;
    this.#left = left;
  }

  get ending(): AbortSignal {
    return this.#ending.signal;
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

  /** Counts a call as under way. */
  async serve<T>(call: Promise<T>): Promise<T> {
    const done = call.catch(() => {});
    this.#calls.add(done);
    try {
      return await call;
    } catch (error) {
      throw failureOf(error);
    } finally {
      this.#calls.delete(done);
    }
  }

  crash(): void {
    this.#left();
    this.#ending.abort(new RpcFailure(RPC_CODES.unavailable, "connection reset"));
  }

  async stop(waitMs: number): Promise<void> {
    this.#left();
    if (waitMs > 0) await Promise.all(this.#calls);
    this.crash();
  }
}

function failureOf(error: unknown): RpcFailure {
  if (error instanceof RpcFailure) return error;
  return new RpcFailure(RPC_CODES.unknown, error instanceof Error ? error.message : String(error));
}
