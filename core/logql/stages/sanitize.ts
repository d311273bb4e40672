/** Converts field names to valid label names. */
import { trimSpace } from "../../lib/go/space.ts";

const INVALID_CHARS = /[^A-Za-z0-9_]/gu;
const DIGIT_FIRST = /^[0-9]/;
const VALID_NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;

/** Returns "" for a name that is only whitespace. */
export function sanitizeName(name: string): string {
  if (VALID_NAME.test(name)) return name;
  return nestedLabelName("", name);
}

/**
 * Builds the label name of a nested field by joining the parent's name and the field's name with
 * `_`. A blank name is skipped, as in Loki 3. A result that would start with a digit gets a leading
 * `_`.
 */
export function nestedLabelName(prefix: string, name: string): string {
  const trimmed = trimSpace(name);
  if (trimmed === "") return prefix;
  const clean = trimmed.replace(INVALID_CHARS, "_");
  if (prefix !== "") return `${prefix}_${clean}`;
  return DIGIT_FIRST.test(clean) ? `_${clean}` : clean;
}
