/**
 * Limits how many async functions run at once. A free permit goes to the owner, such as a tenant,
 * that has the fewest. The functions of one owner start in FIFO order.
 */
import { ownerOf } from "./scheduler.ts";

interface Share {
  running: number;
  /** When the owner last got a permit, as a count of all grants. */
  lastGrant: number;
  readonly waiters: (() => void)[];
}

export class Semaphore {
  readonly #permits: number;
  readonly #spare: number;
  readonly #shares = new Map<string, Share>();
  #running = 0;
  #waiting = 0;
  #grants = 0;

  /** `spare` further permits are only for owners that have none, who thus need not wait for others. */
  constructor(permits: number, { spare = 0 } = {}) {
    this.#permits = permits;
    this.#spare = spare;
  }

  /** The number of queued functions. */
  get waiting(): number {
    return this.#waiting;
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** Counts the functions of one owner. */
  count(owner: string): { running: number; waiting: number } {
    const share = this.#shares.get(owner);
    return { running: share?.running ?? 0, waiting: share?.waiters.length ?? 0 };
  }

  /** An aborted caller leaves the queue immediately. */
  async run<T>(work: () => Promise<T>, signal?: AbortSignal, owner = ownerOf(signal)): Promise<T> {
    signal?.throwIfAborted();
    const share = this.#shares.getOrInsertComputed(owner, () => ({
      running: 0,
      lastGrant: 0,
      waiters: [],
    }));
    if (!this.#tryGrant(share)) await this.#waitForPermit(owner, share, signal);
    try {
      return await work();
    } finally {
      this.#running--;
      share.running--;
      this.#dropIfUnused(owner, share);
      // Pass the permit on directly, so that no new caller overtakes the waiters.
      if (this.#waiting > 0) this.#wakeNext();
    }
  }

  /** Like `run`, for work that is no single function. Returns the function that ends it. */
  acquire(signal?: AbortSignal): Promise<() => void> {
    return new Promise((resolve, reject) => {
      this.run(() => new Promise<void>((release) => resolve(release)), signal).catch(reject);
    });
  }

  #tryGrant(share: Share): boolean {
    if (this.#running >= this.#permits + (share.running === 0 ? this.#spare : 0)) return false;
    this.#running++;
    share.running++;
    share.lastGrant = ++this.#grants;
    return true;
  }

  #wakeNext(): void {
    let next: Share | undefined;
    for (const share of this.#shares.values()) {
      if (share.waiters.length === 0) continue;
      if (!next || (share.running - next.running || share.lastGrant - next.lastGrant) < 0)
        next = share;
    }
    if (next === undefined || !this.#tryGrant(next)) return;
    this.#waiting--;
    next.waiters.shift()!();
  }

  #waitForPermit(owner: string, share: Share, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const enter = () => {
        signal?.removeEventListener("abort", onAbort);
        resolve();
      };
      const onAbort = () => {
        this.#waiting--;
        share.waiters.splice(share.waiters.indexOf(enter), 1);
        this.#dropIfUnused(owner, share);
        reject(signal?.reason);
      };
      signal?.addEventListener("abort", onAbort, { once: true });
      this.#waiting++;
      share.waiters.push(enter);
    });
  }

  #dropIfUnused(owner: string, { running, waiters }: Share): void {
    if (running === 0 && waiters.length === 0) this.#shares.delete(owner);
  }
}
