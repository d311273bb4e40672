/**
 * Requests that wait for a querier, tenant by tenant: whoever sends many waits behind their own, not before others. Within a tenant parts of it may be told apart by a path, and take turns likewise.
 */
import { fnv1 } from "../../bytes/fnv1.ts";
import { utf8 } from "../../bytes/text.ts";

export interface QueueLimits {
  /** Requests of one tenant that may wait. */
  readonly waitingMax: number;
  /** How many queriers work for a tenant; 0 is all. */
  queriersOf(tenant: string): number;
}

interface Waiting {
  readonly querier: string;
  readonly take: (request: unknown) => void;
}

export class FairQueue<T> {
  readonly #limits: QueueLimits;
  /** Tenants in the order in which their turn comes. */
  readonly #tenants = new Map<string, Lane<T>>();
  readonly #queriers = new Map<string, number>();
  readonly #dismissed = new Set<string>();
  #waiting: Waiting[] = [];

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  /** Requests that wait, of all tenants. */
  get size(): number {
    let size = 0;
    for (const lane of this.#tenants.values()) size += lane.size;
    return size;
  }

  /** Of all queriers. */
  get connections(): number {
    return [...this.#queriers.values()].reduce((sum, count) => sum + count, 0);
  }

  /** False when the tenant has as many waiting as it may. */
  add(tenant: string, request: T, path: readonly string[] = []): boolean {
    let lane = this.#tenants.get(tenant);
    if (lane !== undefined && lane.size >= this.#limits.waitingMax) return false;
    if (lane === undefined) this.#tenants.set(tenant, (lane = new Lane()));
    lane.add(request, path);
    const next = this.#waiting.find(({ querier }) => this.#serves(querier, tenant));
    if (next !== undefined) {
      this.#waiting = this.#waiting.filter((other) => other !== next);
      next.take(this.#next(next.querier));
    }
    return true;
  }

  /** Takes back a request that waits; false when somebody has it. */
  remove(tenant: string, request: T): boolean {
    const lane = this.#tenants.get(tenant);
    const found = lane?.remove(request) ?? false;
    if (lane?.size === 0) this.#tenants.delete(tenant);
    return found;
  }

  /** A connection of a querier: its tenants are shared out among those that are connected. */
  join(querier: string): () => void {
    this.#dismissed.delete(querier);
    this.#queriers.set(querier, (this.#queriers.get(querier) ?? 0) + 1);
    return () => {
      const left = this.#queriers.get(querier)! - 1;
      if (left > 0) this.#queriers.set(querier, left);
      else {
        this.#queriers.delete(querier);
        this.#handOver();
      }
    };
  }

  /** The tenants of a querier that has gone are others' now, who may be idle. */
  #handOver(): void {
    this.#waiting = this.#waiting.filter(({ querier, take }) => {
      const request = this.#next(querier);
      if (request !== undefined) take(request);
      return request === undefined;
    });
  }

  /** A querier leaves: it gets nothing more until it joins again. */
  dismiss(querier: string): void {
    this.#dismissed.add(querier);
    const leaving = this.#waiting.filter((waiting) => waiting.querier === querier);
    this.#waiting = this.#waiting.filter((waiting) => waiting.querier !== querier);
    for (const { take } of leaving) take(undefined);
  }

  /** The next request that is for this querier; undefined when it was dismissed. Rejects with the signal's reason. */
  async take(querier: string, signal: AbortSignal): Promise<T | undefined> {
    signal.throwIfAborted();
    if (this.#dismissed.has(querier)) return undefined;
    const ready = this.#next(querier);
    if (ready !== undefined) return ready;
    return await new Promise<T | undefined>((resolve, reject) => {
      const stop = () => {
        this.#waiting = this.#waiting.filter((other) => other !== waiting);
        reject(signal.reason);
      };
      const take = (request: unknown) => {
        signal.removeEventListener("abort", stop);
        resolve(request as T | undefined);
      };
      const waiting = { querier, take };
      signal.addEventListener("abort", stop, { once: true });
      this.#waiting.push(waiting);
    });
  }

  #next(querier: string): T | undefined {
    for (const [tenant, lane] of this.#tenants) {
      if (!this.#serves(querier, tenant)) continue;
      const request = lane.take();
      // The others come first now.
      this.#tenants.delete(tenant);
      if (lane.size > 0) this.#tenants.set(tenant, lane);
      return request;
    }
    return undefined;
  }

  /** Each tenant has the queriers that score highest for it: mostly the same when one comes or goes. */
  #serves(querier: string, tenant: string): boolean {
    const most = this.#limits.queriersOf(tenant);
    if (most <= 0 || this.#queriers.size <= most) return true;
    const own = scoreOf(tenant, querier);
    let better = 0;
    for (const other of this.#queriers.keys()) if (scoreOf(tenant, other) > own) better++;
    return better < most;
  }
}

function scoreOf(tenant: string, querier: string): number {
  return fnv1(utf8(`${tenant}\n${querier}`));
}

/** Requests of one tenant, or of one part of it. Its own and those of its parts take turns. */
class Lane<T> {
  size = 0;
  #own: T[] = [];
  readonly #parts = new Map<string, Lane<T>>();
  #isOwnTurn = true;

  add(request: T, path: readonly string[]): void {
    this.size++;
    const [name, ...rest] = path;
    if (name === undefined) {
      this.#own.push(request);
      return;
    }
    let part = this.#parts.get(name);
    if (part === undefined) this.#parts.set(name, (part = new Lane()));
    part.add(request, rest);
  }

  take(): T | undefined {
    if (this.size === 0) return undefined;
    this.size--;
    const [next] = this.#parts;
    if (next === undefined || (this.#isOwnTurn && this.#own.length > 0)) {
      this.#isOwnTurn = false;
      return this.#own.shift();
    }
    const [name, part] = next;
    const request = part.take();
    this.#parts.delete(name);
    if (part.size > 0) this.#parts.set(name, part);
    this.#isOwnTurn = true;
    return request;
  }

  remove(request: T): boolean {
    const at = this.#own.indexOf(request);
    if (at >= 0) this.#own.splice(at, 1);
    const found = at >= 0 || [...this.#parts.values()].some((part) => part.remove(request));
    if (found) this.size--;
    for (const [name, part] of this.#parts) if (part.size === 0) this.#parts.delete(name);
    return found;
  }
}
