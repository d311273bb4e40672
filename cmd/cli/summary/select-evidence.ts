/** Chooses the lines of a failed step that fit on the screen. */

import { isBoilerplate, isStackFrame } from "../../../core/analysis/summary/classify.ts";
import type { TextLine } from "../../../core/analysis/summary/excerpt.ts";
import { findLocation } from "../../../core/analysis/summary/failed-tests.ts";
import { ENDING_SCORE, type Explanation } from "../../../core/analysis/summary/section.ts";

const ROWS_MIN = 12;

/** Returns the cause with its context, other evidence and the step's last lines, in the order of the log. */
export function selectEvidence(
  { excerpt, score, related, ending, exit }: Explanation,
  top: number,
): TextLine[] {
  const rowsMax = ending.length === 0 ? Number.POSITIVE_INFINITY : Math.max(ROWS_MIN, 2 * top);
  const chosen = [excerpt.line];
  const isNew = (line: TextLine) => !chosen.some(({ text }) => text === line.text);
  const take = (lines: readonly TextLine[], count = lines.length) => {
    const limit = Math.min(rowsMax, chosen.length + count);
    for (const line of lines) if (chosen.length < limit && isNew(line)) chosen.push(line);
  };
  const isInformative = ({ text }: TextLine) =>
    !isBoilerplate(text) || (isStackFrame(text) && findLocation(text) !== undefined);
  const lastFirst = [...ending].reverse();
  if (ending.length === 0) {
    chosen.push(...excerpt.before, ...excerpt.after);
    take(related, 3);
  } else if (score <= ENDING_SCORE) {
    // Without a stated reason, the exit code is evidence too.
    take(exit === undefined ? [] : [exit]);
    take(lastFirst, 8);
    take(related, 3);
  } else {
    take(lastFirst.slice(0, 3));
    take(excerpt.after.filter(isInformative).slice(0, 4));
    take(excerpt.before.filter(isInformative).slice(-1));
    take(related, 3);
    take(lastFirst.slice(0, 5));
    take(excerpt.before.filter(isInformative).reverse());
    take(excerpt.after.filter(isInformative));
  }
  take(lastFirst);
  if (exit !== undefined && isNew(exit)) chosen.push(exit);
  return chosen.sort((a, b) => a.position - b.position);
}
