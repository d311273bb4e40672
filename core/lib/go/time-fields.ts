/** Resolves the parsed fields of a time to a timestamp, as Go does. */
import { civilToUnixSeconds, fromWallClock, SECOND_NS } from "./civil-time.ts";
import { fixedZone, UTC, type Zone } from "./zone.ts";

export interface ZonedTime {
  /** Unix nanoseconds. */
  readonly ns: bigint;
  /** The zone that the text was in. */
  readonly zone: Zone;
}

/** The fields that have been parsed so far. */
export interface Fields {
  year: number;
  month: number;
  day: number;
  yearDay: number;
  hour: number;
  minute: number;
  second: number;
  nanosecond: number;
  isPm: boolean | undefined;
  /** The offset from UTC in seconds, if the text has one. */
  offset: number | undefined;
  isUtc: boolean;
  zoneName: string;
}

export const NO_FIELDS: Fields = {
  year: 0,
  month: -1,
  day: -1,
  yearDay: -1,
  hour: 0,
  minute: 0,
  second: 0,
  nanosecond: 0,
  isPm: undefined,
  offset: undefined,
  isUtc: false,
  zoneName: "",
};

/** Returns undefined for an invalid date. `zone` applies if the fields name none. */
export function resolveTime(fields: Fields, zone: Zone): ZonedTime | undefined {
  const date = resolveDate(fields);
  if (date === undefined) return undefined;
  const { minute, second, nanosecond } = fields;
  const wall = civilToUnixSeconds({ ...date, hour: resolveHour(fields), minute, second });
  const at = (seconds: number, location: Zone): ZonedTime => ({
    ns: BigInt(seconds) * SECOND_NS + BigInt(nanosecond),
    zone: location,
  });
  if (fields.isUtc) return at(wall, UTC);
  const { offset, zoneName } = fields;
  if (offset !== undefined) {
    const zoneOffset = zone.at(wall - offset);
    const matchesZone =
      zoneOffset.seconds === offset && (zoneName === "" || zoneOffset.abbreviation === zoneName);
    return at(wall - offset, matchesZone ? zone : fixedZone(zoneName, offset));
  }
  if (zoneName === "") return at(fromWallClock(wall, zone), zone);
  const local = fromWallClock(wall, zone);
  if (zone.at(local).abbreviation === zoneName) return at(local, zone);
  // An abbreviation unknown to the zone counts as UTC. GMT+3 sets the zone but does not shift the
  // timestamp.
  const hours = /^GMT([+-]\d+)$/.exec(zoneName)?.[1];
  return at(wall, fixedZone(zoneName, Number(hours ?? 0) * 3600));
}

function resolveHour({ hour, isPm }: Fields): number {
  if (isPm === true && hour < 12) return hour + 12;
  return isPm === false && hour === 12 ? 0 : hour;
}

/** Returns undefined if the day is invalid or contradicts the day of the year. */
function resolveDate({ year, month, day, yearDay }: Fields) {
  if (yearDay >= 0) {
    const date = new Date(civilToUnixSeconds({ year, month: 1, day: yearDay }) * 1000);
    const found = { year, month: date.getUTCMonth() + 1, day: date.getUTCDate() };
    const agrees = (month < 0 || month === found.month) && (day < 0 || day === found.day);
    return yearDay >= 1 && date.getUTCFullYear() === year && agrees ? found : undefined;
  }
  const date = { year, month: month < 0 ? 1 : month, day: day < 0 ? 1 : day };
  const back = new Date(civilToUnixSeconds(date) * 1000);
  return back.getUTCDate() === date.day && back.getUTCMonth() + 1 === date.month ? date : undefined;
}
