/**
 * Times of a log's lines: their own, or for a line without one that of the line before. So a stack trace has the
 * time of its first line, whichever of its lines is asked for.
 */

import { lanesOf } from "../../lib/bytes/lanes.ts";
import { loadZone, UTC } from "../../lib/go/zone.ts";
import { LayoutTime } from "./layout-time.ts";
import { type LabelState, LineLabels } from "./line-labels.ts";
import type { Rows } from "./line-pieces.ts";
import { type LearntTimes, LineTime } from "./line-time.ts";
import { csvColumn } from "./time-fields.ts";
import type { TimeGuess } from "./time-text.ts";

export interface ClockRules {
  /** Holds where a date names no zone. */
  readonly zone: string;
  /** How times are written, where somebody said so: a layout of Go's, or a unit such as `UnixMs`. */
  readonly layout?: string | undefined;
  /** The JSON or logfmt field that has the time, where the user named one. */
  readonly field?: string | undefined;
  /** Unix seconds: a date without a year is the last such day up to about then. */
  readonly near: number;
}

/** All that there is to know about the times of one log at one place in it, as plain data. */
export interface ClockState {
  readonly rules: ClockRules;
  readonly learnt: LearntTimes;
  readonly isKnown: boolean;
  readonly before: Moment;
  readonly labels?: LabelState;
}

export interface Moment {
  /** Unix seconds, and the nanoseconds beyond them. */
  readonly seconds: number;
  readonly nanos: number;
}

/** Lines of one log may be so far out of order without the clock having been set back. */
const JITTER_SECONDS = 60;
const NEWLINE = 10;

export class LineClock {
  /** Lines without a time of their own that `fill` has met, but for blank and indented ones: they belong to others. */
  untimed = 0;
  /** Steps carry over from line to line as times do, so they move through the log together. */
  readonly labels: LineLabels;
  /** How far `#moment` has followed the current piece, and the time there. */
  #cursor: { at: number; moment: Moment } | undefined;
  readonly #rules: ClockRules;
  readonly #times: LineTime | LayoutTime;
  #isKnown: boolean;
  #before: Moment;

  constructor({ rules, learnt, isKnown, before, labels }: ClockState) {
    this.labels = new LineLabels(labels);
    const options = { zone: loadZone(rules.zone) ?? UTC, near: rules.near };
    this.#rules = rules;
    this.#times =
      (rules.layout ?? rules.field) === undefined
        ? new LineTime(options, learnt)
        : new LayoutTime(rules, options);
    this.#isKnown = isKnown;
    this.#before = before;
  }

  /** A clock that knows nothing yet; its lines are of the last change until one has a time. */
  static of(rules: ClockRules): LineClock {
    const before = { seconds: rules.near, nanos: 0 };
    const learnt = { settled: undefined, csv: undefined, isDayFirst: undefined };
    return new LineClock({ rules, learnt, isKnown: false, before });
  }

  get state(): ClockState {
    const { learnt } = this.#times;
    return {
      rules: this.#rules,
      learnt,
      isKnown: this.#isKnown,
      before: this.#before,
      labels: this.labels.state,
    };
  }

  /** What had to be assumed for the times that were read. */
  get guesses(): ReadonlySet<TimeGuess> {
    return this.#times.guesses;
  }

  /** Whether any line has had a time. */
  get isKnown(): boolean {
    return this.#isKnown;
  }

  /** The time of a line that has none and comes first. */
  get before(): Moment {
    return this.#before;
  }

  /** Looks at the first lines of a log. What stands ahead of the first time is of that time. */
  learn(text: Uint8Array, { starts, ends, count }: Rows): void {
    this.#times.learn(text, starts.subarray(0, count), ends.subarray(0, count));
    for (let row = 0; row < count && !this.#isKnown; row++) {
      if (!this.#times.find(text, starts[row]!, ends[row]!)) continue;
      this.#isKnown = true;
      this.#before = momentOf(this.#times);
    }
  }

  /** The times of rows, which ascend in the text. Marks in `own` those that have one themselves. */
  fill(
    text: Uint8Array,
    { starts, ends, count }: Rows,
    times: BigInt64Array,
    own?: Uint8Array,
  ): void {
    const column = new TimeColumn(times);
    column.set(this.#before);
    this.#cursor = undefined;
    /** Where the line behind the last row begins: up to there the column is right. */
    let known = 0;
    for (let row = 0; row < count; row++) {
      const start = starts[row]!;
      if (!this.#isKnown) {
        column.put(row);
        continue;
      }
      if (this.#times.find(text, start, ends[row]!)) {
        column.set(this.#moment(text, start));
        if (own !== undefined) own[row] = 1;
      } else {
        if (!isContinued(text[start]) && !this.#isHeader(text, start, ends[row]!)) this.untimed++;
        this.#findBack(text, start, known, column);
      }
      column.put(row);
      known = ends[row]!;
    }
  }

  /** Whether a line begins something, and does not go on from the one before as those of a stack trace do. */
  begins(text: Uint8Array, start: number, end: number): boolean {
    return this.#isKnown ? this.#times.find(text, start, end) : !isContinued(text[start]);
  }

  /** To be called with each piece of the log before the next comes. */
  pass(text: Uint8Array): void {
    this.labels.pass(text);
    if (!this.#isKnown) return;
    this.#cursor = undefined;
    const start = this.#lineBack(text, text.length, 0);
    if (start >= 0) this.#before = momentOf(this.#moment(text, start));
  }

  /**
   * The time that was just found in the line at `start`. In an hour that the clock repeats, the order of all lines
   * decides, also of those that a filter has skipped.
   */
  #moment(text: Uint8Array, start: number): Moment {
    const times = this.#times;
    if (times.repeatSeconds === 0) return times;
    this.#cursor ??= { at: 0, moment: this.#before };
    const cursor = this.#cursor;
    while (cursor.at <= start) {
      const newline = text.indexOf(NEWLINE, cursor.at);
      const end = newline < 0 ? text.length : newline;
      if (times.find(text, cursor.at, end)) {
        const { seconds, nanos, repeatSeconds } = times;
        const isSecondPass = seconds < cursor.moment.seconds - JITTER_SECONDS;
        cursor.moment = { seconds: isSecondPass ? seconds + repeatSeconds : seconds, nanos };
      }
      cursor.at = end + 1;
    }
    return cursor.moment;
  }

  /** The titles of a table have no time, and want none. */
  #isHeader(text: Uint8Array, start: number, end: number): boolean {
    return this.#times.learnt.csv !== undefined && csvColumn(text, start, end) !== undefined;
  }

  #findBack(text: Uint8Array, start: number, known: number, column: TimeColumn): void {
    const found = this.#lineBack(text, start, known);
    if (found >= 0) column.set(this.#moment(text, found));
  }

  /** Finds the last time in the lines before `end` that begin at or after `from`: where its line starts, or −1. */
  #lineBack(text: Uint8Array, end: number, from: number): number {
    for (let stop = end - 1; stop > from; ) {
      const start = text.lastIndexOf(NEWLINE, stop - 1) + 1;
      if (start < from) return -1;
      if (this.#times.find(text, start, stop)) return start;
      stop = start - 1;
    }
    return -1;
  }
}

function momentOf({ seconds, nanos }: Moment): Moment {
  return { seconds, nanos };
}

/** Blank, or indented as a stack trace is. */
function isContinued(first: number | undefined): boolean {
  return first === undefined || first <= 0x20 || first === 0x7d;
}

const TWO_16 = 2 ** 16;
const TWO_32 = 2 ** 32;

/** Writes moments as 64-bit nanoseconds, in lanes: arithmetic on BigInts would cost more than finding the time. */
class TimeColumn {
  readonly #lanes: Uint32Array;
  #second = Number.NaN;
  #secondLow = 0;
  #secondHigh = 0;
  #low = 0;
  #high = 0;

  constructor(times: BigInt64Array) {
    this.#lanes = lanesOf(times);
  }

  set({ seconds, nanos }: Moment): void {
    if (seconds !== this.#second) this.#setSecond(seconds);
    const low = this.#secondLow + nanos;
    const carry = low >= TWO_32 ? 1 : 0;
    this.#low = low - carry * TWO_32;
    this.#high = this.#secondHigh + carry;
  }

  put(row: number): void {
    this.#lanes[2 * row] = this.#low;
    this.#lanes[2 * row + 1] = this.#high;
  }

  /** In halves of sixteen bits, so that no product leaves the whole numbers. */
  #setSecond(seconds: number): void {
    this.#second = seconds;
    const upper = Math.floor(seconds / TWO_16) * 1e9;
    const lower = (upper % TWO_16) * TWO_16 + (seconds % TWO_16) * 1e9;
    this.#secondLow = lower % TWO_32;
    this.#secondHigh = Math.floor(upper / TWO_16) + Math.floor(lower / TWO_32);
  }
}
