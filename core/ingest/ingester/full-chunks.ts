/**
 * Tells when full chunks are stored before the next check. A burst is taken first, up to a bound of memory. Under a lasting
 * load they go in smaller batches: until a batch is indexed, queries read its text.
 */
import type { Clock } from "../../ports/clock.ts";

/** So much of the bound is enough once the first chunk has waited for so long. */
const LASTING_SHARE = 1 / 4;
const LASTING_MS = 2000;

export class FullChunks {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  #bytes = 0;
  #sinceMs = 0;

  constructor(bytesMax: number, clock: Clock) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
  }

  /** Packed bytes of chunks that have become full. */
  add(bytes: number): void {
    if (this.#bytes === 0 && bytes > 0) this.#sinceMs = this.#clock.ticksMs();
    this.#bytes += bytes;
  }

  areDue(): boolean {
    if (this.#bytes < LASTING_SHARE * this.#bytesMax) return false;
    return this.#bytes >= this.#bytesMax || this.#clock.ticksMs() - this.#sinceMs >= LASTING_MS;
  }

  /** All are on their way to the store. */
  clear(): void {
    this.#bytes = 0;
  }
}
