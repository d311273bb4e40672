/** Lets the rest of the process have its turn during long work, and notices that nobody waits any more. */
import type { Clock } from "../../ports/clock.ts";

/** Work without a turn for others, milliseconds. */
const STRETCH_MS = 4;

/** Milliseconds. A needle that skip files answer is found within them. */
const HEAD_START_MS = 30;

/** By clock: until when nobody gives a turn, and from when on there may be such a time again. */
const headStarts = new WeakMap<Clock, { untilMs: number; nextMs: number }>();

/**
 * Runs work that is most likely short without a turn for others at first: on a busy server each turn costs it several times
 * what it has left to do. Head starts take half of the time at most, so that of many that come together one has it.
 */
export async function withHeadStart<T>(clock: Clock, work: () => Promise<T>): Promise<T> {
  const beganMs = clock.ticksMs();
  if (beganMs < (headStarts.get(clock)?.nextMs ?? beganMs)) return await work();
  const own = { untilMs: beganMs + HEAD_START_MS, nextMs: beganMs + 2 * HEAD_START_MS };
  headStarts.set(clock, own);
  try {
    return await work();
  } finally {
    own.untilMs = Math.min(own.untilMs, clock.ticksMs());
    own.nextMs = 2 * own.untilMs - beganMs;
  }
}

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
    const heldMs = this.#clock.heldMs?.() ?? 0;
    if (nowMs - this.#turnMs < this.#stretchMs && heldMs < STRETCH_MS) return undefined;
    if (nowMs < (headStarts.get(this.#clock)?.untilMs ?? nowMs)) return undefined;
    return this.#giveTurn();
  }

  async #giveTurn(): Promise<void> {
    this.#signal ??= new AbortController().signal;
    await this.#clock.sleep(0, this.#signal);
    this.#turnMs = this.#clock.ticksMs();
    this.#signal.throwIfAborted();
  }
}
