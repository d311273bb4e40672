/**
 * The fair queue of query requests, used by a scheduler or by a frontend without one. Tenants are
 * served round-robin, so a tenant that sends many requests delays only itself. Within a tenant,
 * actors (such as users named in a request header) are served round-robin too.
 *
 * A running request cannot be interrupted. So while several tenants use the queue, the last free
 * stream is kept for tenants that have nothing running.
 */

import { handleUnary } from "../../cluster/rpc/call.ts";
import type { SCHEDULER } from "../../cluster/rpc/methods.ts";
import { fnv1 } from "../../lib/bytes/fnv1.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { RPC_CODES, RpcFailure } from "../../ports/rpc.ts";

export interface QueueLimits {
  /** The maximum number of queued requests per tenant. */
  readonly maxQueuedRequests: number;
  /** The maximum number of queriers that serve a tenant; 0 means all of them. */
  getMaxQueriers(tenant: string): number;
}

/** With fewer streams than this, keeping one free would cost too much. */
const MIN_STREAMS_FOR_SPARE = 3;
/** After this many consecutive requests of one tenant, it counts as the only one. */
const SOLE_TENANT_REQUESTS = 1000;

type QueuePath = readonly [tenant: string, ...actors: string[]];

interface QueuedRequest<Message, Reply> {
  readonly path: QueuePath;
  readonly signal: AbortSignal;
  readonly createMessage: () => Message;
  readonly resolve: (reply: Reply | undefined) => void;
}

export class RequestQueue<Message, Reply> {
  readonly #limits: QueueLimits;
  readonly #tenants = new QueueNode<QueuedRequest<Message, Reply>>();
  /** The number of open streams by querier. */
  readonly #streamCounts = new Map<string, number>();
  readonly #stoppingQueriers = new Set<string>();
  /** Maps the wake-up callback of each idle stream to its querier's ID. */
  readonly #idleStreams = new Map<(request?: QueuedRequest<Message, Reply>) => void, string>();
  readonly #running = new Set<QueuedRequest<Message, Reply>>();
  /** The tenant of the latest dispatched requests, and how many it has had in a row. */
  #streak: { readonly tenant: string; length: number } | undefined;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#tenants.size;
  }

  get connections(): number {
    return [...this.#streamCounts.values()].reduce((sum, count) => sum + count, 0);
  }

  isFull(tenant: string): boolean {
    const tenantQueue = this.#tenants.children.get(tenant);
    return tenantQueue !== undefined && tenantQueue.size >= this.#limits.maxQueuedRequests;
  }

  /**
   * Enqueues a request and returns the querier's reply, or undefined if the signal aborts or the
   * querier disconnects. `createMessage` is called when the request is dispatched.
   */
  async send(
    path: QueuePath,
    createMessage: () => Message,
    signal: AbortSignal,
  ): Promise<Reply | undefined> {
    const { promise, resolve } = Promise.withResolvers<Reply | undefined>();
    const request = { path, signal, createMessage, resolve };
    this.#tenants.add(request, path);
    for (const [wake, querier] of this.#idleStreams) {
      if (!this.#isAssigned(querier, path[0])) continue;
      wake(this.#dequeue(querier));
      break;
    }
    const reply = await unlessAborted(signal, promise);
    this.#tenants.remove(request, path);
    return reply;
  }

  /**
   * Serves one stream of a querier: yields a request, waits for the reply, and repeats. `signal`
   * ends the stream only between requests.
   */
  async *serve(
    querier: string,
    replies: AsyncIterator<Reply>,
    signal: AbortSignal,
  ): AsyncGenerator<Message> {
    this.#stoppingQueriers.delete(querier);
    this.#streamCounts.set(querier, (this.#streamCounts.get(querier) ?? 0) + 1);
    let request: QueuedRequest<Message, Reply> | undefined;
    try {
      while (!this.#stoppingQueriers.has(querier)) {
        signal.throwIfAborted();
        request = this.#dequeue(querier) ?? (await this.#wait(querier, signal));
        if (request === undefined) continue;
        if (request.signal.aborted) {
          this.#running.delete(request);
          continue;
        }
        yield request.createMessage();
        const reply = await unlessAborted(request.signal, replies.next());
        // Ending the stream is the only way to cancel a request on a querier.
        if (reply === undefined) throw new RpcFailure(RPC_CODES.cancelled, "context canceled");
        if (reply.done) return;
        this.#running.delete(request);
        request.resolve(reply.value);
        // An idle stream must not keep the last response in memory.
        request = undefined;
      }
    } finally {
      if (request !== undefined) this.#running.delete(request);
      request?.resolve(undefined);
      this.#disconnect(querier);
    }
  }

  /** Handles a querier's shutdown notice: it gets no more requests until it connects again. */
  shutdownHandler(method: typeof SCHEDULER.querierLeaves): RpcHandlers {
    return handleUnary(method, async ({ id }) => {
      this.#stoppingQueriers.add(id);
      for (const [wake, querier] of this.#idleStreams) if (querier === id) wake();
      return {};
    });
  }

  #wait(querier: string, signal: AbortSignal): Promise<QueuedRequest<Message, Reply> | undefined> {
    return new Promise((resolve) => {
      const stop = () => wake();
      const wake = (request?: QueuedRequest<Message, Reply>) => {
        this.#idleStreams.delete(wake);
        signal.removeEventListener("abort", stop);
        resolve(request);
      };
      signal.addEventListener("abort", stop);
      this.#idleStreams.set(wake, querier);
    });
  }

  #disconnect(querier: string): void {
    const remaining = this.#streamCounts.get(querier)! - 1;
    this.#streamCounts.set(querier, remaining);
    if (remaining === 0) this.#streamCounts.delete(querier);
    // Tenants may now belong to other queriers, or have lost their only running request.
    for (const wake of this.#idleStreams.keys()) wake();
  }

  #dequeue(querier: string): QueuedRequest<Message, Reply> | undefined {
    const isSpare = this.#isOnlySpareFree();
    const busyTenants = new Set(isSpare ? Array.from(this.#running, ({ path }) => path[0]) : []);
    const request = this.#tenants.rotate(
      (tenant) => !busyTenants.has(tenant) && this.#isAssigned(querier, tenant),
    );
    if (request === undefined) return undefined;
    this.#tenants.remove(request, request.path);
    this.#running.add(request);
    const [tenant] = request.path;
    this.#streak ??= { tenant, length: SOLE_TENANT_REQUESTS };
    if (this.#streak.tenant === tenant) this.#streak.length++;
    else this.#streak = { tenant, length: 1 };
    return request;
  }

  #isOnlySpareFree(): boolean {
    if (this.#streak === undefined || this.#streak.length >= SOLE_TENANT_REQUESTS) return false;
    const { connections } = this;
    return connections >= MIN_STREAMS_FOR_SPARE && this.#running.size >= connections - 1;
  }

  /**
   * Whether the querier is assigned to the tenant. Rendezvous hashing keeps most assignments stable
   * when a querier joins or leaves.
   */
  #isAssigned(querier: string, tenant: string): boolean {
    const max = this.#limits.getMaxQueriers(tenant);
    if (max <= 0 || this.#streamCounts.size <= max) return true;
    const score = (name: string) => fnv1(utf8(`${tenant}\n${name}`));
    const querierScore = score(querier);
    return (
      [...this.#streamCounts.keys()].filter((other) => score(other) > querierScore).length < max
    );
  }
}

/** A node of the queue tree. Its own requests alternate with those of its children. */
class QueueNode<T> {
  size = 0;
  /** The non-empty child queues, in round-robin order. */
  readonly children = new Map<string, QueueNode<T>>();
  readonly #requests = new Set<T>();
  #isOwnTurn = true;

  add(request: T, [name, ...rest]: readonly string[]): void {
    this.size++;
    if (name === undefined) this.#requests.add(request);
    else this.children.getOrInsertComputed(name, () => new QueueNode()).add(request, rest);
  }

  remove(request: T, [name, ...rest]: readonly string[]): boolean {
    const child = name === undefined ? undefined : this.children.get(name);
    const found = child ? child.remove(request, rest) : this.#requests.delete(request);
    if (child?.size === 0) this.children.delete(name!);
    if (found) this.size--;
    return found;
  }

  /** Returns the next request without removing it, and advances the round-robin order. */
  rotate(isEligible = (_child: string) => true): T | undefined {
    const [firstRequest] = this.#requests;
    const usesOwn = firstRequest !== undefined && (this.#isOwnTurn || this.children.size === 0);
    this.#isOwnTurn = !usesOwn;
    if (usesOwn) return firstRequest;
    for (const [name, child] of this.children) {
      if (!isEligible(name)) continue;
      // Reinserting the child moves it to the end of the order.
      this.children.delete(name);
      this.children.set(name, child);
      return child.rotate();
    }
    return undefined;
  }
}
