/**
 * Finds where a line says when it was written: at its start, in the brackets of an access log, or in its
 * time field when it is JSON, logfmt or CSV, or where `formats.ts` says; never in its text. A log's first lines settle where and how,
 * so that a date which begins a line of a message is not taken for the line's time.
 */

import { isDigit } from "../../lib/bytes/ascii.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { DateText, type DateTextOptions, type Shape } from "./date-text.ts";
import { TIME_FORMS } from "./formats.ts";
import { dateStart } from "./line-start.ts";
import {
  type Accept,
  type CsvColumn,
  columnOf,
  csvColumn,
  findInJson,
  findInLogfmt,
} from "./time-fields.ts";
import { isColon, type TimeGuess } from "./time-text.ts";
import { unwrap } from "./unwrap.ts";

/** Where in a line its time stands. */
type TimePlace = "start" | "brackets" | "json" | "logfmt" | "csv" | "table";

/** So much of the timed lines must agree for the rest to be held to it. */
const SETTLED_SHARE = 0.8;
/** An access log has its time behind address and names. */
const BRACKETS_WITHIN = 200;

/** What the first lines of a log have told, as plain data: whoever has it reads any part of the log alike. */
export interface LearntTimes {
  readonly settled:
    | { readonly place: TimePlace; readonly shape: Shape; readonly firstSeconds: number }
    | undefined;
  readonly csv: CsvColumn | undefined;
  readonly isDayFirst: boolean | undefined;
}

const NOTHING_LEARNT = { settled: undefined, csv: undefined, isDayFirst: undefined };

export class LineTime {
  readonly #date: DateText;
  #settled: LearntTimes["settled"];
  #place: TimePlace = "start";
  #csv: CsvColumn | undefined;
  readonly #near: number;

  constructor(options: DateTextOptions, learnt: LearntTimes = NOTHING_LEARNT) {
    this.#date = new DateText(options);
    this.#date.isDayFirst = learnt.isDayFirst;
    this.#near = options.near;
    this.#settled = learnt.settled;
    this.#csv = learnt.csv;
  }

  get learnt(): LearntTimes {
    return { settled: this.#settled, csv: this.#csv, isDayFirst: this.#date.isDayFirst };
  }

  /** Unix seconds of the line that was found last, and the nanoseconds beyond them. */
  get seconds(): number {
    return this.#date.seconds;
  }

  get nanos(): number {
    return this.#date.nanos;
  }

  get repeatSeconds(): number {
    return this.#date.repeatSeconds;
  }

  get guesses(): ReadonlySet<TimeGuess> {
    return this.#date.guesses;
  }

  /** Looks at the first lines of a log. `starts` and `ends` are those of lines in `text`. */
  learn(text: Uint8Array, starts: ArrayLike<number>, ends: ArrayLike<number>): void {
    if (starts.length === 0) return;
    this.#csv = csvColumn(text, starts[0]!, ends[0]!);
    const votes = new Map<string, number>();
    let timed = 0;
    let firstSeconds = Number.POSITIVE_INFINITY;
    // Twice: the first time tells of days and months what single lines do not.
    for (let row = 0; row < starts.length; row++) this.find(text, starts[row]!, ends[row]!);
    this.#date.guesses.delete("day-order");
    for (let row = 0; row < starts.length; row++) {
      if (!this.find(text, starts[row]!, ends[row]!)) continue;
      const key = `${this.#place} ${this.#date.shape}`;
      votes.set(key, (votes.get(key) ?? 0) + 1);
      timed++;
      firstSeconds = Math.min(firstSeconds, this.seconds);
    }
    const [most] = [...votes].sort(([, a], [, b]) => b - a);
    if (most === undefined || most[1] < SETTLED_SHARE * timed) return;
    const [place, shape] = most[0].split(" ") as [TimePlace, Shape];
    this.#settled = { place, shape, firstSeconds };
  }

  /** True when the line has a time. */
  find(text: Uint8Array, start: number, end: number): boolean {
    const settled = this.#settled;
    if (settled === undefined) return this.#anywhere(text, start, end);
    if (
      this.#at(settled.place, text, start, end) &&
      (settled.place === "table" || this.#date.shape === settled.shape)
    )
      return true;
    if (text[start]! <= 0x20 && text[start] !== 0x1b) return false;
    if (settled.place === "csv" || !this.#anywhere(text, start, end)) return false;
    if (this.#place === "table" || this.#place === "brackets") return true;
    // Programs that share a log have their own forms. A date outside the life of the log is data.
    const { seconds } = this;
    const isInLife =
      seconds >= settled.firstSeconds - DAY_SECONDS &&
      seconds <= Math.max(this.#near, settled.firstSeconds) + DAY_SECONDS;
    const isBareNumber = this.#place === "start" && this.#date.shape === "epoch";
    return (isInLife && !isBareNumber) || this.#at("table", text, start, end);
  }

  #anywhere(text: Uint8Array, start: number, end: number): boolean {
    if (!mayHaveTime(text, start, end)) return false;
    for (const place of PLACES) {
      this.#place = place;
      if (this.#at(place, text, start, end)) return true;
    }
    return false;
  }

  /** The time of a wrapper, of one of the special forms, or of the message inside a wrapper. */
  #byTable(line: string): boolean {
    const { time, message } = unwrap(line);
    if (time !== undefined) return this.#readText(time);
    for (const form of TIME_FORMS) {
      const match = form.pattern.exec(message);
      if (match !== null && this.#readText(form.time?.(match) ?? match[1]!)) return true;
    }
    if (message.length === line.length) return false;
    const text = utf8(message);
    return MESSAGE_PLACES.some(
      (place) =>
        this.#at(place, text, 0, text.length) &&
        (place !== "start" || this.#date.shape !== "epoch"),
    );
  }

  #readText(time: string): boolean {
    const text = utf8(time);
    return this.#readValue(text, 0, text.length);
  }

  readonly #readValue: Accept = (text, start, end) =>
    this.#date.read(text, start, end) || this.#date.readNumber(text, start, end);

  #at(place: TimePlace, text: Uint8Array, start: number, end: number): boolean {
    switch (place) {
      case "start": {
        const at = dateStart(text, start, end);
        return this.#date.read(text, at, end);
      }
      case "brackets":
        return this.#brackets(text, start, end);
      case "json":
        return findInJson(text, start, end, this.#readValue);
      case "logfmt":
        return findInLogfmt(text, start, end, this.#readValue);
      case "table":
        return this.#byTable(fromUtf8(text, start, end));
      case "csv":
        return this.#csv !== undefined && this.#value(text, columnOf(text, start, end, this.#csv));
    }
  }

  /** `203.0.113.9 - alice [28/Oct/2023:03:00:01 +0200] "GET …` */
  #brackets(text: Uint8Array, start: number, end: number): boolean {
    const stop = Math.min(end, start + BRACKETS_WITHIN);
    for (let at = start; at < stop; at++) {
      if (text[at] !== OPEN || !isDigit(text[at + 1]!) || text[at + 3] !== SLASH) continue;
      return this.#date.read(text, at + 1, end);
    }
    return false;
  }

  #value(text: Uint8Array, value: readonly [start: number, end: number] | undefined): boolean {
    return value !== undefined && this.#readValue(text, ...value);
  }
}

/** A time field says more than what a line begins with. */
const PLACES: readonly TimePlace[] = ["csv", "json", "start", "logfmt", "table", "brackets"];
const MESSAGE_PLACES: readonly TimePlace[] = ["json", "start", "logfmt", "brackets"];

/** Whether the line has `0:00` or a long number. Most lines without a time fail here, before any string is made. */
function mayHaveTime(text: Uint8Array, start: number, end: number): boolean {
  let digits = 0;
  for (let at = start; at < end; at++) {
    const byte = text[at]!;
    if (isDigit(byte)) {
      if (++digits === 6) return true;
    } else {
      if (digits > 0 && isColon(byte) && isDigit(text[at + 2]!)) return true;
      // The exponent of `1.7e+09`.
      if (digits > 0 && byte === 0x65 && text[at + 1] === 0x2b) return true;
      digits = 0;
    }
  }
  return false;
}

const OPEN = 0x5b;
const SLASH = 0x2f;
