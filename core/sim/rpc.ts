/**
 * Calls between simulated members. What a link does to them is asked at each call and each message, so a test can
 * cut, slow and heal links while calls are under way.
 */

import { unlessAborted } from "../lib/concurrency/unless-aborted.ts";
import {
  type CallOptions,
  PEER_CLOSED,
  RPC_CODES,
  type RpcDialer,
  RpcFailure,
  type RpcHandlers,
  type RpcListener,
  type RpcPeer,
} from "../ports/rpc.ts";
import type { SimClock } from "./clock.ts";
import { SimListener } from "./rpc-listener.ts";

/** `silent`: nothing arrives and nobody is told. `refused`: as if nobody listened there. */
export type LinkState = "open" | "silent" | "refused";

export interface SimRpcOptions {
  readonly clock: SimClock;
  /** How the way from one member to another is now; open when left out. */
  readonly link?: (from: string, to: string) => LinkState;
  /** How long a message takes, milliseconds; 0 when left out. */
  readonly delayMs?: (from: string, to: string) => number;
}

export class SimRpc {
  readonly #options: SimRpcOptions;
  readonly #listeners = new Map<string, SimListener>();

  constructor(options: SimRpcOptions) {
    this.#options = options;
  }

  /** Serves at an address until it is stopped; whoever served there before is gone. */
  listen(address: string, handlers: RpcHandlers): RpcListener {
    const listener = new SimListener(address, handlers, () => {
      if (this.#listeners.get(address) === listener) this.#listeners.delete(address);
    });
    this.#listeners.get(address)?.crash();
    this.#listeners.set(address, listener);
    return listener;
  }

  /** Ends all calls to a member as if its process had been killed. */
  crash(address: string): void {
    this.#listeners.get(address)?.crash();
  }

  /** The network as the member at `from` sees it. */
  dialer(from: string): RpcDialer {
    return { connect: (to) => new SimPeer(from, to, this) };
  }

  /** Takes a message along the way; rejects when nobody is there. */
  async carry(from: string, to: string, signal: AbortSignal): Promise<void> {
    const { clock, link, delayMs } = this.#options;
    const delay = delayMs?.(from, to) ?? 0;
    if (delay > 0) await clock.sleep(delay, signal);
    // A message on a silent link waits until the link is healed, as TCP sends again.
    while (link?.(from, to) === "silent" && !signal.aborted) await clock.sleep(RESEND_MS, signal);
    signal.throwIfAborted();
    if (link?.(from, to) === "refused") throw refused(to);
  }

  /** Begins a call: its signal ends when the options say so, or when `end` is called. */
  begin({ timeoutMs, signal }: CallOptions, closing: AbortSignal): Begun {
    signal?.throwIfAborted();
    closing.throwIfAborted();
    const ending = new AbortController();
    const causes: AbortSignal[] = [];
    const stop = () => ending.abort(causes.find(({ aborted }) => aborted)!.reason);
    const endsWith = (cause: AbortSignal) => {
      causes.push(cause);
      cause.addEventListener("abort", stop);
    };
    endsWith(closing);
    if (signal !== undefined) endsWith(signal);
    const { clock } = this.#options;
    const inTime =
      timeoutMs === undefined ? undefined : clock.after(timeoutMs, () => ending.abort(late()));
    const end = () => {
      inTime?.();
      for (const cause of causes) cause.removeEventListener("abort", stop);
      ending.abort(OVER);
    };
    return { signal: ending.signal, endsWith, end };
  }

  at(address: string): SimListener {
    const listener = this.#listeners.get(address);
    if (listener === undefined) throw refused(address);
    return listener;
  }
}

/** How often a silent link is tried again. */
const RESEND_MS = 200;
const OVER = new RpcFailure(RPC_CODES.cancelled, "the call is over");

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
    const { signal, endsWith, end } = this.#net.begin(options, this.#closing.signal);
    try {
      await this.#net.carry(this.#from, this.#to, signal);
      const listener = this.#net.at(this.#to);
      const { unary } = listener.handler(path, "unary");
      endsWith(listener.ending);
      const call = { metadata: options.metadata ?? {}, signal };
      const answer = await until(signal, listener.serve(unary(request.slice(), call)));
      await this.#net.carry(this.#to, this.#from, signal);
      return answer.slice();
    } finally {
      end();
    }
  }

  async *stream(
    path: string,
    requests: AsyncIterable<Uint8Array>,
    options: CallOptions = {},
  ): AsyncGenerator<Uint8Array> {
    const { signal, endsWith, end } = this.#net.begin(options, this.#closing.signal);
    let answers: AsyncIterator<Uint8Array> | undefined;
    try {
      await this.#net.carry(this.#from, this.#to, signal);
      const listener = this.#net.at(this.#to);
      const { stream } = listener.handler(path, "stream");
      endsWith(listener.ending);
      const call = { metadata: options.metadata ?? {}, signal };
      answers = stream(this.#carried(requests, signal), call)[Symbol.asyncIterator]();
      for (;;) {
        const next = await until(signal, listener.serve(answers.next()));
        if (next.done) return;
        await this.#net.carry(this.#to, this.#from, signal);
        yield next.value.slice();
      }
    } finally {
      end();
      void answers?.return?.().catch(() => {});
    }
  }

  async *#carried(
    requests: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const iterator = requests[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await until(signal, iterator.next());
        if (next.done) return;
        await this.#net.carry(this.#from, this.#to, signal);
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

interface Begun {
  readonly signal: AbortSignal;
  readonly endsWith: (cause: AbortSignal) => void;
  readonly end: () => void;
}

/** The promise, unless the signal ends first. */
async function until<T>(signal: AbortSignal, promise: Promise<T>): Promise<T> {
  const value = await unlessAborted(signal, promise);
  signal.throwIfAborted();
  return value as T;
}

function refused(address: string): RpcFailure {
  return new RpcFailure(RPC_CODES.unavailable, `nobody listens at ${address}`);
}

function late(): RpcFailure {
  return new RpcFailure(RPC_CODES.deadlineExceeded, "context deadline exceeded");
}
