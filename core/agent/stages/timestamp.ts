/** The `timestamp` stage: parses an entry's timestamp from an extracted value. */

import { toCivilTime } from "../../lib/go/civil-time.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { parseTime } from "../../lib/go/time-parse.ts";
import { NAMED_LAYOUTS } from "../../lib/go/time-tokens.ts";
import { loadZone, UTC, type Zone } from "../../lib/go/zone.ts";
import { evictOldest } from "../../model/maps.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Entry, formatExtracted } from "../entry.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeNames, decodeStage, type YamlValue } from "../stage-config.ts";

export const TIMESTAMP_SCHEMA = {
  source: "string",
  format: "string",
  fallback_formats: "any",
  location: "string",
  action_on_failure: "string",
} as const;

const ACTIONS = ["skip", "fudge"];

/** The limit on streams whose last timestamp is remembered. */
const MAX_CACHE_SIZE = 10_000;

export function timestampStage(config: YamlValue, { clock }: StageDeps): SimpleStage {
  const settings = decodeStage(config, TIMESTAMP_SCHEMA);
  const { source = "", format = "", location = "", action_on_failure: action } = settings;
  if (source === "")
    throw new GoError("timestamp source value is required if timestamp is specified");
  if (format === "") throw new GoError("timestamp format is required");
  const zone = location === "" ? UTC : loadZone(location);
  if (zone === undefined) {
    throw new GoError(`invalid location specified: unknown time zone ${location}`);
  }
  if (action !== undefined && !ACTIONS.includes(action)) {
    throw new GoError(`invalid action on failure (supported values are [${ACTIONS.join(" ")}])`);
  }
  const formats = [format, ...decodeNames(settings.fallback_formats ?? null)];
  const parsers = formats.map((name) => createTimeParser(name, zone, clock));
  const parseEntryTime = (entry: Entry) => {
    const text = formatExtracted(entry.getExtracted(source));
    if (text === undefined) return undefined;
    for (const parse of parsers) {
      const time = parse(text);
      if (time !== undefined) return time;
    }
    return undefined;
  };
  if (action === "skip") {
    return (entry) => {
      entry.time = parseEntryTime(entry) ?? entry.time;
      return true;
    };
  }
  // The default action is "fudge": an entry without a valid time follows its stream's last one.
  const lastTimeByStream = new Map<string, bigint>();
  return (entry) => {
    const key = entry.labels.text;
    const previous = lastTimeByStream.get(key);
    // On failure, use the previous timestamp plus one nanosecond, which preserves the order.
    const time = parseEntryTime(entry) ?? (previous === undefined ? undefined : previous + 1n);
    if (time === undefined) return true;
    entry.time = time;
    lastTimeByStream.set(key, time);
    evictOldest(lastTimeByStream, MAX_CACHE_SIZE);
    return true;
  };
}

type TimeParser = (text: string) => bigint | undefined;

const UNITS: Readonly<Record<string, bigint>> = { UnixMs: 1_000_000n, UnixUs: 1_000n, UnixNs: 1n };

/** `format` is a Go time layout, or a name such as `RFC3339` or `UnixMs`. */
export function createTimeParser(format: string, zone: Zone, clock: Clock): TimeParser {
  if (format === "Unix") return parseUnixSeconds;
  const unit = Object.hasOwn(UNITS, format) ? UNITS[format] : undefined;
  if (unit !== undefined) {
    return (text) => (/^[+-]?\d+$/.test(text) ? asInt64(BigInt(text) * unit) : undefined);
  }
  const layout = Object.hasOwn(NAMED_LAYOUTS, format) ? NAMED_LAYOUTS[format]! : format;
  // Go layouts write the year as `2006` or `06`.
  const hasYear = /2006|06/.test(layout);
  if (hasYear) {
    if (layout === NAMED_LAYOUTS["RFC3339Nano"] || layout === NAMED_LAYOUTS["RFC3339"]) {
      return (text) => parseUtcFast(text) ?? parseTime(layout, text, zone)?.ns;
    }
    return (text) => parseTime(layout, text, zone)?.ns;
  }
  return (text) => parseWithoutYear(layout, text, zone, clock);
}

/** Caches the timestamp at which each minute starts, keyed by a prefix like `2023-11-02T04:36:`. */
const MINUTE_STARTS = new Map<string, bigint>();

const SECONDS_INDEX = "2023-11-02T04:36:".length;
const DOT_INDEX = SECONDS_INDEX + 2;
const MAX_FRACTION_DIGITS = 9;
const CHAR_ZERO = "0".charCodeAt(0);

/**
 * A fast path for UTC times like `2023-11-02T04:36:20.161Z`, which container runtimes write on
 * every line. Returns undefined for any other form. The start of the minute comes from a cache. The
 * seconds are read as one integer without the dot (20161), which is then scaled to nanoseconds.
 */
function parseUtcFast(text: string): bigint | undefined {
  const zoneIndex = text.length - 1;
  if (zoneIndex < DOT_INDEX || text[zoneIndex] !== "Z") return undefined;
  const fractionDigits = Math.max(0, zoneIndex - DOT_INDEX - 1);
  if (fractionDigits > MAX_FRACTION_DIGITS) return undefined;
  if (zoneIndex > DOT_INDEX && (text[DOT_INDEX] !== "." || fractionDigits === 0)) return undefined;
  // Consecutive lines share the prefix up to the minute.
  const minute = text.slice(0, SECONDS_INDEX);
  let start = MINUTE_STARTS.get(minute);
  if (start === undefined) {
    start = parseTime(NAMED_LAYOUTS["RFC3339"]!, `${minute}00Z`, UTC)?.ns;
    if (start === undefined) return undefined;
    if (MINUTE_STARTS.size >= MAX_CACHE_SIZE) MINUTE_STARTS.clear();
    MINUTE_STARTS.set(minute, start);
  }
  let scaledSeconds = 0;
  for (let index = SECONDS_INDEX; index < zoneIndex; index++) {
    if (index === DOT_INDEX) continue;
    const digit = text.charCodeAt(index) - CHAR_ZERO;
    if (digit < 0 || digit > 9) return undefined;
    scaledSeconds = scaledSeconds * 10 + digit;
  }
  if (scaledSeconds >= 60 * 10 ** fractionDigits) return undefined;
  return start + BigInt(scaledSeconds * 10 ** (MAX_FRACTION_DIGITS - fractionDigits));
}

function parseUnixSeconds(text: string): bigint | undefined {
  const [, seconds, fraction = ""] = /^([+-]?\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  if (seconds === undefined) return undefined;
  return asInt64(BigInt(seconds) * 1_000_000_000n + BigInt(fraction.slice(0, 9).padEnd(9, "0")));
}

function asInt64(nanoseconds: bigint): bigint | undefined {
  return BigInt.asIntN(64, nanoseconds) === nanoseconds ? nanoseconds : undefined;
}

const LEAP_YEAR = 2024;

/**
 * Parses a time that has no year, assuming the current one. A December date read in January gets
 * the previous year, and a January date read in December gets the next.
 */
function parseWithoutYear(
  layout: string,
  text: string,
  zone: Zone,
  clock: Clock,
): bigint | undefined {
  const parseInYear = (year: number) => parseTime(`2006 ${layout}`, `${year} ${text}`, zone)?.ns;
  const now = toCivilTime(clock.now(), zone);
  // The first parse finds the month. It uses a leap year so that 29 February is valid.
  const inLeapYear = parseInYear(LEAP_YEAR);
  if (inLeapYear === undefined) return undefined;
  const { month } = toCivilTime(inLeapYear, zone);
  let { year } = now;
  if (month === 12 && now.month === 1) year--;
  else if (month === 1 && now.month === 12) year++;
  const found = parseInYear(year);
  if (found !== undefined) return found;
  // In a non-leap year, 29 February becomes 1 March.
  const leapDayStart = parseTime("2006-01-02", `${LEAP_YEAR}-02-29`, zone)!.ns;
  return parseTime("2006-01-02", `${year}-03-01`, zone)!.ns + inLeapYear - leapDayStart;
}
