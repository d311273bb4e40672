/** The one place where work waits for memory. Waiters are checked in their order of arrival. */
import { type Timeout, waitAtMost } from "./timeout.ts";

export interface MemoryWait {
  readonly isReady: () => boolean;
  /** Takes the memory, before the next waiter is checked. */
  readonly onReady?: () => void;
  /** Waiters with the same lane never overtake each other, so small ones cannot starve a large one. */
  readonly lane?: string;
}

/** The queue also polls, because a worker thread cannot announce that it has released memory. */
const POLL_MS = 20;

export class MemoryWaitQueue {
  /** How often work could not go on at once. */
  waitCount = 0;
  readonly #waiters = new Map<MemoryWait, () => void>();
  #polling: AbortController | undefined;
  #isCheckScheduled = false;

  /** Resolves to true once `onReady` has run, and to false on timeout or abort. */
  async wait(waiter: MemoryWait, timeout: Timeout): Promise<boolean> {
    const ready = Promise.withResolvers<void>();
    this.#waiters.set(waiter, ready.resolve);
    this.#check();
    if (!this.#waiters.has(waiter)) return true;
    this.waitCount++;
    if (this.#polling === undefined) void this.#poll(timeout.clock);
    await waitAtMost(timeout, ready.promise);
    const hasGivenUp = this.#waiters.delete(waiter);
    this.#check();
    return !hasGivenUp;
  }

  /** The check is deferred, because memory may be released in the middle of an eviction. */
  notifyReleased(): void {
    if (this.#waiters.size === 0 || this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    queueMicrotask(() => {
      this.#isCheckScheduled = false;
      this.#check();
    });
  }

  #check(): void {
    const blockedLanes = new Set<string | undefined>();
    for (const [waiter, wake] of this.#waiters) {
      if (blockedLanes.has(waiter.lane)) continue;
      if (waiter.isReady()) {
        this.#waiters.delete(waiter);
        waiter.onReady?.();
        wake();
      } else if (waiter.lane !== undefined) blockedLanes.add(waiter.lane);
    }
    if (this.#waiters.size > 0) return;
    this.#polling?.abort(null);
    this.#polling = undefined;
  }

  async #poll(clock: Timeout["clock"]): Promise<void> {
    this.#polling = new AbortController();
    const { signal } = this.#polling;
    while (!signal.aborted) {
      await clock.sleep(POLL_MS, signal);
      this.#check();
    }
  }
}
