/**
 * Reads a log for `lokits ingest`, in two steps. `readLineBatches` decodes the lines and detects
 * their timestamps. `LineReader` then converts them to entries grouped by stream.
 */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { LineBounds, rowTexts } from "../../../core/analysis/logfile/line-splitter.ts";
import type { LogReader } from "../../../core/analysis/logfile/log-reader.ts";
import { joinEvents } from "../../../core/analysis/logfile/multiline.ts";
import { readLineField } from "../../../core/analysis/logfile/read-field.ts";
import {
  isHeader,
  type RecordFormat,
  readRecordField,
} from "../../../core/analysis/logfile/records/record.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import { unlessAborted } from "../../../core/lib/concurrency/unless-aborted.ts";
import { UTC } from "../../../core/lib/go/zone.ts";
import { createLabels, labelValue, printLabels } from "../../../core/lib/labels/labels.ts";
import { messageLevel } from "../../../core/lib/log-format/message-level.ts";
import { unwrap } from "../../../core/lib/log-format/unwrap.ts";
import type { Entry } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import { msToNs } from "../../../core/model/time.ts";
import { parseTime } from "../../terminal/time-flags.ts";
import { withRecordFields } from "./record-metadata.ts";
import type { TimestampParser } from "./timestamps.ts";

/** Log entries that are ready to be stored, grouped by stream. */
export interface Batch {
  readonly streams: readonly { readonly labels: Labels; readonly entries: readonly Entry[] }[];
}

/** Log lines with the timestamps that were detected in them. */
interface TimedLines {
  readonly lines: readonly string[];
  /** Unix nanoseconds. A line without a timestamp inherits that of the previous line. */
  readonly times: BigInt64Array;
  /** For each line, 1 if it contains a timestamp and 0 if it inherited one. */
  readonly hasOwnTime: Uint8Array;
  /** Labels from each line's wrapper, such as job, step or container. */
  readonly metadata: readonly Labels[];
  readonly records?: RecordFormat | undefined;
}

export interface LineReaderOptions {
  readonly labels: Labels;
  /** The labels for JSON lines that have no stream labels. */
  readonly defaultLabels?: Labels;
  /** Whether each line is a JSON object with `line`, `labels` and a timestamp. */
  readonly fromJson: boolean;
  /** The file's modification time, used for lines without a timestamp. */
  readonly modifiedMs: number;
  /** The field that has the time, and how it is read. */
  readonly time?: TimeField;
}

export interface TimeField {
  /** Undefined selects the default field of JSON lines. */
  readonly field: string | undefined;
  readonly read: TimestampParser;
}

interface JsonLine {
  readonly labels?: Record<string, string>;
  /**
   * The line's structured metadata. An export repeats these names in `labels`, from which they are
   * removed.
   */
  readonly structuredMetadata?: Record<string, string>;
  readonly line?: string;
  readonly timestamp?: string | number;
  readonly ts?: string | number;
}

/**
 * Converts one input to entries. It accepts plain lines, or the JSON objects of an export. A line
 * without a readable timestamp is counted as "untimed", and placed one nanosecond after the
 * previous line.
 */
export class LineReader {
  readonly #options: LineReaderOptions;
  readonly #duplicates = new DuplicateSeparator();
  #previousTime: bigint;
  #isFirst = true;
  #records: RecordFormat | undefined;
  /** The number of lines whose timestamp could not be parsed. */
  untimedCount = 0;
  firstUntimedLine = "";
  /** The number of untimed lines before the first timestamp. */
  leadingUntimedCount = 0;
  /** Whether any line so far had a readable timestamp. */
  hasSeenTimestamp = false;

  constructor(options: LineReaderOptions) {
    this.#options = options;
    this.#previousTime = msToNs(Math.floor(options.modifiedMs));
  }

  read({ lines, times, hasOwnTime, metadata, records }: TimedLines): Batch {
    this.#records = records;
    const streams = new Map<string, { labels: Labels; entries: Entry[] }>();
    for (const [row, line] of lines.entries()) {
      if (line === "" && this.#options.fromJson) continue;
      const { labels, entry } = this.#options.fromJson
        ? this.#parseJsonLine(line)
        : this.#parsePlainLine(line, times[row]!, hasOwnTime[row] === 1, metadata[row]!);
      const key = printLabels(labels);
      let stream = streams.get(key);
      if (stream === undefined) streams.set(key, (stream = { labels, entries: [] }));
      stream.entries.push(entry);
    }
    return { streams: [...streams.values()] };
  }

  #parsePlainLine(
    line: string,
    time: bigint,
    hasTimestamp: boolean,
    detectedLabels: Labels,
  ): { labels: Labels; entry: Entry } {
    this.#previousTime = this.#resolveTimestamp(line, time, hasTimestamp);
    this.#isFirst = false;
    const { labels } = this.#options;
    // Detected labels that the stream lacks become metadata.
    const metadata =
      detectedLabels.length === 0
        ? detectedLabels
        : createLabels(detectedLabels.filter(([name]) => labelValue(labels, name) === ""));
    return { labels, entry: { time: this.#previousTime, line, metadata } };
  }

  #resolveTimestamp(line: string, time: bigint, hasTimestamp: boolean): bigint {
    const { time: timeField } = this.#options;
    // Without a timestamp field, use the automatically detected `time`.
    if (timeField?.field === undefined) {
      this.hasSeenTimestamp ||= hasTimestamp;
      if (hasTimestamp) return this.#duplicates.separate(time, line);
      // Lines that precede a file's first timestamp are placed just before it. Any later line
      // without a timestamp goes right after the previous line.
      const previousTime = this.#isFirst ? time - HEADER_OFFSET_NS : this.#previousTime;
      return CONTINUATION.test(line)
        ? previousTime + 1n
        : this.#placeUntimedLine(line, previousTime);
    }
    // The field may be in the line itself, or in the message inside a wrapper such as a container
    // log, or in a column.
    const text =
      readLineField(line, timeField.field) ??
      readLineField(unwrap(line).message, timeField.field) ??
      readRecordField(line, this.#records, timeField.field);
    const parsedTime = text === undefined ? undefined : timeField.read(text);
    if (parsedTime !== undefined) {
      this.hasSeenTimestamp = true;
      return parsedTime;
    }
    // Blank lines are not counted as untimed.
    if (line.trim() === "") return this.#previousTime + 1n;
    return this.#placeUntimedLine(line, this.#previousTime);
  }

  /**
   * Counts a line without a timestamp, and returns one nanosecond after the previous line, as
   * Promtail does.
   */
  #placeUntimedLine(line: string, previousTime: bigint): bigint {
    if (this.untimedCount++ === 0) this.firstUntimedLine = line;
    if (!this.hasSeenTimestamp) this.leadingUntimedCount++;
    return previousTime + 1n;
  }

  #parseJsonLine(text: string): { labels: Labels; entry: Entry } {
    let json: JsonLine;
    try {
      json = (JSON.parse(text) ?? {}) as JsonLine;
    } catch (error) {
      throw new Error(`not a JSON object: ${text.slice(0, EXCERPT_LENGTH)}`, { cause: error });
    }
    const { time } = this.#options;
    const timestamp =
      time?.field === undefined ? (json.timestamp ?? json.ts) : readLineField(text, time.field);
    if (typeof json.line !== "string" || timestamp === undefined) {
      const timeField = time?.field ?? "timestamp";
      throw new Error(
        `an object with "line" and "${timeField}" is required, not ${text.slice(0, EXCERPT_LENGTH)}`,
      );
    }
    const parsedTime =
      time === undefined
        ? parseTime("timestamp", String(timestamp), PARSE_CONTEXT)
        : time.read(String(timestamp));
    if (parsedTime !== undefined) this.hasSeenTimestamp = true;
    this.#previousTime = parsedTime ?? this.#placeUntimedLine(text, this.#previousTime);
    const { labels: overrides, defaultLabels = overrides } = this.#options;
    const stream = labelMap(json.labels, text);
    const metadata = labelMap(json.structuredMetadata, text);
    for (const name of metadata.keys()) stream.delete(name);
    for (const [name, value] of stream.size === 0 ? defaultLabels : overrides)
      stream.set(name, value);
    const labels = createLabels(stream);
    if (labels.length === 0)
      throw new Error(`a line has no labels, add a --label: ${text.slice(0, EXCERPT_LENGTH)}`);
    return {
      labels,
      entry: { time: this.#previousTime, line: json.line, metadata: createLabels(metadata) },
    };
  }
}

function labelMap(object: unknown, line: string): Map<string, string> {
  const pairs = Object.entries(object ?? {});
  const isObject = typeof (object ?? {}) === "object" && !Array.isArray(object);
  if (!isObject || pairs.some(([, value]) => typeof value !== "string"))
    throw new Error(
      `labels and metadata must be objects of strings: ${line.slice(0, EXCERPT_LENGTH)}`,
    );
  return new Map(pairs as [string, string][]);
}

/** The number of characters of an invalid line that an error message shows. */
const EXCERPT_LENGTH = 80;

/** Exported timestamps include their zone. */
const PARSE_CONTEXT = { zone: UTC, now: 0n, prefersPast: false };

/**
 * Matches a line that continues the previous one: blank, indented like a stack trace, or starting
 * with `}`.
 */
const CONTINUATION = /^(\s|\}|$)/;
/** The time reserved for header lines before the first timestamp. */
const HEADER_OFFSET_NS = 1_000_000n;
/** The most lines remembered for one timestamp. */
const MAX_LINES_PER_TIMESTAMP = 10_000;

/**
 * Moves a line one nanosecond later if it repeats the text and timestamp of a recent line, because
 * storage would drop it as a duplicate. This happens before sorting, so that its stack trace moves
 * with it. DistinctEntries handles all other repeats after sorting.
 */
class DuplicateSeparator {
  #parsedTime: bigint | undefined;
  #adjustedTime = 0n;
  #lines = new Set<string>();

  separate(timestamp: bigint, line: string): bigint {
    if (timestamp !== this.#parsedTime) {
      this.#parsedTime = timestamp;
      this.#adjustedTime = timestamp;
      this.#lines = new Set();
    } else if (this.#lines.has(line) || this.#lines.size >= MAX_LINES_PER_TIMESTAMP) {
      this.#adjustedTime += 1n;
      this.#lines = new Set();
    }
    this.#lines.add(line);
    return this.#adjustedTime;
  }
}

/** A batch of decoded lines, with the number of input bytes that it covers. */
export interface LineBatch extends TimedLines {
  readonly bytes: number;
}

/** Yields complete lines until the log ends or the signal aborts. */
export async function* readLineBatches(
  reader: LogReader,
  { detectsLevel, signal }: { detectsLevel: boolean; signal: AbortSignal },
): AsyncGenerator<LineBatch> {
  const bounds = new LineBounds();
  while (!signal.aborted) {
    const text = await unlessAborted(signal, Promise.resolve(reader.next()));
    if (text === undefined) return;
    bounds.split(text);
    if (reader.isMultiline) joinEvents(text, bounds, reader.timestamper);
    const { records } = reader;
    if (records !== undefined) {
      const lineAt = rowTexts(text, bounds);
      const rows = new Uint32Array(bounds.count).map((_, row) => row);
      bounds.keep(rows.filter((row) => !isHeader(lineAt(row), records)));
    }
    const { count, starts, ends } = bounds;
    const times = new BigInt64Array(count);
    const hasOwnTime = new Uint8Array(count);
    reader.timestamper.fill(text, bounds, times, hasOwnTime);
    const lines = Array.from({ length: count }, (_, row) =>
      fromUtf8(text, starts[row]!, ends[row]!),
    );
    const metadata: Labels[] = [];
    reader.timestamper.labels.read(text, bounds, ({ labels, message }, _, record, pieceLevel) => {
      if (record !== undefined) return void metadata.push(withRecordFields(labels, record));
      // Without a level, a server or a search would take one from the words of a piece.
      const level = pieceLevel ?? (detectsLevel ? messageLevel(message) : "");
      metadata.push(level === "" ? labels : [...labels, [DETECTED_LEVEL, level]]);
    });
    yield { lines, times, hasOwnTime, metadata, records, bytes: text.length };
  }
}

/** Time spent waiting for a pipe, in total, after which the lines read so far are delivered. */
const LIVE_WAIT_MS = 1000;

/**
 * Passes batches through, and calls `deliver` after each second spent waiting for input. Slow input
 * such as `tail -f` is therefore delivered as it arrives, while fast input is sorted as a whole.
 */
export async function* deliverWhileWaiting(
  batches: AsyncIterator<LineBatch>,
  deliver: () => Promise<void> | undefined,
): AsyncGenerator<LineBatch> {
  let waitedMs = 0;
  for (;;) {
    const next = batches.next();
    const beganMs = performance.now();
    const ms = Math.max(1, LIVE_WAIT_MS - waitedMs);
    // The result is undefined if the wait timed out.
    const readyInTime = await waitAtMost({ clock: systemClock, ms }, next);
    waitedMs += performance.now() - beganMs;
    if (readyInTime === undefined) {
      await deliver();
      waitedMs = 0;
    }
    const { value, done } = await next;
    if (done === true) return;
    yield value;
  }
}
