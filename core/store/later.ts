/** Work that may wait and may be lost, one piece at a time. The newest goes first, and none while more keeps coming. */
import type { Clock } from "../ports/clock.ts";

const WAITING_MAX = 10_000;
/** Work begins when nothing has come for so long. */
const QUIET_MS = 500;

export interface LaterManner {
  /** Without it work begins at once. */
  readonly clock: Clock | undefined;
  /** How often it waits for quiet at most. */
  waitsMax(): number;
}

export class Later<T> {
  readonly #work: (item: T) => Promise<void>;
  readonly #manner: LaterManner;
  readonly #waiting: T[] = [];
  #isWorking = false;
  #current: T | undefined;

  /** Failures of `work` are dropped. */
  constructor(work: (item: T) => Promise<void>, manner: LaterManner) {
    this.#work = work;
    this.#manner = manner;
  }

  add(item: T): void {
    if (this.#waiting.push(item) > WAITING_MAX) this.#waiting.shift();
    if (!this.#isWorking) void this.#catchUp();
  }

  /** Whether one that fits waits, or is being worked on. */
  has(fits: (item: T) => boolean): boolean {
    return (this.#current !== undefined && fits(this.#current)) || this.#waiting.some(fits);
  }

  async #catchUp(): Promise<void> {
    this.#isWorking = true;
    const { clock, waitsMax } = this.#manner;
    for (let waits = 0, seen = 0; waits < waitsMax() && seen < this.#waiting.length; waits++) {
      seen = this.#waiting.length;
      await clock?.sleep(QUIET_MS);
    }
    while ((this.#current = this.#waiting.pop()) !== undefined)
      await this.#work(this.#current).catch(() => {});
    this.#isWorking = false;
  }
}
