/** Helpers for the `source` and regex settings that several stages share. */
import { GoError } from "../../lib/go/go-error.ts";
import { compileRegex, type Regex } from "../../lib/regex/regex.ts";
import { type Entry, formatExtracted } from "../entry.ts";
import { rewordError } from "../stage-config.ts";

/**
 * Returns the named extracted value, or the line if no source is set. Returns undefined if the
 * value is missing or null.
 */
export function getSourceText(entry: Entry, source: string | undefined): string | undefined {
  return source === undefined ? entry.line : formatExtracted(entry.getExtracted(source));
}

/** `source` is optional but must not be empty. */
export function checkSource(source: string | undefined): void {
  if (source === "") throw new GoError("empty source");
}

export function compileStageRegex(pattern: string, errorPrefix: string): Regex {
  return rewordError(
    () => compileRegex(pattern),
    (reason) => `${errorPrefix}: ${reason}`,
  );
}
