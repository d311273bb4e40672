/** What a text has said of a time, and the moment that Go makes of it. */
import { fromWallClock, SECOND_NS, unixSecondsOf } from "./civil.ts";
import { fixedZone, UTC, type Zone } from "./zone.ts";

export interface ZonedTime {
  /** Unix nanoseconds. */
  readonly ns: bigint;
  /** The zone that the text was in. */
  readonly zone: Zone;
}

/** What the elements read so far have said. */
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
  /** Seconds east of Greenwich, when the text has them. */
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

/** Undefined where there is no such date. `zone` holds where the fields name none. */
export function resolve(fields: Fields, zone: Zone): ZonedTime | undefined {
  const date = dateOf(fields);
  if (date === undefined) return undefined;
  const { minute, second, nanosecond } = fields;
  const wall = unixSecondsOf({ ...date, hour: hourOf(fields), minute, second });
  const at = (seconds: number, where: Zone): ZonedTime => ({
    ns: BigInt(seconds) * SECOND_NS + BigInt(nanosecond),
    zone: where,
  });
  if (fields.isUtc) return at(wall, UTC);
  const { offset, zoneName } = fields;
  if (offset !== undefined) {
    const here = zone.at(wall - offset);
    const isHere = here.seconds === offset && (zoneName === "" || here.abbreviation === zoneName);
    return at(wall - offset, isHere ? zone : fixedZone(zoneName, offset));
  }
  if (zoneName === "") return at(fromWallClock(wall, zone), zone);
  const local = fromWallClock(wall, zone);
  if (zone.at(local).abbreviation === zoneName) return at(local, zone);
  // A name that is not in use here counts as UTC. GMT+3 has a zone of its own, and yet does not move the moment.
  const hours = /^GMT([+-]\d+)$/.exec(zoneName)?.[1];
  return at(wall, fixedZone(zoneName, Number(hours ?? 0) * 3600));
}

function hourOf({ hour, isPm }: Fields): number {
  if (isPm === true && hour < 12) return hour + 12;
  return isPm === false && hour === 12 ? 0 : hour;
}

/** The date, undefined when the month has no such day or the day of the year says otherwise. */
function dateOf({ year, month, day, yearDay }: Fields) {
  if (yearDay >= 0) {
    const date = new Date(unixSecondsOf({ year, month: 1, day: yearDay }) * 1000);
    const found = { year, month: date.getUTCMonth() + 1, day: date.getUTCDate() };
    const agrees = (month < 0 || month === found.month) && (day < 0 || day === found.day);
    return yearDay >= 1 && date.getUTCFullYear() === year && agrees ? found : undefined;
  }
  const date = { year, month: month < 0 ? 1 : month, day: day < 0 ? 1 : day };
  const back = new Date(unixSecondsOf(date) * 1000);
  return back.getUTCDate() === date.day && back.getUTCMonth() + 1 === date.month ? date : undefined;
}
