/**
 * Detects the encoding of a file from its first bytes. UTF-16 is converted to UTF-8 and a byte
 * order mark is removed. Other text is not transcoded, because legacy code pages cannot be told
 * apart.
 */
import type { ByteStream } from "../../ports/log-file.ts";

export type Encoding = "utf-8" | "utf-16le" | "utf-16be";

export interface TextStream extends ByteStream {
  /** True if a UTF-16 file turned out to contain lines in a single-byte encoding as well. */
  readonly isMixed?: boolean;
}

/** The number of leading bytes in which zeros are counted to recognise UTF-16. */
const HEAD_BYTES = 1024;
/**
 * The fraction of code units that must have a zero byte for text to count as UTF-16. Logs in any
 * language have at least this many ASCII digits, spaces and punctuation marks.
 */
const ZERO_SHARE = 0.2;

/** In UTF-16, one byte of the code units is zero at least this many times as often as the other. */
const MIN_ZERO_RATIO = 10;
const MIN_DETECTION_BYTES = 4;

/** Returns the encoding and the length of its byte order mark. */
export function detectEncoding(head: Uint8Array): { encoding: Encoding; mark: number } {
  const [first, second, third] = head;
  if (first === 0xef && second === 0xbb && third === 0xbf) return { encoding: "utf-8", mark: 3 };
  if (first === 0xff && second === 0xfe) return { encoding: "utf-16le", mark: 2 };
  if (first === 0xfe && second === 0xff) return { encoding: "utf-16be", mark: 2 };
  // ASCII in UTF-16 has its zero bytes at odd offsets if little-endian, and at even ones otherwise.
  const units = Math.floor(Math.min(head.length, HEAD_BYTES) / 2);
  let evenZeros = 0;
  let oddZeros = 0;
  for (let unit = 0; unit < units; unit++) {
    if (head[2 * unit] === 0) evenZeros++;
    if (head[2 * unit + 1] === 0) oddZeros++;
  }
  const dominates = (zeros: number, otherZeros: number) =>
    head.length >= MIN_DETECTION_BYTES &&
    zeros > ZERO_SHARE * units &&
    zeros > MIN_ZERO_RATIO * otherZeros;
  if (dominates(oddZeros, evenZeros)) return { encoding: "utf-16le", mark: 0 };
  if (dominates(evenZeros, oddZeros)) return { encoding: "utf-16be", mark: 0 };
  return { encoding: "utf-8", mark: 0 };
}

/** Returns the stream as UTF-8 without a byte order mark. */
export async function asUtf8(stream: ByteStream): Promise<TextStream> {
  const head = new Uint8Array(READ_BYTES);
  let size = 0;
  let hasNewline = false;
  // Read through the first newline, so that detection does not depend on read sizes. Do not wait
  // for more, because a pipe may pause after its first line.
  while (size < head.length) {
    if (hasNewline && (size >= MIN_DETECTION_BYTES || isShortLine(head, size))) break;
    const count = await stream.read(head.subarray(size));
    if (count === 0) break;
    hasNewline ||= head.subarray(size, size + count).includes(NEWLINE);
    size += count;
  }
  const { encoding, mark } = detectEncoding(head.subarray(0, size));
  const whole = new PrefixedStream(head.subarray(mark, size), stream);
  if (encoding !== "utf-8") return new Utf16Transcoder(whole, encoding);
  return hasCrLineEndings(head.subarray(0, size)) ? new NewlineNormalizer(whole) : whole;
}

const NEWLINE = 0x0a;
const RETURN = 0x0d;

/**
 * Whether the bytes so far form a complete line without zero bytes, such as `x\n`, so that
 * detection need not wait for more.
 */
function isShortLine(head: Uint8Array, size: number): boolean {
  return size > 1 && head[size - 1] === NEWLINE && !head.subarray(0, size).includes(0);
}

/** Whether lines end in CR alone, as on classic Mac OS or in a redrawn progress bar. */
function hasCrLineEndings(head: Uint8Array): boolean {
  return head.includes(RETURN) && !head.includes(NEWLINE);
}

/**
 * Converts CR and CRLF to LF. Conversion stops at the first bare LF, which shows that the CRs came
 * from a progress bar and were not line endings.
 */
class NewlineNormalizer implements ByteStream {
  readonly #stream: ByteStream;
  #isAfterReturn = false;
  #hasSeenBareLf = false;

  constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  get fault(): string | undefined {
    return this.#stream.fault;
  }

  async read(into: Uint8Array): Promise<number> {
    for (;;) {
      const size = await this.#stream.read(into);
      if (size === 0) return 0;
      let kept = 0;
      for (let offset = 0; offset < size; offset++) {
        const byte = into[offset]!;
        if (byte === NEWLINE && this.#isAfterReturn) {
          this.#isAfterReturn = false;
          continue;
        }
        this.#hasSeenBareLf ||= byte === NEWLINE;
        this.#isAfterReturn = byte === RETURN && !this.#hasSeenBareLf;
        into[kept++] = this.#isAfterReturn ? NEWLINE : byte;
      }
      if (kept > 0) return kept;
    }
  }

  close(): void {
    this.#stream.close();
  }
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

/** Converts UTF-16 to UTF-8. */
class Utf16Transcoder implements TextStream {
  isMixed = false;
  readonly #stream: ByteStream;
  readonly #decoder: TextDecoder;
  readonly #encoder = new TextEncoder();
  readonly #input = new Uint8Array(READ_BYTES);
  #pendingOutput = new Uint8Array(0);
  #isEof = false;

  constructor(stream: ByteStream, encoding: Encoding) {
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
      this.isMixed ||= hasAsciiLine(this.#input.subarray(0, size));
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
 * Whether supposedly UTF-16 bytes contain a line of ASCII. The test looks for words, because the
 * bytes of Chinese text in UTF-16 can also be printable ASCII.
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
