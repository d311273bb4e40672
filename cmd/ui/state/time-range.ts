/**
 * The time range of a search. It has three forms: the text that the user types and sees, a
 * `TimeRange`, which is kept in the URL and may be relative to now, and absolute `TimeBounds`,
 * which are sent to the server. This file converts between them, and divides a range into chart
 * steps.
 */

import {
  parseTimeExpression,
  type TimeContext,
} from "../../../core/analysis/logfile/time-expression.ts";
import { parsePromDuration } from "../../../core/lib/go/duration.ts";
import type { Zone } from "../../../core/lib/go/zone.ts";
import { formatDateTime } from "../text/format-time.ts";

/** Text that names an instant rather than a day: a clock time, a Unix time or a relative time. */
const INSTANT = /:|^\d{10,}$|ago|^now/;

/** Matches `to`, `until` or a dash between spaces, or an en dash between digits. */
const RANGE_SEPARATOR = / (?:to|until|-|–) |(?<=\d) ?– ?(?=\d)/;

/** Each bound is `now`, `now-1h` or nanoseconds. */
export interface TimeRange {
  readonly from: string;
  readonly to: string;
}

/** An absolute time range in Unix nanoseconds. */
export interface TimeBounds {
  readonly start: bigint;
  readonly end: bigint;
}

export const LAST_HOUR: TimeRange = { from: "now-1h", to: "now" };

/** The presets of the range picker. */
export const RANGE_PRESETS: readonly string[] = [
  "5m",
  "15m",
  "1h",
  "3h",
  "12h",
  "24h",
  "3d",
  "7d",
  "30d",
  "today",
  "yesterday",
];

const MINUTE = 60_000_000_000n;
const DAY = 1440n * MINUTE;
/** The margin on each side of a single timestamp. */
const TIMESTAMP_MARGIN = 5n * MINUTE;

/**
 * Parses user input such as `3d`, `yesterday`, `13:00 to 14:30` or a timestamp pasted from a log.
 * Returns undefined if the text is not a time or range.
 */
export function parseRange(
  text: string,
  { zone, now }: { zone: Zone; now: bigint },
): TimeRange | undefined {
  // Both `now-6h` and `now-6h to now` become `-6h`.
  const normalized = normalizeLogTimestamp(text.trim().toLowerCase())
    .replace(/\bnow ?- ?(?=\d)/g, "-")
    .replace(/^(-\w+) to now$/, "$1")
    .replace(/^(?:last|past) (?=[a-z]+$)/, "last 1 ")
    .replace(/(?<![\d:])(\d\d?) ?([ap]m)\b/g, "$1:00$2")
    // Without seconds, `09:10-09:20` is a range and not a time with an offset.
    .replace(/((?:^| )\d\d?:\d\d(?: ?[ap]m)?)-(?=\d\d?:\d\d)/, "$1 - ")
    .replace(/((?:^| )\d\d?:\d\d:\d\d)-(?=\d\d?:\d\d:\d\d)/, "$1 - ");
  // A duration with one unit, such as `3d`, `-15m` or `last 6 hours`.
  const relative = /^(?:last |past |-)?(\d+) ?([a-z]+)$/.exec(normalized);
  if (relative !== null)
    return relativeRange(`${relative[1]}${UNITS[relative[2]!] ?? relative[2]}`);
  // A duration with several units, such as `1h30m`.
  if (/^(last |-)?(\d+[smhdw])+$/.test(normalized))
    return relativeRange(normalized.replace(/^\D+/, ""));
  // A small number is not meant as Unix seconds.
  if (/^-?\d{1,8}$/.test(normalized)) return undefined;
  const timeContext: TimeContext = { zone, now, prefersPast: true };
  const [startText = "", endText] = normalized.split(RANGE_SEPARATOR);
  const start = parseTimeExpression(startText, timeContext);
  if (start === undefined) return undefined;
  if (endText !== undefined) return parseRangeEnd(start, endText, timeContext);
  const isDay = !INSTANT.test(startText);
  if (isDay) return toTimeRange({ start, end: addCalendarDay(start, zone) });
  return toTimeRange({ start: start - TIMESTAMP_MARGIN, end: start + TIMESTAMP_MARGIN });
}

/**
 * Normalizes `[18/dec/2026:14:05:02 +0000]`, `[mon dec 05 19:15:57 2005]` and `mon, 05 dec 2005
 * 19:15:57 gmt`.
 */
function normalizeLogTimestamp(text: string): string {
  return (
    text
      .replace(/^["[]|["\]]$/g, "")
      // Access logs: `18/dec/2026:` becomes `dec 18 2026 `.
      .replace(/^(\d\d)\/([a-z]{3})\/(\d{4}):/, "$2 $1 $3 ")
      // Remove the weekday.
      .replace(/^(?:mon|tue|wed|thu|fri|sat|sun),? (?=[a-z]{3} +\d|\d+ [a-z]{3} )/, "")
      // Move the month before the day.
      .replace(/^(\d\d?) ([a-z]{3}) (\d{4})/, "$2 $1 $3")
      // Move the year before the time.
      .replace(/^([a-z]{3} +\d\d?) (\d\d:\S+(?: \S+)?) (\d{4})$/, "$1 $3 $2")
  );
}

const UNITS: Readonly<Record<string, string>> = {
  sec: "s",
  second: "s",
  seconds: "s",
  min: "m",
  minute: "m",
  minutes: "m",
  mins: "m",
  secs: "s",
  hr: "h",
  hrs: "h",
  hour: "h",
  hours: "h",
  day: "d",
  days: "d",
  week: "w",
  weeks: "w",
};

function relativeRange(duration: string): TimeRange | undefined {
  try {
    return parsePromDuration(duration) > 0n ? { from: `now-${duration}`, to: "now" } : undefined;
  } catch {
    return undefined;
  }
}

/** In `13:00 to 14:30`, the end is on the day of the start or on the next day. */
function parseRangeEnd(
  start: bigint,
  text: string,
  timeContext: TimeContext,
): TimeRange | undefined {
  if (text === "now") return { from: String(start), to: "now" };
  const isClock = /^\d{1,2}:\d\d/.test(text);
  const end = parseTimeExpression(
    text,
    isClock ? { ...timeContext, now: start, prefersPast: false } : timeContext,
  );
  if (end === undefined) return undefined;
  if (end > start) return toTimeRange({ start, end });
  return isClock ? toTimeRange({ start, end: addCalendarDay(end, timeContext.zone) }) : undefined;
}

/** Returns the same local time on the next day, which daylight saving can put 23 or 25 hours away. */
function addCalendarDay(time: bigint, zone: Zone): bigint {
  const offsetAt = (ns: bigint) => secondsToNs(zone.getOffset(Number(ns / 1_000_000_000n)).seconds);
  const next = time + DAY;
  const adjusted = next + offsetAt(time) - offsetAt(next);
  // The offsets differ if the clock change skips that local time.
  return offsetAt(adjusted) === offsetAt(next) ? adjusted : next;
}

export function toTimeRange({ start, end }: TimeBounds): TimeRange {
  return { from: String(start), to: String(end) };
}

/** Throws for malformed bounds; those from the URL are validated beforehand with `isValidRange`. */
export function resolveRange({ from, to }: TimeRange, now: bigint): TimeBounds {
  return { start: resolveBound(from, now), end: resolveBound(to, now) };
}

/** Converts a link's bound in RFC 3339, or in Unix seconds, milliseconds or microseconds. */
export function normalizeBound(text: string): string {
  const digits = /^\d{4}-\d\d-\d\dT/.test(text) ? String(Date.parse(text)) : text;
  return /^\d{10}(?:\d{3}){0,2}$/.test(digits) ? digits.padEnd(19, "0") : text;
}

export function isValidRange({ from, to }: TimeRange, now = nowNs()): boolean {
  if (![from, to].every((bound) => /^(\d{1,19}$|now)/.test(bound))) return false;
  try {
    return resolveBound(from, now) < resolveBound(to, now);
  } catch {
    return false;
  }
}

function resolveBound(text: string, now: bigint): bigint {
  if (text === "now") return now;
  if (text.startsWith("now-")) return now - parsePromDuration(text.slice(4));
  return BigInt(text);
}

const UNIT_NAMES: Readonly<Record<string, string>> = {
  s: "second",
  m: "minute",
  h: "hour",
  d: "day",
  w: "week",
};

/**
 * Formats a range for display, such as `Last 1 hour`, `13:00 – 14:30` or `2026-12-18 13:00 –
 * 14:30`.
 */
export function formatRange(
  timeRange: TimeRange,
  timeContext: { zone: Zone; now: bigint },
): string {
  const relative = /^now-(\d+)([smhdw])$/.exec(timeRange.from);
  if (timeRange.to === "now" && relative !== null) {
    const [, count, unit] = relative;
    return `Last ${count} ${UNIT_NAMES[unit!]}${count === "1" ? "" : "s"}`;
  }
  if (timeRange.to === "now" && timeRange.from.startsWith("now-"))
    return `Last ${timeRange.from.slice(4)}`;
  const { start, end } = resolveRange(timeRange, timeContext.now);
  const startText = formatDateTime(start, timeContext);
  if (timeRange.to === "now") return `${startText} – now`;
  // Do not repeat the date.
  const startShowsDate = startText.includes(" ");
  const impliedDay = startShowsDate ? start : timeContext.now;
  return `${startText} – ${formatDateTime(end, { zone: timeContext.zone, now: impliedDay })}`;
}

/** Shifts the range by `steps` times its length. */
export function shiftRange(timeRange: TimeRange, steps: number, now: bigint): TimeRange {
  const { start, end } = resolveRange(timeRange, now);
  const length = (end - start) * BigInt(steps);
  return toTimeRange({ start: start + length, end: end + length });
}

const STEP_SECONDS = [
  1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200,
];

/**
 * Returns the smallest round step, in seconds, that divides the range into at most the given number
 * of steps.
 */
export function chooseStepSeconds({ start, end }: TimeBounds, maxSteps: number): number {
  const minimum = Number(end - start) / 1e9 / maxSteps;
  return STEP_SECONDS.find((step) => step >= minimum) ?? 86_400 * Math.ceil(minimum / 86_400);
}

const MAX_CHOSEN_STEPS = 1500;

/** The steps that the user can choose for a range, in seconds. */
export function allowedSteps({ start, end }: TimeBounds): number[] {
  const seconds = Number(end - start) / 1e9;
  return [...STEP_SECONDS, 86_400].filter(
    (step) => step <= seconds && seconds / step <= MAX_CHOSEN_STEPS,
  );
}

export function nowNs(): bigint {
  return secondsToNs(Date.now() / 1000);
}

/** Rounds to the millisecond. */
export function secondsToNs(seconds: number): bigint {
  return BigInt(Math.round(seconds * 1000)) * 1_000_000n;
}
