/**
 * Parses timestamps for `lokits ingest --timestamp-format`. A format is one of Promtail's names,
 * such as `RFC3339` or `UnixMs`, or a Go time layout, such as `2006-01-02 15:04:05.000`.
 */

import {
  createTimeParser,
  FORMAT_NAMES,
  parseUnixPrefix,
  type TimePrefixParser,
} from "../../../core/analysis/logfile/time-format.ts";
import { parseRfc3339 } from "../../../core/lib/go/rfc3339.ts";
import { UTC } from "../../../core/lib/go/zone.ts";
import { UsageError } from "../../terminal/flags.ts";

/** Parses a timestamp to Unix nanoseconds, or returns undefined. */
export type TimestampParser = (text: string) => bigint | undefined;

/**
 * Returns the parser for a format name or Go layout. The default accepts RFC 3339, or a Unix time
 * whose unit is inferred from its number of digits. `referenceMs` is used to infer a missing year.
 */
export function createTimestampParser(
  name: string | undefined,
  referenceMs: number,
  zone = UTC,
): TimestampParser {
  if (name === undefined) return guessTime;
  const read = createTimeParser(name, { zone, referenceMs });
  if (read === undefined) {
    throw new UsageError(
      `--timestamp-format is "${name}", want a layout such as 2006-01-02 15:04:05 or one of ${FORMAT_NAMES.join(", ")}`,
    );
  }
  return (text) => requireFullMatch(read(text));
}

function requireFullMatch(found: ReturnType<TimePrefixParser>): bigint | undefined {
  return found?.rest === "" ? found.ns : undefined;
}

function guessTime(text: string): bigint | undefined {
  // If the text is a number, count its digits before the decimal point.
  const digits = /^-?(\d+)(\.\d+)?$/.exec(text)?.[1]?.length;
  // A space between the date and the time is accepted in place of "T".
  if (digits === undefined) return parseRfc3339(text.replace(/^(\S+) (?=\S)/, "$1T"));
  return requireFullMatch(parseUnixPrefix(text, guessUnitExponent(digits)));
}

/** Returns the power of ten that converts a Unix time with this many digits to nanoseconds. */
function guessUnitExponent(digits: number): number {
  if (digits <= 11) return 9; // Seconds.
  if (digits <= 14) return 6; // Milliseconds.
  if (digits <= 17) return 3; // Microseconds.
  return 0;
}
