/**
 * Selects the lines of log files on two cores. Once a search proves slow, a worker thread takes the
 * second half of each buffer while the calling thread works on the first. Nothing is read ahead, so
 * callers still see one buffer at a time.
 */

import { LineBounds, type Rows } from "../../../analysis/logfile/line-splitter.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { StreamId } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type LogConsumer, planLogScan } from "../plan/physical.ts";
import { LineSelector } from "./line-selector.ts";

export interface SelectTask {
  /** Identifies the query, so that the worker compiles it once. */
  readonly queryId: number;
  readonly log: LogExpr;
  readonly stream: StreamId;
  /** Whole lines, in shared memory. */
  readonly text: Uint8Array;
}

/** Returns the bounds of the selected lines, or undefined if no thread can be started. */
export type SelectWorker = (task: SelectTask) => Promise<Rows | undefined>;

export interface ParallelSelectorOptions {
  readonly clock: Pick<Clock, "ticksMs" | "sleep">;
  readonly worker: SelectWorker | undefined;
  /** The size of all files, as far as it is known. */
  readonly inputBytes: number;
}

/** The least time to wait for the worker's half before the calling thread takes it over. */
const MIN_WAIT_MS = 5;
const NEWLINE = 10;

let lastQueryId = 0;

export class ParallelSelector {
  /** Selects on the calling thread only. */
  readonly local: LineSelector;
  readonly log: LogExpr;
  readonly #options: ParallelSelectorOptions;
  readonly #queryId = ++lastQueryId;
  readonly #secondHalfBounds = new LineBounds();
  /**
   * The worker is "unneeded" until the search proves slow. It is "unavailable" while it has a task,
   * and after it has failed.
   */
  #workerState: "unneeded" | "idle" | "unavailable" = "unneeded";
  #sharedText = new Uint8Array(0) as Uint8Array;
  #searchedBytes = 0;
  /** The best speed so far, which other processes on a busy machine have not distorted. */
  #minMsPerByte = Number.POSITIVE_INFINITY;

  constructor(consumer: LogConsumer, options: ParallelSelectorOptions) {
    this.local = new LineSelector(consumer);
    this.log = consumer.log;
    this.#options = options;
  }

  /** Has the same result as `LineSelector.select`. */
  async select(text: Uint8Array, bounds: LineBounds, stream: StreamId): Promise<void> {
    const { clock, worker } = this.#options;
    if (worker === undefined || text.length < FAST_PATHS.fileSecondCore.thresholds.minBytes) {
      this.local.select(text, bounds, stream);
    } else if (this.#workerState === "idle" && FAST_PATHS.fileSecondCore.take()) {
      await this.#selectInHalves(text, bounds, stream);
    } else {
      const startMs = clock.ticksMs();
      this.local.select(text, bounds, stream);
      if (this.#workerState === "unneeded")
        this.#recordSpeed(text.length, clock.ticksMs() - startMs);
      // Files are read synchronously, so a late reply needs this turn of the event loop.
      else if (this.#workerState === "unavailable") await clock.sleep(0);
    }
  }

  #recordSpeed(bytes: number, elapsedMs: number): void {
    this.#searchedBytes += bytes;
    this.#minMsPerByte = Math.min(this.#minMsPerByte, elapsedMs / bytes);
    const remainingMs = (this.#options.inputBytes - this.#searchedBytes) * this.#minMsPerByte;
    const { trialBytes, minRemainingMs } = FAST_PATHS.fileSecondCore.thresholds;
    if (this.#searchedBytes >= trialBytes && remainingMs >= minRemainingMs)
      this.#workerState = "idle";
  }

  async #selectInHalves(text: Uint8Array, bounds: LineBounds, stream: StreamId): Promise<void> {
    const { clock } = this.#options;
    const middle = text.indexOf(NEWLINE, text.length >> 1) + 1;
    const secondHalf = text.subarray(middle);
    const reply = this.#send(secondHalf, stream);
    const startMs = clock.ticksMs();
    this.local.select(text.subarray(0, middle), bounds, stream);
    // A worker that is still starting, or that has no free core, must not slow the search down.
    const timeout = clock.sleep(Math.max(MIN_WAIT_MS, clock.ticksMs() - startMs));
    const rows = await Promise.race([reply, timeout]);
    if (!rows) this.local.select(secondHalf, this.#secondHalfBounds, stream);
    bounds.addShifted(rows || this.#secondHalfBounds, middle);
  }

  /** If the worker fails, it gets no more work. The calling thread then meets any real error itself. */
  async #send(text: Uint8Array, stream: StreamId): Promise<Rows | undefined> {
    this.#workerState = "unavailable";
    if (this.#sharedText.length < text.length)
      this.#sharedText = new Uint8Array(new SharedArrayBuffer(2 * text.length));
    const copy = this.#sharedText.subarray(0, text.length);
    copy.set(text);
    const task = { queryId: this.#queryId, log: this.log, stream, text: copy };
    const rows = await this.#options.worker!(task).catch(() => undefined);
    if (rows !== undefined) this.#workerState = "idle";
    return rows;
  }
}

/** Creates the function that the worker thread runs for each task. */
export function createSelectHandler(): SelectWorker {
  const bounds = new LineBounds();
  let compiled: { queryId: number; selector: LineSelector } | undefined;
  return async ({ queryId, log, stream, text }) => {
    if (compiled?.queryId !== queryId)
      compiled = { queryId, selector: new LineSelector(planLogScan(log)) };
    compiled.selector.select(text, bounds, stream);
    const { starts, ends, count } = bounds;
    return { starts: starts.slice(0, count), ends: ends.slice(0, count), count };
  };
}
