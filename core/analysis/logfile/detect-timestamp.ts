/**
 * Finds the timestamps in a log file of unknown format. A timestamp may be at the start of a line,
 * in the brackets of an access log, in a JSON, logfmt or CSV field, or in a format listed in
 * `formats.ts`. Failing those, its position is inferred (see `time-position.ts`).
 *
 * The first lines of the log vote on the location and format, so that a date at the start of a
 * continuation line is not mistaken for a timestamp.
 */

import { isDigit } from "../../lib/bytes/ascii.ts";
import { encodeWordTable, scanRows } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { TIME_FORMATS } from "../../lib/log-format/formats.ts";
import { unwrap } from "../../lib/log-format/unwrap.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { DateParser, type DateParserOptions, type DateShape } from "./date-parser.ts";
import type { Rows } from "./line-splitter.ts";
import { type ColumnFormat, detectColumns, readTimeCell } from "./records/columns.ts";
import { normalizeExportedTime } from "./records/exported-time.ts";
import { getProduct, type Product } from "./records/products.ts";
import { type RecordFormat, readRecord } from "./records/record.ts";
import {
  findInJson,
  findInLogfmt,
  isIndentedJson,
  TIME_FIELDS,
  type TryParseTimestamp,
} from "./time-fields.ts";
import { isColon, type TimeGuess } from "./time-of-day-parser.ts";
import { findAtPosition, learnTimePosition, type TimePosition } from "./time-position.ts";
import { findDateStart } from "./timestamp-prefix.ts";

/**
 * The location of a timestamp in a line. "table" means that a rule of `formats.ts` finds it, and
 * "position" that it is at an inferred position.
 */
type TimeLocation = "start" | "brackets" | "json" | "logfmt" | "csv" | "table" | "position";

/** A format becomes the log's format if this fraction of the timestamped lines has it. */
const MAJORITY_SHARE = 0.8;
/**
 * If no more than this fraction of lines has a recognised timestamp, those matches may be
 * accidental, and the detector tries to infer another position.
 */
const STRAY_SHARE = 0.05;
/** An access log has its timestamp within this many bytes, after the address and user. */
const BRACKET_SEARCH_BYTES = 200;

/**
 * The format detected from the first lines, as plain data, so that any thread parses the log the
 * same way.
 */
export interface DetectedTimeFormat {
  /**
   * The location and format that won the vote, and the earliest timestamp seen. Undefined if there
   * was no majority.
   */
  readonly majorityFormat:
    | { readonly location: TimeLocation; readonly shape: DateShape; readonly firstSeconds: number }
    | undefined;
  readonly csv: ColumnFormat | undefined;
  readonly isDayFirst: boolean | undefined;
  readonly position?: TimePosition | undefined;
  /** Whether the log consists of pretty-printed JSON objects that span several lines. */
  readonly isIndentedJson?: boolean;
}

/** The names of the time fields, for the WebAssembly scanner. The value 0 is a placeholder. */
const TIME_FIELD_TABLE = encodeWordTable([...TIME_FIELDS].map((name) => [name, 0]));

const UNDETECTED = { majorityFormat: undefined, csv: undefined, isDayFirst: undefined };

/** Call `learn` with the first lines of a log, then `find` with each line. */
export class TimestampDetector {
  readonly #date: DateParser;
  #records: RecordFormat | undefined;
  #product: Product = {};
  #majorityFormat: DetectedTimeFormat["majorityFormat"];
  /** Where `#findAnywhere` last found a timestamp. */
  #location: TimeLocation = "start";
  #csv: ColumnFormat | undefined;
  #position: TimePosition | undefined;
  #isIndentedJson: boolean;
  #isFirstSample = true;
  readonly #options: DateParserOptions;

  constructor(options: DateParserOptions, detectedFormat: DetectedTimeFormat = UNDETECTED) {
    this.#date = new DateParser(options);
    this.#date.isDayFirst = detectedFormat.isDayFirst;
    this.#options = options;
    this.#position = detectedFormat.position;
    this.#isIndentedJson = detectedFormat.isIndentedJson ?? false;
    this.#majorityFormat = detectedFormat.majorityFormat;
    this.#csv = detectedFormat.csv;
  }

  get detectedFormat(): DetectedTimeFormat {
    return {
      majorityFormat: this.#majorityFormat,
      csv: this.#csv,
      isDayFirst: this.#date.isDayFirst,
      position: this.#position,
      isIndentedJson: this.#isIndentedJson,
    };
  }

  /** The last timestamp found, in Unix seconds. `nanos` has the fractional part. */
  get seconds(): number {
    return this.#date.seconds;
  }

  get nanos(): number {
    return this.#date.nanos;
  }

  /** "year" if the last timestamp found had no year, as in syslog. */
  get cycle(): "year" | undefined {
    return this.#date.cycle;
  }

  /**
   * If the last timestamp occurs twice because daylight saving time ends, the seconds between the
   * two occurrences. Otherwise 0.
   */
  get repeatSeconds(): number {
    return this.#date.repeatSeconds;
  }

  get guesses(): Set<TimeGuess> {
    return this.#date.guesses;
  }

  useRecordFormat(format: RecordFormat): void {
    this.#records = format;
    if (format.kind === "columns") this.#csv = format;
    if (format.kind === "envelope") this.#product = getProduct(format.product);
    this.#date.guessesDayOrder = format.kind === "columns";
  }

  /** Detects the format from the first lines, whose offsets in `text` are `starts` and `ends`. */
  learn(text: Uint8Array, starts: ArrayLike<number>, ends: ArrayLike<number>): void {
    if (starts.length === 0) return;
    const isFirstSample = this.#isFirstSample;
    this.#isFirstSample = false;
    if (isFirstSample) {
      this.#csv ??= detectColumns(text);
      this.#isIndentedJson = isIndentedJson(text);
    }
    const timestampedLines = this.#vote(text, starts, ends);
    if (isFirstSample && timestampedLines <= starts.length * STRAY_SHARE)
      this.#inferPosition(text, starts, ends);
  }

  /** Looks in these lines for a date that shows the order of day and month, and adopts that order. */
  learnDayOrder(text: Uint8Array, { starts, ends, count }: Rows): boolean {
    for (let row = 0; row < count && this.#date.isDayFirst === undefined; row++)
      this.#findAt("csv", text, starts[row]!, ends[row]!);
    if (this.#date.isDayFirst === undefined) return false;
    this.#majorityFormat = undefined;
    return true;
  }

  /** Looks for timestamps at an unusual position, and keeps it only if it wins a new vote. */
  #inferPosition(text: Uint8Array, starts: ArrayLike<number>, ends: ArrayLike<number>): void {
    const lines = Array.from(starts, (start, row) => text.subarray(start, ends[row]));
    const datedCount = lines.filter((line) => mayHaveTime(line, 0, line.length)).length;
    if (datedCount > lines.length * STRAY_SHARE)
      this.#position = learnTimePosition(lines, this.#options);
    if (this.#position === undefined) return;
    this.#majorityFormat = undefined;
    this.#vote(text, starts, ends);
    if (this.detectedFormat.majorityFormat?.location === "position")
      this.#date.guesses.add("position");
    else this.#position = undefined;
  }

  /** Selects the format that most lines use, and returns the number of lines with a timestamp. */
  #vote(text: Uint8Array, starts: ArrayLike<number>, ends: ArrayLike<number>): number {
    const votes = new Map<string, number>();
    let timestampedLines = 0;
    let firstSeconds = Number.POSITIVE_INFINITY;
    // The first of the two passes learns the day and month order.
    let hasAny = false;
    for (let row = 0; row < starts.length; row++)
      if (this.find(text, starts[row]!, ends[row]!)) hasAny = true;
    this.#date.guesses.delete("day-order");
    this.#date.guesses.delete("day-first");
    if (!hasAny) return 0;
    for (let row = 0; row < starts.length; row++) {
      if (!this.find(text, starts[row]!, ends[row]!)) continue;
      const key = `${this.#location} ${this.#date.shape}`;
      votes.set(key, (votes.get(key) ?? 0) + 1);
      timestampedLines++;
      firstSeconds = Math.min(firstSeconds, this.seconds);
    }
    const [winner] = [...votes].sort(([, a], [, b]) => b - a);
    if (winner === undefined || winner[1] < MAJORITY_SHARE * timestampedLines)
      return timestampedLines;
    const [location, shape] = winner[0].split(" ") as [TimeLocation, DateShape];
    this.#majorityFormat = { location, shape, firstSeconds };
    return timestampedLines;
  }

  /**
   * Fast path: parses the RFC 3339 timestamps of all rows in WebAssembly. The result has two
   * elements per row, the low and high 32 bits of its Unix nanoseconds. A row whose high half is
   * `UNDECIDED` needs `find`. Returns undefined if the fast path does not apply.
   */
  findAll(text: Uint8Array, rows: Rows): Int32Array | undefined {
    if (this.#majorityFormat?.shape !== "year-first" || this.#product.timeFields) return undefined;
    const { location } = this.#majorityFormat;
    if (location !== "json" && location !== "start") return undefined;
    if (!FAST_PATHS.timestampKernel.take()) return undefined;
    return scanRows(location === "json" ? "jsonTime" : "leadingTime", TIME_FIELD_TABLE, text, rows);
  }

  /** Returns whether the line has a timestamp, which is then available in `seconds` and `nanos`. */
  find(text: Uint8Array, start: number, end: number): boolean {
    if (this.#isIndentedJson && text[start] === OPEN_BRACE)
      return findInJson(text, start, Math.min(text.length, start + OBJECT_BYTES), this.#readValue);
    const majorityFormat = this.#majorityFormat;
    if (majorityFormat === undefined) return this.#findAnywhere(text, start, end);
    if (
      this.#findAt(majorityFormat.location, text, start, end) &&
      (majorityFormat.location === "table" || this.#date.shape === majorityFormat.shape)
    )
      return true;
    // The line lacks the log's usual timestamp. If it is indented, it is a continuation line.
    const isIndented = text[start]! <= SPACE && text[start] !== ESCAPE;
    if (isIndented) return false;
    if (majorityFormat.location === "csv" || !this.#findAnywhere(text, start, end)) return false;
    if (this.#location === "table" || this.#location === "brackets") return true;
    // Another program writing to this log may use a different format. Accept its timestamp only
    // within the period that the log covers; any other date is part of a message.
    const { seconds } = this;
    const isInLogPeriod =
      seconds >= majorityFormat.firstSeconds - DAY_SECONDS &&
      seconds <=
        Math.max(this.#options.referenceSeconds, majorityFormat.firstSeconds) + DAY_SECONDS;
    const isBareNumber = this.#location === "start" && this.#date.shape === "epoch";
    return (isInLogPeriod && !isBareNumber) || this.#findAt("table", text, start, end);
  }

  #findAnywhere(text: Uint8Array, start: number, end: number): boolean {
    if (!mayHaveTime(text, start, end)) return false;
    for (const location of LOCATIONS) {
      this.#location = location;
      if (this.#findAt(location, text, start, end)) return true;
    }
    return false;
  }

  /**
   * Looks for the timestamp in a CI or container prefix, then in the formats of `formats.ts`, then
   * in the message after the prefix.
   */
  #findByFormatTable(line: string): boolean {
    const { time, message } = unwrap(line);
    if (time !== undefined) return this.#readText(time);
    for (const form of TIME_FORMATS) {
      const match = form.pattern.exec(message);
      if (match !== null && this.#readText(form.time?.(match) ?? match[1]!)) return true;
    }
    // Without a prefix or colour codes to remove, the message offers nothing new to search.
    if (message.length !== line.length && this.#findInMessage(message)) return true;
    const record = this.#records && readRecord(line, this.#records);
    return (
      record !== undefined &&
      [record.message, ...record.listFields()].some((text) => this.#findInMessage(text))
    );
  }

  #findInMessage(message: string): boolean {
    const text = utf8(message);
    // A bare number at the start of the message is not accepted as a Unix time.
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

  readonly #readValue: TryParseTimestamp = (text, start, end) =>
    this.#date.read(text, start, end) || this.#date.readNumber(text, start, end);

  #findAt(location: TimeLocation, text: Uint8Array, start: number, end: number): boolean {
    switch (location) {
      case "start": {
        const offset = findDateStart(text, start, end);
        return this.#date.read(text, offset, end);
      }
      case "brackets":
        return this.#findInBrackets(text, start, end);
      case "json":
        return (
          this.#findInProductField(text, start, end) ||
          findInJson(text, start, end, this.#readValue)
        );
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
        return this.#csv !== undefined && this.#readText(readTimeCell(text, start, end, this.#csv));
    }
  }

  #findInProductField(text: Uint8Array, start: number, end: number): boolean {
    const { timeFields, isUtc } = this.#product;
    if (timeFields === undefined) return false;
    const read: TryParseTimestamp = (_, from, to) => {
      const [value] = fromUtf8(text, from, Math.min(to, from + MAX_TIME_BYTES)).split('"', 1);
      return this.#readText(normalizeExportedTime(value!, isUtc));
    };
    return timeFields.some((name) =>
      findInJson(
        text,
        start,
        end,
        read,
        (_, from, to) => to - from === name.length && fromUtf8(text, from, to) === name,
      ),
    );
  }

  /** Finds an access log timestamp, as in `203.0.113.9 - alice [28/Oct/2023:03:00:01 +0200]`. */
  #findInBrackets(text: Uint8Array, start: number, end: number): boolean {
    const stop = Math.min(end, start + BRACKET_SEARCH_BYTES);
    for (let offset = start; offset < stop; offset++) {
      if (
        text[offset] !== OPEN_BRACKET ||
        !isDigit(text[offset + 1]!) ||
        text[offset + 3] !== SLASH
      )
        continue;
      return this.#date.read(text, offset + 1, end);
    }
    return false;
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

/**
 * A cheap precheck for something like `0:00` or a long number. It rules out most lines without a
 * timestamp before any string is allocated.
 */
function mayHaveTime(text: Uint8Array, start: number, end: number): boolean {
  let digits = 0;
  for (let offset = start; offset < end; offset++) {
    const byte = text[offset]!;
    if (isDigit(byte)) {
      if (++digits === LONG_NUMBER_DIGITS) return true;
    } else {
      if (digits > 0 && isColon(byte) && isDigit(text[offset + 2]!)) return true;
      // The exponent of `1.7e+09`.
      if (digits > 0 && byte === LOWERCASE_E && text[offset + 1] === PLUS) return true;
      digits = 0;
    }
  }
  return false;
}

/** How much of an indented JSON object is searched. */
const OBJECT_BYTES = 1 << 16;
const MAX_TIME_BYTES = 64;
const LONG_NUMBER_DIGITS = 6;
const ESCAPE = 0x1b;
const SPACE = 0x20;
const PLUS = 0x2b;
const LOWERCASE_E = 0x65;
const OPEN_BRACE = 0x7b;
const OPEN_BRACKET = 0x5b;
const SLASH = 0x2f;
