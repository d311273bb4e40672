/**
 * Orders label sets by their formatted text, usually without formatting them. This matters when
 * labels break ties among thousands of series of which only a few are returned.
 */

import type { Labels } from "../../model/labels.ts";
import { compareText } from "../bytes/text.ts";
import { printLabels } from "./labels.ts";

/** Equivalent to `compareText` on the results of `printLabels`. */
export function comparePrinted(a: Labels, b: Labels): number {
  if (a.length !== b.length) return compareText(printLabels(a), printLabels(b));
  for (let index = 0; index < a.length; index++) {
    const left = a[index]!;
    const right = b[index]!;
    if (left === right) continue;
    if (left[0] !== right[0]) return compareText(printLabels(a), printLabels(b));
    if (left[1] === right[1]) continue;
    const order = compareQuoted(left[1], right[1]);
    return order !== 0 ? order : compareText(printLabels(a), printLabels(b));
  }
  return 0;
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/**
 * Compares two different values as if they were quoted. A result of 0 means undecided: the first
 * differing character may be printed as an escape.
 */
function compareQuoted(a: string, b: string): number {
  const size = Math.min(a.length, b.length);
  let offset = 0;
  while (offset < size && a.charCodeAt(offset) === b.charCodeAt(offset)) offset++;
  const left = printedAt(a, offset);
  const right = printedAt(b, offset);
  return left < 0 || right < 0 ? 0 : left - right;
}

/**
 * Returns the code of the character printed for position `offset`. At the end of the value, that is the
 * closing quote. Returns -1 if the character may be escaped.
 */
function printedAt(value: string, offset: number): number {
  if (offset === value.length) return QUOTE;
  const code = value.charCodeAt(offset);
  return code < 0x20 || code > 0x7e || code === QUOTE || code === BACKSLASH ? -1 : code;
}
