/** Cuts a stream of bytes into pieces of whole lines, all in one buffer. */

import { grown } from "../../lib/bytes/copy.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { ByteStream } from "../../ports/log-file.ts";

/** A longer line is given as several: it is searched whole, but for what lies across a cut. */
const LINE_BYTES_MAX = 64 << 20;
const NEWLINE = 10;

export class LinePieces {
  /** Lines that were longer than that. */
  cutLines = 0;
  readonly #stream: ByteStream;
  #buffer: Uint8Array;
  /** The bytes behind the last piece. */
  #from = 0;
  #end = 0;
  /** Whether all has been read, given back or not. */
  isOver = false;

  constructor(stream: ByteStream, pieceBytes: number) {
    this.#stream = stream;
    this.#buffer = new Uint8Array(pieceBytes);
  }

  /**
   * One or more lines, the last without its newline only at the end of the text; undefined when there are no more.
   * Void at the next call. Gives what has come, and does not wait for a full piece.
   */
  next(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (this.isOver) {
      const rest = this.#buffer.subarray(this.#from, this.#end);
      this.#from = this.#end;
      return rest.length === 0 ? undefined : rest;
    }
    this.#buffer.copyWithin(0, this.#from, this.#end);
    this.#end -= this.#from;
    this.#from = 0;
    return this.#fill();
  }

  /** The end of the last piece comes again with what is behind it. */
  giveBack(bytes: number): void {
    this.#from -= bytes;
  }

  #fill(): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    for (;;) {
      if (this.#end === this.#buffer.length) {
        if (this.#end >= LINE_BYTES_MAX) {
          this.cutLines++;
          return this.#cutAt(this.#end);
        }
        this.#buffer = grown(this.#buffer);
      }
      const size = this.#stream.read(this.#buffer.subarray(this.#end));
      // Files answer at once: waiting for nothing costs more than a search.
      if (typeof size !== "number") {
        return size.then((count) => (this.#take(count) ? this.#ready() : this.#fill()));
      }
      if (this.#take(size)) return this.#ready();
    }
  }

  /** True when there is something to give. */
  #take(size: number): boolean {
    const before = this.#end;
    this.#end += size;
    this.isOver = size === 0;
    if (this.isOver) {
      this.#from = this.#end;
      return true;
    }
    const last = this.#buffer.subarray(before, this.#end).lastIndexOf(NEWLINE);
    this.#from = before + last + 1;
    return last >= 0;
  }

  #ready(): Uint8Array | undefined {
    return this.#from === 0 ? undefined : this.#buffer.subarray(0, this.#from);
  }

  #cutAt(end: number): Uint8Array {
    this.#from = end;
    return this.#buffer.subarray(0, end);
  }
}

/** Where the lines of a text begin and end, `\r\n` left out. */
export class LineBounds {
  starts = new Uint32Array(1 << 12);
  ends = new Uint32Array(1 << 12);
  count = 0;

  /** The lines of a text, all or the first few. */
  split(text: Uint8Array, most = Number.POSITIVE_INFINITY): void {
    this.count = 0;
    for (let at = 0; at < text.length && this.count < most; ) {
      const newline = text.indexOf(NEWLINE, at);
      const stop = newline < 0 ? text.length : newline;
      this.add(text, at, stop);
      at = stop + 1;
    }
  }

  /** The next line, up to its newline. */
  add(text: Uint8Array, start: number, stop: number): void {
    if (this.count === this.starts.length) {
      this.starts = grown(this.starts);
      this.ends = grown(this.ends);
    }
    this.starts[this.count] = start;
    this.ends[this.count++] = stop > start && text[stop - 1] === RETURN ? stop - 1 : stop;
  }
}

const RETURN = 13;

/** Rows as a text has them: lines may lie between them. */
export interface Rows {
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly count: number;
}

/** Rows that lie closer are decoded together: a call of the decoder costs as much as so many bytes. */
const DENSE_BYTES = 1024;

/** Gives the rows as strings. They may be views of one large string: copy those that are kept. */
export function rowTexts(text: Uint8Array, { starts, ends, count }: Rows): (row: number) => string {
  const all = count * DENSE_BYTES > text.length ? fromUtf8(text) : "";
  // With one character for each byte, the offsets are the same.
  return all.length === text.length
    ? (row) => all.slice(starts[row]!, ends[row]!)
    : (row) => fromUtf8(text, starts[row]!, ends[row]!);
}
