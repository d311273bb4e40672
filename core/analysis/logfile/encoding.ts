/** Converts a log to UTF-8, from the encoding of its byte order mark or the one that the user named. */
import { chooseEncoding, isUtf16 } from "../../lib/text/encoding.ts";
import type { ByteStream } from "../../ports/log-file.ts";

export interface TextStream extends ByteStream {
  /** True if a UTF-16 file turned out to contain lines in a single-byte encoding as well. */
  readonly isMixed?: boolean;
}

const NEWLINE = 0x0a;
const MAX_MARK_BYTES = 3;

/**
 * Returns the stream as UTF-8 without a byte order mark. UTF-8 is passed on undecoded, so that
 * invalid bytes are preserved.
 */
export async function asUtf8(stream: ByteStream, named?: string): Promise<TextStream> {
  const head = new Uint8Array(READ_BYTES);
  let size = 0;
  // No mark contains a newline, and a pipe may pause after its first line.
  while (size < MAX_MARK_BYTES && !head.subarray(0, size).includes(NEWLINE)) {
    const count = await stream.read(head.subarray(size));
    if (count === 0) break;
    size += count;
  }
  const { encoding, markBytes } = chooseEncoding(head.subarray(0, size), named);
  const whole = new PrefixedStream(head.subarray(markBytes, size), stream);
  return encoding === "utf-8" ? whole : new Transcoder(whole, encoding);
}

/** Replays bytes that were already read from a stream, then continues with that stream. */
export class PrefixedStream implements ByteStream {
  readonly #stream: ByteStream;
  #head: Uint8Array;

  constructor(head: Uint8Array, stream: ByteStream) {
    this.#head = head;
    this.#stream = stream;
  }

  get fault(): string | undefined {
    return this.#stream.fault;
  }

  read(into: Uint8Array): number | Promise<number> {
    if (this.#head.length === 0) return this.#stream.read(into);
    const size = Math.min(this.#head.length, into.length);
    into.set(this.#head.subarray(0, size));
    this.#head = this.#head.subarray(size);
    return size;
  }

  close(): void {
    this.#stream.close();
  }
}

const READ_BYTES = 1 << 16;

class Transcoder implements TextStream {
  isMixed = false;
  readonly #stream: ByteStream;
  readonly #decoder: TextDecoder;
  readonly #encoder = new TextEncoder();
  readonly #input = new Uint8Array(READ_BYTES);
  #pendingOutput = new Uint8Array(0);
  #isEof = false;

  constructor(stream: ByteStream, encoding: string) {
    this.#stream = stream;
    this.#decoder = new TextDecoder(encoding, { ignoreBOM: true });
  }

  get fault(): string | undefined {
    return this.#stream.fault;
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#pendingOutput.length === 0 && !this.#isEof) {
      const size = await this.#stream.read(this.#input);
      this.#isEof = size === 0;
      this.isMixed ||=
        isUtf16(this.#decoder.encoding) && hasAsciiLine(this.#input.subarray(0, size));
      const text = this.#decoder.decode(this.#input.subarray(0, size), { stream: !this.#isEof });
      this.#pendingOutput = this.#encoder.encode(text);
    }
    const size = Math.min(this.#pendingOutput.length, into.length);
    into.set(this.#pendingOutput.subarray(0, size));
    this.#pendingOutput = this.#pendingOutput.subarray(size);
    return size;
  }

  close(): void {
    this.#stream.close();
  }
}

/**
 * Whether supposedly UTF-16 bytes contain a line of ASCII, as when cmd.exe appends to a log of
 * PowerShell. The decoder accepts such bytes as Chinese text, in which a gate would find nothing.
 */
function hasAsciiLine(bytes: Uint8Array): boolean {
  for (
    let offset = bytes.indexOf(NEWLINE);
    offset >= 0;
    offset = bytes.indexOf(NEWLINE, offset + 1)
  ) {
    // A newline next to a zero byte is a genuine UTF-16 newline.
    if (bytes[offset - 1] === 0 || bytes[offset + 1] === 0) continue;
    const before = String.fromCharCode(...bytes.subarray(Math.max(0, offset - 80), offset));
    // The line ends in printable text and a CR, or has a word or number followed by a space and
    // more text.
    if (/[ -~]{4}\r$|(?:[a-z]{4}|[A-Z]{4}|\d\d)[:\]]? [ -~]{4,}$/.test(before)) return true;
  }
  return false;
}
