/**
 * The calls of a process to its stores. They end together when the process is to end and no store answers: what
 * waits for a store that hangs would wait past every supervisor's patience.
 */
import { Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Journal } from "../../../ports/logger.ts";
import type { CallOptions, ObjectStore } from "../../../ports/object-store.ts";

export interface StopBounds {
  /** How long calls may wait without that any of them is answered. */
  readonly silenceMs: number;
  /** How long they may go on in any case. */
  readonly totalMs: number;
}

export class StoreCalls {
  readonly #clock: Clock;
  readonly #journal: Journal;
  readonly #end = new AbortController();
  /** A query makes thousands of calls with one signal, and combining signals is slow. */
  readonly #combined = new WeakMap<AbortSignal, AbortSignal>();
  #waiting = 0;
  /** When a call was answered last, or the first began to wait. */
  #heardMs = 0;

  constructor({ clock, journal }: { readonly clock: Clock; readonly journal: Journal }) {
    this.#clock = clock;
    this.#journal = journal;
  }

  /** The same store, its calls among these. */
  through(store: ObjectStore): ObjectStore {
    const calls = this;
    return {
      get: (key, options) => this.#call(options, (own) => store.get(key, own)),
      put: (key, bytes, options) => this.#call(options, (own) => store.put(key, bytes, own)),
      folders: (prefix, options) => this.#call(options, (own) => store.folders(prefix, own)),
      delete: (key, options) => this.#call(options, (own) => store.delete(key, own)),
      async *list(prefix, options) {
        calls.#begin();
        try {
          for await (const item of store.list(prefix, calls.#ending(options))) {
            calls.#heardMs = calls.#clock.ticksMs();
            yield item;
          }
        } finally {
          calls.#waiting--;
        }
      },
    };
  }

  /** Watches over the calls until `done`, and ends them when they pass a bound. */
  async bound({ silenceMs, totalMs }: StopBounds, done: AbortSignal): Promise<void> {
    const startMs = this.#clock.ticksMs();
    this.#heardMs = startMs;
    while (!done.aborted) {
      const nowMs = this.#clock.ticksMs();
      if (this.#waiting === 0) this.#heardMs = nowMs;
      const leftMs = Math.min(this.#heardMs + silenceMs, startMs + totalMs) - nowMs;
      if (leftMs > 0) {
        await this.#clock.sleep(leftMs, done);
        continue;
      }
      const afterMs = Math.round(nowMs - startMs);
      this.#journal.log("warn", "calls to the store are ended, for this process is to stop", {
        calls: this.#waiting,
        after_ms: afterMs,
      });
      this.#end.abort(new Unavailable("the store did not answer before this process had to stop"));
      return;
    }
  }

  async #call<O extends CallOptions, T>(
    options: O | undefined,
    call: (options: O | CallOptions) => Promise<T>,
  ): Promise<T> {
    this.#begin();
    try {
      const result = await call(this.#ending(options));
      this.#heardMs = this.#clock.ticksMs();
      return result;
    } finally {
      this.#waiting--;
    }
  }

  #begin(): void {
    this.#end.signal.throwIfAborted();
    if (this.#waiting++ === 0) this.#heardMs = this.#clock.ticksMs();
  }

  #ending<O extends CallOptions>(options?: O): O | CallOptions {
    const { signal: end } = this.#end;
    const own = options?.signal;
    if (own === undefined) return { ...options, signal: end };
    let signal = this.#combined.get(own);
    if (signal === undefined) this.#combined.set(own, (signal = AbortSignal.any([end, own])));
    return { ...options, signal };
  }
}
