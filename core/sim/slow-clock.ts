/** A clock for tests of work that gives turns: each look at it takes time, however quick the machine is. */
import { SimClock } from "./clock.ts";

export class SlowClock extends SimClock {
  readonly #lookMs: number;
  #looks = 0;

  constructor(lookMs: number, now?: bigint) {
    super(now);
    this.#lookMs = lookMs;
  }

  override ticksMs(): number {
    return this.#lookMs * this.#looks++;
  }
}
