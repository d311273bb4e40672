/** Cuts a stream into messages of syslog (RFC 6587): each has its length in front, `11 <13>1 - - …`, or a newline behind. */
import { rawText } from "../../bytes/raw-text.ts";
import { Unread } from "./unread.ts";

const NEWLINE = 10;
/** A length, its space and `<`. */
const COUNT_BYTES_MAX = 11;

export class SyslogFrames {
  readonly #bytesMax: number;
  readonly #unread = new Unread();
  /** What is left of a message that was cut: so many bytes, or up to the newline. */
  #skipped: number | "line" = 0;

  /** Longer messages are cut to so many bytes. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  *add(piece: Uint8Array): Generator<string> {
    this.#unread.add(piece);
    for (let next = this.#next(); next !== undefined; next = this.#next()) yield* textOf(next);
  }

  /** The last message may have no newline. */
  end(): string[] {
    const unread = this.#unread;
    unread.take(countOf(unread.bytes)?.start ?? 0);
    return textOf(unread.take(this.#bytesMax));
  }

  /** A datagram is one message, newlines and all, unless it has lengths or lines that each begin as a message does. */
  static ofDatagram(bytes: Uint8Array, bytesMax: number): string[] {
    const hasMore = bytes.some(
      (byte, at) => byte === NEWLINE && /^<\d+>/.test(frontOf(bytes, at + 1)),
    );
    if (!hasMore && countOf(bytes) === undefined) return textOf(bytes.subarray(0, bytesMax));
    const frames = new SyslogFrames(bytesMax);
    return [...frames.add(bytes), ...frames.end()];
  }

  #next(): Uint8Array | undefined {
    const [unread, most] = [this.#unread, this.#bytesMax];
    if (this.#skipped === "line") {
      const end = unread.bytes.indexOf(NEWLINE) + 1;
      unread.take(end || unread.bytes.length);
      if (end > 0) this.#skipped = 0;
    } else this.#skipped -= unread.take(this.#skipped).length;
    const { bytes } = unread;
    const count = countOf(bytes);
    if (count !== undefined) {
      const size = Math.min(count.size, most);
      if (bytes.length < count.start + size) return undefined;
      this.#skipped = count.size - size;
      return unread.take(count.start + size).subarray(count.start);
    }
    const end = bytes.indexOf(NEWLINE);
    if (end < 0 && bytes.length < Math.max(most, COUNT_BYTES_MAX)) return undefined;
    this.#skipped = "line";
    return unread.take(end < 0 ? most : Math.min(end, most));
  }
}

function countOf(bytes: Uint8Array): { start: number; size: number } | undefined {
  const digits = /^([1-9]\d*) </.exec(frontOf(bytes, 0))?.[1];
  return digits === undefined ? undefined : { start: digits.length + 1, size: Number(digits) };
}

function frontOf(bytes: Uint8Array, at: number): string {
  return String.fromCharCode(...bytes.subarray(at, at + COUNT_BYTES_MAX));
}

/** Without what senders put behind it; none for a blank one. */
function textOf(bytes: Uint8Array): string[] {
  let end = bytes.length;
  while (end > 0 && [NEWLINE, 13, 0].includes(bytes[end - 1]!)) end--;
  return end === 0 ? [] : [rawText(bytes.subarray(0, end))];
}
