/**
 * Decides when to flush full chunks before the next periodic check. A burst is buffered up to a
 * memory limit. Sustained load is flushed in smaller batches, since queries must scan a batch until
 * it is indexed.
 */
import type { Clock } from "../../ports/clock.ts";

/** This share of the limit triggers a flush once the first chunk has waited this long. */
const SUSTAINED_SHARE = 1 / 4;
const SUSTAINED_MS = 2000;

export class EarlyFlushTrigger {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  #bytes = 0;
  #sinceMs = 0;

  constructor(bytesMax: number, clock: Clock) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
  }

  /** Adds the compressed bytes of newly filled chunks. */
  add(bytes: number): void {
    if (this.#bytes === 0 && bytes > 0) this.#sinceMs = this.#clock.ticksMs();
    this.#bytes += bytes;
  }

  shouldFlush(): boolean {
    if (this.#bytes < SUSTAINED_SHARE * this.#bytesMax) return false;
    return this.#bytes >= this.#bytesMax || this.#clock.ticksMs() - this.#sinceMs >= SUSTAINED_MS;
  }

  /** Resets the count when a flush starts. */
  clear(): void {
    this.#bytes = 0;
  }
}
