/**
 * A simulated RPC network. The link state is evaluated for each message, so a test can cut, slow
 * and heal links during a call.
 */

import { unlessAborted } from "../lib/concurrency/unless-aborted.ts";
import {
  type CallOptions,
  PEER_CLOSED,
  RPC_CODES,
  type RpcDialer,
  RpcFailure,
  type RpcHandler,
  type RpcHandlers,
  type RpcListener,
  type RpcPeer,
} from "../ports/rpc.ts";
import type { SimClock } from "./clock.ts";

/** A `silent` link drops traffic without an error. A `refused` link acts like a closed port. */
export type LinkState = "open" | "silent" | "refused";

export interface SimRpcOptions {
  readonly clock: SimClock;
  /** The current state of the link between two members; open by default. */
  readonly link?: (from: string, to: string) => LinkState;
  /** The latency of a message in milliseconds; 0 by default. */
  readonly delayMs?: (from: string, to: string) => number;
}

export class SimRpc {
  readonly #options: SimRpcOptions;
  readonly #listeners = new Map<string, SimListener>();
  /** By the caller's address. */
  readonly #peers = new Map<string, SimPeer[]>();

  constructor(options: SimRpcOptions) {
    this.#options = options;
  }

  /** Serves at an address until stopped, crashing any previous listener there. */
  listen(address: string, handlers: RpcHandlers): RpcListener {
    const listener = new SimListener(address, handlers, () => {
      if (this.#listeners.get(address) === listener) this.#listeners.delete(address);
    });
    this.#listeners.get(address)?.crash();
    this.#listeners.set(address, listener);
    return listener;
  }

  /** Ends all calls to and from a member as if its process had been killed. */
  crash(address: string): void {
    this.#listeners.get(address)?.crash();
    for (const peer of this.#peers.get(address) ?? []) peer.close();
    this.#peers.delete(address);
  }

  /**
   * Returns a dialer whose calls originate at the address `from`, until the next crash there. The
   * code of a killed process runs on until its next timer, and would never end a call that it began.
   */
  dialer(from: string): RpcDialer {
    const peers = this.#peers.getOrInsertComputed(from, () => []);
    const connect = (to: string) => {
      const peer = new SimPeer(from, to, this);
      if (this.#peers.get(from) === peers) peers.push(peer);
      else peer.close();
      return peer;
    };
    return { connect };
  }

  /** Waits for a message to cross the link. Rejects if the link is refused. */
  async transmit(from: string, to: string, signal: AbortSignal): Promise<void> {
    const { clock, link, delayMs } = this.#options;
    const delay = delayMs?.(from, to) ?? 0;
    if (delay > 0) await clock.sleep(delay, signal);
    // On a silent link the message waits until the link heals, like a TCP retransmission.
    while (link?.(from, to) === "silent" && !signal.aborted) await clock.sleep(RESEND_MS, signal);
    signal.throwIfAborted();
    if (link?.(from, to) === "refused") throw connectionRefused(to);
  }

  /** Starts a call whose signal aborts on timeout, on cancellation, or when `end` is called. */
  startCall({ timeoutMs, signal }: CallOptions, closing: AbortSignal): ActiveCall {
    signal?.throwIfAborted();
    closing.throwIfAborted();
    const controller = new AbortController();
    const causes: AbortSignal[] = [];
    const stop = () => controller.abort(causes.find(({ aborted }) => aborted)!.reason);
    const abortOn = (cause: AbortSignal) => {
      causes.push(cause);
      cause.addEventListener("abort", stop);
    };
    abortOn(closing);
    if (signal !== undefined) abortOn(signal);
    const { clock } = this.#options;
    const cancelTimeout =
      timeoutMs === undefined
        ? undefined
        : clock.after(timeoutMs, () => controller.abort(deadlineExceeded()));
    const end = () => {
      cancelTimeout?.();
      for (const cause of causes) cause.removeEventListener("abort", stop);
      controller.abort(CALL_ENDED);
    };
    return { signal: controller.signal, abortOn, end };
  }

  getListener(address: string): SimListener {
    const listener = this.#listeners.get(address);
    if (listener === undefined) throw connectionRefused(address);
    return listener;
  }
}

/** How often a silent link is tried again. */
const RESEND_MS = 200;
const CALL_ENDED = new RpcFailure(RPC_CODES.cancelled, "the call has ended");

class SimPeer implements RpcPeer {
  readonly #from: string;
  readonly #to: string;
  readonly #net: SimRpc;
  readonly #closing = new AbortController();

  constructor(from: string, to: string, net: SimRpc) {
    this.#from = from;
    this.#to = to;
    this.#net = net;
  }

  async unary(path: string, request: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const { signal, abortOn, end } = this.#net.startCall(options, this.#closing.signal);
    try {
      await this.#net.transmit(this.#from, this.#to, signal);
      const listener = this.#net.getListener(this.#to);
      const { unary } = listener.handler(path, "unary");
      abortOn(listener.shutdownSignal);
      const call = { metadata: options.metadata ?? {}, signal };
      const response = await awaitOrAbort(signal, listener.serve(unary(request.slice(), call)));
      await this.#net.transmit(this.#to, this.#from, signal);
      return response.slice();
    } finally {
      end();
    }
  }

  async *stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options: CallOptions = {},
  ): AsyncGenerator<Uint8Array> {
    const { signal, abortOn, end } = this.#net.startCall(options, this.#closing.signal);
    try {
      await this.#net.transmit(this.#from, this.#to, signal);
      const listener = this.#net.getListener(this.#to);
      const { stream } = listener.handler(path, "stream");
      abortOn(listener.shutdownSignal);
      const call = { metadata: options.metadata ?? {}, signal };
      const handler = stream(this.#transmitRequests(requests, signal), call);
      const responses = handler[Symbol.asyncIterator]();
      // The handler is closed without waiting for it, even if the caller has stopped reading.
      signal.addEventListener("abort", () => void responses.return?.().catch(() => {}));
      for (;;) {
        const next = await awaitOrAbort(signal, listener.serve(responses.next()));
        if (next.done) return;
        await this.#net.transmit(this.#to, this.#from, signal);
        yield next.value.slice();
      }
    } finally {
      end();
    }
  }

  async *#transmitRequests(
    requests: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const iterator = requests[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await awaitOrAbort(signal, iterator.next());
        if (next.done) return;
        await this.#net.transmit(this.#from, this.#to, signal);
        yield next.value.slice();
      }
    } finally {
      void iterator.return?.();
    }
  }

  close(): void {
    this.#closing.abort(PEER_CLOSED);
  }
}

interface ActiveCall {
  readonly signal: AbortSignal;
  /** Makes the call also abort when `cause` does. */
  readonly abortOn: (cause: AbortSignal) => void;
  readonly end: () => void;
}

/** Awaits the promise, but throws if the signal aborts first. */
async function awaitOrAbort<T>(signal: AbortSignal, promise: Promise<T>): Promise<T> {
  const value = await unlessAborted(signal, promise);
  signal.throwIfAborted();
  return value as T;
}

function connectionRefused(address: string): RpcFailure {
  return new RpcFailure(RPC_CODES.unavailable, `no listener at ${address}`);
}

function deadlineExceeded(): RpcFailure {
  return new RpcFailure(RPC_CODES.deadlineExceeded, "context deadline exceeded");
}

// The server side of the simulated RPC network.

class SimListener implements RpcListener {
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

  /** Any positive `waitMs` waits for all calls in flight. The limit itself is not simulated. */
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
