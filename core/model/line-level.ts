/**
 * Defines the LogQL stage that computes a line's level at query time, from its labels or its text.
 * Queries need it for lines that were stored without a `detected_level`.
 */
import { DETECTED_LEVEL, LEVEL_NAMES } from "./levels.ts";

/** Labels that state a level, in order of precedence. */
export const LEVEL_LABELS = [DETECTED_LEVEL, "level", "severity", "lvl", "log_level"];

/** Expands to `{{logLevel __line__ .detected_level .level …}}`. */
export const DETECT_LEVEL_TEMPLATE = `{{logLevel __line__ .${LEVEL_LABELS.join(" .")}}}`;

/** A LogQL stage that sets `detected_level` on every line. */
export const DETECT_LEVEL_STAGE = `| label_format ${DETECTED_LEVEL}="${DETECT_LEVEL_TEMPLATE}"`;

export function normalizeLevel(name: string): string {
  return LEVEL_NAMES.get(name.toLowerCase()) ?? "unknown";
}
