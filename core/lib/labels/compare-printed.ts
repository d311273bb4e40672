/**
 * Orders label sets by their formatted text, usually without formatting them. This matters when
 * labels break ties among thousands of series of which only a few are returned.
 */

import type { Labels } from "../../model/labels.ts";
import { compareText } from "../bytes/text.ts";
import { printLabels } from "./labels.ts";

/** Equivalent to `compareText` on the results of `printLabels`. */
export function comparePrinted(a: Labels, b: Labels): number {
  const size = Math.min(a.length, b.length);
  for (let index = 0; index < size; index++) {
    const left = a[index]!;
    const right = b[index]!;
    if (left === right) continue;
    if (left[0] === right[0] && left[1] === right[1]) continue;
    const order = left[0] === right[0] ? compareQuoted(left[1], right[1]) : 0;
    // Neither printed label is a prefix of the other, so these two decide.
    return order !== 0 ? order : compareText(printLabels([left]), printLabels([right]));
  }
  // The closing brace sorts after a comma.
  return size > 0 ? b.length - a.length : compareText(printLabels(a), printLabels(b));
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
