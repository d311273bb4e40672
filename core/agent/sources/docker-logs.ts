/**
 * What Docker's `/containers/{id}/logs?timestamps=1` gives. A container with a terminal has plain lines, another has frames:
 *
 *   stream (1 stdout, 2 stderr, 3 a fault of Docker's) 0 0 0 · size (u32) · time, a space, text
 *
 * Docker cuts lines at 16 KiB. Each part has a time in front, and only the last a newline.
 */

import { rawText } from "../../bytes/raw-text.ts";
import { ByteWriter } from "../../bytes/writer.ts";
import { parseRfc3339 } from "../../golang/rfc3339.ts";
import { Corrupt } from "../../model/errors.ts";
import { Unread } from "./unread.ts";

export interface DockerLine {
  readonly stream: "stdout" | "stderr";
  readonly time: bigint | undefined;
  readonly text: string;
}

const [NEWLINE, SPACE] = [10, 32];
const HEAD_BYTES = 8;
const PART_BYTES = 16 << 10;
const TIME_BYTES_MAX = 36;
/** A longer line goes in pieces. */
const LINE_BYTES_MAX = 4 << 20;

export class DockerLogs {
  readonly #unread = new Unread();
  readonly #open = new Map<DockerLine["stream"], { time: bigint | undefined; text: ByteWriter }>();
  /** Told by the first byte: a time begins with a digit. */
  #hasFrames: boolean | undefined;

  /** Throws Corrupt on what is no such stream. */
  *add(piece: Uint8Array): Generator<DockerLine> {
    if (piece.length === 0) return;
    this.#unread.add(piece);
    this.#hasFrames ??= piece[0]! <= 3;
    for (;;) {
      const stream = this.#hasFrames && this.#unread.bytes[0] === 2 ? "stderr" : "stdout";
      const part = this.#hasFrames ? this.#frame() : this.#plain();
      if (part === undefined) return;
      yield* this.#join(stream, part);
    }
  }

  /** What a container wrote last, without a newline. */
  *end(): Generator<DockerLine> {
    const { bytes } = this.#unread;
    if (!this.#hasFrames && bytes.length > 0) yield* this.#join("stdout", bytes);
    for (const [stream, { time, text }] of this.#open) yield lineOf(stream, time, text.view());
  }

  #frame(): Uint8Array | undefined {
    const { bytes } = this.#unread;
    if (bytes.length < HEAD_BYTES) return undefined;
    const size = new DataView(bytes.buffer, bytes.byteOffset).getUint32(4);
    if (bytes[0]! > 3 || size > LINE_BYTES_MAX)
      throw new Corrupt(`a frame of stream ${bytes[0]} with ${size} bytes is none of Docker's`);
    if (bytes.length < HEAD_BYTES + size) return undefined;
    const part = this.#unread.take(HEAD_BYTES + size).subarray(HEAD_BYTES);
    if (bytes[0] === 3) throw new Corrupt(rawText(part).trim());
    return part;
  }

  #plain(): Uint8Array | undefined {
    const { bytes } = this.#unread;
    const most = bytes.subarray(0, TIME_BYTES_MAX).indexOf(SPACE) + 1 + PART_BYTES;
    const end = bytes.subarray(0, most).indexOf(NEWLINE) + 1;
    return end > 0 || bytes.length >= most ? this.#unread.take(end || most) : undefined;
  }

  *#join(stream: DockerLine["stream"], part: Uint8Array): Generator<DockerLine> {
    const space = part.subarray(0, TIME_BYTES_MAX).indexOf(SPACE);
    const time = space < 0 ? undefined : parseRfc3339(rawText(part.subarray(0, space)));
    const bytes = time === undefined ? part : part.subarray(space + 1);
    const isLast = bytes.at(-1) === NEWLINE;
    if (isLast && !this.#open.has(stream)) return yield lineOf(stream, time, bytes);
    const open = this.#open.get(stream) ?? { time, text: new ByteWriter() };
    open.text.raw(bytes);
    this.#open.set(stream, open);
    if (!isLast && open.text.size < LINE_BYTES_MAX) return;
    this.#open.delete(stream);
    yield lineOf(stream, open.time, open.text.view());
  }
}

function lineOf(
  stream: DockerLine["stream"],
  time: bigint | undefined,
  bytes: Uint8Array,
): DockerLine {
  return { stream, time, text: rawText(bytes).replace(/\r?\n$/, "") };
}
