/** A clock that advances on every read, to test yielding independently of the machine's speed. */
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
