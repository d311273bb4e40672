/** Time that stands still until a test moves it. Sleepers wake in the order of their times, each at its own. */
import type { Clock } from "../ports/clock.ts";

const MS = 1_000_000n;

interface Sleeper {
  readonly wakeMs: number;
  readonly wake: () => void;
}

export class SimClock implements Clock {
  readonly #startNs: bigint;
  readonly #settle: () => Promise<void>;
  #elapsedMs = 0;
  /** The one who wakes next is the last. */
  readonly #sleepers: Sleeper[] = [];

  /**
   * Starts at this moment, Unix nanoseconds. Fewer turns are for worlds in which much happens, each thing of it short.
   * Instead of a number, `turns` may be a function that resolves when the microtask queue is empty.
   */
  constructor(
    startNs = 1_700_000_000_000_000_000n,
    turns: number | (() => Promise<void>) = MICROTASKS,
  ) {
    this.#startNs = startNs;
    this.#settle = typeof turns === "number" ? () => settle(turns) : turns;
  }

  now(): bigint {
    return this.#startNs + BigInt(Math.round(this.#elapsedMs * 1e6));
  }

  nowMs(): number {
    return Number(this.#startNs / MS) + this.#elapsedMs;
  }

  ticksMs(): number {
    return this.#elapsedMs;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    // Whoever gives others their turn goes on by itself: nobody may move time any more.
    if (signal?.aborted || ms <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = () => {
        signal?.removeEventListener("abort", wake);
        callOff();
        resolve();
      };
      const callOff = this.after(ms, wake);
      signal?.addEventListener("abort", wake);
    });
  }

  /** Calls back when so much time has passed. Gives what calls it off. */
  after(ms: number, wake: () => void): () => void {
    const sleepers = this.#sleepers;
    const sleeper = { wakeMs: this.#elapsedMs + ms, wake };
    let at = sleepers.length;
    for (; at > 0 && sleepers[at - 1]!.wakeMs <= sleeper.wakeMs; at--)
      sleepers[at] = sleepers[at - 1]!;
    sleepers[at] = sleeper;
    return () => {
      const index = sleepers.indexOf(sleeper);
      if (index >= 0) sleepers.splice(index, 1);
    };
  }

  /** How many sleep. */
  get sleepers(): number {
    return this.#sleepers.length;
  }

  /**
   * Moves time on. Whoever wakes on the way runs, at its time, until it waits for this clock or for
   * the world outside; if it sleeps again within the span it wakes again.
   */
  async advance(ms: number): Promise<void> {
    const end = this.#elapsedMs + ms;
    await this.#settle();
    for (;;) {
      const next = this.#sleepers.at(-1);
      if (next === undefined || next.wakeMs > end) break;
      this.#elapsedMs = Math.max(this.#elapsedMs, next.wakeMs);
      this.#sleepers.pop();
      next.wake();
      await this.#settle();
    }
    this.#elapsedMs = end;
  }
}

/** Long enough for chains of awaits on things that are ready. */
const MICROTASKS = 1000;

/** Lets everything run that waits for nothing but promises that are already kept. */
export async function settle(turns = MICROTASKS): Promise<void> {
  for (let turn = 0; turn < turns; turn++) await undefined;
}
