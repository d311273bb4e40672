/**
 * Splits a byte stream into syslog messages (RFC 6587). Each message either ends with a newline or
 * starts with its length, as in `9 <13>hello`.
 */
import { rawText } from "../../lib/bytes/raw-text.ts";
import { findPieceEnd } from "../split-line.ts";
import { ReadBuffer } from "./read-buffer.ts";

const NEWLINE = 10;
const CARRIAGE_RETURN = 13;
/** The longest length prefix, including the space and `<`. */
const MAX_PREFIX_BYTES = 11;
/** A longer message is yielded in pieces, which stay below Loki's default limit on a line. */
const PIECE_BYTES = 250_000;

export class SyslogFrames {
  readonly #maxBytes: number;
  readonly #truncates: boolean;
  readonly #buffer = new ReadBuffer();
  /** The rest of a long message: a byte count, or everything up to the newline. */
  #rest: number | "line" = 0;

  /** Messages longer than `maxBytes` are truncated, unless it is 0. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes || PIECE_BYTES;
    this.#truncates = maxBytes > 0;
  }

  /** Consumes a chunk and yields the messages that it completes. */
  *add(chunk: Uint8Array): Generator<string> {
    this.#buffer.add(chunk);
    for (let next = this.#readMessage(); next !== undefined; next = this.#readMessage())
      yield* decodeMessage(next);
  }

  /** Returns the final, unterminated message at the end of the stream, if there is one. */
  end(): string[] {
    const buffer = this.#buffer;
    if (this.#rest === 0) buffer.take(parseLengthPrefix(buffer.bytes)?.start ?? 0);
    else if (this.#truncates) return [];
    return decodeMessage(buffer.take(this.#maxBytes));
  }

  /**
   * Splits a UDP datagram. It is normally one message, even if it contains newlines. It is split
   * only if it has a length prefix, or if a later line starts with a priority such as `<13>`.
   */
  static splitDatagram(bytes: Uint8Array, maxBytes: number): string[] {
    const hasSeveralMessages = bytes.some(
      (byte, offset) => byte === NEWLINE && /^<\d+>/.test(peekText(bytes, offset + 1)),
    );
    if (!hasSeveralMessages && parseLengthPrefix(bytes) === undefined)
      return decodeMessage(bytes.subarray(0, maxBytes || Infinity));
    const frames = new SyslogFrames(maxBytes);
    return [...frames.add(bytes), ...frames.end()];
  }

  /** Returns undefined if the next message or piece is incomplete. */
  #readMessage(): Uint8Array | undefined {
    const buffer = this.#buffer;
    const limit = this.#maxBytes;
    const isRest = this.#rest !== 0;
    const prefix = isRest ? undefined : parseLengthPrefix(buffer.bytes);
    const bytes = buffer.bytes.subarray(prefix?.start ?? 0);
    const counted = prefix?.size ?? (this.#rest || "line");
    const size = counted === "line" ? bytes.subarray(0, limit + 1).indexOf(NEWLINE) : counted;
    const isLast = size >= 0 && size <= limit;
    if (bytes.length < (isLast ? size : Math.max(limit + 1, MAX_PREFIX_BYTES))) return undefined;
    const end = isLast ? size : findPieceEnd(bytes, limit);
    buffer.take((prefix?.start ?? 0) + end + (isLast && counted === "line" ? 1 : 0));
    if (isLast) this.#rest = 0;
    else this.#rest = counted === "line" ? counted : counted - end;
    return bytes.subarray(0, isRest && this.#truncates ? 0 : end);
  }
}

/** Returns the offset and the size of the message that follows the prefix. */
function parseLengthPrefix(bytes: Uint8Array): { start: number; size: number } | undefined {
  const digits = /^([1-9]\d*) </.exec(peekText(bytes, 0))?.[1];
  return digits === undefined ? undefined : { start: digits.length + 1, size: Number(digits) };
}

function peekText(bytes: Uint8Array, offset: number): string {
  return String.fromCharCode(...bytes.subarray(offset, offset + MAX_PREFIX_BYTES));
}

/** Strips trailing newlines and zeros. Returns nothing for a blank message. */
function decodeMessage(bytes: Uint8Array): string[] {
  let end = bytes.length;
  while (end > 0 && [NEWLINE, CARRIAGE_RETURN, 0].includes(bytes[end - 1]!)) end--;
  return end === 0 ? [] : [rawText(bytes.subarray(0, end))];
}
