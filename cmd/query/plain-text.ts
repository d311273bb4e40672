/** One log of a query over files: opened as often as it is asked for, with what is known of its times. */

import { heldFile, kept } from "../../adapters/disk/log-file.ts";
import type { ClockState, LineClock } from "../../core/logfile/line-clock.ts";
import { sampleWrapping, type Wrapping } from "../../core/logfile/line-labels.ts";
import { LogReader, type ReaderOptions } from "../../core/logfile/log-reader.ts";
import { type TimeSpan, timeSpanOf } from "../../core/logfile/time-span.ts";
import type { StreamId } from "../../core/model/block.ts";
import type { LogFile } from "../../core/ports/log-file.ts";
import type { FileStream } from "../../core/query/files/file-reader.ts";

export interface PlainTextOptions {
  readonly stream: StreamId;
  /** Any selector means it. */
  readonly isAny: boolean;
  readonly reading: ReaderOptions;
  /** Whether it may stay open from the look at its first lines on. */
  readonly keepsOpen: boolean;
  /** Told of what was wrong with it. */
  readonly onTrouble: (text: string) => void;
  /** Told of what is good to know of it. */
  readonly onRemark: (text: string) => void;
}

export class PlainText implements FileStream {
  readonly stream: StreamId;
  readonly first: bigint;
  readonly isBinary: boolean;
  readonly isForeign: boolean;
  readonly isEmpty: boolean;
  readonly isPipe: boolean;
  readonly wrapping: Wrapping;
  /** One for each time it was opened: they know what was missing or guessed. */
  readonly clocks: LineClock[];
  /** Whether it ended before its end. */
  isDamaged = false;
  #tail: Uint8Array | undefined;
  #clock: ClockState | undefined;
  #file: LogFile;
  readonly #options: PlainTextOptions;
  #reader: LogReader | undefined;
  readonly #told = new Set<string>();

  private constructor(file: LogFile, reader: LogReader, options: PlainTextOptions) {
    const { seconds, nanos } = reader.clock.before;
    this.#file = file;
    this.#options = options;
    this.#reader = reader;
    this.stream = options.stream;
    this.first = BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
    this.isEmpty = reader.head === undefined;
    this.isPipe = file.size === undefined;
    this.wrapping = sampleWrapping(reader.head ?? new Uint8Array(0));
    this.clocks = [reader.clock];
    this.isBinary = reader.isBinary;
    this.isForeign = reader.isForeign;
  }

  /** Looks at the first lines. Rejects when it cannot be read. */
  static async open(file: LogFile, options: PlainTextOptions): Promise<PlainText> {
    const text = new PlainText(file, await LogReader.open(file, options.reading), options);
    if (!options.keepsOpen && file.size !== undefined) text.close();
    if (text.isForeign)
      options.onRemark(
        `${file.name} is in an old code page, not in UTF-8: letters beyond ASCII are left as they are, and not found`,
      );
    return text;
  }

  get name(): string {
    return this.#file.name;
  }

  get isAny(): boolean {
    return this.#options.isAny;
  }

  get isMultiline(): boolean {
    return this.#options.reading.isMultiline === true;
  }

  get modifiedMs(): number {
    return this.#file.modifiedMs;
  }

  /** How lines are read that come behind the last. */
  get continued(): ReaderOptions {
    return { ...this.#options.reading, clock: this.#clock };
  }

  get bytes(): number {
    return this.#file.size ?? 0;
  }

  async open(): Promise<LogReader> {
    const known = this.#reader;
    this.#reader = undefined;
    if (known !== undefined) return known;
    const reader = await LogReader.open(this.#file, this.#options.reading);
    this.clocks.push(reader.clock);
    return reader;
  }

  close(): void {
    this.#reader?.close();
    this.#reader = undefined;
  }

  done(reader: LogReader): void {
    for (const fault of reader.faults()) {
      if (!this.#told.has(fault)) this.#options.onTrouble(fault);
      this.#told.add(fault);
      this.isDamaged = true;
    }
    this.#tail = reader.tail;
    this.#clock = reader.clock.state;
  }

  /** The last lines by themselves; undefined before it was read to its end. */
  async tail(): Promise<PlainText | undefined> {
    if (this.#tail === undefined) return undefined;
    return await PlainText.open(heldFile(this.#file, this.#tail), this.#options);
  }

  /** What is piped in comes but once, and numbers want the last time before the first line. */
  async keep(): Promise<void> {
    if (this.#file.size !== undefined) return;
    const reader = await this.open();
    async function* pieces(): AsyncGenerator<Uint8Array> {
      for (let piece = await reader.next(); piece !== undefined; piece = await reader.next())
        yield piece;
    }
    this.#file = await kept(this.#file, pieces());
    this.done(reader);
    reader.close();
  }

  async span(): Promise<TimeSpan> {
    const reader = await this.open();
    try {
      const span = await timeSpanOf(reader);
      this.done(reader);
      return span;
    } finally {
      reader.close();
    }
  }
}
