/**
 * Lets so much work run at once, of those that hold much memory while they wait for another machine. Work that hangs
 * gives its place up after a while and goes on: it must not stop those that need nothing of that machine.
 */
import type { Clock } from "../ports/clock.ts";
import { Semaphore } from "./semaphore.ts";

const HELD_MS_MAX = 5000;

export class Places {
  readonly #inside: Semaphore;
  readonly #clock: Clock;

  constructor(count: number, clock: Clock) {
    this.#inside = new Semaphore(count);
    this.#clock = clock;
  }

  through<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      const hold = () => {
        const over = new AbortController();
        void work()
          .then(resolve, reject)
          .finally(() => over.abort());
        return this.#clock.sleep(HELD_MS_MAX, over.signal);
      };
      this.#inside.through(hold, signal).catch(reject);
    });
  }
}
