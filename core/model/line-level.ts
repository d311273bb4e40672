/**
 * Detects the level of a line at query time, for lines stored without `detected_level`. The web UI,
 * the `logLevel` template function and the counting API all use this code, so that a level filter
 * selects exactly the lines that were counted.
 */
import { DETECTED_LEVEL, LEVEL_NAMES, LEVEL_WORDS } from "./levels.ts";

/** Labels that state a level, in order of precedence. */
export const LEVEL_LABELS = [DETECTED_LEVEL, "level", "severity", "lvl", "log_level"];

/** Expands to `{{logLevel __line__ .detected_level .level …}}`. */
export const DETECT_LEVEL_TEMPLATE = `{{logLevel __line__ .${LEVEL_LABELS.join(" .")}}}`;

/** A LogQL stage that sets `detected_level` on every line. */
export const DETECT_LEVEL_STAGE = `| label_format ${DETECTED_LEVEL}="${DETECT_LEVEL_TEMPLATE}"`;

const INSPECTED_LENGTH = 16_384;
const LEVEL_FIELD_PATTERN = /(?:^|["\s,{])(?:level|severity|lvl)"?\s*[=:]\s*"?([a-z]{3,11})\b/i;
const LEVEL_WORD_PATTERN = new RegExp(
  String.raw`(?:^|[\s[({"=|;,])(${[...LEVEL_WORDS.keys()].join("|")})(?=$|[\s[\](){}:,!"=|;])`,
  "i",
);

/**
 * Returns the level from the first non-empty label value, else from a level field in the line, else
 * from its first level keyword.
 */
export function lineLevel(line: string, labelValues: readonly (string | undefined)[]): string {
  const labelLevel = labelValues.find(Boolean);
  if (labelLevel !== undefined) return normalizeLevel(labelLevel);
  const text = line.slice(0, INSPECTED_LENGTH).replace(/\x1b\[[\d;]*m/g, "");
  return normalizeLevel(
    LEVEL_FIELD_PATTERN.exec(text)?.[1] ?? LEVEL_WORD_PATTERN.exec(text)?.[1] ?? "",
  );
}

export function normalizeLevel(name: string): string {
  return LEVEL_NAMES.get(name.toLowerCase()) ?? "unknown";
}
