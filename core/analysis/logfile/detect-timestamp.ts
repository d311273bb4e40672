/**
 * Finds the timestamp of a line: at its start, in the brackets of an access log, in a JSON, logfmt
 * or CSV time field, or by a rule of `formats.ts`, or else where most lines have one. The first
 * lines of a log determine the location and format, so that a date starting a continuation line
 * is not mistaken for a timestamp.
 */

import { isDigit } from "../../lib/bytes/ascii.ts";
import { encodeWordTable, scanRows } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { DateParser, type DateParserOptions, type DateShape } from "./date-parser.ts";
import { TIME_FORMATS } from "./formats.ts";
import type { Rows } from "./line-splitter.ts";
import {
  type CsvColumn,
  findCsvCell,
  findCsvTimeColumn,
  findInJson,
  findInLogfmt,
  isIndentedJson,
  TIME_FIELDS,
  type TimestampTest,
} from "./time-fields.ts";
import { isColon, type TimeGuess } from "./time-of-day-parser.ts";
import { findAtPosition, learnTimePosition, type TimePosition } from "./time-position.ts";
import { findDateStart } from "./timestamp-prefix.ts";
import { unwrap } from "./unwrap.ts";

/** The location of a timestamp in a line. "table" refers to the rules of `formats.ts`. */
type TimeLocation = "start" | "brackets" | "json" | "logfmt" | "csv" | "table" | "position";

/** A format becomes the log's format if this fraction of the timestamped lines has it. */
const MAJORITY_SHARE = 0.8;
/** A format that only this fraction of all lines has may not be the format of the log. */
const STRAY_SHARE = 0.05;
/** An access log has its timestamp within this many bytes, after the address and user. */
const BRACKETS_WITHIN = 200;

/**
 * The format detected from the first lines, as plain data, so that any thread parses the log the
 * same way.
 */
export interface DetectedTimeFormat {
  readonly settled:
    | { readonly location: TimeLocation; readonly shape: DateShape; readonly firstSeconds: number }
    | undefined;
  readonly csv: CsvColumn | undefined;
  readonly isDayFirst: boolean | undefined;
  readonly position?: TimePosition | undefined;
  readonly isIndentedJson?: boolean;
}

const FIELD_TABLE = encodeWordTable([...TIME_FIELDS].map((name) => [name, 0]));

const UNDETECTED = { settled: undefined, csv: undefined, isDayFirst: undefined };

export class TimestampDetector {
  readonly #date: DateParser;
  #settled: DetectedTimeFormat["settled"];
  #location: TimeLocation = "start";
  #csv: CsvColumn | undefined;
  #position: TimePosition | undefined;
  #isIndentedJson: boolean;
  #isAtStart = true;
  readonly #options: DateParserOptions;

  constructor(options: DateParserOptions, learnt: DetectedTimeFormat = UNDETECTED) {
    this.#date = new DateParser(options);
    this.#date.isDayFirst = learnt.isDayFirst;
    this.#options = options;
    this.#position = learnt.position;
    this.#isIndentedJson = learnt.isIndentedJson ?? false;
    this.#settled = learnt.settled;
    this.#csv = learnt.csv;
  }

  get learnt(): DetectedTimeFormat {
    return {
      settled: this.#settled,
      csv: this.#csv,
      isDayFirst: this.#date.isDayFirst,
      position: this.#position,
      isIndentedJson: this.#isIndentedJson,
    };
  }

  /** Unix seconds of the line that was found last, and the nanoseconds beyond them. */
  get seconds(): number {
    return this.#date.seconds;
  }

  get nanos(): number {
    return this.#date.nanos;
  }

  get cycle(): "year" | undefined {
    return this.#date.cycle;
  }

  get repeatSeconds(): number {
    return this.#date.repeatSeconds;
  }

  get guesses(): ReadonlySet<TimeGuess> {
    return this.#date.guesses;
  }

  /** Detects the format from the first lines, whose offsets in `text` are `starts` and `ends`. */
  learn(text: Uint8Array, starts: ArrayLike<number>, ends: ArrayLike<number>): void {
    if (starts.length === 0) return;
    this.#csv = findCsvTimeColumn(text, starts[0]!, ends[0]!);
    const isAtStart = this.#isAtStart;
    this.#isAtStart = false;
    if (isAtStart) this.#isIndentedJson = isIndentedJson(text);
    if (this.#vote(text, starts, ends) > starts.length * STRAY_SHARE || !isAtStart) return;
    const lines = Array.from(starts, (start, row) => text.subarray(start, ends[row]));
    const datedCount = lines.filter((line) => mayHaveTime(line, 0, line.length)).length;
    if (datedCount > lines.length * STRAY_SHARE)
      this.#position = learnTimePosition(lines, this.#options);
    if (this.#position === undefined) return;
    this.#settled = undefined;
    this.#vote(text, starts, ends);
    if (this.learnt.settled?.location === "position") this.#date.guesses.add("position");
    else this.#position = undefined;
  }

  /** Settles on the format of the majority, and returns the number of lines with a timestamp. */
  #vote(text: Uint8Array, starts: ArrayLike<number>, ends: ArrayLike<number>): number {
    const votes = new Map<string, number>();
    let timed = 0;
    let firstSeconds = Number.POSITIVE_INFINITY;
    // The first of the two passes learns the day and month order.
    for (let row = 0; row < starts.length; row++) this.find(text, starts[row]!, ends[row]!);
    this.#date.guesses.delete("day-order");
    for (let row = 0; row < starts.length; row++) {
      if (!this.find(text, starts[row]!, ends[row]!)) continue;
      const key = `${this.#location} ${this.#date.shape}`;
      votes.set(key, (votes.get(key) ?? 0) + 1);
      timed++;
      firstSeconds = Math.min(firstSeconds, this.seconds);
    }
    const [winner] = [...votes].sort(([, a], [, b]) => b - a);
    if (winner === undefined || winner[1] < MAJORITY_SHARE * timed) return timed;
    const [location, shape] = winner[0].split(" ") as [TimeLocation, DateShape];
    this.#settled = { location, shape, firstSeconds };
    return timed;
  }

  /** Fast path: the lanes of the RFC 3339 timestamps that `find` would read, as `scanRows` gives them. */
  findAll(text: Uint8Array, rows: Rows): Int32Array | undefined {
    if (this.#settled?.shape !== "year-first") return undefined;
    const { location } = this.#settled;
    if (location !== "json" && location !== "start") return undefined;
    return scanRows(location === "json" ? "jsonTime" : "leadingTime", FIELD_TABLE, text, rows);
  }

  /** True when the line has a time. */
  find(text: Uint8Array, start: number, end: number): boolean {
    if (this.#isIndentedJson && text[start] === OPEN_BRACE)
      return findInJson(text, start, Math.min(text.length, start + OBJECT_BYTES), this.#readValue);
    const settled = this.#settled;
    if (settled === undefined) return this.#findAnywhere(text, start, end);
    if (
      this.#findAt(settled.location, text, start, end) &&
      (settled.location === "table" || this.#date.shape === settled.shape)
    )
      return true;
    if (text[start]! <= 0x20 && text[start] !== 0x1b) return false;
    if (settled.location === "csv" || !this.#findAnywhere(text, start, end)) return false;
    if (this.#location === "table" || this.#location === "brackets") return true;
    // Programs that share a log may use other formats, but a date outside the log's lifetime is
    // just data.
    const { seconds } = this;
    const isInLifetime =
      seconds >= settled.firstSeconds - DAY_SECONDS &&
      seconds <= Math.max(this.#options.near, settled.firstSeconds) + DAY_SECONDS;
    const isBareNumber = this.#location === "start" && this.#date.shape === "epoch";
    return (isInLifetime && !isBareNumber) || this.#findAt("table", text, start, end);
  }

  #findAnywhere(text: Uint8Array, start: number, end: number): boolean {
    if (!mayHaveTime(text, start, end)) return false;
    for (const location of LOCATIONS) {
      this.#location = location;
      if (this.#findAt(location, text, start, end)) return true;
    }
    return false;
  }

  /** Finds the timestamp of a wrapper, of a special format, or of the message inside a wrapper. */
  #findByFormatTable(line: string): boolean {
    const { time, message } = unwrap(line);
    if (time !== undefined) return this.#readText(time);
    for (const form of TIME_FORMATS) {
      const match = form.pattern.exec(message);
      if (match !== null && this.#readText(form.time?.(match) ?? match[1]!)) return true;
    }
    if (message.length === line.length) return false;
    const text = utf8(message);
    return MESSAGE_LOCATIONS.some(
      (location) =>
        this.#findAt(location, text, 0, text.length) &&
        (location !== "start" || this.#date.shape !== "epoch"),
    );
  }

  #readText(time: string): boolean {
    const text = utf8(time);
    return this.#readValue(text, 0, text.length);
  }

  readonly #readValue: TimestampTest = (text, start, end) =>
    this.#date.read(text, start, end) || this.#date.readNumber(text, start, end);

  #findAt(location: TimeLocation, text: Uint8Array, start: number, end: number): boolean {
    switch (location) {
      case "start": {
        const at = findDateStart(text, start, end);
        return this.#date.read(text, at, end);
      }
      case "brackets":
        return this.#findInBrackets(text, start, end);
      case "json":
        return findInJson(text, start, end, this.#readValue);
      case "logfmt":
        return findInLogfmt(text, start, end, this.#readValue);
      case "position":
        return (
          this.#position !== undefined &&
          findAtPosition(text, start, end, this.#position, this.#readValue)
        );
      case "table":
        return this.#findByFormatTable(fromUtf8(text, start, end));
      case "csv":
        return (
          this.#csv !== undefined && this.#value(text, findCsvCell(text, start, end, this.#csv))
        );
    }
  }

  /** `203.0.113.9 - alice [28/Oct/2023:03:00:01 +0200] "GET …` */
  #findInBrackets(text: Uint8Array, start: number, end: number): boolean {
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

/** In order of precedence: a JSON or CSV time field wins over the start of the line. */
const LOCATIONS: readonly TimeLocation[] = [
  "csv",
  "json",
  "start",
  "logfmt",
  "table",
  "brackets",
  "position",
];
const MESSAGE_LOCATIONS: readonly TimeLocation[] = ["json", "start", "logfmt", "brackets"];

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

/** How much of an indented JSON object is searched. */
const OBJECT_BYTES = 1 << 16;
const OPEN_BRACE = 0x7b;
const OPEN = 0x5b;
const SLASH = 0x2f;
