/**
 * A clock whose `ticksMs` advances on every read. Work then appears slow, so tests can check that
 * it yields to the event loop, whatever the machine's speed.
 */
import { SimClock } from "./clock.ts";

export class SlowClock extends SimClock {
  readonly #msPerRead: number;
  #reads = 0;

  constructor(msPerRead: number, now?: bigint) {
    super(now);
    this.#msPerRead = msPerRead;
  }

  override ticksMs(): number {
    return this.#msPerRead * this.#reads++;
  }
}
