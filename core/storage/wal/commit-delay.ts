/**
 * Decides when the write-ahead log waits briefly for further pushes before it writes a batch.
 *
 * Clients that send a push as soon as their last one is acknowledged tend to take turns, so that
 * each small push pays for a write and a sync of its own. Waiting for the clients that were just
 * acknowledged lets them share one. Occasional pushes, large ones and a lone client never wait.
 */
import { deferred } from "../../lib/concurrency/deferred.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";

const MAX_DELAY_MS = 2;
/** The log is busy once it has written for MIN_BUSY_MS without a pause of over MAX_PAUSE_MS. */
const MIN_BUSY_MS = 50;
const MAX_PAUSE_MS = 20;
/** The fixed cost of a write does not matter for a batch of this size. */
const LARGE_BATCH_BYTES = 32 << 10;

/** The pushes that wait for the next write. */
type Queue = readonly { readonly size: number }[];

export class CommitDelay {
  readonly #clock: Clock;
  #busySinceMs = 0;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #expectedPushes = 0;
  #endWait: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this before each write. It returns a promise if the write should wait. */
  beforeWrite(queue: Queue): Promise<void> | undefined {
    const nowMs = this.#clock.ticksMs();
    if (nowMs - this.#lastWriteMs > MAX_PAUSE_MS) this.#busySinceMs = nowMs;
    if (nowMs - this.#busySinceMs < MIN_BUSY_MS || this.#isWorthWriting(queue)) return undefined;
    const { promise, resolve } = deferred<void>();
    this.#endWait = resolve;
    return waitAtMost({ clock: this.#clock, ms: MAX_DELAY_MS }, promise);
  }

  afterQueueGrew(queue: Queue): void {
    if (this.#endWait === undefined || !this.#isWorthWriting(queue)) return;
    this.#endWait();
    this.#endWait = undefined;
  }

  /** `concurrentPushes` counts those that were written, and those that arrived meanwhile. */
  afterWrite(concurrentPushes: number): void {
    this.#lastWriteMs = this.#clock.ticksMs();
    this.#expectedPushes = concurrentPushes;
  }

  #isWorthWriting(queue: Queue): boolean {
    if (queue.length >= this.#expectedPushes) return true;
    return queue.reduce((sum, { size }) => sum + size, 0) >= LARGE_BATCH_BYTES;
  }
}
