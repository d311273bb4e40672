/**
 * Assigns a timestamp to every line of a local log file. A line without one inherits the previous
 * timestamp, so all lines of a stack trace get that of its first line, even if a filter skips that
 * line. If timestamps lack their year or date, the order of the lines decides it.
 *
 * The caller detects the format with `learn`. Then, for each buffer, it calls `fill` with the lines
 * that it has selected ("rows"), followed by `advancePast`.
 */

import { UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { loadZone, UTC, type Zone } from "../../lib/go/zone.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { ConfiguredTimestampFinder } from "./configured-timestamp.ts";
import { type DetectedTimeFormat, TimestampDetector } from "./detect-timestamp.ts";
import { type LabelState, LineLabels } from "./line-labels.ts";
import { LineBounds, type Rows } from "./line-splitter.ts";
import { isHeader, type RecordFormat } from "./records/record.ts";
import { addCycles, countCycles, type TimeCycle } from "./time-cycle.ts";
import type { TimeGuess } from "./time-of-day-parser.ts";

export interface TimestampOptions {
  /** The time zone for timestamps that do not specify one. */
  readonly zone: string;
  /** The format that the user specified: a Go layout, or a unit such as `UnixMs`. */
  readonly layout?: string | undefined;
  /** The JSON or logfmt field that holds the timestamp, if the user specified one. */
  readonly field?: string | undefined;
  /**
   * The reference time in Unix seconds, usually the file's modification time. It is used to infer a
   * missing year or date.
   */
  readonly referenceSeconds: number;
}

/** The complete state at one position in a log, as plain data. */
export interface TimestamperState {
  readonly options: TimestampOptions;
  /** The format that `learn` detected. */
  readonly detectedFormat: DetectedTimeFormat;
  readonly hasFoundTimestamp: boolean;
  /** The last timestamp before this position. */
  readonly previousTime: UnixTime;
  readonly labels?: LabelState;
  /** Whether a missing year or date is inferred from the order of the lines. */
  readonly infersDatesFromOrder?: boolean;
}

export interface UnixTime {
  /** Unix seconds, and the nanoseconds beyond them. */
  readonly seconds: number;
  readonly nanos: number;
}

/**
 * A backward jump of up to this many seconds is treated as out-of-order lines, not as the end of
 * daylight saving time.
 */
const JITTER_SECONDS = 60;
/**
 * If inferring years would put two consecutive lines further apart than this, the log was either
 * silent for that long or jumps back, as rotated files do that were concatenated newest first.
 */
const MAX_GAP_SECONDS = 200 * DAY_SECONDS;
const MAX_LONG_GAPS = 3;
const PROBE_POINTS = 32;
/** How much of an export is searched for a date that shows the order of day and month. */
const DAY_ORDER_SCAN_BYTES = 16 << 20;
const SPACE = 0x20;
const CLOSE_BRACE = 0x7d;
const NEWLINE = 10;

export class LineTimestamper {
  /** The number of lines without a timestamp seen by `fill`, excluding blank and indented ones. */
  untimed = 0;
  /** Set if the first timestamp lacks its year or date. */
  cycle: TimeCycle | undefined;
  /** CI steps carry over between lines as timestamps do, so both advance together. */
  readonly labels: LineLabels;
  /** How far `#resolveByOrder` has scanned the current buffer, and the timestamp there. */
  #cursor: { offset: number; time: UnixTime } | undefined;
  readonly #options: TimestampOptions;
  readonly #finder: TimestampDetector | ConfiguredTimestampFinder;
  readonly #zone: Zone;
  #infersDatesFromOrder: boolean;
  #isIndentedJson: boolean;
  #hasFoundTimestamp: boolean;
  #previousTime: UnixTime;

  constructor({
    options,
    detectedFormat,
    hasFoundTimestamp,
    previousTime,
    labels,
    infersDatesFromOrder = false,
  }: TimestamperState) {
    this.labels = new LineLabels(labels);
    const parserOptions = {
      zone: loadZone(options.zone) ?? UTC,
      referenceSeconds: options.referenceSeconds,
    };
    this.#options = options;
    this.#zone = parserOptions.zone;
    this.#infersDatesFromOrder = infersDatesFromOrder;
    this.#isIndentedJson = detectedFormat.isIndentedJson === true;
    this.#finder =
      (options.layout ?? options.field) === undefined
        ? new TimestampDetector(parserOptions, detectedFormat)
        : new ConfiguredTimestampFinder(options, parserOptions);
    this.#hasFoundTimestamp = hasFoundTimestamp;
    this.#previousTime = previousTime;
    if (labels?.records !== undefined) this.#finder.useRecordFormat(labels.records);
  }

  /** Reads the times and labels of the following lines as those of records in this format. */
  useRecordFormat(records: RecordFormat): void {
    this.labels.state = { ...this.labels.state, records };
    this.#finder.useRecordFormat(records);
  }

  /** Set if the log is CSV, in which quotes decide where an event ends. */
  get csvDelimiter(): string | undefined {
    const { records } = this.labels.state;
    return records?.kind === "columns" && records.isCsv ? records.delimiter : undefined;
  }

  /** Creates the initial state. Lines get the reference time until a timestamp is found. */
  static create(options: TimestampOptions): LineTimestamper {
    const previousTime = { seconds: options.referenceSeconds, nanos: 0 };
    const detectedFormat = { majorityFormat: undefined, csv: undefined, isDayFirst: undefined };
    return new LineTimestamper({ options, detectedFormat, hasFoundTimestamp: false, previousTime });
  }

  get state(): TimestamperState {
    const { detectedFormat } = this.#finder;
    return {
      options: this.#options,
      detectedFormat,
      hasFoundTimestamp: this.#hasFoundTimestamp,
      previousTime: this.#previousTime,
      labels: this.labels.state,
      infersDatesFromOrder: this.#infersDatesFromOrder,
    };
  }

  /** The assumptions that were needed to parse the timestamps so far. */
  get guesses(): ReadonlySet<TimeGuess> {
    return this.#finder.guesses;
  }

  /** Whether no timestamp so far was missing or needed an assumption. */
  get isCertain(): boolean {
    return this.#hasFoundTimestamp && this.untimed === 0 && this.guesses.size === 0;
  }

  get hasFoundTimestamp(): boolean {
    return this.#hasFoundTimestamp;
  }

  /** The timestamp that the first line of the current buffer inherits if it has none. */
  get previousTime(): UnixTime {
    return this.#previousTime;
  }

  /**
   * Detects the format from the first lines. Lines before the first timestamp get that timestamp.
   */
  learn(text: Uint8Array, { starts, ends, count }: Rows): void {
    this.#finder.learn(text, starts.subarray(0, count), ends.subarray(0, count));
    for (let row = 0; row < count && !this.#hasFoundTimestamp; row++) {
      if (!this.#finder.find(text, starts[row]!, ends[row]!)) continue;
      this.#hasFoundTimestamp = true;
      this.#previousTime = copyTime(this.#finder);
      this.cycle = this.#finder.cycle;
    }
    this.#isIndentedJson = this.#finder.detectedFormat.isIndentedJson === true;
  }

  /** Returns the offset of the first line with a timestamp, or −1 if evenly spaced lines have none. */
  probe(text: Uint8Array): number {
    const findEnd = (start: number) => text.indexOf(NEWLINE, start) + 1 || text.length;
    const hasTime = (start: number) => this.#finder.find(text, start, findEnd(start));
    const stride = Math.ceil(text.length / PROBE_POINTS);
    for (let sample = 0; sample < text.length; sample = findEnd(sample + stride)) {
      if (!hasTime(sample)) continue;
      let first = 0;
      while (first < sample && !hasTime(first)) first = findEnd(first);
      return first;
    }
    return -1;
  }

  /**
   * If the order of day and month was guessed, scans the log for a date that shows it. Returns true
   * if there is one, and `learn` must then be called again.
   */
  async inferDayOrder(batches: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<boolean> {
    const finder = this.#finder;
    const isGuessed = this.guesses.has("day-order") || this.guesses.has("day-first");
    if (!isGuessed || !(finder instanceof TimestampDetector)) return false;
    const bounds = new LineBounds();
    let bytes = 0;
    for await (const text of batches) {
      bounds.split(text);
      if (finder.learnDayOrder(text, bounds)) {
        this.#hasFoundTimestamp = false;
        return true;
      }
      bytes += text.length;
      if (bytes >= DAY_ORDER_SCAN_BYTES) break;
    }
    return false;
  }

  /** Starts another pass over the log, at this time in Unix nanoseconds. */
  rewind(time: bigint): void {
    this.untimed = 0;
    this.#previousTime = {
      seconds: Number(time / NS_PER_SECOND),
      nanos: Number(time % NS_PER_SECOND),
    };
  }

  /**
   * For timestamps without a year or date, scans the log to count how often the year or day rolls
   * over. The first timestamp is moved back by that count, so that the last one is near the
   * reference time. Does nothing if the log seems to be out of order.
   */
  async inferStartDate(batches: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    const { cycle } = this;
    if (cycle === undefined) return;
    const finder = this.#finder;
    const bounds = new LineBounds();
    const { seconds: firstSeconds, nanos } = this.#previousTime;
    let previousSeconds = firstSeconds;
    let rollovers = 0;
    let longGaps = 0;
    let steadyRollovers = 0;
    for await (const text of batches) {
      bounds.split(text);
      for (let row = 0; row < bounds.count; row++) {
        if (!finder.find(text, bounds.starts[row]!, bounds.ends[row]!) || !finder.cycle) continue;
        const earlierRollovers = rollovers;
        rollovers = countCycles(cycle, finder.seconds, previousSeconds);
        const seconds = addCycles(cycle, finder.seconds, rollovers, this.#zone);
        if (rollovers !== earlierRollovers) {
          if (seconds - previousSeconds > MAX_GAP_SECONDS) longGaps++;
          else steadyRollovers++;
        }
        if (longGaps > MAX_LONG_GAPS) break;
        previousSeconds = seconds;
      }
      if (longGaps > MAX_LONG_GAPS) break;
    }
    // A long gap is taken for silence only if other lines show that the log exceeds a year.
    if (longGaps > 0) finder.guesses.add("order");
    if (longGaps > Math.min(steadyRollovers, MAX_LONG_GAPS)) return;
    this.#infersDatesFromOrder = rollovers !== 0 || cycle === "day";
    this.#previousTime = { seconds: addCycles(cycle, firstSeconds, -rollovers, this.#zone), nanos };
  }

  /**
   * Writes each row's timestamp to `times`. The rows must be in buffer order. The optional last
   * array gets a 1 for each row whose timestamp was parsed and not inherited.
   */
  fill(
    text: Uint8Array,
    { starts, ends, count }: Rows,
    times: BigInt64Array,
    hasOwnTimestamp?: Uint8Array,
  ): void {
    const column = new TimeColumn(times);
    column.set(this.#previousTime);
    this.#cursor = undefined;
    // The fast path parses all rows at once. Those that it leaves undecided are parsed below.
    const parsedHalves =
      this.#hasFoundTimestamp && this.#finder instanceof TimestampDetector
        ? this.#finder.findAll(text, { starts, ends, count })?.subarray(0, 2 * count)
        : undefined;
    if (parsedHalves !== undefined && !parsedHalves.includes(UNDECIDED)) {
      toLanes(times).set(parsedHalves);
      hasOwnTimestamp?.fill(1, 0, count);
      return;
    }
    /** The end of the previous row. The current timestamp accounts for all text up to there. */
    let scannedTo = 0;
    for (let row = 0; row < count; row++) {
      const start = starts[row]!;
      if (!this.#hasFoundTimestamp) {
        column.put(row);
        continue;
      }
      if (parsedHalves !== undefined && parsedHalves[2 * row + 1] !== UNDECIDED) {
        column.setHalves(parsedHalves[2 * row]!, parsedHalves[2 * row + 1]!);
        if (hasOwnTimestamp !== undefined) hasOwnTimestamp[row] = 1;
      } else if (this.#finder.find(text, start, ends[row]!)) {
        column.set(this.#resolveByOrder(text, start));
        if (hasOwnTimestamp !== undefined) hasOwnTimestamp[row] = 1;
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
    return this.#hasFoundTimestamp && !this.#isIndentedJson
      ? this.#finder.find(text, start, end)
      : !isContinuation(text[start]);
  }

  /** Advances past a buffer. Call it before processing the next. */
  advancePast(text: Uint8Array): void {
    this.labels.advancePast(text);
    if (!this.#hasFoundTimestamp) return;
    this.#cursor = undefined;
    const start = this.#findPreviousTimestamp(text, text.length, 0);
    if (start >= 0) this.#previousTime = copyTime(this.#resolveByOrder(text, start));
  }

  /**
   * Returns the timestamp just found in the line at `start`. It is ambiguous if it lacks a year or
   * date, or falls in the hour repeated when daylight saving time ends. It is then resolved against
   * all preceding lines, including those that a filter skipped.
   */
  #resolveByOrder(text: Uint8Array, start: number): UnixTime {
    const finder = this.#finder;
    // The finder's own `seconds` and `nanos` are the result, valid until its next search.
    if (finder.repeatSeconds === 0 && !this.#infersDatesFromOrder) return finder;
    this.#cursor ??= { offset: 0, time: this.#previousTime };
    const cursor = this.#cursor;
    while (cursor.offset <= start) {
      const newline = text.indexOf(NEWLINE, cursor.offset);
      const end = newline < 0 ? text.length : newline;
      if (finder.find(text, cursor.offset, end)) {
        const { nanos, repeatSeconds, cycle } = finder;
        let { seconds } = finder;
        if (this.#infersDatesFromOrder && cycle !== undefined) {
          const count = countCycles(cycle, seconds, cursor.time.seconds);
          seconds = addCycles(cycle, seconds, count, this.#zone);
        }
        const isSecondOccurrence = seconds < cursor.time.seconds - JITTER_SECONDS;
        cursor.time = { seconds: isSecondOccurrence ? seconds + repeatSeconds : seconds, nanos };
      }
      cursor.offset = end + 1;
    }
    return cursor.time;
  }

  /** A header is not expected to have a timestamp. */
  #isHeader(text: Uint8Array, start: number, end: number): boolean {
    const format = this.labels.state.records ?? this.#finder.detectedFormat.csv;
    return format !== undefined && isHeader(fromUtf8(text, start, end), format);
  }

  #inheritTimestamp(text: Uint8Array, start: number, scannedTo: number, column: TimeColumn): void {
    const found = this.#findPreviousTimestamp(text, start, scannedTo);
    if (found >= 0) column.set(this.#resolveByOrder(text, found));
  }

  /**
   * Searches [from, end) backwards for a line with a timestamp. Returns that line's offset, or −1.
   */
  #findPreviousTimestamp(text: Uint8Array, end: number, from: number): number {
    for (let stop = end - 1; stop > from;) {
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

/**
 * Whether a line with this first byte continues an event: it is blank, indented or starts with `}`.
 */
function isContinuation(first: number | undefined): boolean {
  return first === undefined || first <= SPACE || first === CLOSE_BRACE;
}

const TWO_16 = 2 ** 16;
const TWO_32 = 2 ** 32;

/**
 * Writes 64-bit nanosecond timestamps as pairs of 32-bit halves, because BigInt arithmetic would be
 * slower than the parsing itself. `set` changes the current timestamp, and `put` writes it to a
 * row.
 */
class TimeColumn {
  readonly #halves: Uint32Array;
  /** The last whole second is cached, with the two halves of its value in nanoseconds. */
  #second = Number.NaN;
  #secondLow = 0;
  #secondHigh = 0;
  #low = 0;
  #high = 0;

  constructor(times: BigInt64Array) {
    this.#halves = toLanes(times);
  }

  set({ seconds, nanos }: UnixTime): void {
    if (seconds !== this.#second) this.#setSecond(seconds);
    const low = this.#secondLow + nanos;
    const carry = low >= TWO_32 ? 1 : 0;
    this.#low = low - carry * TWO_32;
    this.#high = this.#secondHigh + carry;
  }

  setHalves(low: number, high: number): void {
    this.#low = low;
    this.#high = high;
  }

  put(row: number): void {
    this.#halves[2 * row] = this.#low;
    this.#halves[2 * row + 1] = this.#high;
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
