/** Lets the rest of the process have its turn during long work, and notices that nobody waits any more. */
import type { Clock } from "../ports/clock.ts";

/** Work without a turn for others, milliseconds. */
const STRETCH_MS = 4;

export class Pacer {
  readonly #clock: Clock;
  /** The clock tells by it whose turn it is. */
  #signal: AbortSignal | undefined;
  readonly #stretchMs: number;
  #turnMs: number;

  constructor(clock: Clock, signal?: AbortSignal, stretchMs = STRETCH_MS) {
    this.#clock = clock;
    this.#signal = signal;
    this.#stretchMs = stretchMs;
    this.#turnMs = clock.ticksMs();
  }

  /**
   * Call between blocks: throws the signal's reason when it is aborted, and gives a promise to await
   * when timers and sockets have waited long enough. Blocks that come from memory never leave the
   * microtask queue, so without it no timeout would ever fire.
   */
  step(): Promise<void> | undefined {
    this.#signal?.throwIfAborted();
    const nowMs = this.#clock.ticksMs();
    // Work that begins behind other work in one round would add its stretch to theirs.
    const heldMs = this.#clock.heldMs?.(nowMs) ?? 0;
    if (nowMs - this.#turnMs < this.#stretchMs && heldMs < STRETCH_MS) return undefined;
    return this.#giveTurn();
  }

  async #giveTurn(): Promise<void> {
    this.#signal ??= new AbortController().signal;
    await this.#clock.sleep(0, this.#signal);
    this.#turnMs = this.#clock.ticksMs();
    this.#signal.throwIfAborted();
  }
}
