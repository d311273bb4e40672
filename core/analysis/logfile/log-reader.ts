/** Reads a log file from its start, piece by piece, and knows the times of its lines. */
import type { ByteStream, LogFile } from "../../ports/log-file.ts";
import { asUtf8 } from "./encoding.ts";
import { type ClockRules, type ClockState, LineClock } from "./line-clock.ts";
import { LineBounds, LinePieces } from "./line-pieces.ts";

/** Lines that settle how a log writes its times. */
const LEARN_LINES = 500;
/** Where those have none, so many more are tried, and then a few of each later piece. */
const PREAMBLE_LINES = 5000;
const PROBE_LINES = 50;
const HEAD_BYTES = 1024;
const TAIL_BYTES = 1 << 16;
const NEWLINE = 10;

export interface ReaderOptions extends Omit<ClockRules, "near"> {
  readonly pieceBytes: number;
  /** Lines that go on from others stay in one piece with them. */
  readonly isMultiline?: boolean;
  /** What is known of the log's times, where its first lines were read before. */
  readonly clock?: ClockState | undefined;
}

export class LogReader {
  readonly file: LogFile;
  readonly clock: LineClock;
  readonly #stream: ByteStream;
  readonly #pieces: LinePieces;
  /** Bytes that no text has were among the first. */
  isBinary = false;
  /** Its letters are written in neither UTF-8 nor UTF-16, as far as the first lines tell. */
  isForeign = false;
  #first: Uint8Array | undefined;
  #piece: Uint8Array | undefined;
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
      clock === undefined ? LineClock.of({ zone, layout, field, near }) : new LineClock(clock);
    this.#stream = stream;
    this.#pieces = new LinePieces(stream, pieceBytes);
  }

  /** With the first lines looked at. Rejects when the file cannot be read. */
  static async open(file: LogFile, options: ReaderOptions): Promise<LogReader> {
    const opened = await file.open();
    try {
      const reader = new LogReader(file, await asUtf8(opened), options);
      reader.#first = await reader.#pieces.next();
      if (!reader.clock.isKnown) reader.#learn(reader.#first, LEARN_LINES);
      if (!reader.clock.isKnown) reader.#learn(reader.#first, PREAMBLE_LINES);
      reader.isBinary = reader.#first?.subarray(0, HEAD_BYTES).includes(0) ?? false;
      reader.isForeign = !reader.isBinary && !isUtf8(reader.#first);
      return reader;
    } catch (error) {
      opened.close();
      throw error;
    }
  }

  /** The first piece, until it is read. */
  get head(): Uint8Array | undefined {
    return this.#first;
  }

  /** Whole lines, void at the next call; undefined at the end. */
  next(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (this.#first !== undefined) {
      const first = this.#first;
      this.#first = undefined;
      return this.#take(first);
    }
    if (this.#piece !== undefined) {
      this.clock.pass(this.#piece);
      this.#keepTail(this.#piece);
    }
    return this.#read();
  }

  /** In place of `next`, for a caller that needs neither times nor labels. */
  nextUntimed(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    const first = this.#first;
    this.#first = undefined;
    return first ?? this.#pieces.next();
  }

  #read(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    const next = this.#pieces.next();
    return next instanceof Promise ? next.then((piece) => this.#take(piece)) : this.#take(next);
  }

  /** The last lines of what was read, for questions about it. */
  get tail(): Uint8Array {
    return this.#tail.slice(0, this.#tailSize);
  }

  /** What there is to say of the file once it was read. */
  faults(): string[] {
    const { fault } = this.#stream;
    const { cutLines } = this.#pieces;
    return [
      ...(fault === undefined
        ? []
        : [`${this.file.name} is cut short or damaged (${fault}): what came before was read`]),
      ...(cutLines === 0
        ? []
        : [`${this.file.name} has lines of more than 64 MiB: they were read in parts`]),
    ];
  }

  close(): void {
    this.#stream.close();
  }

  #take(piece: Uint8Array | undefined): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    // A log may begin with much that has no time.
    if (!this.clock.isKnown) this.#learn(piece, PROBE_LINES);
    if (piece !== undefined) this.clock.labels.probe(piece);
    this.#piece = piece;
    if (!this.#isMultiline || piece === undefined || this.#pieces.isOver) return piece;
    const last = lastBeginning(piece, this.clock);
    if (last === 0 && piece.length >= EVENT_BYTES_MAX) return piece;
    this.#pieces.giveBack(piece.length - last);
    if (last === 0) {
      this.#piece = undefined;
      return this.#read();
    }
    this.#piece = piece.subarray(0, last);
    return this.#piece;
  }

  #keepTail(piece: Uint8Array): void {
    const from = Math.max(0, piece.length - TAIL_BYTES);
    const start = from === 0 ? 0 : piece.indexOf(NEWLINE, from) + 1;
    this.#tail.set(piece.subarray(start));
    this.#tailSize = piece.length - start;
  }

  #learn(piece: Uint8Array | undefined, lines: number): void {
    if (piece === undefined) return;
    const bounds = new LineBounds();
    bounds.split(piece, lines);
    this.clock.learn(piece, bounds);
  }
}

/** A longer stack trace is cut. */
const EVENT_BYTES_MAX = 4 << 20;

/** Where the last line begins that does not go on from another. */
function lastBeginning(text: Uint8Array, clock: LineClock): number {
  for (let stop = text.length - 1; stop > 0; ) {
    const start = text.lastIndexOf(NEWLINE, stop - 1) + 1;
    if (clock.begins(text, start, stop)) return start;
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
