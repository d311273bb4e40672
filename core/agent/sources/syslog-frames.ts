/**
 * Splits a byte stream into syslog messages (RFC 6587). Each has a length prefix, as in `11 <13>1 -
 * - …`, or ends with a newline.
 */
import { rawText } from "../../lib/bytes/raw-text.ts";
import { ReadBuffer } from "./read-buffer.ts";

const NEWLINE = 10;
/** The longest length prefix, including the space and `<`. */
const COUNT_BYTES_MAX = 11;

export class SyslogFrames {
  readonly #bytesMax: number;
  readonly #buffer = new ReadBuffer();
  /** The rest of a truncated message to discard: a byte count, or everything up to the newline. */
  #toSkip: number | "line" = 0;

  /** Messages longer than `bytesMax` are truncated. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  *add(chunk: Uint8Array): Generator<string> {
    this.#buffer.add(chunk);
    for (let next = this.#next(); next !== undefined; next = this.#next())
      yield* decodeMessage(next);
  }

  /** The last message may have no newline. */
  end(): string[] {
    const buffer = this.#buffer;
    buffer.take(parseLengthPrefix(buffer.bytes)?.start ?? 0);
    return decodeMessage(buffer.take(this.#bytesMax));
  }

  /**
   * A datagram is one message, newlines included, unless it has length prefixes or a later line
   * starts with a priority.
   */
  static ofDatagram(bytes: Uint8Array, bytesMax: number): string[] {
    const hasMore = bytes.some(
      (byte, at) => byte === NEWLINE && /^<\d+>/.test(peekText(bytes, at + 1)),
    );
    if (!hasMore && parseLengthPrefix(bytes) === undefined)
      return decodeMessage(bytes.subarray(0, bytesMax));
    const frames = new SyslogFrames(bytesMax);
    return [...frames.add(bytes), ...frames.end()];
  }

  #next(): Uint8Array | undefined {
    const buffer = this.#buffer;
    const limit = this.#bytesMax;
    if (this.#toSkip === "line") {
      const end = buffer.bytes.indexOf(NEWLINE) + 1;
      buffer.take(end || buffer.bytes.length);
      if (end > 0) this.#toSkip = 0;
    } else this.#toSkip -= buffer.take(this.#toSkip).length;
    const { bytes } = buffer;
    const count = parseLengthPrefix(bytes);
    if (count !== undefined) {
      const size = Math.min(count.size, limit);
      if (bytes.length < count.start + size) return undefined;
      this.#toSkip = count.size - size;
      return buffer.take(count.start + size).subarray(count.start);
    }
    const end = bytes.indexOf(NEWLINE);
    if (end < 0 && bytes.length < Math.max(limit, COUNT_BYTES_MAX)) return undefined;
    this.#toSkip = "line";
    return buffer.take(end < 0 ? limit : Math.min(end, limit));
  }
}

function parseLengthPrefix(bytes: Uint8Array): { start: number; size: number } | undefined {
  const digits = /^([1-9]\d*) </.exec(peekText(bytes, 0))?.[1];
  return digits === undefined ? undefined : { start: digits.length + 1, size: Number(digits) };
}

function peekText(bytes: Uint8Array, at: number): string {
  return String.fromCharCode(...bytes.subarray(at, at + COUNT_BYTES_MAX));
}

/** Strips trailing newlines and zeros. Returns nothing for a blank message. */
function decodeMessage(bytes: Uint8Array): string[] {
  let end = bytes.length;
  while (end > 0 && [NEWLINE, 13, 0].includes(bytes[end - 1]!)) end--;
  return end === 0 ? [] : [rawText(bytes.subarray(0, end))];
}
