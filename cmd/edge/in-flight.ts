/**
 * Work that requests share, while it is under way. A platform drops what a request began as soon as that is answered, or its
 * client gone; the work then neither ends nor fails, and whoever waits for the same bytes waits for ever. So each piece keeps the
 * request that began it.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../../core/ports/clock.ts";

/** What keeps a request's work alive after its answer. */
export interface Context {
  waitUntil?(work: Promise<unknown>): void;
}

/** A request stays so long after a piece: work of several steps begins its next one within that time. */
const LINGER_MS = 250;
/** Cloudflare keeps a request no longer than this after its answer. */
const KEPT_MS = 30_000;

const contexts = new AsyncLocalStorage<Context | undefined>();

/** All that `work` begins, at once or later, is of this request. */
export function asRequest<T>(context: Context | undefined, work: () => T): T {
  return contexts.run(context, work);
}

export class InFlight {
  readonly #clock: Clock;
  /** When each piece began that a platform may drop, the oldest first. */
  readonly #began = new Map<Promise<unknown>, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a piece is so old that it may have been dropped all the same. Nothing that could wait for it is of use then. */
  get mayBeDropped(): boolean {
    const [oldestMs] = this.#began.values();
    return oldestMs !== undefined && this.#clock.nowMs() - oldestMs > KEPT_MS;
  }

  /** Resolves when what is on its way now has come. A request stays for that too: it may have joined the work of another. */
  async settled(): Promise<void> {
    if (this.#began.size === 0) return;
    await Promise.allSettled([...this.#began.keys()]);
    await this.#clock.sleep(LINGER_MS);
  }

  keep<T>(work: Promise<T>): Promise<T> {
    const context = contexts.getStore();
    // Without it a process stays, and drops nothing.
    if (context?.waitUntil === undefined) return work;
    this.#began.set(work, this.#clock.nowMs());
    const linger = () => {
      this.#began.delete(work);
      return this.#clock.sleep(LINGER_MS);
    };
    context.waitUntil(work.then(linger, linger));
    return work;
  }
}
