/**
 * Assigns timestamps to the lines of a log. A line without one inherits that of the preceding line,
 * so each line of a stack trace has the timestamp of its first, even if a filter skips that.
 */

import { UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { loadZone, UTC, type Zone } from "../../lib/go/zone.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { ConfiguredTimestampFinder } from "./configured-timestamp.ts";
import { type DetectedTimeFormat, TimestampDetector } from "./detect-timestamp.ts";
import { type LabelState, LineLabels } from "./line-labels.ts";
import { LineBounds, type Rows } from "./line-splitter.ts";
import { addCycles, countCycles, type TimeCycle } from "./time-cycle.ts";
import { findCsvTimeColumn } from "./time-fields.ts";
import type { TimeGuess } from "./time-of-day-parser.ts";

export interface TimestampOptions {
  /** The zone of dates that name none. */
  readonly zone: string;
  /** The format that the user specified: a Go layout, or a unit such as `UnixMs`. */
  readonly layout?: string | undefined;
  /** The JSON or logfmt field that has the time, where the user named one. */
  readonly field?: string | undefined;
  /**
   * The reference time in Unix seconds. A date without a year is its last occurrence up to about
   * then.
   */
  readonly near: number;
}

/** The complete state at one position in a log, as plain data. */
export interface TimestamperState {
  readonly rules: TimestampOptions;
  readonly learnt: DetectedTimeFormat;
  readonly isKnown: boolean;
  readonly before: UnixTime;
  readonly labels?: LabelState;
  /** Whether the order of the lines gives a timestamp its missing year or date. */
  readonly followsCycles?: boolean;
}

export interface UnixTime {
  /** Unix seconds, and the nanoseconds beyond them. */
  readonly seconds: number;
  readonly nanos: number;
}

/** A smaller step backwards is reordering, not the end of daylight saving time. */
const JITTER_SECONDS = 60;
/** A longer gap between lines without a year is more likely a step backwards. */
const GAP_SECONDS_MAX = 200 * DAY_SECONDS;
const NEWLINE = 10;

export class LineTimestamper {
  /** The number of lines without a timestamp seen by `fill`, excluding blank and indented ones. */
  untimed = 0;
  /** Set if the first timestamp lacks its year or date. */
  cycle: TimeCycle | undefined;
  /** CI steps carry over between lines as timestamps do, so both advance together. */
  readonly labels: LineLabels;
  /** How far `#resolveByOrder` has scanned the current buffer, and the timestamp there. */
  #cursor: { at: number; time: UnixTime } | undefined;
  readonly #rules: TimestampOptions;
  readonly #finder: TimestampDetector | ConfiguredTimestampFinder;
  readonly #zone: Zone;
  #followsCycles: boolean;
  #isIndentedJson: boolean;
  #isKnown: boolean;
  #before: UnixTime;

  constructor({ rules, learnt, isKnown, before, labels, followsCycles = false }: TimestamperState) {
    this.labels = new LineLabels(labels);
    const options = { zone: loadZone(rules.zone) ?? UTC, near: rules.near };
    this.#rules = rules;
    this.#zone = options.zone;
    this.#followsCycles = followsCycles;
    this.#isIndentedJson = learnt.isIndentedJson === true;
    this.#finder =
      (rules.layout ?? rules.field) === undefined
        ? new TimestampDetector(options, learnt)
        : new ConfiguredTimestampFinder(rules, options);
    this.#isKnown = isKnown;
    this.#before = before;
  }

  /** Creates the initial state. Lines get the reference time until a timestamp is found. */
  static create(rules: TimestampOptions): LineTimestamper {
    const before = { seconds: rules.near, nanos: 0 };
    const learnt = { settled: undefined, csv: undefined, isDayFirst: undefined };
    return new LineTimestamper({ rules, learnt, isKnown: false, before });
  }

  get state(): TimestamperState {
    const { learnt } = this.#finder;
    return {
      rules: this.#rules,
      learnt,
      isKnown: this.#isKnown,
      before: this.#before,
      labels: this.labels.state,
      followsCycles: this.#followsCycles,
    };
  }

  /** The assumptions that were needed to parse the timestamps so far. */
  get guesses(): ReadonlySet<TimeGuess> {
    return this.#finder.guesses;
  }

  /** Whether no timestamp so far was missing or needed an assumption. */
  get isCertain(): boolean {
    return this.#isKnown && this.untimed === 0 && this.guesses.size === 0;
  }

  /** Whether any line has had a time. */
  get isKnown(): boolean {
    return this.#isKnown;
  }

  /** The timestamp that the first line of the current buffer inherits if it has none. */
  get before(): UnixTime {
    return this.#before;
  }

  /**
   * Detects the format from the first lines. Lines before the first timestamp get that timestamp.
   */
  learn(text: Uint8Array, { starts, ends, count }: Rows): void {
    this.#finder.learn(text, starts.subarray(0, count), ends.subarray(0, count));
    for (let row = 0; row < count && !this.#isKnown; row++) {
      if (!this.#finder.find(text, starts[row]!, ends[row]!)) continue;
      this.#isKnown = true;
      this.#before = copyTime(this.#finder);
      this.cycle = this.#finder.cycle;
    }
    this.#isIndentedJson = this.#finder.learnt.isIndentedJson === true;
  }

  /**
   * Reads the log ahead to count its years or days, and moves the first timestamp back so that the
   * last one is near the reference time. A log that is out of order is left as it is.
   */
  async countBack(batches: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    const { cycle } = this;
    if (cycle === undefined) return;
    const finder = this.#finder;
    const bounds = new LineBounds();
    const { seconds: first, nanos } = this.#before;
    let previous = first;
    let count = 0;
    for await (const text of batches) {
      bounds.split(text);
      for (let row = 0; row < bounds.count; row++) {
        if (!finder.find(text, bounds.starts[row]!, bounds.ends[row]!) || !finder.cycle) continue;
        count = countCycles(cycle, finder.seconds, previous);
        const seconds = addCycles(cycle, finder.seconds, count, this.#zone);
        if (seconds - previous > GAP_SECONDS_MAX) return;
        previous = seconds;
      }
    }
    this.#followsCycles = count !== 0 || cycle === "day";
    this.#before = { seconds: addCycles(cycle, first, -count, this.#zone), nanos };
  }

  /**
   * Fills `times` for rows that ascend in the text. `own` marks the rows with their own timestamp.
   */
  fill(
    text: Uint8Array,
    { starts, ends, count }: Rows,
    times: BigInt64Array,
    own?: Uint8Array,
  ): void {
    const column = new TimeColumn(times);
    column.set(this.#before);
    this.#cursor = undefined;
    const found =
      this.#isKnown && this.#finder instanceof TimestampDetector
        ? this.#finder.findAll(text, { starts, ends, count })?.subarray(0, 2 * count)
        : undefined;
    if (found !== undefined && !found.includes(UNDECIDED)) {
      toLanes(times).set(found);
      own?.fill(1, 0, count);
      return;
    }
    /** The end of the previous row. The current timestamp accounts for all text up to there. */
    let scannedTo = 0;
    for (let row = 0; row < count; row++) {
      const start = starts[row]!;
      if (!this.#isKnown) {
        column.put(row);
        continue;
      }
      if (found !== undefined && found[2 * row + 1] !== UNDECIDED) {
        column.setLanes(found[2 * row]!, found[2 * row + 1]!);
        if (own !== undefined) own[row] = 1;
      } else if (this.#finder.find(text, start, ends[row]!)) {
        column.set(this.#resolveByOrder(text, start));
        if (own !== undefined) own[row] = 1;
      } else {
        if (!isContinuation(text[start]) && !this.#isHeader(text, start, ends[row]!))
          this.untimed++;
        this.#inheritTimestamp(text, start, scannedTo, column);
      }
      column.put(row);
      scannedTo = ends[row]!;
    }
  }

  /** Whether a line starts a new event, as opposed to continuing one like a stack trace. */
  startsEvent(text: Uint8Array, start: number, end: number): boolean {
    return this.#isKnown && !this.#isIndentedJson
      ? this.#finder.find(text, start, end)
      : !isContinuation(text[start]);
  }

  /** Advances past a buffer. Call it before processing the next. */
  pass(text: Uint8Array): void {
    this.labels.pass(text);
    if (!this.#isKnown) return;
    this.#cursor = undefined;
    const start = this.#findPreviousTimestamp(text, text.length, 0);
    if (start >= 0) this.#before = copyTime(this.#resolveByOrder(text, start));
  }

  /**
   * Returns the timestamp just found in the line at `start`. In the hour that daylight saving time
   * repeats, and without a year or date, the order of all lines decides,
   * including those that a filter skipped.
   */
  #resolveByOrder(text: Uint8Array, start: number): UnixTime {
    const times = this.#finder;
    if (times.repeatSeconds === 0 && !this.#followsCycles) return times;
    this.#cursor ??= { at: 0, time: this.#before };
    const cursor = this.#cursor;
    while (cursor.at <= start) {
      const newline = text.indexOf(NEWLINE, cursor.at);
      const end = newline < 0 ? text.length : newline;
      if (times.find(text, cursor.at, end)) {
        const { nanos, repeatSeconds, cycle } = times;
        let { seconds } = times;
        if (this.#followsCycles && cycle !== undefined) {
          const count = countCycles(cycle, seconds, cursor.time.seconds);
          seconds = addCycles(cycle, seconds, count, this.#zone);
        }
        const isSecondPass = seconds < cursor.time.seconds - JITTER_SECONDS;
        cursor.time = { seconds: isSecondPass ? seconds + repeatSeconds : seconds, nanos };
      }
      cursor.at = end + 1;
    }
    return cursor.time;
  }

  /** A CSV header is not expected to have a timestamp. */
  #isHeader(text: Uint8Array, start: number, end: number): boolean {
    return (
      this.#finder.learnt.csv !== undefined && findCsvTimeColumn(text, start, end) !== undefined
    );
  }

  #inheritTimestamp(text: Uint8Array, start: number, scannedTo: number, column: TimeColumn): void {
    const found = this.#findPreviousTimestamp(text, start, scannedTo);
    if (found >= 0) column.set(this.#resolveByOrder(text, found));
  }

  /** Finds the last time in the lines before `end` that begin at or after `from`: where its line starts, or −1. */
  #findPreviousTimestamp(text: Uint8Array, end: number, from: number): number {
    for (let stop = end - 1; stop > from; ) {
      const start = text.lastIndexOf(NEWLINE, stop - 1) + 1;
      if (start < from) return -1;
      if (this.#finder.find(text, start, stop)) return start;
      stop = start - 1;
    }
    return -1;
  }
}

function copyTime({ seconds, nanos }: UnixTime): UnixTime {
  return { seconds, nanos };
}

/** Blank, or indented as a stack trace is. */
function isContinuation(first: number | undefined): boolean {
  return first === undefined || first <= 0x20 || first === 0x7d;
}

const TWO_16 = 2 ** 16;
const TWO_32 = 2 ** 32;

/**
 * Writes 64-bit nanosecond timestamps as 32-bit lanes. BigInt arithmetic would cost more than
 * parsing.
 */
class TimeColumn {
  readonly #lanes: Uint32Array;
  #second = Number.NaN;
  #secondLow = 0;
  #secondHigh = 0;
  #low = 0;
  #high = 0;

  constructor(times: BigInt64Array) {
    this.#lanes = toLanes(times);
  }

  set({ seconds, nanos }: UnixTime): void {
    if (seconds !== this.#second) this.#setSecond(seconds);
    const low = this.#secondLow + nanos;
    const carry = low >= TWO_32 ? 1 : 0;
    this.#low = low - carry * TWO_32;
    this.#high = this.#secondHigh + carry;
  }

  setLanes(low: number, high: number): void {
    this.#low = low;
    this.#high = high;
  }

  put(row: number): void {
    this.#lanes[2 * row] = this.#low;
    this.#lanes[2 * row + 1] = this.#high;
  }

  /** Multiplies in 16-bit halves, so that every product is an exact integer. */
  #setSecond(seconds: number): void {
    this.#second = seconds;
    const upper = Math.floor(seconds / TWO_16) * 1e9;
    const lower = (upper % TWO_16) * TWO_16 + (seconds % TWO_16) * 1e9;
    this.#secondLow = lower % TWO_32;
    this.#secondHigh = Math.floor(upper / TWO_16) + Math.floor(lower / TWO_32);
  }
}
