/** The text that a stage works on: the line, or what an earlier stage found. */
import { GoError } from "../../golang/go-error.ts";
import { BadRequest } from "../../model/errors.ts";
import { compileRegex, type Regex } from "../../regex/regex.ts";
import { type Entry, formatExtracted } from "../entry.ts";

/** undefined for a source that is not there, or has no text. */
export function textFrom(entry: Entry, source: string | undefined): string | undefined {
  return source === undefined ? entry.line : formatExtracted(entry.getExtracted(source));
}

/** A source may be left out, and not be empty. */
export function checkSource(source: string | undefined): void {
  if (source === "") throw new GoError("empty source");
}

/** `words` stand before what Go's regexp says. */
export function stageRegex(pattern: string, words: string): Regex {
  try {
    return compileRegex(pattern);
  } catch (error) {
    if (error instanceof BadRequest) throw new GoError(`${words}: ${error.message}`);
    throw error;
  }
}
