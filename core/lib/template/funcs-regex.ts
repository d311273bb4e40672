/**
 * Counts and replaces regex matches for template functions, like Go's regexp package. The work is
 * charged to the template's budget.
 */
import type { Regex } from "../regex/regex.ts";
import { checkSize, type TemplateBudget } from "./limits.ts";

export function countMatches(regex: Regex, text: string, budget: TemplateBudget): number {
  let count = 0;
  budget.chargeStep(text.length);
  for (const match = regex.scan(text); match.next(); count++) budget.chargeMatch();
  return count;
}

/**
 * Replaces every match. Unless `literal` is set, `$1`, `${1}` and `${name}` in the replacement
 * expand to capture groups.
 */
export function replaceMatches(
  regex: Regex,
  text: string,
  replacement: string,
  options: { budget: TemplateBudget; literal?: boolean },
): string {
  const isPlain = options.literal || !replacement.includes("$");
  const parts = isPlain ? [replacement] : parseReplacement(replacement, regex.groupNames);
  const pieces: string[] = [];
  let size = 0;
  let offset = 0;
  options.budget.chargeStep(text.length);
  for (const match = regex.scan(text); match.next();) {
    options.budget.chargeMatch();
    pieces.push(text.slice(offset, match.start));
    size += match.start - offset;
    for (let index = 0; index < parts.length; index++) {
      const part = parts[index]!;
      const piece = typeof part === "string" ? part : match.group(part);
      if (!piece) continue;
      pieces.push(piece);
      size += piece.length;
    }
    checkSize(size);
    offset = match.end;
  }
  return pieces.length === 0 ? text : pieces.join("") + text.slice(offset);
}

/** Literal text, or the number of a capture group. */
type Part = string | number;

/**
 * Matches a group reference. `$name` takes the longest possible name, and an unknown group expands
 * to nothing.
 */
const REFERENCE = /\$(?:\$|\{([\p{L}\p{Nd}_]+)\}|([\p{L}\p{Nd}_]+))/gu;

function parseReplacement(replacement: string, names: readonly string[]): Part[] {
  const parts: Part[] = [];
  let offset = 0;
  for (const match of replacement.matchAll(REFERENCE)) {
    parts.push(replacement.slice(offset, match.index));
    offset = match.index + match[0].length;
    const name = match[1] ?? match[2];
    // `$$` is an escaped dollar sign.
    if (name === undefined) parts.push("$");
    else {
      const group = /^\d+$/.test(name) ? Number(name) : names.lastIndexOf(name);
      if (group >= 0 && group < names.length) parts.push(group);
    }
  }
  return [...parts, replacement.slice(offset)];
}
