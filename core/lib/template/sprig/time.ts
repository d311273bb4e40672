/** Sprig's functions over moments and durations. The program's own zone is UTC. */
import { SECOND_NS, secondsOf } from "../../go/civil.ts";
import { parseGoDuration, printGoDuration } from "../../go/duration.ts";
import { GoError } from "../../go/go-error.ts";
import { formatTime } from "../../go/time-layout.ts";
import { loadZone, UTC, type Zone } from "../../go/zone.ts";
import { toInt64 } from "../cast.ts";
import { type CallContext, define, type FunctionTable, type GoFunction } from "../functions.ts";
import { Int, Time, type Value } from "../values.ts";

const inZone = define(["string", "any", "string"], ([layout, value, zone], context) =>
  formatTime(momentOf(value, context), layout, loadZone(zone) ?? UTC),
);

export const SPRIG_TIME: FunctionTable = {
  dateInZone: inZone,
  date_in_zone: inZone,
  dateModify: modify((time) => time),
  date_modify: modify((time) => time),
  mustDateModify: modify(refuse),
  must_date_modify: modify(refuse),
  htmlDate: define(["any"], ([value], context) =>
    formatTime(momentOf(value, context), "2006-01-02"),
  ),
  htmlDateInZone: define(["any", "string"], ([value, zone], context) =>
    formatTime(momentOf(value, context), "2006-01-02", loadZone(zone) ?? UTC),
  ),
  ago: define(["any"], ([value], context) => {
    const passed = context.now() - momentOf(value, context);
    return printGoDuration(rounded(passed, SECOND_NS));
  }),
  duration: define(["any"], ([value]) => printGoDuration(toInt64(value) * SECOND_NS)),
  durationRound: define(["any"], ([value], context) => roundedText(spanOf(value, context))),
};

function refuse(_: Time, text: string): never {
  throw new GoError(`time: invalid duration "${text}"`);
}

function modify(otherwise: (time: Time, text: string) => Value): GoFunction {
  return define(["string", "time.Time"], ([text, time]) => {
    try {
      return new Time(time.ns + parseGoDuration(text), time.zone as Zone);
    } catch {
      return otherwise(time, text);
    }
  });
}

/** A moment, seconds since 1970, or now for whatever else is given. */
function momentOf(value: Value, context: CallContext): bigint {
  if (value instanceof Time) return value.ns;
  if (value instanceof Int) return value.value * SECOND_NS;
  return context.now();
}

function spanOf(value: Value, context: CallContext): bigint {
  if (value instanceof Time) return context.now() - value.ns;
  if (value instanceof Int) return value.value;
  try {
    return parseGoDuration(String(value ?? ""));
  } catch {
    return 0n;
  }
}

function rounded(ns: bigint, unit: bigint): bigint {
  const half = ns < 0n ? -unit / 2n : unit / 2n;
  return ((ns + half) / unit) * unit;
}

const UNITS: readonly (readonly [name: string, seconds: number])[] = [
  ["y", 31_536_000],
  ["mo", 2_592_000],
  ["d", 86_400],
  ["h", 3_600],
  ["m", 60],
  ["s", 1],
];

function roundedText(ns: bigint): string {
  const seconds = Math.abs(secondsOf(ns));
  const unit = UNITS.find(([, size]) => seconds > size);
  return unit === undefined ? "0s" : `${Math.floor(seconds / unit[1])}${unit[0]}`;
}
