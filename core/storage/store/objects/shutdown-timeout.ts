/**
 * Tracks a process's object store calls and aborts them if they stall during shutdown. Otherwise a
 * hung store would outlast the supervisor's grace period.
 */

import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { CallOptions, ObjectStore } from "../../../ports/object-store.ts";

export interface ShutdownTimeouts {
  /** How long calls may be pending without any response. */
  readonly stallTimeoutMs: number;
  /** The overall time limit. */
  readonly totalMs: number;
}

export class StoreCallTracker {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #abort = new AbortController();
  /**
   * Caches each caller's signal combined with the shutdown signal. A query makes thousands of calls
   * with one signal, and combining is slow.
   */
  readonly #combined = new WeakMap<AbortSignal, AbortSignal>();
  #inFlight = 0;
  /** The time of the last response, or of the first call after an idle period. */
  #lastProgressMs = 0;

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Wraps a store so that its calls are tracked. */
  wrap(store: ObjectStore): ObjectStore {
    const calls = this;
    return {
      get: (key, options) => this.#call(options, (callOptions) => store.get(key, callOptions)),
      put: (key, bytes, options) =>
        this.#call(options, (callOptions) => store.put(key, bytes, callOptions)),
      folders: (prefix, options) =>
        this.#call(options, (callOptions) => store.folders(prefix, callOptions)),
      delete: (key, options) =>
        this.#call(options, (callOptions) => store.delete(key, callOptions)),
      async *list(prefix, options) {
        calls.#begin();
        try {
          for await (const item of store.list(prefix, calls.#withAbortSignal(options))) {
            calls.#lastProgressMs = calls.#clock.ticksMs();
            yield item;
          }
        } finally {
          calls.#inFlight--;
        }
      },
    };
  }

  /** Aborts all calls if either timeout expires before `done`. */
  async enforceTimeouts(
    { stallTimeoutMs, totalMs }: ShutdownTimeouts,
    done: AbortSignal,
  ): Promise<void> {
    const startMs = this.#clock.ticksMs();
    this.#lastProgressMs = startMs;
    while (!done.aborted) {
      const nowMs = this.#clock.ticksMs();
      if (this.#inFlight === 0) this.#lastProgressMs = nowMs;
      const leftMs = Math.min(this.#lastProgressMs + stallTimeoutMs, startMs + totalMs) - nowMs;
      if (leftMs > 0) {
        await this.#clock.sleep(leftMs, done);
        continue;
      }
      const afterMs = Math.round(nowMs - startMs);
      this.#logger.log("warn", "aborting store requests for shutdown", {
        calls: this.#inFlight,
        after_ms: afterMs,
      });
      this.#abort.abort(new Unavailable("the store did not respond before the shutdown timeout"));
      return;
    }
  }

  async #call<O extends CallOptions, T>(
    options: O | undefined,
    call: (options: O | CallOptions) => Promise<T>,
  ): Promise<T> {
    this.#begin();
    try {
      const result = await call(this.#withAbortSignal(options));
      this.#lastProgressMs = this.#clock.ticksMs();
      return result;
    } finally {
      this.#inFlight--;
    }
  }

  #begin(): void {
    this.#abort.signal.throwIfAborted();
    if (this.#inFlight++ === 0) this.#lastProgressMs = this.#clock.ticksMs();
  }

  #withAbortSignal<O extends CallOptions>(options?: O): O | CallOptions {
    const { signal: shutdownSignal } = this.#abort;
    const callerSignal = options?.signal;
    if (callerSignal === undefined) return { ...options, signal: shutdownSignal };
    const signal = this.#combined.getOrInsertComputed(callerSignal, () =>
      deriveSignal(callerSignal, shutdownSignal),
    );
    return { ...options, signal };
  }
}
