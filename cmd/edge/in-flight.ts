/**
 * Keeps shared async operations running in the serverless worker. Cloudflare cancels a request's
 * pending I/O once the response is sent or the client disconnects. Its promises then never settle,
 * and any other request that awaits them hangs. To prevent this, each operation extends the
 * lifetime of the request that started it.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../../core/ports/clock.ts";

/** The platform's hook for extending a request past its response. */
export interface Context {
  waitUntil?(work: Promise<unknown>): void;
}

/**
 * How long a request stays alive after an operation, so that multi-step work can start the next
 * one.
 */
const LINGER_MS = 250;
/** The longest that Cloudflare keeps a request alive after its response. */
const MAX_WAIT_UNTIL_MS = 30_000;

const contexts = new AsyncLocalStorage<Context | undefined>();

/** Attributes everything that `work` starts, now or later, to this request. */
export function runInRequest<T>(context: Context | undefined, work: () => T): T {
  return contexts.run(context, work);
}

/** Tracks the pending async operations of all requests in one worker instance. */
export class InFlightOperations {
  readonly #clock: Clock;
  /** The start time of each operation that the platform could drop, oldest first. */
  readonly #startTimes = new Map<Promise<unknown>, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Whether an operation has outlasted the platform's `waitUntil` limit, and so may have been
   * cancelled. The caller must then discard any state that could be waiting for it.
   */
  get mayHaveCancelledWork(): boolean {
    const [oldestMs] = this.#startTimes.values();
    return oldestMs !== undefined && this.#clock.nowMs() - oldestMs > MAX_WAIT_UNTIL_MS;
  }

  /**
   * Resolves once all current operations have settled, including those of other requests, whose
   * results the calling request may depend on.
   */
  async settled(): Promise<void> {
    if (this.#startTimes.size === 0) return;
    await Promise.allSettled([...this.#startTimes.keys()]);
    await this.#clock.sleep(LINGER_MS);
  }

  /** Keeps the current request alive until `work` settles. Returns `work` unchanged. */
  keepAlive<T>(work: Promise<T>): Promise<T> {
    const context = contexts.getStore();
    // Without waitUntil, the process is long-lived and drops nothing.
    if (context?.waitUntil === undefined) return work;
    this.#startTimes.set(work, this.#clock.nowMs());
    const linger = () => {
      this.#startTimes.delete(work);
      return this.#clock.sleep(LINGER_MS);
    };
    context.waitUntil(work.then(linger, linger));
    return work;
  }
}
