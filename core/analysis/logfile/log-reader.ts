/** Reads a log file in batches of whole lines, and tracks their timestamps. */
import type { ByteStream, LogFile } from "../../ports/log-file.ts";
import { asUtf8 } from "./encoding.ts";
import { LineBounds, LineSplitter } from "./line-splitter.ts";
import {
  LineTimestamper,
  type TimestamperState,
  type TimestampOptions,
} from "./line-timestamper.ts";

/** The number of lines used to detect the timestamp format. */
const LEARN_LINES = 500;
/** If those have no timestamp, this many are tried, and then a few from each later batch. */
const PREAMBLE_LINES = 5000;
const PROBE_LINES = 50;
const HEAD_BYTES = 1024;
const TAIL_BYTES = 1 << 16;
const NEWLINE = 10;

export interface ReaderOptions extends Omit<TimestampOptions, "near"> {
  readonly pieceBytes: number;
  /** Keeps continuation lines in the same batch as their first line. */
  readonly isMultiline?: boolean;
  /** The timestamp state from an earlier read of the same log. */
  readonly clock?: TimestamperState | undefined;
}

export class LogReader {
  readonly file: LogFile;
  readonly clock: LineTimestamper;
  readonly #stream: ByteStream;
  readonly #splitter: LineSplitter;
  /** Whether the first bytes contain NUL. */
  isBinary = false;
  /** Whether the first lines are neither UTF-8 nor UTF-16. */
  hasInvalidUtf8 = false;
  #first: Uint8Array | undefined;
  #batch: Uint8Array | undefined;
  readonly #isMultiline: boolean;
  readonly #tail = new Uint8Array(TAIL_BYTES);
  #tailSize = 0;

  private constructor(
    file: LogFile,
    stream: ByteStream,
    { zone, layout, field, pieceBytes, isMultiline = false, clock }: ReaderOptions,
  ) {
    this.#isMultiline = isMultiline;
    this.file = file;
    const near = Math.floor(file.modifiedMs / 1000);
    this.clock =
      clock === undefined
        ? LineTimestamper.create({ zone, layout, field, near })
        : new LineTimestamper(clock);
    this.#stream = stream;
    this.#splitter = new LineSplitter(stream, pieceBytes);
  }

  /** Opens the file and inspects its first lines. Rejects if it cannot be read. */
  static async open(file: LogFile, options: ReaderOptions): Promise<LogReader> {
    const opened = await file.open();
    try {
      const reader = new LogReader(file, await asUtf8(opened), options);
      reader.#first = await reader.#splitter.next();
      if (!reader.clock.isKnown) reader.#learn(reader.#first, LEARN_LINES);
      if (!reader.clock.isKnown) reader.#learn(reader.#first, PREAMBLE_LINES);
      reader.isBinary = reader.#first?.subarray(0, HEAD_BYTES).includes(0) ?? false;
      reader.hasInvalidUtf8 = !reader.isBinary && !isUtf8(reader.#first);
      return reader;
    } catch (error) {
      opened.close();
      throw error;
    }
  }

  /** The first batch, until it has been consumed. */
  get head(): Uint8Array | undefined {
    return this.#first;
  }

  /** Returns whole lines, valid until the next call; undefined at the end. */
  next(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (this.#first !== undefined) {
      const first = this.#first;
      this.#first = undefined;
      return this.#processBatch(first);
    }
    if (this.#batch !== undefined) {
      this.clock.pass(this.#batch);
      this.#keepTail(this.#batch);
    }
    return this.#read();
  }

  /** In place of `next`, for a caller that needs neither times nor labels. */
  nextUntimed(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    const first = this.#first;
    this.#first = undefined;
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
  faults(): string[] {
    const { fault } = this.#stream;
    const { cutLines } = this.#splitter;
    return [
      ...(fault === undefined
        ? []
        : [`${this.file.name} is truncated or damaged (${fault}): it was read up to that point`]),
      ...(cutLines === 0
        ? []
        : [`${this.file.name} has lines of more than 64 MiB: they were read in parts`]),
    ];
  }

  close(): void {
    this.#stream.close();
  }

  #processBatch(
    batch: Uint8Array | undefined,
  ): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    // A log may start with a long section without timestamps.
    if (!this.clock.isKnown) this.#learn(batch, PROBE_LINES);
    if (batch !== undefined) this.clock.labels.probe(batch);
    this.#batch = batch;
    if (!this.#isMultiline || batch === undefined || this.#splitter.isEof) return batch;
    const last = findLastEventStart(batch, this.clock);
    if (last === 0 && batch.length >= EVENT_BYTES_MAX) return batch;
    this.#splitter.unread(batch.length - last);
    if (last === 0) {
      this.#batch = undefined;
      return this.#read();
    }
    this.#batch = batch.subarray(0, last);
    return this.#batch;
  }

  #keepTail(batch: Uint8Array): void {
    const from = Math.max(0, batch.length - TAIL_BYTES);
    const start = from === 0 ? 0 : batch.indexOf(NEWLINE, from) + 1;
    this.#tail.set(batch.subarray(start));
    this.#tailSize = batch.length - start;
  }

  #learn(batch: Uint8Array | undefined, lines: number): void {
    if (batch === undefined) return;
    const bounds = new LineBounds();
    bounds.split(batch, lines);
    this.clock.learn(batch, bounds);
  }
}

/** A longer multi-line event is split. */
const EVENT_BYTES_MAX = 4 << 20;

/** Returns the offset of the last line that is not a continuation. */
function findLastEventStart(text: Uint8Array, clock: LineTimestamper): number {
  for (let stop = text.length - 1; stop > 0; ) {
    const start = text.lastIndexOf(NEWLINE, stop - 1) + 1;
    if (clock.startsEvent(text, start, stop)) return start;
    stop = start - 1;
  }
  return 0;
}

function isUtf8(text: Uint8Array | undefined): boolean {
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(text);
    return true;
  } catch {
    return false;
  }
}
