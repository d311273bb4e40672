/**
 * Lets long CPU-bound work, such as decoding a push, pause without being async. The work is a
 * generator (`Steps`) that yields wherever it could pause. A server runs it with `runStepsPaced`,
 * so that other requests are served meanwhile. A command or test runs it with `runStepsSync`.
 */
import type { Pacer } from "./pacer.ts";

/** Other tasks may run at each `yield`, so the work must hold no shared state there. */
export type Steps<T = void> = Generator<void, T, void>;

/** Rows per step. Reading the clock for each row would cost as much as the row itself. */
const STEP_ROWS = 256;

/** Whether a loop over rows should yield after the row with this index. */
export function endsStep(row: number): boolean {
  return (row & (STEP_ROWS - 1)) === STEP_ROWS - 1;
}

/** A stream costs about as much as this many rows. */
const STREAM_ROWS = 8;

/** Tells a loop over streams, of which most have few rows, when to yield. */
export class StepCounter {
  #rows = 0;

  /** Counts a stream and its rows, or other work of that size. */
  endsStep(rows: number): boolean {
    this.#rows += STREAM_ROWS + rows;
    if (this.#rows < STEP_ROWS) return false;
    this.#rows = 0;
    return true;
  }
}

const STEP_BYTES = 4096;

/** Tells a decoder when to yield. Resuming its nested generators costs more than a small item. */
export class OffsetSteps {
  #lastOffset = 0;

  /** A decoder may also go back, to read what it has skipped. */
  endsStep(offset: number): boolean {
    if (Math.abs(offset - this.#lastOffset) < STEP_BYTES) return false;
    this.#lastOffset = offset;
    return true;
  }
}

export function runStepsSync<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Runs the steps, and yields to the event loop whenever the pacer's time slice is over. */
export async function runStepsPaced<T>(steps: Steps<T>, pacer: Pacer): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    const pause = pacer.step();
    if (pause !== undefined) await pause;
  }
}
