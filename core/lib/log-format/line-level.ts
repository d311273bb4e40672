/**
 * Determines the log level of a whole line, which may have a container or CI prefix. By default,
 * the server applies this to pushed lines. The web UI, the `logLevel` template function and the
 * routes that count lines apply it to lines stored without a level, so they all agree.
 */
import { normalizeLevel } from "../../model/line-level.ts";
import { messageLevel } from "./message-level.ts";
import { unwrap } from "./unwrap.ts";

const MAX_INSPECTED_LENGTH = 16_384;

/**
 * Returns the first non-empty one of `labelValues`, which are the values of the line's level
 * labels. Failing that, returns the level found in the text, or else "unknown".
 */
export function lineLevel(line: string, labelValues: readonly (string | undefined)[] = []): string {
  const labelLevel = labelValues.find(Boolean);
  if (labelLevel !== undefined) return normalizeLevel(labelLevel);
  return messageLevel(unwrap(line.slice(0, MAX_INSPECTED_LENGTH)).message) || "unknown";
}
