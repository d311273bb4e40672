/**
 * Finds the timestamp of each line of a log file when the user has specified its layout or the
 * field that holds it. Otherwise detect-timestamp.ts works these out.
 */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { stripColours, unwrap } from "../../lib/log-format/unwrap.ts";
import { BadRequest } from "../../model/errors.ts";
import { DateParser, type DateParserOptions } from "./date-parser.ts";
import type { DetectedTimeFormat } from "./detect-timestamp.ts";
import { readLineField } from "./read-field.ts";
import { readTimeCell } from "./records/columns.ts";
import { type RecordFormat, readRecordField } from "./records/record.ts";
import type { TimeCycle } from "./time-cycle.ts";
import { findInJson, findInLogfmt, type TryParseTimestamp } from "./time-fields.ts";
import { createTimeParser, FORMAT_NAMES, type TimePrefixParser } from "./time-format.ts";
import type { TimeGuess } from "./time-of-day-parser.ts";
import { findDateStart } from "./timestamp-prefix.ts";

/** The maximum length of a timestamp. */
const MAX_TIMESTAMP_BYTES = 64;

/** The number of word starts at which a timestamp is tried. */
const MAX_WORDS_TRIED = 24;
/**
 * Matches the first character of a word: at the start of the line, or after a space, opening
 * bracket, quote or separator.
 */
const WORD_START = /(?<=^|[\s[(<"'=|,;])[\w[]/g;
/**
 * The smallest timestamp accepted in the middle of a line (September 2001). A smaller number there
 * is more likely a count or an ID.
 */
const MIN_PLAUSIBLE_SECONDS = 1e9;

/**
 * Used in place of TimestampDetector, and has the same members. When `find` returns true, the
 * timestamp is in `seconds` and `nanos`.
 */
export class ConfiguredTimestampFinder {
  seconds = 0;
  nanos = 0;
  /** "year" if the last timestamp lacked its year, or "day" if it lacked its date. */
  cycle: TimeCycle | undefined;
  /** The detected format. It is always empty, because this class detects nothing. */
  readonly detectedFormat: DetectedTimeFormat = {
    majorityFormat: undefined,
    csv: undefined,
    isDayFirst: undefined,
  };
  /** Always 0: this class does not resolve the hour that repeats when daylight saving time ends. */
  readonly repeatSeconds = 0;
  readonly guesses: Set<TimeGuess>;
  #records: RecordFormat | undefined;
  readonly #field: string | undefined;
  readonly #parseTimePrefix: TimePrefixParser;

  /** Throws BadRequest for a layout without any date or time element. */
  constructor(
    { layout, field }: { layout?: string | undefined; field?: string | undefined },
    { zone, referenceSeconds }: DateParserOptions,
  ) {
    const date = new DateParser({ zone, referenceSeconds });
    this.guesses = date.guesses;
    this.#field = field;
    const read =
      layout === undefined
        ? createAutoParser(date)
        : createTimeParser(layout, { zone, referenceMs: 1000 * referenceSeconds });
    if (read === undefined) {
      throw new BadRequest(
        `"${layout}" is not a time format: use one such as 2006-01-02 15:04:05, %Y-%m-%d %H:%M:%S or ${FORMAT_NAMES.join(", ")}`,
      );
    }
    this.#parseTimePrefix = read;
  }

  useRecordFormat(format: RecordFormat): void {
    this.#records = format;
  }

  /** Does nothing: there is no format to detect, because the user specified it. */
  learn(): void {}

  /**
   * Parses the configured field. Without one, tries the start of the line, the usual time fields,
   * and then the start of each word.
   */
  find(text: Uint8Array, start: number, end: number): boolean {
    if (this.#field !== undefined) {
      const line = fromUtf8(text, start, end);
      const value =
        readLineField(line, this.#field) ??
        readLineField(unwrap(line).message, this.#field) ??
        readRecordField(line, this.#records, this.#field);
      return value !== undefined && this.#parse(value);
    }
    if (
      this.#records?.kind === "columns" &&
      this.#parse(readTimeCell(text, start, end, this.#records))
    )
      return true;
    const parseAt = this.#parseAt;
    if (parseAt(text, start, end) || parseAt(text, findDateStart(text, start, end), end))
      return true;
    if (findInJson(text, start, end, parseAt) || findInLogfmt(text, start, end, parseAt))
      return true;
    return this.#findAtWordStarts(stripColours(fromUtf8(text, start, end)));
  }

  #findAtWordStarts(line: string): boolean {
    // An indented line is taken to continue the previous entry.
    if (/^\s/.test(line)) return false;
    let words = 0;
    for (const { index } of line.matchAll(WORD_START)) {
      if (
        this.#parse(line.slice(index, index + MAX_TIMESTAMP_BYTES)) &&
        this.seconds >= MIN_PLAUSIBLE_SECONDS
      )
        return true;
      if (++words === MAX_WORDS_TRIED) break;
    }
    return false;
  }

  readonly #parseAt: TryParseTimestamp = (text, start, end) =>
    this.#parse(fromUtf8(text, start, Math.min(end, start + MAX_TIMESTAMP_BYTES)));

  #parse(time: string): boolean {
    const found = this.#parseTimePrefix(time);
    if (found === undefined) return false;
    this.cycle = found.cycle;
    if (found.cycle === "day") this.guesses.add("date");
    const seconds = Math.floor(Number(found.ns / 1_000_000_000n));
    const nanos = Number(found.ns % 1_000_000_000n);
    // The remainder is negative for a time before 1970.
    this.seconds = nanos < 0 ? seconds - 1 : seconds;
    this.nanos = nanos < 0 ? nanos + 1e9 : nanos;
    return true;
  }
}

function createAutoParser(date: DateParser): TimePrefixParser {
  return (time) => {
    const text = utf8(time);
    if (!date.read(text, 0, text.length)) return undefined;
    return {
      ns: BigInt(date.seconds) * 1_000_000_000n + BigInt(date.nanos),
      rest: time.slice(date.end),
    };
  };
}
