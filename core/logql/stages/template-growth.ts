/**
 * Limits how far a query's templates may expand their input. A short template could otherwise turn
 * kilobytes into gigabytes before memory accounting sees any row.
 */
import { LimitExceeded } from "../../model/errors.ts";

/** The limit on output beyond the per-row allowance, in UTF-16 units summed over all rows. */
const MAX_GROWTH = 2 * 1024 * 1024;

/**
 * A template may always output this many UTF-16 units per row, plus four per byte of the input
 * line.
 */
const ROW_ALLOWANCE = 1024;

export class GrowthLimiter {
  #excess = 0;

  /**
   * Records a template's output for an input line of `lineSize` bytes. Throws LimitExceeded once
   * the total excess is over the limit.
   */
  recordOutput(text: string, lineSize: number): void {
    const excess = text.length - ROW_ALLOWANCE - 4 * lineSize;
    if (excess <= 0) return;
    this.#excess += excess;
    if (this.#excess > MAX_GROWTH) {
      throw new LimitExceeded(
        "template_growth",
        `templates make ${this.#excess} characters more than four times what they read, the limit template_growth is ${MAX_GROWTH}`,
      );
    }
  }
}
