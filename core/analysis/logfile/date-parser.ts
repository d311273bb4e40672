/**
 * Parses the common timestamp formats of logs at a byte offset, without allocating strings:
 *
 *     2023-10-28T03:00:01.123Z     2023/10/28 03:00:01       2023-10-28 03:00:01,123 +0200
 *     28/Oct/2023:03:00:01 +0200   28-Oct-2023 03:00:01      28.10.2023 03:00:01
 *     Oct 28 03:00:01              Sat Oct 28 03:00:01 2023  Sat, 28 Oct 2023 03:00:01 GMT
 *     10/28/2023 03:00:01 AM       20231028T030001Z          I1028 03:00:01.123456
 *     1698462001.5                 1698462001123
 */
import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";
import type { Zone } from "../../lib/go/zone.ts";
import { DAY_SECONDS, daysSinceEpoch, isDate, parseMonth } from "./calendar.ts";
import { isColon, TimeOfDayParser } from "./time-of-day-parser.ts";

/** The family of a date format. The lines of one log usually share it. */
export type DateShape =
  "year-first" | "day-first" | "month-first" | "month-name" | "klog" | "epoch";

export interface DateParserOptions {
  /** The time zone for timestamps that do not specify one. */
  readonly zone: Zone;
  /**
   * The reference time in Unix seconds. A date without a year gets the latest year that puts it at
   * most a day after this time.
   */
  readonly referenceSeconds: number;
}

/**
 * The result of `read` is left in fields of the parser. The base class parses the time of day and
 * the zone, and this class the date before them.
 */
export class DateParser extends TimeOfDayParser {
  shape: DateShape = "year-first";
  /** Set if the last date had no year. */
  cycle: "year" | undefined = undefined;
  /**
   * Whether 03/04/2023 is 3 April. It is learnt from the first unambiguous date. Until then such
   * dates are rejected, except that one with AM or PM is read month first.
   */
  isDayFirst: boolean | undefined;
  /** Accepts such dates without AM or PM too: day first with dashes, month first with slashes. */
  guessesDayOrder = false;

  readonly #referenceSeconds: number;
  readonly #referenceYear: number;
  /** Caches the text of the last minute that was parsed, and its wall-clock seconds. */
  #cachedMinute: Uint8Array = new Uint8Array(0);
  #cachedMinuteSeconds = 0;

  constructor({ zone, referenceSeconds }: DateParserOptions) {
    super(zone);
    this.#referenceSeconds = referenceSeconds;
    this.#referenceYear = new Date(referenceSeconds * 1000).getUTCFullYear();
  }

  /**
   * Parses a timestamp at the start of [position, stop). On success, returns true and sets `seconds`,
   * `nanos` and `end`.
   */
  read(text: Uint8Array, position: number, textEnd: number): boolean {
    this.text = text;
    this.textEnd = textEnd;
    this.end = position;
    this.cycle = undefined;
    const first = text[position]!;
    if (position >= textEnd) return false;
    if (isDigit(first)) return this.#readCachedMinute(position) || this.#readNumeric(position);
    return isLetter(first) && (this.#readKlog(position) || this.#readMonthName(position));
  }

  /** Like `read`, for a Unix time in seconds, milliseconds, microseconds or nanoseconds. */
  readNumber(text: Uint8Array, position: number, textEnd: number): boolean {
    this.text = text;
    this.textEnd = textEnd;
    return isDigit(text[position]!) && this.#readEpoch(position, this.countDigits(position));
  }

  /** Fast path: if the text starts with the cached date, hour and minute, parses only the rest. */
  #readCachedMinute(position: number): boolean {
    const text = this.text;
    const minute = this.#cachedMinute;
    if (minute.length === 0 || position + MINUTE_PREFIX_LENGTH + 2 > this.textEnd) return false;
    for (let index = MINUTE_PREFIX_LENGTH - 1; index >= 0; index--)
      if (text[position + index] !== minute[index]) return false;
    const second = this.readTwoDigits(position + MINUTE_PREFIX_LENGTH);
    let end = position + MINUTE_PREFIX_LENGTH + 2;
    if (second < 0 || second > 59) return false;
    this.nanos = 0;
    if ((text[end] === DOT || text[end] === COMMA) && isDigit(text[end + 1]!))
      end = this.readFraction(end + 1);
    // AM and PM need the slow path.
    if (this.findMeridiemEnd(end) > 0) return false;
    this.shape = "year-first";
    return this.setResult(this.#cachedMinuteSeconds + second, end);
  }

  /** Caches a prefix of the form `2023-10-28T03:00:` for the fast path. */
  #cacheMinute(position: number, wallClockSeconds: number): void {
    const text = this.text;
    // Only a 24-hour time with a two-digit hour is cached. `#readYearFirst` shows the offsets.
    if (
      !isColon(text[position + 13]) ||
      !isColon(text[position + 16]) ||
      !isDigit(text[position + 11]!)
    )
      return;
    if (this.hasAmPm(position + 10)) return;
    // A leap second belongs to the next minute.
    if (this.readTwoDigits(position + MINUTE_PREFIX_LENGTH) === 60) return;
    this.#cachedMinute = text.slice(position, position + MINUTE_PREFIX_LENGTH);
    this.#cachedMinuteSeconds = wallClockSeconds - (((wallClockSeconds % 60) + 60) % 60);
  }

  #readNumeric(position: number): boolean {
    const digitCount = this.countDigits(position);
    const next = this.text[position + digitCount];
    if (digitCount === 4 && isDateSeparator(next)) return this.#readYearFirst(position);
    if (digitCount === 8) return this.#readCompact(position);
    if (digitCount <= 2 && digitCount > 0) return this.#readYearLast(position, digitCount);
    return digitCount >= 10 && this.#readEpoch(position, digitCount);
  }

  /**
   * Parses a date that starts with its year, and its time. The fields are at fixed offsets:
   *
   *     2023-10-28T03:00:01
   *     0    5  8  11 14 17
   */
  #readYearFirst(position: number): boolean {
    this.shape = "year-first";
    const month = this.readTwoDigits(position + 5);
    const hasEqualSeparators = this.text[position + 4] === this.text[position + 7];
    if (!hasEqualSeparators || month < 0) return false;
    const year = this.readDigits(position, 4);
    const day = this.readTwoDigits(position + 8);
    if (!this.#readTimeAfterDate(year, month, day, position + 10)) return false;
    this.#cacheMinute(position, this.wallClockSeconds);
    return true;
  }

  /** Parses a date without separators, as in `20231028T030001` or `20231028 03:00:01`. */
  #readCompact(position: number): boolean {
    this.shape = "year-first";
    const year = this.readDigits(position, 4);
    const month = this.readTwoDigits(position + 4);
    const day = this.readTwoDigits(position + 6);
    if (this.countDigits(position + 9) !== 6)
      return this.#readTimeAfterDate(year, month, day, position + 8);
    const time =
      3600 * this.readTwoDigits(position + 9) +
      60 * this.readTwoDigits(position + 11) +
      this.readTwoDigits(position + 13);
    this.nanos = 0;
    return (
      isDate(year, month, day) &&
      this.setResultOnDay(daysSinceEpoch(year, month, day), time, position + 15)
    );
  }

  /**
   * Parses a date like `28/Oct/2023`, `28 Oct 2023`, `28.10.2023` or `10/28/2023`, and its time.
   */
  #readYearLast(position: number, digitCount: number): boolean {
    const text = this.text;
    const firstNumber = this.readDigits(position, digitCount);
    const separator = text[position + digitCount];
    const secondStart = position + digitCount + 1;
    const namedMonth = this.#readMonth(secondStart);
    if (namedMonth > 0) {
      this.shape = "day-first";
      const yearStart = secondStart + 4;
      if (this.countDigits(yearStart) !== 4) return false;
      return this.#readTimeAfterDate(
        this.readDigits(yearStart, 4),
        namedMonth,
        firstNumber,
        yearStart + 4,
      );
    }
    if (!isDateSeparator(separator)) return false;
    const secondDigitCount = this.countDigits(secondStart);
    const yearStart = secondStart + secondDigitCount + 1;
    if (
      secondDigitCount < 1 ||
      secondDigitCount > 2 ||
      text[secondStart + secondDigitCount] !== separator ||
      this.countDigits(yearStart) !== 4
    )
      return false;
    const secondNumber = this.readDigits(secondStart, secondDigitCount);
    const year = this.readDigits(yearStart, 4);
    // A date with dots is always day-first. Otherwise a number over 12 must be the day. If the
    // order is still unknown, an AM or PM suffix suggests the US month-first order.
    const isUnambiguous = separator === DOT || firstNumber > 12 || secondNumber > 12;
    if (isUnambiguous && separator !== DOT) this.isDayFirst ??= firstNumber > 12;
    let isDayFirst = isUnambiguous ? separator === DOT || firstNumber > 12 : this.isDayFirst;
    if (isDayFirst === undefined) {
      const hasAmPm = this.hasAmPm(text[yearStart + 4] === COMMA ? yearStart + 5 : yearStart + 4);
      if (!hasAmPm && !this.guessesDayOrder) return false;
      isDayFirst = !hasAmPm && separator === DASH;
      if (firstNumber !== secondNumber) this.guesses.add(isDayFirst ? "day-first" : "day-order");
    }
    this.shape = isDayFirst ? "day-first" : "month-first";
    const month = isDayFirst ? secondNumber : firstNumber;
    const day = isDayFirst ? firstNumber : secondNumber;
    return this.#readTimeAfterDate(year, month, day, yearStart + 4);
  }

  /**
   * Parses a timestamp that starts with a month or weekday name, such as `Oct 28 03:00:01`, `Sat
   * Oct 28 03:00:01 2023` or `Sat, 28 Oct 2023 03:00:01 GMT`.
   */
  #readMonthName(start: number): boolean {
    const text = this.text;
    let position = start;
    if (this.#readMonth(position) < 0 || text[position + 3] === COMMA) {
      // Skip the weekday.
      if (!isLetter(text[position + 1]!) || !isLetter(text[position + 2]!)) return false;
      position += 3;
      if (text[position] === COMMA) position++;
      if (text[position] !== SPACE) return false;
      position++;
      if (isDigit(text[position]!)) {
        const digitCount = this.countDigits(position);
        return digitCount <= 2 && this.#readYearLast(position, digitCount);
      }
    }
    const hasWeekday = position > start;
    const month = this.#readMonth(position);
    if (month < 0 || text[position + 3] !== SPACE) return false;
    position += 4;
    // A single-digit day may be padded with a space.
    if (text[position] === SPACE) position++;
    const digitCount = this.countDigits(position);
    if (digitCount < 1 || digitCount > 2) return false;
    const day = this.readDigits(position, digitCount);
    position += digitCount;
    if (text[position] === COMMA) position++;
    if (text[position] !== SPACE) return false;
    this.shape = "month-name";
    if (this.countDigits(position + 1) === 4)
      return this.#readTimeAfterDate(this.readDigits(position + 1, 4), month, day, position + 5);
    const time = this.readTimeOfDay(position + 1);
    if (time < 0) return false;
    return this.#readYearAfterTime(month, day, time, hasWeekday);
  }

  /** Completes `Oct 28 03:00:01` with the year that follows it, or else with an inferred year. */
  #readYearAfterTime(month: number, day: number, time: number, hasWeekday: boolean): boolean {
    const { text, end } = this;
    const year = this.#readYearAfterSpace(end);
    if (year > 0)
      return (
        isDate(year, month, day) &&
        this.setResultOnDay(daysSinceEpoch(year, month, day), time, end + 5)
      );
    // The `date` command puts the zone before the year: `Tue May 14 05:30:07 EDT 2024`.
    let zoneEnd = end + 1;
    while (hasWeekday && zoneEnd < end + 7 && text[zoneEnd]! > SPACE) zoneEnd++;
    const yearAfterZone = hasWeekday ? this.#readYearAfterSpace(zoneEnd) : -1;
    if (!isDate(yearAfterZone, month, day)) return this.#inferYear(month, day, time);
    this.setResultOnDay(daysSinceEpoch(yearAfterZone, month, day), time, end);
    // If parsing stopped elsewhere, the zone's name was not recognised.
    if (this.end !== zoneEnd) this.guesses.add("abbreviation");
    this.end = zoneEnd + 5;
    return true;
  }

  /**
   * Returns the year that follows the space at `position`, or −1. The year must be a whole word, because
   * a host name may also begin with four digits.
   */
  #readYearAfterSpace(position: number): number {
    if (
      this.text[position] !== SPACE ||
      this.countDigits(position + 1) !== 4 ||
      !this.endsWord(position + 5)
    )
      return -1;
    const year = this.readDigits(position + 1, 4);
    // Do not mistake the start of an IPv6 address like `2001:db8::1` for a year.
    const isAddress =
      isColon(this.text[position + 5]) &&
      position + 6 < this.textEnd &&
      this.text[position + 6] !== SPACE;
    return year >= 1970 && year < 2100 && !isAddress ? year : -1;
  }

  /**
   * Parses Kubernetes' klog header, `I1028 03:00:01.123456`: a level letter, month, day and time.
   */
  #readKlog(position: number): boolean {
    const text = this.text;
    if (
      !KLOG_LEVELS.has(text[position]!) ||
      this.countDigits(position + 1) !== 4 ||
      text[position + 5] !== SPACE
    )
      return false;
    this.shape = "klog";
    const time = this.readTimeOfDay(position + 6);
    return (
      time >= 0 &&
      this.#inferYear(this.readTwoDigits(position + 1), this.readTwoDigits(position + 3), time)
    );
  }

  /**
   * Picks the latest year that is at most a day in the future, which allows for clock skew and
   * zones.
   */
  #inferYear(month: number, day: number, time: number): boolean {
    const { end } = this;
    this.guesses.add("year");
    this.cycle = "year";
    // 29 February may be up to eight years back.
    for (let year = this.#referenceYear + 1; year > this.#referenceYear - 9; year--) {
      if (!isDate(year, month, day)) continue;
      this.setResultOnDay(daysSinceEpoch(year, month, day), time, end);
      if (this.seconds <= this.#referenceSeconds + DAY_SECONDS) return true;
    }
    return false;
  }

  /** Parses the time of day that follows a date. */
  #readTimeAfterDate(year: number, month: number, day: number, position: number): boolean {
    if (!isDate(year, month, day)) return false;
    const text = this.text;
    let from = position;
    if (text[from] === COMMA) from++;
    // Kibana writes `Oct 28, 2023 @ 03:00:01`.
    if (text[from] === SPACE && text[from + 1] === AT_SIGN) from += 2;
    if (!TIME_SEPARATORS.has(text[from]!)) return false;
    // MariaDB pads the hour with a space.
    const time = this.readTimeOfDay(text[from + 1] === SPACE ? from + 2 : from + 1);
    return time >= 0 && this.setResultOnDay(daysSinceEpoch(year, month, day), time, this.end);
  }

  #readEpoch(position: number, digitCount: number): boolean {
    const isTime = this.readUnixTime(position, digitCount);
    if (isTime) this.shape = "epoch";
    return isTime;
  }

  /** Returns the month of a three-letter name, or −1. */
  #readMonth(position: number): number {
    if (position + 3 > this.textEnd) return -1;
    const text = this.text;
    return parseMonth(text[position]!, text[position + 1]!, text[position + 2]!);
  }
}

/** The length of a prefix like `2023-10-28T03:00:`. */
const MINUTE_PREFIX_LENGTH = 17;

const SPACE = 0x20;
const COMMA = 0x2c;
const DASH = 0x2d;
const DOT = 0x2e;
const SLASH = 0x2f;
const AT_SIGN = 0x40;

/** The characters that may separate a date from its time. */
const TIME_SEPARATORS = new Set([..."Tt :_-\t"].map((char) => char.charCodeAt(0)));
const KLOG_LEVELS = new Set([..."IWEF"].map((char) => char.charCodeAt(0)));

function isDateSeparator(byte: number | undefined): boolean {
  return byte === DASH || byte === SLASH || byte === DOT;
}
