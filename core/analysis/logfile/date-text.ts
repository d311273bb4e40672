/**
 * Reads dates with times of day as logs write them, at a place in bytes and without making strings:
 *
 *     2023-10-28T03:00:01.123Z    2023/10/28 03:00:01    2023-10-28 03:00:01,123 +0200    20231028T030001Z
 *     28/Oct/2023:03:00:01 +0200  28-Oct-2023 03:00:01   28.10.2023 03:00:01              10/28/2023 03:00:01 AM
 *     Oct 28 03:00:01             Sat Oct 28 03:00:01 2023    Sat, 28 Oct 2023 03:00:01 GMT
 *     I1028 03:00:01.123456       1698462001.5           1698462001123
 */
import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";
import type { Zone } from "../../lib/go/zone.ts";
import { DAY_SECONDS, daysOf, isDate, monthOf } from "./calendar.ts";
import { isColon, TimeText } from "./time-text.ts";

/** The shape of a date: lines of one log share it. */
export type Shape = "year-first" | "day-first" | "month-first" | "month-name" | "klog" | "epoch";

export interface DateTextOptions {
  /** Holds where a date names no zone. */
  readonly zone: Zone;
  /** Unix seconds: a date without a year is the last such day up to about then. */
  readonly near: number;
}

export class DateText extends TimeText {
  shape: Shape = "year-first";
  /** Whether 03/04/2023 is the 3rd of April, learnt from the first date that tells; until then such a date is none. */
  isDayFirst: boolean | undefined;

  readonly #near: number;
  readonly #yearNear: number;
  /** The text of the last minute that was read, and what the clock showed when it began. */
  #minute: Uint8Array = new Uint8Array(0);
  #minuteWall = 0;

  constructor({ zone, near }: DateTextOptions) {
    super(zone);
    this.#near = near;
    this.#yearNear = new Date(near * 1000).getUTCFullYear();
  }

  /** True when [at, stop) begins with a date and a time of day. */
  read(text: Uint8Array, at: number, stop: number): boolean {
    this.text = text;
    this.stop = stop;
    this.end = at;
    const first = text[at]!;
    if (at >= stop) return false;
    if (isDigit(first)) return this.#inMinute(at) || this.#numbers(at);
    return isLetter(first) && (this.#klog(at) || this.#named(at));
  }

  /** The same of a text that may be a number of seconds, milliseconds, microseconds or nanoseconds alone. */
  readNumber(text: Uint8Array, at: number, stop: number): boolean {
    this.text = text;
    this.stop = stop;
    return isDigit(text[at]!) && this.#epoch(at, this.digits(at));
  }

  /** Fast path: lines of one minute begin with the same date, hour and minute. */
  #inMinute(at: number): boolean {
    const text = this.text;
    const minute = this.#minute;
    if (minute.length === 0 || at + MINUTE_SIZE + 2 > this.stop) return false;
    for (let index = MINUTE_SIZE - 1; index >= 0; index--)
      if (text[at + index] !== minute[index]) return false;
    const second = this.two(at + MINUTE_SIZE);
    let end = at + MINUTE_SIZE + 2;
    if (second < 0 || second > 59) return false;
    this.nanos = 0;
    if ((text[end] === DOT || text[end] === COMMA) && isDigit(text[end + 1]!))
      end = this.fraction(end + 1);
    // The half of the day, if there is one, is for the long way.
    if (text[end] === SPACE && (text[end + 2]! | 0x20) === M) return false;
    this.shape = "year-first";
    return this.finishAt(this.#minuteWall + second, end);
  }

  /** Keeps what `2023-10-28T03:00:` means, when that is how the time begins. */
  #keepMinute(at: number, wall: number): void {
    const text = this.text;
    if (!isColon(text[at + 13]) || !isColon(text[at + 16]) || !isDigit(text[at + 11]!)) return;
    if (this.hasHalves(at + 10)) return;
    this.#minute = text.slice(at, at + MINUTE_SIZE);
    this.#minuteWall = wall - (((wall % 60) + 60) % 60);
  }

  #numbers(at: number): boolean {
    const count = this.digits(at);
    const next = this.text[at + count];
    if (count === 4 && isDateMark(next)) {
      this.shape = "year-first";
      const month = this.two(at + 5);
      if (this.text[at + 7] !== next || month < 0) return false;
      const isTime = this.#dated(this.number(at, 4), month, this.two(at + 8), at + 10);
      if (isTime) this.#keepMinute(at, this.wall);
      return isTime;
    }
    if (count === 8) return this.#basic(at);
    if (count <= 2 && count > 0) return this.#dayOrMonth(at, count);
    return count >= 10 && this.#epoch(at, count);
  }

  /** `20231028T030001` and `20231028 03:00:01`. */
  #basic(at: number): boolean {
    this.shape = "year-first";
    const year = this.number(at, 4);
    const month = this.two(at + 4);
    const day = this.two(at + 6);
    if (this.digits(at + 9) !== 6) return this.#dated(year, month, day, at + 8);
    const time = 3600 * this.two(at + 9) + 60 * this.two(at + 11) + this.two(at + 13);
    this.nanos = 0;
    return isDate(year, month, day) && this.onDay(daysOf(year, month, day), time, at + 15);
  }

  /** `28/Oct/2023`, `28 Oct 2023`, `28.10.2023`, `10/28/2023`. */
  #dayOrMonth(at: number, count: number): boolean {
    const text = this.text;
    const first = this.number(at, count);
    const mark = text[at + count];
    const then = at + count + 1;
    const named = this.#month(then);
    if (named > 0) {
      this.shape = "day-first";
      const yearAt = then + 4;
      if (this.digits(yearAt) !== 4) return false;
      return this.#dated(this.number(yearAt, 4), named, first, yearAt + 4);
    }
    if (!isDateMark(mark)) return false;
    const size = this.digits(then);
    const yearAt = then + size + 1;
    if (size < 1 || size > 2 || text[then + size] !== mark || this.digits(yearAt) !== 4)
      return false;
    const second = this.number(then, size);
    const year = this.number(yearAt, 4);
    // Points are European; with slashes the numbers must tell. Failing that, AM or PM suggests the American order.
    const isTold = mark === DOT || first > 12 || second > 12;
    if (isTold && mark !== DOT) this.isDayFirst ??= first > 12;
    const isDayFirst = isTold ? mark === DOT || first > 12 : this.isDayFirst;
    if (isDayFirst === undefined) {
      if (!this.hasHalves(text[yearAt + 4] === COMMA ? yearAt + 5 : yearAt + 4)) return false;
      if (first !== second) this.guesses.add("day-order");
    }
    this.shape = isDayFirst ? "day-first" : "month-first";
    const [month, day] = isDayFirst ? [second, first] : [first, second];
    return this.#dated(year, month, day, yearAt + 4);
  }

  /** `Oct 28 03:00:01`, with a weekday before it or a year behind it; `Sat, 28 Oct 2023 03:00:01 GMT`. */
  #named(start: number): boolean {
    const text = this.text;
    let at = start;
    if (this.#month(at) < 0 || text[at + 3] === COMMA) {
      // A weekday says nothing that the date does not.
      if (!isLetter(text[at + 1]!) || !isLetter(text[at + 2]!)) return false;
      at += 3;
      if (text[at] === COMMA) at++;
      if (text[at] !== SPACE) return false;
      at++;
      if (isDigit(text[at]!)) {
        const count = this.digits(at);
        return count <= 2 && this.#dayOrMonth(at, count);
      }
    }
    const hasWeekday = at > start;
    const month = this.#month(at);
    if (month < 0 || text[at + 3] !== SPACE) return false;
    at += 4;
    if (text[at] === SPACE) at++;
    const count = this.digits(at);
    if (count < 1 || count > 2) return false;
    const day = this.number(at, count);
    at += count;
    if (text[at] === COMMA) at++;
    if (text[at] !== SPACE) return false;
    this.shape = "month-name";
    if (this.digits(at + 1) === 4) return this.#dated(this.number(at + 1, 4), month, day, at + 5);
    const time = this.time(at + 1);
    if (time < 0) return false;
    const { end } = this;
    const year = this.#yearAt(end);
    if (year > 0)
      return isDate(year, month, day) && this.onDay(daysOf(year, month, day), time, end + 5);
    // `date` prints a weekday, and the zone between the time and the year.
    let zoneEnd = end + 1;
    while (hasWeekday && zoneEnd < end + 7 && text[zoneEnd]! > SPACE) zoneEnd++;
    const later = hasWeekday ? this.#yearAt(zoneEnd) : -1;
    if (!isDate(later, month, day)) return this.#yearless(month, day, time);
    this.onDay(daysOf(later, month, day), time, end);
    if (this.end !== zoneEnd) this.guesses.add("abbreviation");
    this.end = zoneEnd + 5;
    return true;
  }

  /** The year after a space, or −1: a host name may begin with four digits too. */
  #yearAt(at: number): number {
    if (this.text[at] !== SPACE || this.digits(at + 1) !== 4 || !this.endsWord(at + 5)) return -1;
    const year = this.number(at + 1, 4);
    // `2001:db8::1` is an address.
    const isAddress =
      isColon(this.text[at + 5]) && at + 6 < this.stop && this.text[at + 6] !== SPACE;
    return year >= 1970 && year < 2100 && !isAddress ? year : -1;
  }

  /** `I1028 03:00:01.123456`: the level, month and day of Kubernetes' logs. */
  #klog(at: number): boolean {
    const text = this.text;
    if (!KLOG_LEVELS.has(text[at]!) || this.digits(at + 1) !== 4 || text[at + 5] !== SPACE)
      return false;
    this.shape = "klog";
    const time = this.time(at + 6);
    return time >= 0 && this.#yearless(this.two(at + 1), this.two(at + 3), time);
  }

  /** The last such day up to about now: a day ahead may be a clock or a zone, more is last year's. */
  #yearless(month: number, day: number, time: number): boolean {
    const { end } = this;
    this.guesses.add("year");
    // The 29th of February may be older yet.
    for (let year = this.#yearNear + 1; year > this.#yearNear - 9; year--) {
      if (!isDate(year, month, day)) continue;
      this.onDay(daysOf(year, month, day), time, end);
      if (this.seconds <= this.#near + DAY_SECONDS) return true;
    }
    return false;
  }

  /** The time of day behind a date. */
  #dated(year: number, month: number, day: number, at: number): boolean {
    if (!isDate(year, month, day)) return false;
    const text = this.text;
    let from = at;
    if (text[from] === COMMA) from++;
    if (!BETWEEN.has(text[from]!)) return false;
    // MariaDB pads the hour with a space.
    const time = this.time(text[from + 1] === SPACE ? from + 2 : from + 1);
    return time >= 0 && this.onDay(daysOf(year, month, day), time, this.end);
  }

  #epoch(at: number, count: number): boolean {
    const isTime = this.unixTime(at, count);
    if (isTime) this.shape = "epoch";
    return isTime;
  }

  /** The month whose three letters stand there, or −1. */
  #month(at: number): number {
    if (at + 3 > this.stop) return -1;
    const text = this.text;
    return monthOf(text[at]!, text[at + 1]!, text[at + 2]!);
  }
}

/** Bytes of `2023-10-28T03:00:`. */
const MINUTE_SIZE = 17;

const M = 0x6d;
const SPACE = 0x20;
const COMMA = 0x2c;
const DASH = 0x2d;
const DOT = 0x2e;
const SLASH = 0x2f;

/** What may stand between a date and its time: `T`, a blank, a colon, an underscore, a dash. */
const BETWEEN = new Set([..."Tt :_-"].map((char) => char.charCodeAt(0)));
const KLOG_LEVELS = new Set([..."IWEF"].map((char) => char.charCodeAt(0)));

function isDateMark(byte: number | undefined): boolean {
  return byte === DASH || byte === SLASH || byte === DOT;
}
