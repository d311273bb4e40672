/**
 * The queue of a scheduler, or of a frontend without one. Tenants are served round-robin, so one that
 * sends many requests only delays its own. The same holds for the actors within a tenant.
 */

import { handleUnary } from "../../cluster/rpc/call.ts";
import type { SCHEDULER } from "../../cluster/rpc/methods.ts";
import { fnv1 } from "../../lib/bytes/fnv1.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { deferred } from "../../lib/concurrency/deferred.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { getOrInsert } from "../../model/maps.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { RPC_CODES, RpcFailure } from "../../ports/rpc.ts";

export interface QueueLimits {
  /** Requests of one tenant that may wait. */
  readonly waitingMax: number;
  /** How many queriers work for a tenant; 0 is all. */
  queriersOf(tenant: string): number;
}

type Path = readonly [tenant: string, ...actors: string[]];

interface Queued<Message, Reply> {
  readonly path: Path;
  readonly signal: AbortSignal;
  readonly message: () => Message;
  readonly resolve: (reply: Reply | undefined) => void;
}

export class RequestQueue<Message, Reply> {
  readonly #limits: QueueLimits;
  readonly #tenants = new Lane<Queued<Message, Reply>>();
  /** The number of open streams by querier. */
  readonly #queriers = new Map<string, number>();
  readonly #dismissed = new Set<string>();
  /** The streams that wait for a request, with their queriers. */
  readonly #idle = new Map<(request?: Queued<Message, Reply>) => void, string>();

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#tenants.size;
  }

  get connections(): number {
    return [...this.#queriers.values()].reduce((sum, count) => sum + count, 0);
  }

  isFull(tenant: string): boolean {
    const lane = this.#tenants.children.get(tenant);
    return lane !== undefined && lane.size >= this.#limits.waitingMax;
  }

  /** `message` is called on dispatch. Undefined if the signal aborts or the querier is lost. */
  async send(path: Path, message: () => Message, signal: AbortSignal): Promise<Reply | undefined> {
    const { promise, resolve } = deferred<Reply | undefined>();
    const request = { path, signal, message, resolve };
    this.#tenants.add(request, path);
    for (const [wake, querier] of this.#idle) {
      if (!this.#serves(querier, path[0])) continue;
      wake(this.#dequeue(querier));
      break;
    }
    const reply = await unlessAborted(signal, promise);
    this.#tenants.remove(request, path);
    return reply;
  }

  /** One stream of a querier, on which requests and replies alternate. `signal` ends it when idle. */
  async *serve(
    querier: string,
    replies: AsyncIterator<Reply>,
    signal: AbortSignal,
  ): AsyncGenerator<Message> {
    this.#dismissed.delete(querier);
    this.#queriers.set(querier, (this.#queriers.get(querier) ?? 0) + 1);
    let request: Queued<Message, Reply> | undefined;
    try {
      while (!this.#dismissed.has(querier)) {
        signal.throwIfAborted();
        request = this.#dequeue(querier) ?? (await this.#wait(querier, signal));
        if (request === undefined || request.signal.aborted) continue;
        yield request.message();
        const reply = await unlessAborted(request.signal, replies.next());
        // Ending the stream is the only way to cancel a request on a querier.
        if (reply === undefined) throw new RpcFailure(RPC_CODES.cancelled, "context canceled");
        if (reply.done) return;
        request.resolve(reply.value);
        // An idle stream must not keep the last response in memory.
        request = undefined;
      }
    } finally {
      request?.resolve(undefined);
      this.#disconnect(querier);
    }
  }

  /** Handles a querier's shutdown notice: it gets no more requests until it connects again. */
  shutdownHandler(method: typeof SCHEDULER.querierLeaves): RpcHandlers {
    return handleUnary(method, async ({ id }) => {
      this.#dismissed.add(id);
      for (const [wake, querier] of this.#idle) if (querier === id) wake();
      return {};
    });
  }

  #wait(querier: string, signal: AbortSignal): Promise<Queued<Message, Reply> | undefined> {
    return new Promise((resolve) => {
      const stop = () => wake();
      const wake = (request?: Queued<Message, Reply>) => {
        this.#idle.delete(wake);
        signal.removeEventListener("abort", stop);
        resolve(request);
      };
      signal.addEventListener("abort", stop);
      this.#idle.set(wake, querier);
    });
  }

  #disconnect(querier: string): void {
    const left = this.#queriers.get(querier)! - 1;
    this.#queriers.set(querier, left);
    if (left > 0) return;
    this.#queriers.delete(querier);
    // Its tenants move to other queriers, which may be idle.
    for (const wake of this.#idle.keys()) wake();
  }

  #dequeue(querier: string): Queued<Message, Reply> | undefined {
    const request = this.#tenants.rotate((tenant) => this.#serves(querier, tenant));
    if (request !== undefined) this.#tenants.remove(request, request.path);
    return request;
  }

  /** Rendezvous hashing: a tenant keeps most of its queriers when one joins or leaves. */
  #serves(querier: string, tenant: string): boolean {
    const max = this.#limits.queriersOf(tenant);
    if (max <= 0 || this.#queriers.size <= max) return true;
    const score = (name: string) => fnv1(utf8(`${tenant}\n${name}`));
    const own = score(querier);
    return [...this.#queriers.keys()].filter((other) => score(other) > own).length < max;
  }
}

/** A node of the queue tree. Its own requests alternate with those of its children. */
class Lane<T> {
  size = 0;
  /** In round-robin order. None is empty. */
  readonly children = new Map<string, Lane<T>>();
  readonly #own = new Set<T>();
  #isOwnTurn = true;

  add(request: T, [name, ...rest]: readonly string[]): void {
    this.size++;
    if (name === undefined) this.#own.add(request);
    else getOrInsert(this.children, name, () => new Lane()).add(request, rest);
  }

  remove(request: T, [name, ...rest]: readonly string[]): boolean {
    const child = name === undefined ? undefined : this.children.get(name);
    const found = child ? child.remove(request, rest) : this.#own.delete(request);
    if (child?.size === 0) this.children.delete(name!);
    if (found) this.size--;
    return found;
  }

  /** Returns the request whose turn it is, and passes the turn on. */
  rotate(isEligible = (_child: string) => true): T | undefined {
    const [own] = this.#own;
    const usesOwn = own !== undefined && (this.#isOwnTurn || this.children.size === 0);
    this.#isOwnTurn = !usesOwn;
    if (usesOwn) return own;
    for (const [name, child] of this.children) {
      if (!isEligible(name)) continue;
      this.children.delete(name);
      this.children.set(name, child);
      return child.rotate();
    }
    return undefined;
  }
}
