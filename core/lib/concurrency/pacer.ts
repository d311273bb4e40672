/**
 * Keeps long-running work from blocking the event loop. The work calls `step` regularly. Once it
 * has run for a time slice of a few milliseconds, it waits until the scheduler gives its job
 * another turn. The same call checks for cancellation.
 */
import type { Clock, Job, WorkClass } from "../../ports/clock.ts";
import { newJob, queryJob, TIME_SLICE_MS } from "./scheduler.ts";

export class Pacer {
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;
  readonly #workClass: WorkClass;
  /**
   * The scheduler job that this work is charged to. It is looked up lazily, since most pacers never
   * yield.
   */
  #job: Job | undefined;
  #resumedMs: number;

  /** Query pacers with the same signal share one scheduler job. Every other pacer gets its own. */
  constructor(clock: Clock, signal?: AbortSignal, workClass: WorkClass = "query") {
    this.#clock = clock;
    this.#signal = signal;
    this.#workClass = workClass;
    this.#resumedMs = clock.ticksMs();
  }

  /**
   * Call this between units of work. It throws if the signal has aborted, and returns a promise to
   * await if the time slice is over. Work on in-memory data never leaves the microtask queue, so
   * without this no timeout could fire.
   */
  step(): Promise<void> | undefined {
    this.#signal?.throwIfAborted();
    const nowMs = this.#clock.ticksMs();
    const isOver =
      this.#clock.scheduler?.isSliceOver(nowMs) || nowMs - this.#resumedMs >= TIME_SLICE_MS;
    return isOver ? this.#waitForTurn(true) : undefined;
  }

  /** Waits for a new time slice. Call it before a step that is known to be long. */
  yield(): Promise<void> {
    return this.#waitForTurn(false);
  }

  async #waitForTurn(mayShare: boolean): Promise<void> {
    this.#job ??= this.#workClass === "query" ? queryJob(this.#signal) : newJob(this.#workClass);
    await (this.#clock.scheduler?.yield(this.#job, mayShare) ?? this.#clock.sleep(0, this.#signal));
    this.#resumedMs = this.#clock.ticksMs();
    this.#signal?.throwIfAborted();
  }
}
