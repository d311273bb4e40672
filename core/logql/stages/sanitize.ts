/** Converts field names to valid label names. */
import { trimSpace } from "../../lib/go/space.ts";

const INVALID_CHARS = /[^A-Za-z0-9_]/gu;
const DIGIT_FIRST = /^[0-9]/;
const VALID_NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;

/** Returns "" for a name that is only whitespace. */
export function sanitizeName(name: string): string {
  if (VALID_NAME.test(name)) return name;
  return joinNames("", name);
}

/**
 * The name of a nested field: its object's name, `_`, and its own. A segment that is blank is left
 * out, as Loki 3 does. Only the first character of the whole name must not be a digit.
 */
export function joinNames(prefix: string, name: string): string {
  const trimmed = trimSpace(name);
  if (trimmed === "") return prefix;
  const clean = trimmed.replace(INVALID_CHARS, "_");
  if (prefix !== "") return `${prefix}_${clean}`;
  return DIGIT_FIRST.test(clean) ? `_${clean}` : clean;
}
