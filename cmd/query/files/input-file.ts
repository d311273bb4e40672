/**
 * A log file or pipe that `lokits query` searches. Opening it samples the first lines to detect its
 * line prefixes and first timestamp. A regular file can then be read any number of times.
 */

import { createMemoryFile, spoolToTempFile } from "../../../adapters/disk/log-file.ts";
import { sampleWrapping, type Wrapping } from "../../../core/analysis/logfile/line-labels.ts";
import type {
  LineTimestamper,
  TimestamperState,
} from "../../../core/analysis/logfile/line-timestamper.ts";
import {
  LogReader,
  type ReaderOptions,
  readBatches,
} from "../../../core/analysis/logfile/log-reader.ts";
import type { RecordFormat } from "../../../core/analysis/logfile/records/record.ts";
import {
  sampleTimeSpans,
  scanTimeSpan,
  type TimeSpan,
} from "../../../core/analysis/logfile/time-span.ts";
import type { StreamId } from "../../../core/model/block.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import { type FileStream, hasColours } from "../../../core/query/engine/files/file-reader.ts";
import {
  detectOrder,
  detectOrderInHead,
  findEarliest,
  type Order,
  type SortOptions,
  sortByTime,
} from "./time-order.ts";

export interface InputFileOptions {
  readonly stream: StreamId;
  /**
   * If true, every stream selector matches this input. This is used for unlabelled standard input.
   */
  readonly isAny: boolean;
  readonly readerOptions: ReaderOptions;
  /** Whether the file may stay open after its first lines are sampled. */
  readonly keepsOpen: boolean;
  /** Called for each read error. */
  readonly onReadError: (text: string) => void;
  /** Called with informational notes. */
  readonly onNote: (text: string) => void;
}

export class InputFile implements FileStream {
  readonly stream: StreamId;
  /** The timestamp at the start of the file, in Unix nanoseconds. */
  readonly first: bigint;
  readonly isBinary: boolean;
  readonly hasInvalidUtf8: boolean;
  readonly isEmpty: boolean;
  readonly isPipe: boolean;
  readonly isMultiline: boolean;
  /** The prefixes or JSON envelope that a CI system or container runtime added to the lines. */
  readonly wrapping: Wrapping;
  /** The format of the first records, if the file is an export. */
  readonly records: RecordFormat | undefined;
  /** Whether the lines are the records of a JSON document, and not the file's own lines. */
  readonly isSplit: boolean;
  /** Set if the lines are not events, so that their times, levels and fields mean nothing. */
  readonly formatWarning: string | undefined;
  /** Whether `tail` has only some of the lines. */
  isTailPartial = false;
  /**
   * The timestamp parser of each reader opened so far. Each records which timestamps were missing
   * or guessed.
   */
  readonly timestampers: LineTimestamper[];
  /** Whether the file turned out to be truncated or corrupt. */
  isDamaged = false;
  /** Whether a CSV row had a stray quote, so that its cells may be wrong. */
  hasDoubtfulRows = false;
  /** The end of the file's text, saved by `done` for `tail`. */
  #lastBytes: Uint8Array | undefined;
  #timestamperState: TimestamperState | undefined;
  #file: LogFile;
  readonly #options: InputFileOptions;
  /** The reader that sampled the first lines, kept for the first call of `open`. */
  #reader: LogReader | undefined;
  readonly #reportedErrors = new Set<string>();
  #order: Order | undefined;

  private constructor(file: LogFile, reader: LogReader, options: InputFileOptions) {
    const { seconds, nanos } = reader.timestamper.previousTime;
    this.#file = file;
    this.#options = options;
    this.#reader = reader;
    this.stream = options.stream;
    this.first = BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
    this.isEmpty = reader.head === undefined;
    this.isMultiline = reader.isMultiline;
    this.isPipe = file.size === undefined;
    this.wrapping = sampleWrapping(reader.head ?? new Uint8Array(0));
    this.timestampers = [reader.timestamper];
    this.records = reader.records;
    this.isSplit = reader.isSplit;
    this.formatWarning =
      reader.unknownFormat &&
      `${file.name} was not understood: it is ${reader.unknownFormat} (--plain accepts it as lines of text)`;
    this.isBinary = reader.isBinary;
    this.hasInvalidUtf8 = reader.hasInvalidUtf8;
  }

  /** Samples the first lines. Rejects if the file cannot be read. */
  static async open(file: LogFile, options: InputFileOptions): Promise<InputFile> {
    const input = new InputFile(file, await LogReader.open(file, options.readerOptions), options);
    // A pipe, which has no size, cannot be reopened and so stays open.
    if (!options.keepsOpen && file.size !== undefined) {
      // This spares opening the file once more.
      input.#order = detectOrderInHead(input.#reader!);
      input.close();
    }
    if (input.hasInvalidUtf8)
      options.onNote(
        `${file.name} has bytes that are not UTF-8, which are passed on unchanged; name its encoding, as in --encoding windows-1252`,
      );
    return input;
  }

  get name(): string {
    return this.#file.name;
  }

  get isAny(): boolean {
    return this.#options.isAny;
  }

  get modifiedMs(): number {
    return this.#file.modifiedMs;
  }

  /** The reader options for lines that are appended later. */
  get followOptions(): ReaderOptions {
    return {
      ...this.#options.readerOptions,
      isLaterPart: true,
      timestamperState: this.#timestamperState,
    };
  }

  get bytes(): number {
    return this.#file.size ?? 0;
  }

  async open(): Promise<LogReader> {
    const openReader = this.#reader;
    this.#reader = undefined;
    if (openReader !== undefined) return openReader;
    const reader = await this.#openReader();
    this.timestampers.push(reader.timestamper);
    return reader;
  }

  /** Like `open`, but sorts a file that is newest first, or an export that is in no order. */
  async openInTimeOrder(options: SortOptions): Promise<LogReader> {
    const order = await this.#detectOrder();
    const reader = await this.open();
    if (order !== "kept") await sortByTime(reader, order, options);
    return reader;
  }

  /** Returns a time at or before the first line of `openInTimeOrder`. */
  async findStart(): Promise<bigint> {
    if ((await this.#detectOrder()) === "kept") return this.first;
    return this.isPipe ? 0n : await this.#inspect((reader) => findEarliest(reader, this.first));
  }

  async #detectOrder(): Promise<Order> {
    if (this.#options.readerOptions.isPlain) return "kept";
    this.#order ??= this.#reader && detectOrderInHead(this.#reader);
    this.#order ??= this.#file.size === undefined ? "kept" : await this.#inspect(detectOrder);
    return this.#order;
  }

  async #inspect<T>(read: (reader: LogReader) => Promise<T>): Promise<T> {
    const reader = await this.#openReader();
    try {
      return await read(reader);
    } finally {
      reader.close();
    }
  }

  #openReader(): Promise<LogReader> {
    return LogReader.open(this.#file, { ...this.#options.readerOptions, records: this.records });
  }

  close(): void {
    this.#reader?.close();
    this.#reader = undefined;
  }

  /**
   * Must be called when a reader finishes. Reports its errors once, and saves the last lines and
   * the timestamp parser's state.
   */
  done(reader: LogReader): void {
    // The recording of a pipe may end within a record, which is no damage.
    if (this.#file.size === undefined && reader.timestamper !== this.timestampers[0]) return;
    const faults = reader.listWarnings();
    this.isDamaged ||= faults.length > 0;
    this.hasDoubtfulRows ||= reader.quoteWarning !== undefined;
    for (const fault of faults.concat(reader.quoteWarning ?? [])) {
      if (!this.#reportedErrors.has(fault)) this.#options.onReadError(fault);
      this.#reportedErrors.add(fault);
    }
    this.#lastBytes = reader.tail;
    this.isTailPartial = reader.isTailPartial;
    this.#timestamperState = reader.timestamper.state;
  }

  /**
   * Returns the last lines as a separate input, or undefined if the file has not been read to its
   * end.
   */
  async tail(): Promise<InputFile | undefined> {
    if (this.#lastBytes === undefined) return undefined;
    const records = this.#timestamperState?.labels?.records;
    const readerOptions = { ...this.#options.readerOptions, isLaterPart: true, records };
    const options = { ...this.#options, readerOptions, onReadError: () => {}, onNote: () => {} };
    return await InputFile.open(createMemoryFile(this.#file, this.#lastBytes), options);
  }

  /**
   * Copies piped input to a temporary file so that it can be read twice: a metric query needs the
   * last timestamp before it starts. Does nothing for a regular file.
   */
  async spoolIfPipe(): Promise<void> {
    if (this.#file.size !== undefined) return;
    const reader = await this.open();
    async function* pieces(): AsyncGenerator<Uint8Array> {
      for (let piece = await reader.next(); piece !== undefined; piece = await reader.next())
        yield piece;
    }
    this.#file = await spoolToTempFile(this.#file, pieces());
    this.done(reader);
    reader.close();
  }

  /**
   * Returns whether the file may contain ANSI colour codes. A seekable file is scanned. Other
   * non-empty input is assumed to contain them.
   */
  async mayHaveColours(): Promise<boolean> {
    if (this.#file.openAt === undefined) return !this.isEmpty;
    for await (const text of readBatches(this.#file)) if (hasColours(text)) return true;
    return false;
  }

  /**
   * Returns the time spans of a few samples of the file, or an empty list if it cannot be sampled.
   */
  async sampleSpans(): Promise<TimeSpan[]> {
    return this.isMultiline || this.isSplit
      ? []
      : await sampleTimeSpans(this.#file, this.timestampers[0]!.state);
  }

  /** Returns the time span of the file's lines. */
  async span(): Promise<TimeSpan> {
    const reader = await this.open();
    try {
      const span = await scanTimeSpan(reader);
      this.done(reader);
      return span;
    } finally {
      reader.close();
    }
  }
}
