/** Reads times in a log without making strings: the time of day behind a date with its zone, and Unix times. `date-text.ts` has the dates. */
import { isDigit, isLetter } from "../bytes/ascii.ts";
import { fromWallClock } from "../golang/civil.ts";
import type { Zone } from "../golang/zone.ts";
import { DAY_SECONDS } from "./calendar.ts";

export class TimeText {
  /** What was read last: Unix seconds, the nanoseconds beyond them, and where it ended. */
  seconds = 0;
  nanos = 0;
  end = 0;

  protected text: Uint8Array = new Uint8Array(0);
  protected stop = 0;
  /** What the clock of the last date showed, as seconds at Greenwich. */
  protected wall = 0;
  readonly #zone: Zone;
  /** The wall clock's last quarter of an hour that was turned into a moment, and the way there. */
  #quarter = Number.NaN;
  #offset = 0;

  /** `zone` holds where a time names none. */
  constructor(zone: Zone) {
    this.#zone = zone;
  }

  /** Seconds of the day of `3:00:01.123 PM`, or −1; leaves the fraction in `nanos`. */
  protected time(at: number): number {
    const text = this.text;
    const count = this.digits(at);
    if (count < 1 || count > 2 || !isColon(text[at + count])) return -1;
    let hour = this.number(at, count);
    const minute = this.two(at + count + 1);
    let end = at + count + 3;
    let second = 0;
    if (isColon(text[end])) {
      second = this.two(end + 1);
      end += 3;
    }
    if (hour > 23 || minute < 0 || minute > 59 || second < 0 || second > 60 || end > this.stop)
      return -1;
    this.nanos = 0;
    if ((text[end] === DOT || text[end] === COMMA) && isDigit(text[end + 1]!)) {
      end = this.fraction(end + 1);
    }
    const half = text[end] === SPACE ? text[end + 1]! | 0x20 : 0;
    if ((half === A || half === P) && (text[end + 2]! | 0x20) === M && end + 3 <= this.stop) {
      if (hour > 12 || hour === 0) return -1;
      hour = (hour % 12) + (half === P ? 12 : 0);
      end += 3;
    }
    this.end = end;
    return 3600 * hour + 60 * minute + second;
  }

  protected hasHalves(at: number): boolean {
    const { end, nanos } = this;
    const found = this.time(at + 1) >= 0 && (this.text[this.end - 1]! | 0x20) === M;
    this.end = end;
    this.nanos = nanos;
    return found;
  }

  /** Reads the digits behind a point; gives where they end. */
  protected fraction(at: number): number {
    let nanos = 0;
    let end = at;
    for (let unit = 100_000_000; end < this.stop && isDigit(this.text[end]!); end++) {
      nanos += unit * (this.text[end]! - ZERO);
      unit = Math.floor(unit / 10);
    }
    this.nanos = nanos;
    return end;
  }

  /** The moment of a time on a day since 1970, in the zone that stands at `at`. */
  protected onDay(days: number, time: number, at: number): true {
    return this.finishAt(DAY_SECONDS * days + time, at);
  }

  /** The same of what the clock showed, as seconds at Greenwich. */
  protected finishAt(wall: number, at: number): true {
    this.end = at;
    this.wall = wall;
    const offset = this.#offsetAt(at);
    this.seconds = offset === undefined ? this.#fromWall(wall) : wall - offset;
    return true;
  }

  /** Seconds east of Greenwich of `Z`, `+02:00`, ` +0200`, ` UTC`; undefined when no zone is named. */
  #offsetAt(at: number): number | undefined {
    const text = this.text;
    if (text[at] === ZULU && !isLetter(text[at + 1]!)) {
      this.end = at + 1;
      return 0;
    }
    const from = text[at] === SPACE ? at + 1 : at;
    const sign = text[from];
    if (sign === PLUS || sign === DASH) {
      const hours = this.two(from + 1);
      const gap = isColon(text[from + 3]) ? 1 : 0;
      const minutes = this.two(from + 3 + gap);
      if (hours < 0 || hours > 14 || (gap === 1 && minutes < 0)) return undefined;
      // `03:00:01 -0400` is a zone, `03:00:01 -42 items` and `03:00:01 - started` are not.
      if (minutes < 0 && (from !== at || isDigit(text[from + 3]!))) return undefined;
      this.end = minutes < 0 ? from + 3 : from + 5 + gap;
      return (sign === DASH ? -1 : 1) * (3600 * hours + 60 * Math.max(minutes, 0));
    }
    for (const name of GREENWICH) {
      if (!name.every((byte, index) => text[from + index] === byte)) continue;
      if (isLetter(text[from + name.length]!)) continue;
      this.end = from + name.length;
      return 0;
    }
    return undefined;
  }

  #fromWall(wall: number): number {
    const quarter = Math.floor(wall / 900);
    if (quarter !== this.#quarter) {
      this.#quarter = quarter;
      this.#offset = wall - fromWallClock(wall, this.#zone);
    }
    return wall - this.#offset;
  }

  /** Digits tell the unit: of seconds there are ten, of milliseconds thirteen, and so on. */
  protected unixTime(at: number, count: number): boolean {
    const places = EPOCH_PLACES.get(count);
    if (places === undefined) return false;
    this.seconds = this.number(at, 10);
    this.nanos = 0;
    this.end = at + count;
    if (places > 0) this.nanos = this.number(at + 10, places) * 10 ** (9 - places);
    else if (this.text[this.end] === DOT && isDigit(this.text[this.end + 1]!))
      this.end = this.fraction(this.end + 1);
    // A longer word that begins with digits is a name of something.
    return this.end >= this.stop || !isWord(this.text[this.end]!);
  }

  protected digits(at: number): number {
    let end = at;
    while (end < this.stop && isDigit(this.text[end]!)) end++;
    return end - at;
  }

  protected number(at: number, size: number): number {
    let number = 0;
    for (let index = at; index < at + size; index++)
      number = 10 * number + this.text[index]! - ZERO;
    return number;
  }

  /** Two digits, or −1. */
  protected two(at: number): number {
    const [tens, ones] = [this.text[at]!, this.text[at + 1]!];
    if (at + 2 > this.stop || !isDigit(tens) || !isDigit(ones)) return -1;
    return 10 * (tens - ZERO) + ones - ZERO;
  }
}

const [ZERO, A, M, P] = [0x30, 0x61, 0x6d, 0x70];
const [SPACE, PLUS, COMMA, DASH, DOT, ZULU] = [0x20, 0x2b, 0x2c, 0x2d, 0x2e, 0x5a];
const GREENWICH = ["UTC", "GMT"].map((name) => [...name].map((char) => char.charCodeAt(0)));

/** Digits of a number of seconds, and how many of them are less than a second. */
const EPOCH_PLACES: ReadonlyMap<number, number> = new Map([
  [10, 0],
  [13, 3],
  [16, 6],
  [19, 9],
]);

function isWord(byte: number): boolean {
  return isDigit(byte) || isLetter(byte) || byte === 0x5f || byte === DASH || byte === DOT;
}

export function isColon(byte: number | undefined): boolean {
  return byte === 0x3a;
}
