/**
 * Parses the part of a log timestamp that follows the date, such as `03:00:01.123 +0200`, and also
 * Unix times. `DateParser` extends this class with the dates.
 *
 * It runs on every line, so it works on bytes and allocates nothing: the input and the result are
 * fields of the parser. Wall-clock seconds are the local time as written, counted as if it were
 * UTC; subtracting the zone's offset gives Unix time.
 */
import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { fromWallClock } from "../../lib/go/civil-time.ts";
import { loadZone, type Zone } from "../../lib/go/zone.ts";
import { DAY_SECONDS } from "./calendar.ts";

/** An assumption that was needed because a timestamp is ambiguous. */
export type TimeGuess =
  | "zone"
  | "abbreviation"
  | "year"
  | "date"
  | "position"
  /** Dates without a year jump by most of a year, which may be forwards or backwards. */
  | "order"
  | "day-order"
  | "day-first"
  | "repeated-hour";

export class TimeOfDayParser {
  readonly guesses = new Set<TimeGuess>();
  /** If daylight saving time repeats this local time, the seconds until it recurs; otherwise 0. */
  repeatSeconds = 0;
  /** The last result: Unix seconds, nanoseconds, and the end offset. */
  seconds = 0;
  nanos = 0;
  end = 0;

  protected text: Uint8Array = new Uint8Array(0);
  protected textEnd = 0;
  /** The wall-clock time of the last date, in seconds as if it were UTC. */
  protected wallClockSeconds = 0;
  readonly #zone: Zone;
  /** Caches the zone offset of the last wall-clock quarter hour. */
  #cachedQuarterHour = Number.NaN;
  #cachedOffset = 0;
  #cachedRepeatSeconds = 0;
  #hasMeridiem = false;

  /** `zone` applies to timestamps that do not specify a time zone. */
  constructor(zone: Zone) {
    this.#zone = zone;
  }

  /** Parses `3:00:01.123 PM` to seconds of the day, or −1. The fraction goes to `nanos`. */
  protected readTimeOfDay(position: number): number {
    const text = this.text;
    const count = this.countDigits(position);
    if (count < 1 || count > 2 || !isColon(text[position + count])) return -1;
    let hour = this.readDigits(position, count);
    const minute = this.readTwoDigits(position + count + 1);
    let end = position + count + 3;
    let second = 0;
    if (isColon(text[end])) {
      second = this.readTwoDigits(end + 1);
      end += 3;
    }
    if (hour > 23 || minute < 0 || minute > 59 || second < 0 || second > 60 || end > this.textEnd)
      return -1;
    this.nanos = 0;
    if ((text[end] === DOT || text[end] === COMMA) && isDigit(text[end + 1]!)) {
      end = this.readFraction(end + 1);
    }
    const meridiemEnd = this.findMeridiemEnd(end);
    this.#hasMeridiem = meridiemEnd > 0;
    if (meridiemEnd > 0) {
      const isPm = (text[this.#skipSpace(end)]! | LOWERCASE_BIT) === LOWERCASE_P;
      if (hour <= 12) hour = (hour % 12) + (isPm ? 12 : 0);
      end = meridiemEnd;
    }
    this.end = end;
    return 3600 * hour + 60 * minute + second;
  }

  /** Returns the end of the `PM`, `p.m.` or `p. m.` that follows a time, or −1. */
  protected findMeridiemEnd(position: number): number {
    const text = this.text;
    const start = this.#skipSpace(position);
    const letter = text[start]! | LOWERCASE_BIT;
    if (letter !== LOWERCASE_A && letter !== LOWERCASE_P) return -1;
    const hasDots = text[start + 1] === DOT;
    const last = hasDots ? this.#skipSpace(start + 2) : start + 1;
    if ((text[last]! | LOWERCASE_BIT) !== LOWERCASE_M || !this.endsWord(last + 1)) return -1;
    return hasDots && text[last + 1] === DOT ? last + 2 : last + 1;
  }

  /** Skips one space. Browsers and Java write a no-break space here, U+00A0 or U+202F. */
  #skipSpace(position: number): number {
    const text = this.text;
    if (text[position] === SPACE) return position + 1;
    if (text[position] === 0xc2 && text[position + 1] === 0xa0) return position + 2;
    const isNarrow =
      text[position] === 0xe2 && text[position + 1] === 0x80 && text[position + 2] === 0xaf;
    return isNarrow ? position + 3 : position;
  }

  /** Whether a word ends here, which distinguishes `PM` from `PM2` and `pm.example.com`. */
  protected endsWord(position: number): boolean {
    if (position >= this.textEnd) return position === this.textEnd;
    const next = this.text[position] === DOT ? position + 1 : position;
    return next === this.textEnd || !isWordByte(this.text[next]!);
  }

  /** Whether the time after the separator at `position` ends in AM or PM. Keeps the last result. */
  protected hasAmPm(position: number): boolean {
    const { end, nanos } = this;
    const found = this.readTimeOfDay(position + 1) >= 0 && this.#hasMeridiem;
    this.end = end;
    this.nanos = nanos;
    return found;
  }

  /** Reads fractional digits into `nanos`, and returns their end. */
  protected readFraction(position: number): number {
    let nanos = 0;
    let end = position;
    const { text, textEnd } = this;
    for (; end < textEnd && isDigit(text[end]!); end++)
      if (end < position + 9) nanos = 10 * nanos + text[end]! - ZERO;
    for (let digits = end - position; digits < 9; digits++) nanos *= 10;
    this.nanos = nanos;
    return end;
  }

  /** Like `setResult`, given the days since 1970 and the seconds of the day. */
  protected setResultOnDay(days: number, time: number, position: number): true {
    return this.setResult(DAY_SECONDS * days + time, position);
  }

  /** Sets the result from wall-clock seconds, with the zone written at `position`. */
  protected setResult(wallClockSeconds: number, position: number): true {
    this.end = position;
    this.wallClockSeconds = wallClockSeconds;
    this.repeatSeconds = 0;
    const offset = position < this.textEnd ? this.#readZoneOffset(position) : undefined;
    this.seconds =
      offset === undefined ? this.#wallToUnixSeconds(wallClockSeconds) : wallClockSeconds - offset;
    return true;
  }

  /**
   * Returns the offset in seconds of `Z`, `+02:00`, ` +0200` or ` UTC`; undefined if there is no
   * zone.
   */
  #readZoneOffset(position: number): number | undefined {
    const text = this.text;
    if (text[position] === ZULU && !isLetter(text[position + 1]!)) {
      this.end = position + 1;
      return 0;
    }
    const from = text[position] === SPACE ? position + 1 : position;
    const sign = text[from];
    if (sign === PLUS || sign === DASH) {
      const hours = this.readTwoDigits(from + 1);
      const colonLength = isColon(text[from + 3]) ? 1 : 0;
      const minutes = this.readTwoDigits(from + 3 + colonLength);
      if (hours < 0 || hours > 14 || (colonLength === 1 && minutes < 0)) return undefined;
      // `03:00:01 -0400` is a zone, `03:00:01 -42 items` and `03:00:01 - started` are not.
      if (minutes < 0) {
        const followsSpace = from > position;
        const isOtherNumber = followsSpace ? !this.#endsField(from + 3) : isDigit(text[from + 3]!);
        if (isOtherNumber) return undefined;
      }
      this.end = minutes < 0 ? from + 3 : from + 5 + colonLength;
      return (sign === DASH ? -1 : 1) * (3600 * hours + 60 * Math.max(minutes, 0));
    }
    return isCapital(sign!) ? this.#readNamedZone(from) : undefined;
  }

  /** Whether a field ends here, as after PostgreSQL's `-03`. */
  #endsField(position: number): boolean {
    const next = this.text[position] === SPACE ? position + 1 : position;
    return next >= this.textEnd || '[]",'.includes(String.fromCharCode(this.text[next]!));
  }

  /** Returns the offset of `CEST`, `GMT+0200` or `Europe/Berlin`. */
  #readNamedZone(from: number): number | undefined {
    const text = this.text;
    let end = from;
    let key = 0;
    // The letters are packed like the keys of the offset table, whose names have at most four
    // letters.
    for (; end < this.textEnd && isLetter(text[end]!); end++) key = (key << 7) | text[end]!;
    if (text[end] === SLASH) return this.#readRegionZone(from);
    const hours = end - from <= 4 ? OFFSET_HOURS_BY_PACKED_NAME.get(key) : undefined;
    if (hours === undefined) return undefined;
    const explicitOffset =
      hours === 0 && (text[end] === PLUS || text[end] === DASH)
        ? (this.#readZoneOffset(end) ?? this.#readShortOffset(end))
        : undefined;
    if (explicitOffset !== undefined || !this.endsWord(end)) return explicitOffset;
    this.end = end;
    if (hours !== null) return 3600 * hours;
    this.guesses.add("abbreviation");
    return undefined;
  }

  /** Parses an offset with a one-digit hour, as in `UTC+8` or `GMT+5:30`, into seconds. */
  #readShortOffset(signPosition: number): number | undefined {
    const text = this.text;
    const minutes = isColon(text[signPosition + 2]) ? this.readTwoDigits(signPosition + 3) : -1;
    const end = signPosition + (minutes < 0 ? 2 : 5);
    if (!isDigit(text[signPosition + 1]!) || !this.endsWord(end)) return undefined;
    this.end = end;
    const seconds = 3600 * (text[signPosition + 1]! - ZERO) + 60 * Math.max(minutes, 0);
    return text[signPosition] === DASH ? -seconds : seconds;
  }

  #readRegionZone(from: number): number | undefined {
    const name = REGION.exec(
      fromUtf8(this.text, from, Math.min(this.textEnd, from + MAX_REGION_BYTES)),
    )?.[0];
    const zone = name === undefined ? undefined : loadZone(name);
    if (zone === undefined) return undefined;
    this.end = from + name!.length;
    return this.wallClockSeconds - fromWallClock(this.wallClockSeconds, zone);
  }

  /** Converts a wall-clock time to Unix seconds. A repeated time gives its first occurrence. */
  #wallToUnixSeconds(wallClockSeconds: number): number {
    const quarter = Math.floor(wallClockSeconds / QUARTER_HOUR_SECONDS);
    if (quarter !== this.#cachedQuarterHour) {
      const offsetAt = (seconds: number) => this.#zone.getOffset(seconds).seconds;
      const offsetBefore = offsetAt(wallClockSeconds - DAY_SECONDS);
      const offsetAfter = offsetAt(wallClockSeconds + DAY_SECONDS);
      // The time is repeated if the clocks go back and it is valid under both offsets.
      const isRepeated =
        offsetBefore > offsetAfter &&
        offsetAt(wallClockSeconds - offsetBefore) === offsetBefore &&
        offsetAt(wallClockSeconds - offsetAfter) === offsetAfter;
      this.#cachedQuarterHour = quarter;
      this.#cachedOffset = isRepeated
        ? offsetBefore
        : wallClockSeconds - fromWallClock(wallClockSeconds, this.#zone);
      this.#cachedRepeatSeconds = isRepeated ? offsetBefore - offsetAfter : 0;
      if (this.#cachedOffset !== 0) this.guesses.add("zone");
      if (isRepeated) this.guesses.add("repeated-hour");
    }
    this.repeatSeconds = this.#cachedRepeatSeconds;
    return wallClockSeconds - this.#cachedOffset;
  }

  /**
   * Parses a Unix time of `count` digits: ten digits are seconds, thirteen milliseconds, and so on.
   */
  protected readUnixTime(position: number, count: number): boolean {
    const fractionDigits = FRACTION_DIGITS_BY_LENGTH.get(count);
    if (fractionDigits === undefined) return false;
    this.repeatSeconds = 0;
    this.seconds = this.readDigits(position, 10);
    this.nanos = 0;
    this.end = position + count;
    if (fractionDigits > 0)
      this.nanos = this.readDigits(position + 10, fractionDigits) * 10 ** (9 - fractionDigits);
    else if (this.text[this.end] === DOT && isDigit(this.text[this.end + 1]!))
      this.end = this.readFraction(this.end + 1);
    // Digits that continue into a word are an identifier.
    return this.end >= this.textEnd || !isWordByte(this.text[this.end]!);
  }

  protected countDigits(position: number): number {
    let end = position;
    while (end < this.textEnd && isDigit(this.text[end]!)) end++;
    return end - position;
  }

  protected readDigits(position: number, size: number): number {
    let number = 0;
    for (let index = position; index < position + size; index++)
      number = 10 * number + this.text[index]! - ZERO;
    return number;
  }

  /** Parses a two-digit number, or returns −1. */
  protected readTwoDigits(position: number): number {
    const tens = this.text[position]!;
    const ones = this.text[position + 1]!;
    if (position + 2 > this.textEnd || !isDigit(tens) || !isDigit(ones)) return -1;
    return 10 * (tens - ZERO) + ones - ZERO;
  }
}

const QUARTER_HOUR_SECONDS = 900;
const MAX_REGION_BYTES = 40;

/** Setting this bit turns an ASCII letter into lower case. */
const LOWERCASE_BIT = 0x20;
const UNDERSCORE = 0x5f;
const ZERO = 0x30;
const LOWERCASE_A = 0x61;
const LOWERCASE_M = 0x6d;
const LOWERCASE_P = 0x70;
const SPACE = 0x20;
const PLUS = 0x2b;
const COMMA = 0x2c;
const DASH = 0x2d;
const DOT = 0x2e;
const ZULU = 0x5a;
const SLASH = 0x2f;

const REGION =
  /^(?:Africa|America|Antarctica|Asia|Atlantic|Australia|Europe|Indian|Pacific|Etc|US)\/[\w/+-]+/;

/** Offsets from UTC in hours; null for an abbreviation that several zones share. */
const OFFSET_HOURS_BY_NAME = {
  UTC: 0,
  GMT: 0,
  WET: 0,
  WEST: 1,
  CET: 1,
  CEST: 2,
  EET: 2,
  EEST: 3,
  MSK: 3,
  SAST: 2,
  HKT: 8,
  SGT: 8,
  AWST: 8,
  JST: 9,
  KST: 9,
  ACST: 9.5,
  ACDT: 10.5,
  AEST: 10,
  AEDT: 11,
  NZST: 12,
  NZDT: 13,
  BRT: -3,
  ADT: -3,
  EDT: -4,
  EST: -5,
  CDT: -5,
  MDT: -6,
  MST: -7,
  PDT: -7,
  PST: -8,
  AKDT: -8,
  AKST: -9,
  HST: -10,
  AST: null,
  BST: null,
  CST: null,
  GST: null,
  IST: null,
};
/** Keyed by the letters packed into a number, so that a lookup allocates no string. */
const OFFSET_HOURS_BY_PACKED_NAME = new Map(
  Object.entries(OFFSET_HOURS_BY_NAME).map(([name, hours]) => [
    [...name].reduce((key, letter) => (key << 7) | letter.charCodeAt(0), 0),
    hours,
  ]),
);

function isCapital(byte: number): boolean {
  return byte >= 0x41 && byte <= 0x5a;
}

/** Maps the length of a Unix time to its number of sub-second digits. */
const FRACTION_DIGITS_BY_LENGTH: ReadonlyMap<number, number> = new Map([
  [10, 0],
  [13, 3],
  [16, 6],
  [19, 9],
]);

function isWordByte(byte: number): boolean {
  return isDigit(byte) || isLetter(byte) || byte === UNDERSCORE || byte === DASH || byte === DOT;
}

export function isColon(byte: number | undefined): boolean {
  return byte === 0x3a;
}
