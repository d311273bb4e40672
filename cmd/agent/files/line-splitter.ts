/**
 * Splits blocks of a log file into lines of UTF-8. A line is a range of one buffer, without its
 * newline: the block `ab\ncd\n` gives the starts [0, 3] and the ends [2, 5].
 *
 * A UTF-8 block is split in place. In any other encoding, each line is converted into a new buffer.
 * UTF-16 needs a search of its own, because its newline is two bytes at an even offset.
 */
import type { FileBlock, LineEndFinder } from "../../../adapters/disk/tailed-file.ts";
import type { Lines } from "../../../core/agent/entry-writer.ts";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";

const NEWLINE = 10;
const UTF8_BOM = [0xef, 0xbb, 0xbf];
const UTF16_UNIT_BYTES = 2;

type BytePair = readonly [number, number];

const UTF16_NEWLINES: Readonly<Record<string, BytePair>> = {
  "utf-16le": [NEWLINE, 0],
  "utf-16be": [0, NEWLINE],
};

export interface SplitLines extends Lines {
  /** The offset of each line in the original, undecoded block. */
  readonly offsets: ArrayLike<number>;
}

const SPLITTERS = new Map<string, LineSplitter>();

export class LineSplitter {
  /** Returns the length of the complete lines in a block. It is set only for UTF-16. */
  readonly findLineEnd: LineEndFinder | undefined;
  /** Undefined for UTF-8, which needs no conversion. */
  readonly #decoder: TextDecoder | undefined;
  readonly #utf16Newline: BytePair | undefined;
  /** The starts and ends of the current block's lines. Its arrays are reused for every block. */
  readonly #bounds = new LineBounds();

  /**
   * Returns the shared splitter for an encoding; "" is UTF-8. Throws RangeError for an unknown
   * encoding.
   */
  static forEncoding(encoding: string): LineSplitter {
    if (!SPLITTERS.has(encoding)) SPLITTERS.set(encoding, new LineSplitter(encoding));
    return SPLITTERS.get(encoding)!;
  }

  private constructor(encoding: string) {
    if (encoding === "" || encoding === "utf-8") return;
    this.#decoder = new TextDecoder(encoding);
    const newline = UTF16_NEWLINES[this.#decoder.encoding];
    this.#utf16Newline = newline;
    if (newline !== undefined) this.findLineEnd = (text) => findLastUtf16LineEnd(text, newline);
  }

  /**
   * Splits a block into lines. `start` is the block's offset in its file. The result shares buffers
   * and is valid only until the next call.
   */
  split({ text, start }: FileBlock): SplitLines {
    this.#bounds.count = 0;
    if (this.#decoder !== undefined) return this.#splitAndConvert(text, this.#decoder);
    const hasByteOrderMark = start === 0 && UTF8_BOM.every((byte, index) => text[index] === byte);
    return this.#splitUtf8(text, hasByteOrderMark ? UTF8_BOM.length : 0);
  }

  #splitUtf8(text: Uint8Array, firstLineStart: number): SplitLines {
    let start = firstLineStart;
    while (start < text.length) {
      const newline = text.indexOf(NEWLINE, start);
      const end = newline < 0 ? text.length : newline;
      // If a file is truncated while a program writes to it, the next line is preceded by zero
      // bytes. They are skipped. An empty line is kept, but a line of only zeros is not.
      while (start < end && text[start] === 0) start++;
      const isOnlyZeros = start === end && text[start - 1] === 0;
      if (!isOnlyZeros) this.#addLine(text, start, end);
      start = end + 1;
    }
    const { starts, ends, count } = this.#bounds;
    return { text, starts, ends, count, offsets: starts };
  }

  #splitAndConvert(text: Uint8Array, decoder: TextDecoder): SplitLines {
    const converted = new ByteWriter(text.length + 64);
    const offsets: number[] = [];
    let start = 0;
    while (start < text.length) {
      const nextStart = this.#findNextLineStart(text, start);
      const line = decoder.decode(text.subarray(start, nextStart)).replace(/\n$/, "");
      const convertedStart = converted.size;
      converted.text(line);
      // The offsets refer to `converted`. Passing `text` is harmless, as it does not affect the
      // stored bounds.
      this.#addLine(text, convertedStart, converted.size);
      offsets.push(start);
      start = nextStart;
    }
    const { starts, ends, count } = this.#bounds;
    return { text: converted.view(), starts, ends, count, offsets };
  }

  /** Returns the offset just after the next newline, or the length of the text if there is none. */
  #findNextLineStart(text: Uint8Array, start: number): number {
    if (this.#utf16Newline === undefined) {
      const newline = text.indexOf(NEWLINE, start);
      return newline < 0 ? text.length : newline + 1;
    }
    for (let offset = start; offset < text.length; offset += UTF16_UNIT_BYTES) {
      if (hasPairAt(text, offset, this.#utf16Newline)) return offset + UTF16_UNIT_BYTES;
    }
    return text.length;
  }

  #addLine(text: Uint8Array, start: number, end: number): void {
    const bounds = this.#bounds;
    bounds.add(text, start, end);
    // `add` strips a trailing carriage return. Restore it, because promtail keeps it.
    bounds.ends[bounds.count - 1] = end;
  }
}

/** Returns the offset just after the last newline, or 0 if there is none. */
function findLastUtf16LineEnd(text: Uint8Array, newline: BytePair): number {
  let end = text.length - (text.length % UTF16_UNIT_BYTES);
  while (end > 0 && !hasPairAt(text, end - UTF16_UNIT_BYTES, newline)) end -= UTF16_UNIT_BYTES;
  return end;
}

function hasPairAt(text: Uint8Array, offset: number, pair: BytePair): boolean {
  return text[offset] === pair[0] && text[offset + 1] === pair[1];
}
