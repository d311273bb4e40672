/**
 * Parses timestamps like Go's time.ParseInLocation. A layout shows how the reference time
 * `2006-01-02 15:04:05 -0700 MST` would be written. Each element of it is read into a field, and
 * the fields are then resolved to a timestamp.
 */
import { civilToUnixSeconds, fromWallClock, MONTHS, SECOND_NS, WEEKDAYS } from "./civil-time.ts";
import { tokenizeLayout } from "./time-tokens.ts";
import { fixedZone, UTC, type Zone } from "./zone.ts";

/**
 * Returns undefined if the text does not match the layout. `zone` applies if the text names none.
 */
export function parseTime(layout: string, text: string, zone: Zone): ZonedTime | undefined {
  const found = parseTimePrefix(layout, text, zone);
  return found?.rest === "" ? found : undefined;
}

/** Like `parseTime`, but allows trailing text and returns it. */
export function parseTimePrefix(
  layout: string,
  text: string,
  zone: Zone,
): (ZonedTime & { readonly rest: string }) | undefined {
  const fields = { ...NO_FIELDS };
  let rest: string | undefined = text;
  const tokens = tokenizeLayout(layout);
  for (const [index, token] of tokens.entries()) {
    if ("text" in token) rest = skipText(rest, token.text);
    else {
      const next = tokens[index + 1];
      const fractionFollows = next !== undefined && "element" in next && /^[.,]/.test(next.element);
      rest = readElement(token.element, rest, fields, fractionFollows);
    }
    if (rest === undefined) return undefined;
  }
  const time = resolveTime(fields, zone);
  return time && { ...time, rest };
}

/** Skips literal layout text. A space in the layout matches any number of spaces. */
function skipText(value: string, text: string): string | undefined {
  let rest = value;
  for (let position = 0; position < text.length;) {
    if (text[position] === " ") {
      if (rest !== "" && rest[0] !== " ") return undefined;
      while (text[position] === " ") position += 1;
      rest = rest.replace(/^ +/, "");
    } else {
      if (rest[0] !== text[position]) return undefined;
      rest = rest.slice(1);
      position += 1;
    }
  }
  return rest;
}

type NumberField = "year" | "month" | "day" | "yearDay" | "hour" | "minute" | "second";

/**
 * The numeric layout elements: pattern, field, and inclusive minimum and maximum. Any day is
 * accepted here, because `resolveDate` validates it once the month and year are known.
 */
const NUMERIC_ELEMENTS: Readonly<Record<string, readonly [RegExp, NumberField, number, number]>> = {
  "2006": [/^\d{4}/, "year", 0, 9999],
  "01": [/^\d\d/, "month", 1, 12],
  "1": [/^\d\d?/, "month", 1, 12],
  "02": [/^\d\d/, "day", 0, 99],
  "2": [/^\d\d?/, "day", 0, 99],
  _2: [/^ ?\d\d?/, "day", 0, 99],
  "002": [/^\d{3}/, "yearDay", 0, 999],
  __2: [/^ {0,2}\d{1,3}/, "yearDay", 0, 999],
  "15": [/^\d\d?/, "hour", 0, 23],
  "03": [/^\d\d/, "hour", 0, 12],
  "3": [/^\d\d?/, "hour", 0, 12],
  "04": [/^\d\d/, "minute", 0, 59],
  "4": [/^\d\d?/, "minute", 0, 59],
  "05": [/^\d\d/, "second", 0, 59],
  "5": [/^\d\d?/, "second", 0, 59],
};

/** Reads an element into the fields. Returns the remaining text, or undefined on a mismatch. */
function readElement(
  element: string,
  value: string,
  fields: Fields,
  fractionFollows: boolean,
): string | undefined {
  const number = NUMERIC_ELEMENTS[element];
  if (number !== undefined) {
    const rest = readNumber(number, value, fields);
    const isSecond = number[1] === "second";
    // Seconds may have a fraction even if the layout has none.
    if (rest === undefined || !isSecond || fractionFollows) return rest;
    return /^[.,]\d/.test(rest) ? readFraction(rest, /^[.,]\d+/, fields) : rest;
  }
  switch (element) {
    case "06":
      return readShortYear(value, fields);
    case "January":
    case "Jan":
      return readName(MONTHS, element === "Jan", value, (index) => {
        fields.month = index + 1;
      });
    case "Monday":
    case "Mon":
      // As in Go, the weekday must be a valid name but is otherwise ignored.
      return readName(WEEKDAYS, element === "Mon", value, () => {});
    case "PM":
    case "pm":
      return readAmPm(element === "PM" ? ["AM", "PM"] : ["am", "pm"], value, fields);
    case "MST":
      return readZoneName(value, fields);
    default:
      return /^[.,]/.test(element)
        ? readLayoutFraction(element, value, fields)
        : readOffset(element, value, fields);
  }
}

function readNumber(
  [pattern, field, low, high]: readonly [RegExp, NumberField, number, number],
  value: string,
  fields: Fields,
): string | undefined {
  const match = pattern.exec(value);
  if (match === null) return undefined;
  const number = Number(match[0]);
  if (number < low || number > high) return undefined;
  fields[field] = number;
  return value.slice(match[0].length);
}

function readShortYear(value: string, fields: Fields): string | undefined {
  if (!/^\d\d/.test(value)) return undefined;
  const year = Number(value.slice(0, 2));
  // As in Go, two-digit years cover 1969 to 2068.
  fields.year = year >= 69 ? 1900 + year : 2000 + year;
  return value.slice(2);
}

function readName(
  names: readonly string[],
  isShort: boolean,
  value: string,
  onMatch: (index: number) => void,
): string | undefined {
  const index = names.findIndex((full) => {
    const name = isShort ? full.slice(0, 3) : full;
    return value.slice(0, name.length).toLowerCase() === name.toLowerCase();
  });
  if (index < 0) return undefined;
  onMatch(index);
  return value.slice(isShort ? 3 : names[index]!.length);
}

function readAmPm(names: readonly string[], value: string, fields: Fields): string | undefined {
  const half = names.indexOf(value.slice(0, 2));
  if (half < 0) return undefined;
  fields.isPm = half === 1;
  return value.slice(2);
}

/** `.000` requires exactly that many digits; `.999` accepts any number, including none. */
function readLayoutFraction(element: string, value: string, fields: Fields): string | undefined {
  if (element[1] === "0") {
    return readFraction(value, new RegExp(`^[.,]\\d{${element.length - 1}}`), fields);
  }
  return /^[.,]\d/.test(value) ? readFraction(value, /^[.,]\d+/, fields) : value;
}

function readFraction(value: string, pattern: RegExp, fields: Fields): string | undefined {
  const match = pattern.exec(value);
  if (match === null) return undefined;
  fields.nanosecond = Number(match[0].slice(1, 10).padEnd(9, "0"));
  return value.slice(match[0].length);
}

function readOffset(element: string, value: string, fields: Fields): string | undefined {
  if (element.startsWith("Z") && value.startsWith("Z")) {
    fields.isUtc = true;
    return value.slice(1);
  }
  const colon = element.includes(":") ? ":" : "";
  // The element has two digits for each part that it expects: hours, minutes and seconds.
  const count = element.replace(/\D/g, "").length / 2;
  const pattern = new RegExp(`^([+-])(\\d\\d)${`${colon}(\\d\\d)`.repeat(count - 1)}`);
  const match = pattern.exec(value);
  if (match === null) return undefined;
  const [all, sign, hours, minutes = "0", seconds = "0"] = match;
  if (Number(hours) > 24 || Number(minutes) > 60 || Number(seconds) > 60) return undefined;
  const size = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
  fields.offset = sign === "-" ? -size : size;
  return value.slice(all.length);
}

/** Matches zone names such as `CET`, `EEST`, `GMT+3`, `ChST` and `+03`. */
const ZONE_NAME =
  /^(?:ChST|MeST|GMT(?:[+-]\d{1,2})?|WITA|[A-Z]{3}[A-Z]?T(?![A-Z])|[A-Z]{3}(?![A-Z])|[+-]\d\d)/;

function readZoneName(value: string, fields: Fields): string | undefined {
  if (value.startsWith("UTC")) {
    fields.isUtc = true;
    return value.slice(3);
  }
  const match = ZONE_NAME.exec(value);
  if (match === null) return undefined;
  fields.zoneName = match[0];
  return value.slice(match[0].length);
}

interface ZonedTime {
  /** Unix nanoseconds. */
  readonly ns: bigint;
  /** The zone that the text was in. */
  readonly zone: Zone;
}

/**
 * The fields that have been parsed so far. `month`, `day` and `yearDay` are -1 until they are read.
 */
interface Fields {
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

const NO_FIELDS: Fields = {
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
function resolveTime(fields: Fields, zone: Zone): ZonedTime | undefined {
  const date = resolveDate(fields);
  if (date === undefined) return undefined;
  const { minute, second, nanosecond } = fields;
  const wallSeconds = civilToUnixSeconds({ ...date, hour: resolveHour(fields), minute, second });
  const toZonedTime = (seconds: number, location: Zone): ZonedTime => ({
    ns: BigInt(seconds) * SECOND_NS + BigInt(nanosecond),
    zone: location,
  });
  if (fields.isUtc) return toZonedTime(wallSeconds, UTC);
  const { offset, zoneName } = fields;
  if (offset !== undefined) {
    const zoneOffset = zone.getOffset(wallSeconds - offset);
    const matchesZone =
      zoneOffset.seconds === offset && (zoneName === "" || zoneOffset.abbreviation === zoneName);
    return toZonedTime(wallSeconds - offset, matchesZone ? zone : fixedZone(zoneName, offset));
  }
  if (zoneName === "") return toZonedTime(fromWallClock(wallSeconds, zone), zone);
  const local = fromWallClock(wallSeconds, zone);
  if (zone.getOffset(local).abbreviation === zoneName) return toZonedTime(local, zone);
  // An abbreviation unknown to the zone counts as UTC. GMT+3 sets the zone but does not shift the
  // timestamp.
  const hours = /^GMT([+-]\d+)$/.exec(zoneName)?.[1];
  return toZonedTime(wallSeconds, fixedZone(zoneName, Number(hours ?? 0) * 3600));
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
  const normalized = new Date(civilToUnixSeconds(date) * 1000);
  return normalized.getUTCDate() === date.day && normalized.getUTCMonth() + 1 === date.month
    ? date
    : undefined;
}
