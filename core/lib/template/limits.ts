/**
 * Limits on the work and output of templates. Go's engine has none, so a short template could
 * exhaust memory or run forever. Exceeding a limit is an explicit error.
 */
import { LimitExceeded } from "../../model/errors.ts";

/** The limit on any string in UTF-16 units, many times Loki's longest line. */
const MAX_TEXT = 4 * 1024 * 1024;

/** The limit on steps per row: executed nodes, and units of text produced or read. */
const MAX_STEPS = 300_000;

/** Producing or regex-searching this many characters costs one step. */
const PRODUCED_CHARS_PER_STEP = 64;

/** Passing this many characters to a function costs one step; most functions only scan them. */
const READ_CHARS_PER_STEP = 256;

/** The nesting limit of blocks and template calls, which prevents a stack overflow. */
const MAX_DEPTH = 200;

/** The limit on regex matches per row, more than the characters in Loki's longest line. */
const MAX_MATCHES = 300_000;

/** Throws LimitExceeded if a string of `size` UTF-16 units is too long for a template. */
export function checkSize(size: number): void {
  if (size > MAX_TEXT) {
    throw new LimitExceeded(
      "template_size",
      `template makes a text of ${size} characters, the limit is ${MAX_TEXT}`,
    );
  }
}

/**
 * Each row may use this many steps and matches, plus one per byte of its line. Only work beyond
 * that counts towards MAX_WORK.
 */
const ROW_ALLOWANCE = 2000;

/** The limit on work beyond that allowance, summed over all rows of a query. */
const MAX_WORK = 1_000_000;

/** Limits the work of a query's templates, both for each log line (row) and over all rows. */
export class TemplateBudget {
  #steps = 0;
  #matches = 0;
  #depth = 0;
  #allowance = 0;
  #excessWork = 0;

  /**
   * Starts a row of `lineSize` bytes. Throws LimitExceeded if earlier rows used up the query's
   * budget.
   */
  startRow(lineSize: number): void {
    this.#excessWork += Math.max(0, this.#steps + this.#matches - this.#allowance);
    if (this.#excessWork > MAX_WORK) {
      throw new LimitExceeded(
        "template_work",
        `templates take ${this.#excessWork} steps more than ${ROW_ALLOWANCE} a row and one for each byte of its line, ` +
          `the limit template_work is ${MAX_WORK}`,
      );
    }
    this.#allowance = ROW_ALLOWANCE + lineSize;
    this.#steps = 0;
    this.#matches = 0;
    this.#depth = 0;
  }

  /** Charges one step, plus more for `textSize` characters of produced or searched text. */
  chargeStep(textSize = 0): void {
    this.#addSteps(1 + Math.floor(textSize / PRODUCED_CHARS_PER_STEP));
  }

  /** Charges for text passed to a function. */
  chargeRead(textSize: number): void {
    this.#addSteps(Math.floor(textSize / READ_CHARS_PER_STEP));
  }

  /** Charges for one regex match. */
  chargeMatch(): void {
    this.#matches += 1;
    if (this.#matches > MAX_MATCHES) {
      throw new LimitExceeded(
        "template_matches",
        `templates find patterns more than ${MAX_MATCHES} times in one row`,
      );
    }
  }

  #addSteps(steps: number): void {
    this.#steps += steps;
    if (this.#steps > MAX_STEPS) {
      throw new LimitExceeded(
        "template_steps",
        `templates take more than ${MAX_STEPS} steps for one row`,
      );
    }
  }

  /** Increases the nesting depth until `leave` is called. */
  enter(): void {
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) {
      throw new LimitExceeded("template_depth", `template is more than ${MAX_DEPTH} levels deep`);
    }
  }

  leave(): void {
    this.#depth -= 1;
  }
}
