/** Splits blocks of a file into lines and converts them to UTF-8. */
import type { LineEndFinder, Piece } from "../../../adapters/disk/tailed-file.ts";
import type { Lines } from "../../../core/agent/entry-writer.ts";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";
import { createDecoder, type Decoder } from "./decoder.ts";

const NEWLINE = 10;
const UTF8_BOM = [0xef, 0xbb, 0xbf];

export interface SplitLines extends Lines {
  /** The offset of each line in the original, undecoded block. */
  readonly offsets: ArrayLike<number>;
}

const SPLITTERS = new Map<string, LineSplitter>();

export class LineSplitter {
  /** Finds the last line end, for encodings in which a newline is not a single byte. */
  readonly lineEnd: LineEndFinder | undefined;
  readonly #decoder: Decoder | undefined;
  /** The index of the low byte in a UTF-16 code unit. */
  readonly #lowByteIndex: number | undefined;
  readonly #bounds = new LineBounds();

  /**
   * Returns the shared splitter for an encoding; "" is UTF-8. Throws RangeError for an unknown
   * encoding.
   */
  static of(encoding: string): LineSplitter {
    if (!SPLITTERS.has(encoding)) SPLITTERS.set(encoding, new LineSplitter(encoding));
    return SPLITTERS.get(encoding)!;
  }

  private constructor(encoding: string) {
    if (encoding === "") return;
    this.#decoder = createDecoder(encoding);
    this.#lowByteIndex = { "utf-16le": 0, "utf-16be": 1 }[this.#decoder.encoding];
    if (this.#lowByteIndex === undefined) return;
    this.lineEnd = (text) => {
      let end = text.length & ~1;
      while (end > 0 && !this.#isUtf16Newline(text, end - 2)) end -= 2;
      return end;
    };
  }

  /**
   * Splits a block into lines. `start` is the block's offset in its file. The result shares buffers
   * and is valid only until the next call.
   */
  split({ text, start }: Piece): SplitLines {
    this.#bounds.count = 0;
    if (this.#decoder !== undefined) return this.#decode(text, this.#decoder);
    const hasBom = start === 0 && UTF8_BOM.every((byte, offset) => text[offset] === byte);
    for (let offset = hasBom ? UTF8_BOM.length : 0; offset < text.length; ) {
      const newline = text.indexOf(NEWLINE, offset);
      const end = newline < 0 ? text.length : newline;
      // Skip the zeros left in a truncated file. One run of them may span several blocks.
      while (offset < end && text[offset] === 0) offset++;
      if (offset < end || text[offset - 1] !== 0) this.#addLine(text, offset, end);
      offset = end + 1;
    }
    const { starts, ends, count } = this.#bounds;
    return { text, starts, ends, count, offsets: starts };
  }

  #decode(text: Uint8Array, decoder: Decoder): SplitLines {
    const out = new ByteWriter(text.length + 64);
    const offsets: number[] = [];
    for (let offset = 0, end = 0; offset < text.length; offset = end) {
      if (this.#lowByteIndex === undefined) end = text.indexOf(NEWLINE, offset) + 1 || text.length;
      else for (end += 2; end < text.length && !this.#isUtf16Newline(text, end - 2); ) end += 2;
      const lineStart = out.size;
      out.text(decoder.decode(text.subarray(offset, end)).replace(/\n$/, ""));
      this.#addLine(text, lineStart, out.size);
      offsets.push(offset);
    }
    const { starts, ends, count } = this.#bounds;
    return { text: out.view(), starts, ends, count, offsets };
  }

  #isUtf16Newline(text: Uint8Array, offset: number): boolean {
    return (
      text[offset + this.#lowByteIndex!] === NEWLINE && text[offset + 1 - this.#lowByteIndex!] === 0
    );
  }

  #addLine(text: Uint8Array, start: number, end: number): void {
    const bounds = this.#bounds;
    bounds.add(text, start, end);
    // `add` strips a trailing carriage return. Restore it, because promtail keeps it.
    bounds.ends[bounds.count - 1] = end;
  }
}
