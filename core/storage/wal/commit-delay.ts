/**
 * Decides when the write-ahead log waits for further pushes before it writes a batch, because a write
 * with its sync costs more CPU time than a small push does. Occasional pushes and large ones never wait.
 *
 * Pushes that were gathered (push-gatherer.ts) are written together. Clients that send a push as soon as
 * their last one is acknowledged tend to take turns, so the log waits for those that were just acknowledged.
 */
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
  /** The number of pushes that were gathered for the next write, and are being decoded. */
  gatheredPushes = 0;
  readonly #clock: Clock;
  #busySinceMs = 0;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #expectedPushes = 0;
  #wait: { readonly isOver: (queue: Queue) => boolean; readonly end: () => void } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this before each write. It returns a promise if the write should wait. */
  beforeWrite(queue: Queue): Promise<void> | undefined {
    const { gatheredPushes } = this;
    const nowMs = this.#clock.ticksMs();
    this.gatheredPushes = 0;
    if (gatheredPushes > 0) return this.#waitUntil(queue, ({ length }) => length >= gatheredPushes);
    if (nowMs - this.#lastWriteMs > MAX_PAUSE_MS) this.#busySinceMs = nowMs;
    if (nowMs - this.#busySinceMs < MIN_BUSY_MS) return undefined;
    return this.#waitUntil(queue, this.#isWorthWriting);
  }

  afterQueueGrew(queue: Queue): void {
    if (this.#wait?.isOver(queue)) this.endWait();
  }

  endWait(): void {
    this.#wait?.end();
    this.#wait = undefined;
  }

  /** `concurrentPushes` counts those that were written, and those that arrived meanwhile. */
  afterWrite(concurrentPushes: number): void {
    this.#lastWriteMs = this.#clock.ticksMs();
    this.#expectedPushes = concurrentPushes;
  }

  #waitUntil(queue: Queue, isOver: (queue: Queue) => boolean): Promise<void> | undefined {
    if (isOver(queue)) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wait = { isOver, end: resolve };
    return waitAtMost({ clock: this.#clock, ms: MAX_DELAY_MS }, promise);
  }

  readonly #isWorthWriting = (queue: Queue): boolean =>
    queue.length >= this.#expectedPushes ||
    queue.reduce((sum, { size }) => sum + size, 0) >= LARGE_BATCH_BYTES;
}
