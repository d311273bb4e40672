/**
 * Limits how far a query's templates may expand their input. A short template could otherwise turn
 * kilobytes into gigabytes before memory accounting sees any row.
 */
import { LimitExceeded } from "../../model/errors.ts";

/** UTF-16 units of all rows together. */
const GROWTH_MAX = 2 * 1024 * 1024;

/** The output always allowed per row, in addition to four times the line size. */
const ROW_ALLOWANCE = 1024;

export class GrowthLimiter {
  #excess = 0;

  /** Counts a text made of a line of `lineSize` bytes. Throws LimitExceeded when it is too much. */
  count(text: string, lineSize: number): void {
    const more = text.length - ROW_ALLOWANCE - 4 * lineSize;
    if (more <= 0) return;
    this.#excess += more;
    if (this.#excess > GROWTH_MAX) {
      throw new LimitExceeded(
        "template_growth",
        `templates make ${this.#excess} characters more than four times what they read, the limit template_growth is ${GROWTH_MAX}`,
      );
    }
  }
}
