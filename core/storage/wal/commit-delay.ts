/**
 * Decides when the write-ahead log waits for further pushes before it writes a batch, because a write
 * with its sync costs more CPU time than a small push does. Occasional pushes and large ones never wait.
 *
 * Agents that send on their own schedule lose nothing by a short wait, so their pushes are gathered.
 * Clients that send a push as soon as their last one is acknowledged would be slowed by that. They
 * tend to take turns, so the log only waits for those that were just acknowledged.
 */
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";

const MAX_DELAY_MS = 2;
/** The log is busy once it has written for MIN_BUSY_MS without a pause of over MAX_PAUSE_MS. */
const MIN_BUSY_MS = 50;
const MAX_PAUSE_MS = 20;
/** The fixed cost of a write does not matter for a batch of this size. */
const LARGE_BATCH_BYTES = 32 << 10;

/** Pushes are gathered for this long, or until they have this size. */
const GATHER_MS = 40;
const GATHERED_BYTES = 512 << 10;
/** Gathering needs this many pushes a second, which are counted for at least REVIEW_MS. */
const MIN_PUSH_RATE = 30;
const REVIEW_MS = 2000;
/** It ends when under this fraction of the recent waits were worthwhile. A trial has two chances. */
const MIN_SCORE = 0.3;
const TRIAL_SCORE = 0.32;
const SCORE_DECAY = 0.95;
const MAX_RETRY_MS = 64_000;

/** The pushes that wait for the next write. */
type Queue = readonly { readonly size: number }[];

export class CommitDelay {
  readonly #clock: Clock;
  readonly #gathering: Gathering;
  #busySinceMs = 0;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #expectedPushes = 0;
  #wait: { readonly isOver: (queue: Queue) => boolean; readonly end: () => void } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#gathering = new Gathering(clock.ticksMs());
  }

  /** Call this before each write. It returns a promise if the write should wait. */
  beforeWrite(queue: Queue): Promise<void> | undefined {
    const nowMs = this.#clock.ticksMs();
    if (nowMs - this.#lastWriteMs > MAX_PAUSE_MS) this.#busySinceMs = nowMs;
    if (!isGathered(queue) && this.#gathering.beginWait(nowMs))
      return this.#waitUntil(isGathered, GATHER_MS);
    if (nowMs - this.#busySinceMs < MIN_BUSY_MS || this.#isWorthWriting(queue)) return undefined;
    return this.#waitUntil(this.#isWorthWriting, MAX_DELAY_MS);
  }

  afterQueueGrew(queue: Queue): void {
    this.#gathering.countPush(this.#clock.ticksMs());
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
    this.#gathering.endWait();
  }

  #waitUntil(isOver: (queue: Queue) => boolean, ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wait = { isOver, end: resolve };
    return waitAtMost({ clock: this.#clock, ms }, promise);
  }

  readonly #isWorthWriting = (queue: Queue): boolean =>
    queue.length >= this.#expectedPushes || measure(queue) >= LARGE_BATCH_BYTES;
}

/**
 * Finds out by trial whether gathering holds the clients back. Pushes of independent agents arrive
 * evenly during a wait. Clients that wait for their acknowledgement all arrive at its beginning.
 */
class Gathering {
  #score = 0;
  #reviewMs: number;
  #retryMs = REVIEW_MS;
  #pushesSinceReview = 0;
  /** The current wait, with the pushes that have arrived in its two halves. */
  #wait: { readonly startMs: number; early: number; late: number } | undefined;

  constructor(nowMs: number) {
    this.#reviewMs = nowMs;
  }

  /** Returns whether this write should gather pushes. */
  beginWait(nowMs: number): boolean {
    const elapsedMs = nowMs - this.#reviewMs;
    const wasOn = this.#score >= MIN_SCORE;
    if (elapsedMs >= (wasOn ? REVIEW_MS : this.#retryMs)) {
      const isBusy = 1000 * this.#pushesSinceReview >= MIN_PUSH_RATE * elapsedMs;
      this.#score = isBusy ? Math.max(TRIAL_SCORE, this.#score) : 0;
      if (wasOn) this.#retryMs = REVIEW_MS;
      this.#reviewMs = nowMs;
      this.#pushesSinceReview = 0;
    }
    if (this.#score < MIN_SCORE) return false;
    this.#wait = { startMs: nowMs, early: 0, late: 0 };
    return true;
  }

  countPush(nowMs: number): void {
    this.#pushesSinceReview++;
    const wait = this.#wait;
    if (wait === undefined || nowMs >= wait.startMs + GATHER_MS) return;
    if (nowMs < wait.startMs + GATHER_MS / 2) wait.early++;
    else wait.late++;
  }

  /** Each wait counts alike, or the rush after a stall of the process would outweigh many. */
  endWait(): void {
    if (this.#wait === undefined) return;
    const { early, late } = this.#wait;
    this.#wait = undefined;
    const wasWorthwhile = late > 0 && 3 * (late + 1) > 2 * early;
    this.#score = SCORE_DECAY * this.#score + (1 - SCORE_DECAY) * Number(wasWorthwhile);
    if (this.#score < MIN_SCORE) this.#retryMs = Math.min(MAX_RETRY_MS, 2 * this.#retryMs);
  }
}

function measure(queue: Queue): number {
  return queue.reduce((sum, { size }) => sum + size, 0);
}

function isGathered(queue: Queue): boolean {
  return measure(queue) >= GATHERED_BYTES;
}
