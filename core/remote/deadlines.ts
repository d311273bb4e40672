/** One timer for the deadlines of all requests in flight: a timer for each costs about as much as sending it. */
import type { Clock } from "../ports/clock.ts";

export interface Deadline {
  /** On the monotonic clock. It may move later, never earlier. */
  dueMs(): number;
  expire(): void;
}

export class Deadlines {
  readonly clock: Clock;
  readonly #pending = new Set<Deadline>();
  #timer: AbortController | undefined;
  #wakeMs = Infinity;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  add(deadline: Deadline): void {
    this.#pending.add(deadline);
    const dueMs = deadline.dueMs();
    if (dueMs < this.#wakeMs) this.#schedule(dueMs);
  }

  remove(deadline: Deadline): void {
    // An idle timer would keep the process alive.
    if (this.#pending.delete(deadline) && this.#pending.size === 0) this.#schedule(Infinity);
  }

  #schedule(wakeMs: number): void {
    // Without a reason the runtime would build an exception.
    this.#timer?.abort(null);
    this.#wakeMs = wakeMs;
    if (wakeMs === Infinity) return;
    this.#timer = new AbortController();
    const { signal } = this.#timer;
    void this.clock.sleep(wakeMs - this.clock.ticksMs(), signal).then(() => {
      if (!signal.aborted) this.#wake();
    });
  }

  #wake(): void {
    const nowMs = this.clock.ticksMs();
    let nextMs = Infinity;
    for (const deadline of this.#pending) {
      const dueMs = deadline.dueMs();
      if (dueMs > nowMs) {
        nextMs = Math.min(nextMs, dueMs);
      } else {
        this.#pending.delete(deadline);
        deadline.expire();
      }
    }
    this.#schedule(nextMs);
  }
}
