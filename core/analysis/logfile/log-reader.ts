/**
 * Reads a log file in batches of whole lines. Opening it reads the first batch to detect the
 * format of its records if it is an export, and the timestamp format.
 *
 * In multiline mode, the last event of a batch (a line and its
 * continuation lines) is held back for the next batch, so that stack traces stay together.
 */

import { isUtf8 } from "node:buffer";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { CR_ALONE, hasCrLineEnds } from "../../lib/text/encoding.ts";
import { BadRequest } from "../../model/errors.ts";
import type { LogFile } from "../../ports/log-file.ts";
import { DAY_SECONDS } from "./calendar.ts";
import { asUtf8, type TextStream } from "./encoding.ts";
import { LineBounds, LineSplitter } from "./line-splitter.ts";
import {
  LineTimestamper,
  type TimestamperState,
  type TimestampOptions,
} from "./line-timestamper.ts";
import { joinEvents } from "./multiline.ts";
import { parseFieldsDirective } from "./records/columns.ts";
import { CsvRecords } from "./records/csv-records.ts";
import { MAX_RECORD_BYTES } from "./records/json-splitter.ts";
import { openRecords, type RecordStream, type SplitOptions } from "./records/open-records.ts";
import { detectRecordFormat, type RecordFormat } from "./records/record.ts";
import { isIndentedJson } from "./time-fields.ts";
import { sampleTimeSpans } from "./time-span.ts";

/** The number of lines used to detect the timestamp format. */
const LEARN_LINES = 500;
/** The number of lines tried if the first sample has no timestamp. */
const PREAMBLE_LINES = 5000;
/** The number of lines tried in each later batch, until a timestamp is found. */
const PROBE_LINES = 50;
const BINARY_CHECK_BYTES = 1024;
const TAIL_BYTES = 1 << 16;
/** A file of up to this size is cheap to read twice. See `#mayRollOver`. */
const SCAN_BYTES = 1 << 20;
/** The assumed ratio for estimating the uncompressed size of a compressed file. */
const COMPRESSION_RATIO = 10;
const NEWLINE = 10;
const HASH = 0x23;

export interface ReaderOptions extends Omit<TimestampOptions, "referenceSeconds">, SplitOptions {
  /** The initial size of the read buffer, and so the usual size of a batch. */
  readonly bufferBytes: number;
  /** Keeps continuation lines in the same batch as their first line. */
  readonly isMultiline?: boolean;
  /** Turns `isMultiline` on for a log of indented JSON objects. */
  readonly joinsJson?: boolean | undefined;
  /** Reads an export line by line, like any other text. */
  readonly isPlain?: boolean | undefined;
  /** Set for a later part of a file whose start was accepted as text. */
  readonly isLaterPart?: boolean;
  /** The format of a part of a log that lacks the header. */
  readonly records?: RecordFormat | undefined;
  /** The timestamp state from an earlier read of the same log. */
  readonly timestamperState?: TimestamperState | undefined;
}

/** The lines of a log in another order, in batches of whole records. */
export interface Replay {
  next(): { readonly text: Uint8Array; readonly lineNumbers: readonly number[] } | undefined;
  close(): void;
}

/** Thrown for a file with NUL bytes and no timestamps, such as an image or unmarked UTF-16. */
export class BinaryFile extends BadRequest {}

export class LogReader {
  readonly file: LogFile;
  /**
   * Assigns timestamps to the lines of the current batch. `next` keeps it in step with the file.
   */
  readonly timestamper: LineTimestamper;
  readonly #stream: TextStream;
  readonly #recordStream: RecordStream;
  readonly #splitter: LineSplitter;
  /** What the file is, if its lines are not events and no records were found in it. */
  unknownFormat: string | undefined;
  /** Whether the first bytes contain NUL. */
  isBinary = false;
  /** Whether the first lines have bytes that are not UTF-8. */
  hasInvalidUtf8 = false;
  #firstBatch: Uint8Array | undefined;
  #batch: Uint8Array | undefined;
  isMultiline: boolean;
  #csv: CsvRecords | undefined;
  readonly #tail = new Uint8Array(TAIL_BYTES);
  #tailSize = 0;
  /** Whether lines were read before those of `tail`. */
  isTailPartial = false;
  #replay: Replay | undefined;
  /** During a replay, the number that each line of the current batch has in the file. */
  lineNumbers: readonly number[] | undefined;

  private constructor(
    file: LogFile,
    stream: TextStream,
    recordStream: RecordStream,
    { zone, layout, field, bufferBytes, isMultiline = false, timestamperState }: ReaderOptions,
  ) {
    this.isMultiline = isMultiline;
    this.file = file;
    const referenceSeconds = Math.floor(file.modifiedMs / 1000);
    this.timestamper =
      timestamperState === undefined
        ? LineTimestamper.create({ zone, layout, field, referenceSeconds })
        : new LineTimestamper(timestamperState);
    this.#stream = stream;
    this.#recordStream = recordStream;
    this.unknownFormat = recordStream.unknownFormat;
    this.#splitter = new LineSplitter(recordStream.lines, bufferBytes, file.size);
  }

  /** Opens the file and inspects its first lines. Rejects if it cannot be read. */
  static async open(file: LogFile, options: ReaderOptions): Promise<LogReader> {
    const opened = await file.open();
    try {
      const text = await asUtf8(opened, file.encoding);
      const records = options.isPlain
        ? { lines: text }
        : await openRecords(text, file.name, options);
      const reader = new LogReader(file, text, records, options);
      await reader.#inspectFirstBatch(options);
      return reader;
    } catch (error) {
      opened.close();
      throw error;
    }
  }

  async #inspectFirstBatch({
    joinsJson,
    isPlain,
    isLaterPart,
    records,
  }: ReaderOptions): Promise<void> {
    const batch = await this.#splitter.next();
    this.#firstBatch = batch;
    if (batch === undefined) return;
    const checksText = !isPlain && !isLaterPart;
    if (checksText && hasCrLineEnds(batch))
      throw new BadRequest(`${CR_ALONE}, or read it as one line with --plain`);
    if (!isPlain) this.#detectRecords(batch, records);
    if (!this.timestamper.hasFoundTimestamp) this.#detectFormat(batch, LEARN_LINES);
    if (!this.timestamper.hasFoundTimestamp) this.#detectFormat(batch, PREAMBLE_LINES);
    const readAhead = () => (this.file.size === undefined ? [batch] : readBatches(this.file));
    if (this.records?.kind === "columns" && (await this.timestamper.inferDayOrder(readAhead())))
      this.#detectFormat(batch, LEARN_LINES);
    if (!this.timestamper.hasFoundTimestamp) this.#detectAfterPreamble(batch);
    if (joinsJson && isIndentedJson(batch)) this.isMultiline = true;
    if (!this.isSplit && (await this.#mayRollOver(batch))) {
      await this.timestamper.inferStartDate(readAhead());
    }
    this.isBinary = batch.subarray(0, BINARY_CHECK_BYTES).includes(0);
    this.hasInvalidUtf8 = !this.isBinary && !isUtf8(batch);
    if (this.isBinary && checksText && !this.timestamper.hasFoundTimestamp)
      throw new BinaryFile(
        "it is not UTF-8 text; name its encoding, as in --encoding utf-16le, or read its bytes with --plain",
      );
  }

  #detectRecords(head: Uint8Array, known = this.records): void {
    const format = known ?? detectRecordFormat(head, this.isSplit);
    if (format === undefined) return;
    this.timestamper.useRecordFormat(format);
    // Any quoted cell may span lines, even if none of the first does.
    if (this.timestamper.csvDelimiter !== undefined) this.isMultiline = true;
  }

  /** The format of the current batch's records, if the file is an export. */
  get records(): RecordFormat | undefined {
    return this.timestamper.labels.state.records;
  }

  /** Whether the lines are the records of a JSON document, and not the file's own lines. */
  get isSplit(): boolean {
    return this.#recordStream.splitter !== undefined;
  }

  /** Whether the file is a JSON document, which is certain to end. */
  get isDocument(): boolean {
    return this.#recordStream.isDocument === true;
  }

  /** Once the file has been read, makes `next` return these lines, which start at `firstTime`. */
  replay(lines: Replay, firstTime: bigint): void {
    this.#replay = lines;
    this.#batch = undefined;
    this.timestamper.rewind(firstTime);
  }

  /** The first batch, until it has been consumed. */
  get head(): Uint8Array | undefined {
    return this.#firstBatch;
  }

  /** Returns whole lines, valid until the next call; undefined at the end. */
  next(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (this.#firstBatch !== undefined) {
      const first = this.#firstBatch;
      this.#firstBatch = undefined;
      return this.#processBatch(first);
    }
    if (this.#batch !== undefined) {
      this.timestamper.advancePast(this.#batch);
      if (this.#replay === undefined) this.#keepTail(this.#batch);
    }
    if (this.#replay === undefined) return this.#read();
    const replayed = this.#replay.next();
    this.lineNumbers = replayed?.lineNumbers;
    this.#batch = replayed?.text;
    return this.#batch;
  }

  /** A faster alternative to `next` for callers that need neither timestamps nor labels. */
  nextUntimed(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    const first = this.#firstBatch;
    this.#firstBatch = undefined;
    return first ?? this.#splitter.next();
  }

  #read(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    const next = this.#splitter.next();
    return next instanceof Promise
      ? next.then((batch) => this.#processBatch(batch))
      : this.#processBatch(next);
  }

  /** A copy of the last lines that were read. */
  get tail(): Uint8Array {
    return this.#tail.slice(0, this.#tailSize);
  }

  /** Returns warnings about the file, after it has been read. */
  listWarnings(): string[] {
    const { fault } = this.#stream;
    const { forcedSplits } = this.#splitter;
    const { name } = this.file;
    const warnings: string[] = [];
    if (fault !== undefined)
      warnings.push(`${name} is truncated or damaged (${fault}): it was read up to that point`);
    const problem = this.#recordStream.splitter?.problem;
    if (problem !== undefined) warnings.push(`${name}: ${problem} (--plain reads it as lines)`);
    if (this.#stream.isMixed)
      warnings.push(`${name} mixes UTF-16 with another encoding: some of its lines are unreadable`);
    if (forcedSplits > 0)
      warnings.push(`${name} has lines of more than 64 MiB: they were read in parts`);
    return warnings;
  }

  /** The records of the current batch, if the file is CSV and is read in its own order. */
  get csv(): CsvRecords | undefined {
    return this.#replay === undefined ? this.#csv : undefined;
  }

  /** Set if all lines were read, but some may have been split into the wrong cells. */
  get quoteWarning(): string | undefined {
    const row = this.#csv?.firstDoubtfulRow;
    return row === undefined
      ? undefined
      : `${this.file.name}: row ${row} has a quote that is not escaped or not closed, so the fields, levels and times of such rows may be wrong (--plain reads the file as lines)`;
  }

  close(): void {
    this.#replay?.close();
    this.#stream.close();
  }

  #processBatch(
    lines: Uint8Array | undefined,
  ): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    const batch = lines && this.#endAtNewColumns(lines);
    // A log may start with a long section without timestamps.
    if (!this.timestamper.hasFoundTimestamp) this.#detectFormat(batch, PROBE_LINES);
    if (batch && !this.timestamper.hasFoundTimestamp) this.#detectAfterPreamble(batch);
    if (batch !== undefined) this.timestamper.labels.probe(batch);
    this.#batch = batch;
    const { records } = this;
    const csvEnd =
      batch && records?.kind === "columns" && records.isCsv
        ? (this.#csv ??= new CsvRecords()).split(batch, records, this.#splitter.isEof)
        : undefined;
    if (!this.isMultiline || batch === undefined || batch !== lines || this.#splitter.isEof)
      return batch;
    // The last event may continue in the next batch, so it is pushed back. If it fills the whole
    // batch, more is read, up to the size limit of an event.
    const lastEventStart = csvEnd ?? findLastEventStart(batch, this.timestamper);
    if (lastEventStart === 0 && csvEnd === undefined && batch.length >= MAX_EVENT_BYTES)
      return batch;
    if (lastEventStart === 0 && batch.length > MAX_RECORD_BYTES)
      throw new BadRequest(
        `a quoted cell of ${this.file.name} is not closed within ${MAX_RECORD_BYTES >> 20} MiB; --plain reads the file as lines`,
      );
    this.#splitter.unread(batch.length - lastEventStart);
    if (lastEventStart === 0) {
      this.#batch = undefined;
      return this.#read();
    }
    this.#batch = batch.subarray(0, lastEventStart);
    return this.#batch;
  }

  /** A W3C log may declare other columns at any line. A batch ends there, so that it has one format. */
  #endAtNewColumns(batch: Uint8Array): Uint8Array {
    let current = this.records;
    if (current?.kind !== "columns" || !current.hasDirectives) return batch;
    let lastDirective = "";
    for (let start = batch.indexOf(HASH); start >= 0; start = batch.indexOf(HASH, start + 1)) {
      if (start > 0 && batch[start - 1] !== NEWLINE) continue;
      const end = Math.max(start, batch.indexOf(NEWLINE, start));
      const line = fromUtf8(batch, start, end);
      const declared = line === lastDirective ? undefined : parseFieldsDirective(line);
      if (declared === undefined) continue;
      lastDirective = line;
      if (declared.names.join() === current.names.join()) continue;
      if (start > 0) {
        this.#splitter.unread(batch.length - start);
        return batch.subarray(0, start);
      }
      current = declared;
      this.timestamper.useRecordFormat(declared);
    }
    return batch;
  }

  /**
   * Whether timestamps without a year or date may roll over within this log, which takes an extra
   * pass to resolve. For a large log without years, the pass is made only if samples, or the rate
   * of its first lines, suggest that it covers over 60 days.
   */
  async #mayRollOver(head: Uint8Array): Promise<boolean> {
    const { cycle, state, previousTime } = this.timestamper;
    if (cycle !== "year") return cycle === "day";
    // A file that cannot be opened at an offset is assumed to be compressed.
    const sizeBytes = (this.file.size ?? 0) * (this.file.openAt ? 1 : COMPRESSION_RATIO);
    if (sizeBytes <= SCAN_BYTES) return true;
    const spans = await sampleTimeSpans(this.file, state, { acceptsGuesses: true });
    const isFar = (time: bigint) =>
      Math.abs(Number(time) / 1e9 - previousTime.seconds) > 60 * DAY_SECONDS;
    if (spans.some(({ last }) => isFar(last))) return true;
    const ahead = new LineTimestamper(state);
    ahead.advancePast(head);
    const headSeconds = Math.abs(ahead.previousTime.seconds - previousTime.seconds);
    return (headSeconds * sizeBytes) / head.length > 60 * DAY_SECONDS;
  }

  #keepTail(batch: Uint8Array): void {
    const from = Math.max(0, batch.length - TAIL_BYTES);
    const start = from === 0 ? 0 : batch.indexOf(NEWLINE, from) + 1 || batch.length;
    const isAppended = this.#tailSize + batch.length <= TAIL_BYTES;
    this.isTailPartial ||= !isAppended;
    if (!isAppended) this.#tailSize = 0;
    this.#tail.set(batch.subarray(start), this.#tailSize);
    this.#tailSize += batch.length - start;
  }

  #detectAfterPreamble(batch: Uint8Array): void {
    const start = this.timestamper.probe(batch);
    if (start >= 0) this.#detectFormat(batch.subarray(start), LEARN_LINES);
  }

  #detectFormat(batch: Uint8Array | undefined, lines: number): void {
    if (batch === undefined) return;
    const bounds = new LineBounds();
    bounds.split(batch, lines);
    if (this.timestamper.csvDelimiter !== undefined) joinEvents(batch, bounds, this.timestamper);
    this.timestamper.learn(batch, bounds);
  }
}

/**
 * Opens a file and yields batches of whole lines, without timestamps. Each batch is valid only
 * until the next is read.
 */
export async function* readBatches(file: LogFile): AsyncGenerator<Uint8Array> {
  const stream = await file.open();
  try {
    const splitter = new LineSplitter(await asUtf8(stream, file.encoding), SCAN_BYTES / 4);
    for (let text = await splitter.next(); text !== undefined; text = await splitter.next())
      yield text;
  } finally {
    stream.close();
  }
}

/** A longer multi-line event is split. */
const MAX_EVENT_BYTES = 4 << 20;

/** Returns the offset of the last line that is not a continuation. */
function findLastEventStart(text: Uint8Array, timestamper: LineTimestamper): number {
  for (let stop = text.length - 1; stop > 0;) {
    const start = text.lastIndexOf(NEWLINE, stop - 1) + 1;
    if (timestamper.startsEvent(text, start, stop)) return start;
    stop = start - 1;
  }
  return 0;
}
