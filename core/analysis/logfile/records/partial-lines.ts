/**
 * Container runtimes write a long line in parts of 16 KiB, each in a wrapper of its own. This
 * stream joins them, so that a search finds text across the cut and a parser sees whole JSON.
 */

import { fromUtf8 } from "../../../lib/bytes/text.ts";
import { concatBytes } from "../../../lib/compress/concat.ts";
import { CRI_LINE, DOCKER_LINE } from "../../../lib/log-format/container-lines.ts";
import type { ByteStream } from "../../../ports/log-file.ts";
import { LineSplitter } from "../line-splitter.ts";
import { MAX_RECORD_BYTES } from "./json-splitter.ts";

const BUFFER_BYTES = 1 << 18;
const DOCKER_PART_BYTES = 16_384;
/** CRI's prefix is shorter than this. */
const CRI_PREFIX_BYTES = 48;
const NEWLINE = 10;
const SPACE = 0x20;
const LETTER_P = 0x50;
const OPEN_BRACE = 0x7b;

/** A line of the file. The text between `start` and `end` is what the program printed. */
interface Part {
  readonly line: Uint8Array;
  readonly stream: string;
  readonly start: number;
  readonly end: number;
  readonly isLast: boolean;
}

export class PartialLineJoiner implements ByteStream {
  readonly #source: ByteStream;
  readonly #splitter: LineSplitter;
  /** The parts of the unfinished line of stdout and of stderr. */
  readonly #waiting = new Map<string, { readonly parts: Part[]; bytes: number }>();
  #output: Uint8Array = new Uint8Array(0);

  constructor(source: ByteStream) {
    this.#source = source;
    this.#splitter = new LineSplitter(source, BUFFER_BYTES);
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#output.length === 0) {
      const batch = await this.#splitter.next();
      if (batch === undefined && this.#waiting.size === 0) return 0;
      this.#output = batch === undefined ? this.#joinUnfinished() : this.#joinBatch(batch);
    }
    const size = Math.min(into.length, this.#output.length);
    into.set(this.#output.subarray(0, size));
    this.#output = this.#output.subarray(size);
    return size;
  }

  close(): void {
    this.#source.close();
  }

  #joinBatch(batch: Uint8Array): Uint8Array {
    const output: Uint8Array[] = [];
    let copiedTo = 0;
    for (let start = 0, end = 0; start < batch.length; start = end) {
      end = batch.indexOf(NEWLINE, start) + 1 || batch.length;
      if (this.#waiting.size === 0 && !mayBePartial(batch, start, end)) continue;
      // The splitter reuses its buffer, so a part that waits needs a copy.
      const part = parsePart(batch.slice(start, end));
      if (part === undefined) continue;
      output.push(batch.subarray(copiedTo, start));
      copiedTo = end;
      const waiting = this.#waiting.get(part.stream) ?? { parts: [], bytes: 0 };
      waiting.parts.push(part);
      waiting.bytes += part.line.length;
      if (part.isLast || waiting.bytes >= MAX_RECORD_BYTES) {
        output.push(joinParts(waiting.parts));
        this.#waiting.delete(part.stream);
      } else this.#waiting.set(part.stream, waiting);
    }
    return copiedTo === 0 ? batch : concat([...output, batch.subarray(copiedTo)]);
  }

  #joinUnfinished(): Uint8Array {
    const lines = Array.from(this.#waiting.values(), ({ parts }) => joinParts(parts));
    this.#waiting.clear();
    return concat(lines);
  }
}

/** Rules out nearly all whole lines without decoding them. */
function mayBePartial(text: Uint8Array, start: number, end: number): boolean {
  if (text[start] === OPEN_BRACE) return end - start > DOCKER_PART_BYTES;
  return text[text.indexOf(SPACE, start) + " stdout ".length] === LETTER_P;
}

function parsePart(line: Uint8Array): Part | undefined {
  const size = line.at(-1) === NEWLINE ? line.length - 1 : line.length;
  if (line[0] !== OPEN_BRACE) {
    const [prefix, , stream, flag] =
      CRI_LINE.exec(fromUtf8(line, 0, Math.min(size, CRI_PREFIX_BYTES))) ?? [];
    if (prefix === undefined) return undefined;
    return { line, stream: stream!, start: prefix.length, end: size, isLast: flag === "F" };
  }
  // Latin-1 has one character for each byte, so the offsets in the text are those in the line.
  const [, head, text, stream] = DOCKER_LINE.exec(new TextDecoder("latin1").decode(line)) ?? [];
  if (text === undefined) return undefined;
  const isLast = text.length < DOCKER_PART_BYTES || /(?<!\\)(?:\\\\)*\\n$/.test(text.slice(-64));
  return { line, stream: stream!, start: head!.length, end: head!.length + text.length, isLast };
}

/** Puts the text of all parts into the wrapper of the last. The result ends with a newline. */
function joinParts(parts: readonly Part[]): Uint8Array {
  const { line, start, end } = parts.at(-1)!;
  return concat([
    line.subarray(0, start),
    ...parts.map((part) => part.line.subarray(part.start, part.end)),
    line.subarray(end),
    Uint8Array.from(line.at(-1) === NEWLINE ? [] : [NEWLINE]),
  ]);
}

function concat(parts: readonly Uint8Array[]): Uint8Array {
  const size = parts.reduce((sum, { length }) => sum + length, 0);
  return concatBytes(parts, size);
}
