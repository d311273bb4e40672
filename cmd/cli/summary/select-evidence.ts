/**
 * Chooses the dozen or so lines that `lokits summary` quotes from a failed CI step.
 *
 * If a convincing cause was found, such as a compiler error, most rows go to the lines around it.
 * Otherwise most go to the step's last lines, where a program usually says why it gave up. A few of
 * the step's other errors are shown in both cases.
 */

import { isBoilerplate, isStackFrame } from "../../../core/analysis/summary/classify.ts";
import type { TextLine } from "../../../core/analysis/summary/excerpt.ts";
import { findLocation } from "../../../core/analysis/summary/failed-tests.ts";
import { ENDING_SCORE, type Explanation } from "../../../core/analysis/summary/rank-causes.ts";

const MIN_ROW_LIMIT = 12;
const MAX_OTHER_ERRORS = 3;

/** Returns the chosen lines in log order. `top` is the --top flag, which raises the row limit. */
export function selectEvidence(
  {
    excerpt: cause,
    score: causeScore,
    related: otherErrors,
    ending: lastLines,
    exit: exitMessage,
  }: Explanation,
  top: number,
): TextLine[] {
  // Without last lines to make room for, all lines around the cause are shown.
  const maxRows =
    lastLines.length === 0 ? Number.POSITIVE_INFINITY : Math.max(MIN_ROW_LIMIT, 2 * top);
  const chosen = [cause.line];
  const isNew = (line: TextLine) => !chosen.some(({ text }) => text === line.text);
  const addLines = (lines: readonly TextLine[], count = lines.length) => {
    const limit = Math.min(maxRows, chosen.length + count);
    for (const line of lines) if (chosen.length < limit && isNew(line)) chosen.push(line);
  };
  const isInformative = ({ text }: TextLine) =>
    !isBoilerplate(text) || (isStackFrame(text) && findLocation(text) !== undefined);
  const lastLinesNewestFirst = [...lastLines].reverse();
  if (lastLines.length === 0) {
    chosen.push(...cause.before, ...cause.after);
    addLines(otherErrors, MAX_OTHER_ERRORS);
  } else if (causeScore <= ENDING_SCORE) {
    // No convincing cause was found, so show the exit status and mostly the last lines.
    addLines(exitMessage === undefined ? [] : [exitMessage]);
    addLines(lastLinesNewestFirst, 8);
    addLines(otherErrors, MAX_OTHER_ERRORS);
  } else {
    // Take a few lines of each kind first, then fill the remaining rows with more context.
    addLines(lastLinesNewestFirst.slice(0, 3));
    addLines(cause.after.filter(isInformative).slice(0, 4));
    addLines(cause.before.filter(isInformative).slice(-1));
    addLines(otherErrors, MAX_OTHER_ERRORS);
    addLines(lastLinesNewestFirst.slice(0, 5));
    addLines(cause.before.filter(isInformative).reverse());
    addLines(cause.after.filter(isInformative));
  }
  addLines(lastLinesNewestFirst);
  if (exitMessage !== undefined && isNew(exitMessage)) chosen.push(exitMessage);
  return chosen.sort((a, b) => a.position - b.position);
}
