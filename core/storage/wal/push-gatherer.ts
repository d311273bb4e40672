/**
 * Holds frequent pushes back briefly, so that they share one sync. They wait before they are decoded,
 * because decoding several in a row finds the code and the streams in the processor's caches.
 *
 * Agents that send on their own schedule lose nothing by the wait, but clients that send a push as soon
 * as their last one is acknowledged would be slowed. A trial tells them apart: the pushes of the former
 * arrive evenly during a wait, and those of the latter all at its beginning.
 */
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";

/** Pushes are gathered for this long, or until they have this size. */
const GATHER_MS = 40;
const GATHERED_BYTES = 256 << 10;
/** Gathering needs this many pushes a second, which are counted for at least REVIEW_MS. */
const MIN_PUSH_RATE = 30;
const REVIEW_MS = 2000;
/** It ends when under this fraction of the recent waits were worthwhile. A trial has two chances. */
const MIN_SCORE = 0.3;
const TRIAL_SCORE = 0.32;
const SCORE_DECAY = 0.95;
const MAX_RETRY_MS = 64_000;

interface Wait {
  readonly startMs: number;
  readonly ended: Promise<void>;
  readonly end: () => void;
  bytes: number;
  /** The pushes that have joined the first one, in the two halves of the wait. */
  early: number;
  late: number;
}

export class PushGatherer {
  readonly #clock: Clock;
  readonly #onGathered: (pushes: number) => void;
  #score = 0;
  #reviewMs: number;
  #retryMs = REVIEW_MS;
  #pushesSinceReview = 0;
  #wait: Wait | undefined;

  constructor(clock: Clock, onGathered: (pushes: number) => void) {
    this.#clock = clock;
    this.#onGathered = onGathered;
    this.#reviewMs = clock.ticksMs();
  }

  /** Returns a promise if the push should wait. Pushes go on in the order of their calls. */
  gather(bytes: number): Promise<void> | undefined {
    const nowMs = this.#clock.ticksMs();
    this.#pushesSinceReview++;
    let wait = this.#wait;
    if (wait === undefined) {
      if (bytes >= GATHERED_BYTES || !this.#isWorthWaiting(nowMs)) return undefined;
      wait = this.#wait = this.#beginWait(nowMs);
    } else if (nowMs < wait.startMs + GATHER_MS / 2) wait.early++;
    else wait.late++;
    wait.bytes += bytes;
    if (wait.bytes >= GATHERED_BYTES) wait.end();
    return wait.ended;
  }

  #isWorthWaiting(nowMs: number): boolean {
    const elapsedMs = nowMs - this.#reviewMs;
    const wasOn = this.#score >= MIN_SCORE;
    if (elapsedMs >= (wasOn ? REVIEW_MS : this.#retryMs)) {
      const isBusy = 1000 * this.#pushesSinceReview >= MIN_PUSH_RATE * elapsedMs;
      this.#score = isBusy ? Math.max(TRIAL_SCORE, this.#score) : 0;
      if (wasOn) this.#retryMs = REVIEW_MS;
      this.#reviewMs = nowMs;
      this.#pushesSinceReview = 0;
    }
    return this.#score >= MIN_SCORE;
  }

  #beginWait(startMs: number): Wait {
    const { promise, resolve: end } = Promise.withResolvers<void>();
    const waiting = waitAtMost({ clock: this.#clock, ms: GATHER_MS }, promise);
    return {
      startMs,
      ended: waiting.then(() => this.#endWait()),
      end,
      bytes: 0,
      early: 0,
      late: 0,
    };
  }

  /** Each wait counts alike, or the rush after a stall of the process would outweigh many. */
  #endWait(): void {
    const { early, late } = this.#wait!;
    this.#wait = undefined;
    const wasWorthwhile = late > 0 && 3 * (late + 1) > 2 * early;
    this.#score = SCORE_DECAY * this.#score + (1 - SCORE_DECAY) * Number(wasWorthwhile);
    if (this.#score < MIN_SCORE) this.#retryMs = Math.min(MAX_RETRY_MS, 2 * this.#retryMs);
    this.#onGathered(1 + early + late);
  }
}
