/**
 * Loki's template functions for parsing and formatting times. The local time zone is always UTC.
 */
import { floorDivide, nsToSeconds, SECOND_NS, ZERO_TIME_NS } from "../go/civil-time.ts";
import { GoError } from "../go/go-error.ts";
import { parseDecimal } from "../go/integer.ts";
import { formatTime } from "../go/time-layout.ts";
import { parseTime } from "../go/time-parse.ts";
import { loadZone, UTC, type Zone } from "../go/zone.ts";
import { define, type FunctionTable } from "./functions.ts";
import { Int, Time } from "./values.ts";

export const TIME_FUNCTIONS: FunctionTable = {
  __timestamp__: define([], (_, { row }) => new Time(row.timeNs, UTC)),
  now: define([], (_, context) => new Time(context.now(), UTC)),
  date: define(["string", "any"], ([layout, value], context) => {
    if (value instanceof Time) return formatTime(value.ns, layout);
    if (value instanceof Int && (value.type === "int" || value.type === "int64")) {
      return formatTime(value.value * SECOND_NS, layout);
    }
    // For any other type, including strings, sprig uses the current time.
    return formatTime(context.now(), layout);
  }),
  toDate: define(["string", "string"], ([layout, text]) => parseOrZero(layout, text, UTC)),
  toDateInZone: define(["string", "string", "string"], ([layout, zone, text]) =>
    parseOrZero(layout, text, loadZone(zone) ?? UTC),
  ),
  unixEpoch: define(["time.Time"], ([{ ns }]) => `${nsToSeconds(ns)}`),
  unixEpochMillis: define(["time.Time"], ([{ ns }]) => `${floorDivide(ns, 1_000_000n)}`),
  unixEpochNanos: define(["time.Time"], ([{ ns }]) => `${ns}`),
  unixToTime: define(["string"], ([text]) => unixToTime(text)),
};

function parseOrZero(layout: string, text: string, zone: Zone): Time {
  const found = parseTime(layout, text, zone);
  return found === undefined ? new Time(ZERO_TIME_NS, UTC) : new Time(found.ns, found.zone);
}

/** Nanoseconds per unit, by the number of digits: days, s, ms, µs, ns. */
const NS_PER_UNIT_BY_DIGITS: Readonly<Record<number, bigint>> = {
  5: 86_400n * SECOND_NS,
  10: SECOND_NS,
  13: 1_000_000n,
  16: 1_000n,
  19: 1n,
};

/**
 * Parses a Unix timestamp, inferring its unit from its length. The odd `%!w(<nil>)` is part of
 * Loki's error message.
 */
function unixToTime(text: string): Time {
  const value = parseDecimal(text);
  if (typeof value === "string") {
    throw new GoError(`unable to parse time '${text}': ${value}`);
  }
  const unit = NS_PER_UNIT_BY_DIGITS[text.length];
  if (unit === undefined) throw new GoError(`unable to parse time '${text}': %!w(<nil>)`);
  return new Time(value * unit, UTC);
}
