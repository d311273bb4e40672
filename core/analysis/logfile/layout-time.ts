/** The time of a line in a layout or a field that the user named. */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";
import { DateText, type DateTextOptions } from "./date-text.ts";
import { fieldOf } from "./field-text.ts";
import { dateStart } from "./line-start.ts";
import type { LearntTimes } from "./line-time.ts";
import { type Accept, findInJson, findInLogfmt } from "./time-fields.ts";
import { FORMAT_NAMES, type ReadAhead, timeReader } from "./time-format.ts";
import type { TimeGuess } from "./time-text.ts";
import { stripColours, unwrap } from "./unwrap.ts";

/** No time is longer. */
const TIME_BYTES = 64;

/** A time is looked for at the start of so many words. */
const WORDS_MAX = 24;
const WORD_START = /(?<=^|[\s[(<"'=|,;])[\w[]/g;
/** In the middle of a line a smaller number is a count or an id, not a Unix time: September 2001. */
const SECONDS_MIN = 1e9;

export class LayoutTime {
  seconds = 0;
  nanos = 0;
  readonly learnt: LearntTimes = { settled: undefined, csv: undefined, isDayFirst: undefined };
  readonly repeatSeconds = 0;
  readonly guesses: ReadonlySet<TimeGuess>;
  readonly #field: string | undefined;
  readonly #read: ReadAhead;

  /** Throws BadRequest for a layout that names no part of a time. */
  constructor(
    { layout, field }: { layout?: string | undefined; field?: string | undefined },
    { zone, near }: DateTextOptions,
  ) {
    const date = new DateText({ zone, near });
    this.guesses = date.guesses;
    this.#field = field;
    const read =
      layout === undefined ? anyLayout(date) : timeReader(layout, { zone, nearMs: 1000 * near });
    if (read === undefined) {
      throw new BadRequest(
        `"${layout}" is no form of times: want one such as 2006-01-02 15:04:05, %Y-%m-%d %H:%M:%S or ${FORMAT_NAMES.join(", ")}`,
      );
    }
    this.#read = read;
  }

  /** There is nothing to learn: the form is named. */
  learn(): void {}

  find(text: Uint8Array, start: number, end: number): boolean {
    if (this.#field !== undefined) {
      const line = fromUtf8(text, start, end);
      const value = fieldOf(line, this.#field) ?? fieldOf(unwrap(line).message, this.#field);
      return value !== undefined && this.#parse(value);
    }
    const at = this.#at;
    if (at(text, start, end) || at(text, dateStart(text, start, end), end)) return true;
    if (findInJson(text, start, end, at) || findInLogfmt(text, start, end, at)) return true;
    return this.#inWords(stripColours(fromUtf8(text, start, end)));
  }

  #inWords(line: string): boolean {
    if (/^\s/.test(line)) return false;
    let words = 0;
    for (const { index } of line.matchAll(WORD_START)) {
      if (this.#parse(line.slice(index, index + TIME_BYTES)) && this.seconds >= SECONDS_MIN)
        return true;
      if (++words === WORDS_MAX) break;
    }
    return false;
  }

  readonly #at: Accept = (text, start, end) =>
    this.#parse(fromUtf8(text, start, Math.min(end, start + TIME_BYTES)));

  #parse(time: string): boolean {
    const found = this.#read(time);
    if (found === undefined) return false;
    const seconds = Math.floor(Number(found.ns / 1_000_000_000n));
    const nanos = Number(found.ns % 1_000_000_000n);
    this.seconds = nanos < 0 ? seconds - 1 : seconds;
    this.nanos = nanos < 0 ? nanos + 1e9 : nanos;
    return true;
  }
}

function anyLayout(date: DateText): ReadAhead {
  return (time) => {
    const text = utf8(time);
    if (!date.read(text, 0, text.length)) return undefined;
    return {
      ns: BigInt(date.seconds) * 1_000_000_000n + BigInt(date.nanos),
      rest: time.slice(date.end),
    };
  };
}
