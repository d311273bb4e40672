/** Cooperative yielding and cancellation for long work on the event loop. */
import type { Clock, Job, WorkClass } from "../../ports/clock.ts";
import { newJob, queryJob, TIME_SLICE_MS } from "./scheduler.ts";

export class Pacer {
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;
  readonly #workClass: WorkClass;
  /** Looked up at the first yield, which most pacers never reach. */
  #job: Job | undefined;
  #resumedMs: number;

  /** All pacers of a query share the job of its signal. In other classes each is its own job. */
  constructor(clock: Clock, signal?: AbortSignal, workClass: WorkClass = "query") {
    this.#clock = clock;
    this.#signal = signal;
    this.#workClass = workClass;
    this.#resumedMs = clock.ticksMs();
  }

  /**
   * Call between blocks: throws the signal's reason when it is aborted, and returns a promise to
   * await when the time slice is over. Blocks that come from memory never leave the microtask
   * queue, so without it no timeout would ever fire.
   */
  step(): Promise<void> | undefined {
    this.#signal?.throwIfAborted();
    const nowMs = this.#clock.ticksMs();
    const isOver =
      this.#clock.scheduler?.isSliceOver(nowMs) || nowMs - this.#resumedMs >= TIME_SLICE_MS;
    return isOver ? this.yield() : undefined;
  }

  /** Waits for a new time slice, before a step that is known to take one. */
  async yield(): Promise<void> {
    this.#job ??= this.#workClass === "query" ? queryJob(this.#signal) : newJob(this.#workClass);
    await (this.#clock.scheduler?.yield(this.#job) ?? this.#clock.sleep(0, this.#signal));
    this.#resumedMs = this.#clock.ticksMs();
    this.#signal?.throwIfAborted();
  }
}
