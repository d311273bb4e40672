/**
 * Decodes the response of Docker's `/containers/{id}/logs?timestamps=1`. A container with a TTY
 * sends plain lines; others send frames:
 *
 *   byte 0      the frame type: 1 for stdout, 2 for stderr, 3 for an error of the daemon
 *   bytes 1-3   zeros
 *   bytes 4-7   the size of the payload, big-endian
 *   payload     a timestamp, a space and the text
 *
 * Docker splits lines at 16 KiB. Every part starts with a timestamp, and only the last ends with a
 * newline. Docker gives all parts one timestamp. Podman makes a part of each write, with its own.
 */

import { rawText } from "../../lib/bytes/raw-text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { parseRfc3339 } from "../../lib/go/rfc3339.ts";
import { Corrupt } from "../../model/errors.ts";
import { ReadBuffer } from "./read-buffer.ts";

export interface DockerLine {
  readonly stream: "stdout" | "stderr";
  readonly time: bigint | undefined;
  readonly text: string;
}

const NEWLINE = 10;
const SPACE = 32;
const STDERR_FRAME = 2;
const ERROR_FRAME = 3;
const MAX_FRAME_TYPE = 3;
const SIZE_OFFSET = 4;
const HEADER_BYTES = 8;
const PART_BYTES = 16 << 10;
/** No engine splits a line this early. */
const MIN_PART_BYTES = 1 << 10;
const MAX_TIMESTAMP_BYTES = 36;
/** A part of 16 KiB may be longer in a response, where invalid bytes have become U+FFFD. */
const MAX_PLAIN_PART_BYTES = 4 * PART_BYTES;
const TIMESTAMP = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{9})?(?:Z|[+-]\d\d:\d\d) /g;
/** The `m` that ends a colour code is no word. */
const ENDS_IN_WORD = /[^\0-/:-@[-`{-\x7f](?<!\x1b\[[\d;]*m)$/;
/** Longer lines are split. */
const MAX_LINE_BYTES = 4 << 20;

/** It gives one character for each byte. */
const LATIN1 = new TextDecoder("latin1");

export class DockerLogs {
  readonly #buffer = new ReadBuffer();
  /** The unfinished line of each output stream, with the timestamp of its first part. */
  readonly #partials = new Map<
    DockerLine["stream"],
    { time: bigint | undefined; text: ByteWriter }
  >();
  /**
   * Whether the response is framed. A frame starts with a byte up to 3, and a plain line with a
   * digit.
   */
  #hasFrames: boolean | undefined;
  readonly #isPodman: boolean;
  /** The latest timestamp of any part so far. */
  latestNs = 0n;

  constructor({ isPodman = false } = {}) {
    this.#isPodman = isPodman;
  }

  /**
   * Consumes a chunk and yields the lines that it completes. Throws Corrupt for an invalid stream.
   */
  *add(chunk: Uint8Array): Generator<DockerLine> {
    if (chunk.length === 0) return;
    this.#buffer.add(chunk);
    this.#hasFrames ??= chunk[0]! <= MAX_FRAME_TYPE;
    for (;;) {
      const stream =
        this.#hasFrames && this.#buffer.bytes[0] === STDERR_FRAME ? "stderr" : "stdout";
      const part = this.#hasFrames ? this.#readFrame() : this.#readPlain();
      if (part === undefined) return;
      yield* this.#appendPart(stream, part);
    }
  }

  /** The timestamp of the line of which only a part has arrived, if any. */
  get unfinishedNs(): bigint | undefined {
    return this.#partials.values().next().value?.time;
  }

  /** Yields any final output that lacks a newline. */
  *end(): Generator<DockerLine> {
    const { bytes } = this.#buffer;
    if (!this.#hasFrames && bytes.length > 0) yield* this.#appendPart("stdout", bytes);
    for (const [stream, { time, text }] of this.#partials)
      yield createLine(stream, time, text.view());
  }

  #readFrame(): Uint8Array | undefined {
    const { bytes } = this.#buffer;
    if (bytes.length < HEADER_BYTES) return undefined;
    const size = new DataView(bytes.buffer, bytes.byteOffset).getUint32(SIZE_OFFSET);
    if (bytes[0]! > MAX_FRAME_TYPE || size > MAX_LINE_BYTES)
      throw new Corrupt(
        `a frame of stream ${bytes[0]} with ${size} bytes is not a valid Docker log frame`,
      );
    if (bytes.length < HEADER_BYTES + size) return undefined;
    const part = this.#buffer.take(HEADER_BYTES + size).subarray(HEADER_BYTES);
    if (bytes[0] === ERROR_FRAME) throw new Corrupt(rawText(part).trim());
    return part;
  }

  #readPlain(): Uint8Array | undefined {
    const { bytes } = this.#buffer;
    const window = bytes.subarray(0, MAX_PLAIN_PART_BYTES);
    const lineEnd = window.indexOf(NEWLINE) + 1;
    const size = lineEnd || window.length;
    const nextPart =
      this.#isPodman || size > PART_BYTES ? this.#findNextPart(window.subarray(0, size)) : 0;
    const end = nextPart || lineEnd || (size === MAX_PLAIN_PART_BYTES ? size : 0);
    return end > 0 ? this.#buffer.take(end) : undefined;
  }

  /**
   * Returns the offset of the second part of a terminal's line, or 0. A time that the program itself
   * wrote is earlier than that of the line, or else differs from it. Podman 4 gives whole seconds,
   * which the program's time can equal, so they count only where they interrupt a word.
   */
  #findNextPart(line: Uint8Array): number {
    const [first, ...others] = LATIN1.decode(line).matchAll(TIMESTAMP);
    if (first === undefined) return 0;
    const isOfEngine = (text: string) => text === first[0] || (this.#isPodman && text > first[0]);
    const isPrecise = first[1] !== undefined;
    const next = others.find(
      ({ 0: text, 1: fraction, index, input }) =>
        (fraction !== undefined) === isPrecise &&
        (isPrecise || ENDS_IN_WORD.test(input.slice(Math.max(0, index - 16), index))) &&
        isOfEngine(text),
    );
    return next?.index ?? 0;
  }

  *#appendPart(stream: DockerLine["stream"], part: Uint8Array): Generator<DockerLine> {
    const space = part.subarray(0, MAX_TIMESTAMP_BYTES).indexOf(SPACE);
    const time = space < 0 ? undefined : parseRfc3339(rawText(part.subarray(0, space)));
    const bytes = time === undefined ? part : part.subarray(space + 1);
    if (time !== undefined && time > this.latestNs) this.latestNs = time;
    const isLast = bytes.at(-1) === NEWLINE;
    const earlier = this.#partials.get(stream);
    // A short part of another time is the final output of the container's previous run.
    if (
      !this.#isPodman &&
      earlier !== undefined &&
      earlier.time !== time &&
      earlier.text.size < MIN_PART_BYTES
    ) {
      this.#partials.delete(stream);
      yield createLine(stream, earlier.time, earlier.text.view());
    }
    if (isLast && !this.#partials.has(stream)) return yield createLine(stream, time, bytes);
    const partial = this.#partials.get(stream) ?? { time, text: new ByteWriter() };
    partial.text.raw(bytes);
    this.#partials.set(stream, partial);
    if (!isLast && partial.text.size < MAX_LINE_BYTES) return;
    this.#partials.delete(stream);
    yield createLine(stream, partial.time, partial.text.view());
  }
}

function createLine(
  stream: DockerLine["stream"],
  time: bigint | undefined,
  bytes: Uint8Array,
): DockerLine {
  return { stream, time, text: rawText(bytes).replace(/\r?\n$/, "") };
}
