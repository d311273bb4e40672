/** The methods that templates can call on times, months, weekdays and durations. */

import { compareBigInts, maxBigInt, minBigInt } from "../../model/bigints.ts";
import {
  civilToUnixSeconds,
  floorDivide,
  fromWallClock,
  nsToSeconds,
  SECOND_NS,
  toCivilTime,
  ZERO_TIME_NS,
} from "../go/civil-time.ts";
import { quote } from "../go/quote.ts";
import { formatTime } from "../go/time-layout.ts";
import { UTC } from "../go/zone.ts";
import type { GoFunction } from "./functions.ts";
import { define, type FunctionTable } from "./functions.ts";
import type { Scope } from "./scope.ts";
import { Int, printValue, Time, typeName, type Value } from "./values.ts";

/** Methods with several results, which templates cannot call. */
const RESULT_COUNTS: Readonly<Record<string, number>> = { Clock: 3, Date: 3, ISOWeek: 2, Zone: 2 };

/** Returns the methods of a value, bound to that value. */
function bindMethods(value: Value): FunctionTable {
  if (value instanceof Time) return timeMethods(value);
  if (!(value instanceof Int) || !value.type.startsWith("time.")) return {};
  const text = { String: define([], () => printValue(value)) };
  return value.type === "time.Duration" ? { ...text, ...durationMethods(value.value) } : text;
}

/** Returns the number of results of a Go method. Templates cannot call one with several. */
function countResults(value: Value, name: string): number {
  return value instanceof Time && Object.hasOwn(RESULT_COUNTS, name) ? RESULT_COUNTS[name]! : 1;
}

function timeMethods({ ns, zone }: Time): FunctionTable {
  const civil = () => toCivilTime(ns, zone);
  const duration = (value: bigint) => new Int(value, "time.Duration");
  return {
    Unix: define([], () => new Int(nsToSeconds(ns), "int64")),
    UnixMilli: define([], () => new Int(floorDivide(ns, 1_000_000n), "int64")),
    UnixMicro: define([], () => new Int(floorDivide(ns, 1_000n), "int64")),
    UnixNano: define([], () => new Int(BigInt.asIntN(64, ns), "int64")),
    Year: define([], () => new Int(civil().year)),
    Month: define([], () => new Int(civil().month, "time.Month")),
    Day: define([], () => new Int(civil().day)),
    YearDay: define([], () => new Int(civil().yearDay)),
    Weekday: define([], () => new Int(civil().weekday, "time.Weekday")),
    Hour: define([], () => new Int(civil().hour)),
    Minute: define([], () => new Int(civil().minute)),
    Second: define([], () => new Int(civil().second)),
    Nanosecond: define([], () => new Int(civil().nanosecond)),
    Format: define(["string"], ([layout]) => formatTime(ns, layout, zone)),
    String: define([], () => printValue(new Time(ns, zone))),
    UTC: define([], () => new Time(ns, UTC)),
    Local: define([], () => new Time(ns, UTC)),
    IsZero: define([], () => ns === ZERO_TIME_NS),
    Before: define(["time.Time"], ([other]) => ns < other.ns),
    After: define(["time.Time"], ([other]) => ns > other.ns),
    Equal: define(["time.Time"], ([other]) => ns === other.ns),
    Compare: define(["time.Time"], ([other]) => new Int(compareBigInts(ns, other.ns))),
    Sub: define(["time.Time"], ([other]) => duration(clampToInt64(ns - other.ns))),
    Add: define(["time.Duration"], ([delta]) => new Time(ns + delta.value, zone)),
    AddDate: define(["int", "int", "int"], (amounts) => addDate(new Time(ns, zone), amounts)),
    Truncate: define(["time.Duration"], ([unit]) => new Time(truncate(ns, unit.value), zone)),
    Round: define(
      ["time.Duration"],
      ([unit]) => new Time(truncate(ns + unit.value / 2n, unit.value), zone),
    ),
  };
}

function durationMethods(ns: bigint): FunctionTable {
  const whole = (unitNs: bigint) => define([], () => new Int(ns / unitNs, "int64"));
  const inUnits = (unitNs: bigint) =>
    define([], () => Number(ns / unitNs) + Number(ns % unitNs) / Number(unitNs));
  return {
    Hours: inUnits(3600n * SECOND_NS),
    Minutes: inUnits(60n * SECOND_NS),
    Seconds: inUnits(SECOND_NS),
    Milliseconds: whole(1_000_000n),
    Microseconds: whole(1_000n),
    Nanoseconds: whole(1n),
  };
}

function clampToInt64(ns: bigint): bigint {
  return maxBigInt(-(2n ** 63n), minBigInt(ns, 2n ** 63n - 1n));
}

/** Rounds down to a multiple of `unit` since Go's zero time. */
function truncate(ns: bigint, unit: bigint): bigint {
  if (unit <= 0n) return ns;
  const sinceZeroTime = ns - ZERO_TIME_NS;
  const rest = sinceZeroTime % unit;
  return ns - (rest < 0n ? rest + unit : rest);
}

/** Days past the end of a month roll over. */
function addDate({ ns, zone }: Time, [years, months, days]: readonly [Int, Int, Int]): Time {
  const { year, month, day, hour, minute, second, nanosecond } = toCivilTime(ns, zone);
  const wall = civilToUnixSeconds({
    year: year + Number(years.value),
    month: month + Number(months.value),
    day: day + Number(days.value),
    hour,
    minute,
    second,
  });
  return new Time(BigInt(fromWallClock(wall, zone)) * SECOND_NS + BigInt(nanosecond), zone);
}

/** Returns a callable method, or throws Go's error. */
export function findMethod(receiver: Value, name: string, scope: Scope): GoFunction {
  const results = countResults(receiver, name);
  if (results > 1) {
    throw scope.error(`can't call method/function ${quote(name)} with ${results} results`);
  }
  const methods = bindMethods(receiver);
  if (Object.hasOwn(methods, name)) return methods[name]!;
  throw scope.error(`can't evaluate field ${name} in type ${typeName(receiver)}`);
}
