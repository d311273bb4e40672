/**
 * Decides when the write-ahead log waits for further pushes before it writes a batch, because a write
 * with its sync costs more CPU time than a small push does. Occasional pushes and large ones never wait.
 *
 * Agents that send on their own schedule lose nothing by a short wait, so their pushes are gathered.
 * Clients that send a push as soon as their last one is acknowledged would be slowed by that. They
 * tend to take turns, so the log only waits for those that were just acknowledged.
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

/** Pushes are gathered for this long, or until they have this size. */
const GATHER_MS = 40;
const GATHERED_BYTES = 512 << 10;
/** Gathering is judged once in this period, and begins only if the period has had so many pushes. */
const REVIEW_MS = 2000;
const MIN_PUSHES_PER_REVIEW = 60;
/** The second halves of the waits must get at least this fraction of the pushes of the first halves. */
const MIN_LATE_FRACTION = 2 / 3;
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
    const { promise, resolve } = deferred<void>();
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
  #isOn = false;
  #reviewMs: number;
  #retryMs = REVIEW_MS;
  #waitStartMs: number | undefined;
  /** The pushes since the last review: all, and those in the two halves of waits. */
  #pushes = 0;
  #early = 0;
  #late = 0;

  constructor(nowMs: number) {
    this.#reviewMs = nowMs;
  }

  /** Returns whether this write should gather pushes. */
  beginWait(nowMs: number): boolean {
    const elapsedMs = nowMs - this.#reviewMs;
    if (elapsedMs >= (this.#isOn ? REVIEW_MS : this.#retryMs)) {
      if (this.#isOn) this.#retryMs = REVIEW_MS;
      this.#isOn = this.#pushes / elapsedMs >= MIN_PUSHES_PER_REVIEW / REVIEW_MS;
      this.#reviewMs = nowMs;
      // A trial ends with its first bad wait, but later chance must not end it so easily.
      this.#early /= 2;
      this.#late /= 2;
      this.#pushes = 0;
    }
    if (this.#isOn) this.#waitStartMs = nowMs;
    return this.#isOn;
  }

  countPush(nowMs: number): void {
    this.#pushes++;
    const waitedMs = nowMs - (this.#waitStartMs ?? Number.NEGATIVE_INFINITY);
    if (waitedMs < GATHER_MS / 2) this.#early++;
    else if (waitedMs < GATHER_MS) this.#late++;
  }

  endWait(): void {
    if (this.#waitStartMs === undefined) return;
    this.#waitStartMs = undefined;
    if (this.#late > MIN_LATE_FRACTION * (this.#early - 1) && this.#late >= 1) return;
    this.#isOn = false;
    this.#early = this.#late = 0;
    this.#retryMs = Math.min(MAX_RETRY_MS, 2 * this.#retryMs);
  }
}

function measure(queue: Queue): number {
  return queue.reduce((sum, { size }) => sum + size, 0);
}

function isGathered(queue: Queue): boolean {
  return measure(queue) >= GATHERED_BYTES;
}
