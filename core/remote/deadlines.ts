/** Deadlines of requests in flight. Each has its own timer: an edge worker cannot share one between requests. */
import type { Clock } from "../ports/clock.ts";

export interface Deadline {
  /** On the monotonic clock. It may move later, never earlier. */
  dueMs(): number;
  expire(): void;
}

export class Deadlines {
  readonly clock: Clock;
  readonly #timers = new Map<Deadline, AbortController>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  add(deadline: Deadline): void {
    const timer = new AbortController();
    this.#timers.set(deadline, timer);
    void this.#wait(deadline, timer.signal);
  }

  remove(deadline: Deadline): void {
    // Without a reason the runtime would build an exception.
    this.#timers.get(deadline)?.abort(null);
    this.#timers.delete(deadline);
  }

  async #wait(deadline: Deadline, removed: AbortSignal): Promise<void> {
    do {
      await this.clock.sleep(deadline.dueMs() - this.clock.ticksMs(), removed);
      if (removed.aborted) return;
    } while (deadline.dueMs() > this.clock.ticksMs());
    this.#timers.delete(deadline);
    deadline.expire();
  }
}
