/**
 * Long work without anything to wait for, written once for two callers: a server does it with turns for others, a command at once.
 * The work says where it can be left; whether it is, a `Pacer` decides.
 */
import type { Pacer } from "./pacer.ts";

/** At each `yield` others may run: it holds nothing then that they share. */
export type Steps<T = void> = Generator<void, T, void>;

/** Of a loop over lines, so many are one step: a look at the clock for each would cost as much as the line. */
const STEP_ROWS = 256;

/** Whether a step ends with this row. */
export function endsStep(row: number): boolean {
  return (row & (STEP_ROWS - 1)) === STEP_ROWS - 1;
}

export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Work that is short never waits. */
export async function paced<T>(steps: Steps<T>, pacer: Pacer): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    const turn = pacer.step();
    if (turn !== undefined) await turn;
  }
}
