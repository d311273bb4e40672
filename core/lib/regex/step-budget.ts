/**
 * Limits the work that a regex may do on one text. Building a state of its automaton (DFA) takes
 * time proportional to the pattern's length. Most texts reuse a few states, but some patterns need
 * a new one for every character.
 */
import { LimitExceeded } from "../../model/errors.ts";

/**
 * The limit on instructions visited while building states for one text. It amounts to about half a
 * second.
 */
const MAX_STEPS = 10_000_000;

export class StepBudget {
  readonly #pattern: string;
  #steps = 0;

  /** `pattern` is used only in the error message. */
  constructor(pattern: string) {
    this.#pattern = pattern;
  }

  /** Must be called before each text. */
  reset(): void {
    this.#steps = 0;
  }

  /** Throws LimitExceeded when the budget is exhausted. */
  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps <= MAX_STEPS) return;
    const shown = this.#pattern.length > 100 ? `${this.#pattern.slice(0, 100)}…` : this.#pattern;
    throw new LimitExceeded(
      "regex_steps",
      `the pattern ${shown} takes more than ${MAX_STEPS} steps on one text, the limit regex_steps; ` +
        "a shorter pattern or smaller counted repetitions take fewer",
    );
  }
}
