/** Parses the time and duration flags of the CLI, such as `--from`, `--to` and `--since`. */

import {
  parseTimeExpression,
  type TimeContext,
} from "../../core/analysis/logfile/time-expression.ts";
import { parseGoDuration, parsePromDuration } from "../../core/lib/go/duration.ts";
import { type Flags, rejectFlags, UsageError } from "./flags.ts";
import { resolveTimezone } from "./timezone.ts";

/** A time range in Unix nanoseconds. */
export interface Window {
  /** Undefined when the user set no bound. */
  readonly start: bigint | undefined;
  readonly end: bigint | undefined;
}

export function parseTimeRangeFlags(flags: Flags, now: bigint): Window {
  if (flags.wasPassed("from")) rejectFlags(flags, ["since"], "with --from");
  const range = { from: flags.text("from"), to: flags.text("to"), since: flags.text("since") };
  return parseTimeRange(range, { zone: resolveTimezone(flags), now, prefersPast: true });
}

/** `since` counts back from the end, and is ignored if `from` is set. */
export function parseTimeRange(
  { from, to, since }: Readonly<Record<"from" | "to" | "since", string | undefined>>,
  context: TimeContext,
): Window {
  const end =
    to === undefined ? undefined : parseTime("to", to, { ...context, prefersPast: false });
  if (from !== undefined) return { start: parseTime("from", from, context), end };
  if (since !== undefined) {
    const resolvedEnd = end ?? context.now;
    return { start: resolvedEnd - parseDuration("since", since), end: resolvedEnd };
  }
  return { start: undefined, end };
}

const HOUR = 3_600_000_000_000n;

/** Fills in missing bounds: the end defaults to now, and the start to one hour before the end. */
export function defaultToLastHour(
  { start, end }: Window,
  now: bigint,
): { start: bigint; end: bigint } {
  const resolvedEnd = end ?? now;
  return { start: start ?? resolvedEnd - HOUR, end: resolvedEnd };
}

/** Parses the value of a time flag. Throws UsageError if it is invalid. */
export function parseTime(name: string, text: string, context: TimeContext): bigint {
  const time = parseTimeExpression(text, context);
  if (time !== undefined) return time;
  const invalidDateHint = /^\d{4}-\d\d-\d\d/.test(text) ? " (there is no such day or time)" : "";
  throw new UsageError(
    `--${name} is "${text}"${invalidDateHint}, want a time such as 14:00, yesterday, 2h ago, 2026-11-23T06:00:00Z or a Unix timestamp`,
  );
}

/** Parses a Go or Prometheus duration (`90s`, `1h30m`, `7d`) into nanoseconds. */
export function parseDuration(name: string, text: string): bigint {
  for (const parse of [parsePromDuration, parseGoDuration]) {
    try {
      return parse(text);
    } catch {
      // Try the next syntax.
    }
  }
  throw new UsageError(`--${name} is "${text}", want a duration such as 90s, 1h30m or 7d`);
}
