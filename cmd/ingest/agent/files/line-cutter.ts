/** Cuts pieces of a file into lines of UTF-8, whatever the file is written in. */
import type { LineEnd, Piece } from "../../../../adapters/disk/tailed-file.ts";
import type { Lines } from "../../../../core/agent/entry-writer.ts";
import { ByteWriter } from "../../../../core/bytes/writer.ts";
import { LineBounds } from "../../../../core/logfile/line-pieces.ts";
import { createDecoder, type Decoder } from "./decoder.ts";

const NEWLINE = 10;
const MARK = [0xef, 0xbb, 0xbf];

export interface CutLines extends Lines {
  /** Where each line begins in the piece as the file has it. */
  readonly offsets: ArrayLike<number>;
}

const CUTTERS = new Map<string, LineCutter>();

export class LineCutter {
  /** Where lines end, for encodings in which a newline is not one byte. */
  readonly lineEnd: LineEnd | undefined;
  readonly #decoder: Decoder | undefined;
  /** The place of the low byte in a unit of UTF-16. */
  readonly #low: number | undefined;
  readonly #bounds = new LineBounds();

  /** One for all files of an encoding; "" is UTF-8. Throws RangeError for one that nobody knows. */
  static of(encoding: string): LineCutter {
    if (!CUTTERS.has(encoding)) CUTTERS.set(encoding, new LineCutter(encoding));
    return CUTTERS.get(encoding)!;
  }

  private constructor(encoding: string) {
    if (encoding === "") return;
    this.#decoder = createDecoder(encoding);
    this.#low = { "utf-16le": 0, "utf-16be": 1 }[this.#decoder.encoding];
    if (this.#low === undefined) return;
    this.lineEnd = (text) => {
      let end = text.length & ~1;
      while (end > 0 && !this.#isWideNewline(text, end - 2)) end -= 2;
      return end;
    };
  }

  /** Good until the next piece. */
  cut({ text, start }: Piece): CutLines {
    this.#bounds.count = 0;
    if (this.#decoder !== undefined) return this.#decode(text, this.#decoder);
    const hasMark = start === 0 && MARK.every((byte, at) => text[at] === byte);
    for (let at = hasMark ? MARK.length : 0; at < text.length; ) {
      const newline = text.indexOf(NEWLINE, at);
      const end = newline < 0 ? text.length : newline;
      // Zeros that an emptied file was left with; those of one line may come in several pieces.
      while (at < end && text[at] === 0) at++;
      if (at < end || text[at - 1] !== 0) this.#add(text, at, end);
      at = end + 1;
    }
    const { starts, ends, count } = this.#bounds;
    return { text, starts, ends, count, offsets: starts };
  }

  #decode(text: Uint8Array, decoder: Decoder): CutLines {
    const out = new ByteWriter(text.length + 64);
    const offsets: number[] = [];
    for (let at = 0, end = 0; at < text.length; at = end) {
      if (this.#low === undefined) end = text.indexOf(NEWLINE, at) + 1 || text.length;
      else for (end += 2; end < text.length && !this.#isWideNewline(text, end - 2); ) end += 2;
      const from = out.size;
      out.text(decoder.decode(text.subarray(at, end)).replace(/\n$/, ""));
      this.#add(text, from, out.size);
      offsets.push(at);
    }
    const { starts, ends, count } = this.#bounds;
    return { text: out.view(), starts, ends, count, offsets };
  }

  #isWideNewline(text: Uint8Array, at: number): boolean {
    return text[at + this.#low!] === NEWLINE && text[at + 1 - this.#low!] === 0;
  }

  #add(text: Uint8Array, start: number, end: number): void {
    const bounds = this.#bounds;
    bounds.add(text, start, end);
    // Promtail leaves a carriage return in the line.
    bounds.ends[bounds.count - 1] = end;
  }
}
