/**
 * What the first bytes of a text say of how it is written. UTF-16 becomes UTF-8, a byte order mark goes; any other
 * text stays as it is, byte for byte, for nobody can tell one old code page from another.
 */
import type { ByteStream } from "../../ports/log-file.ts";

export type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** Bytes that are looked at. */
const HEAD_BYTES = 1024;
/** Of the letters of a text in UTF-16 so many have a zero as one half, whatever its language: digits, spaces, marks. */
const ZERO_SHARE = 0.2;

/** The encoding, and the bytes of the mark that says so. */
export function encodingOf(head: Uint8Array): { encoding: Encoding; mark: number } {
  const [first, second, third] = head;
  if (first === 0xef && second === 0xbb && third === 0xbf) return { encoding: "utf-8", mark: 3 };
  if (first === 0xff && second === 0xfe) return { encoding: "utf-16le", mark: 2 };
  if (first === 0xfe && second === 0xff) return { encoding: "utf-16be", mark: 2 };
  const zeros = [0, 0];
  const size = Math.min(head.length, HEAD_BYTES) & ~1;
  for (let at = 0; at < size; at++) if (head[at] === 0) zeros[at & 1]!++;
  const [even, odd] = zeros as [number, number];
  const enough = (ZERO_SHARE * size) / 2;
  if (size >= 4 && odd > enough && odd > 10 * even) return { encoding: "utf-16le", mark: 0 };
  if (size >= 4 && even > enough && even > 10 * odd) return { encoding: "utf-16be", mark: 0 };
  return { encoding: "utf-8", mark: 0 };
}

/** The stream as UTF-8 without a mark. */
export async function asUtf8(stream: ByteStream): Promise<ByteStream> {
  const head = new Uint8Array(HEAD_BYTES);
  let size = 0;
  // Pipes may give single bytes; a text that is shorter ends here, and a short first line does not wait for the second.
  while (
    size < 4 &&
    !(size > 1 && head[size - 1] === NEWLINE && !head.subarray(0, size).includes(0))
  ) {
    const count = await stream.read(head.subarray(size));
    if (count === 0) break;
    size += count;
  }
  const { encoding, mark } = encodingOf(head.subarray(0, size));
  const whole = new Prefixed(head.subarray(mark, size), stream);
  if (encoding !== "utf-8") return new Recoded(whole, encoding);
  return endsInReturns(head.subarray(0, size)) ? new Returned(whole) : whole;
}

const NEWLINE = 0x0a;
const RETURN = 0x0d;

/** Whether lines end as those of old Macs did, or a program has drawn its progress over and over. */
function endsInReturns(head: Uint8Array): boolean {
  return head.includes(RETURN) && !head.includes(NEWLINE);
}

/** Carriage returns as newlines; one with a newline behind it is one end of a line all the same. */
class Returned implements ByteStream {
  readonly #stream: ByteStream;
  #isAfterReturn = false;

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
      for (let at = 0; at < size; at++) {
        const byte = into[at]!;
        if (byte === NEWLINE && this.#isAfterReturn) {
          this.#isAfterReturn = false;
          continue;
        }
        this.#isAfterReturn = byte === RETURN;
        into[kept++] = byte === RETURN ? NEWLINE : byte;
      }
      if (kept > 0) return kept;
    }
  }

  close(): void {
    this.#stream.close();
  }
}

/** A stream whose first bytes were read already. */
class Prefixed implements ByteStream {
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

const PIECE_BYTES = 1 << 16;

/** UTF-16 as UTF-8. */
class Recoded implements ByteStream {
  readonly #stream: ByteStream;
  readonly #decoder: TextDecoder;
  readonly #encoder = new TextEncoder();
  readonly #piece = new Uint8Array(PIECE_BYTES);
  #ready = new Uint8Array(0);
  #isOver = false;

  constructor(stream: ByteStream, encoding: Encoding) {
    this.#stream = stream;
    this.#decoder = new TextDecoder(encoding, { ignoreBOM: true });
  }

  get fault(): string | undefined {
    return this.#stream.fault;
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#ready.length === 0 && !this.#isOver) {
      const size = await this.#stream.read(this.#piece);
      this.#isOver = size === 0;
      const text = this.#decoder.decode(this.#piece.subarray(0, size), { stream: !this.#isOver });
      this.#ready = this.#encoder.encode(text);
    }
    const size = Math.min(this.#ready.length, into.length);
    into.set(this.#ready.subarray(0, size));
    this.#ready = this.#ready.subarray(size);
    return size;
  }

  close(): void {
    this.#stream.close();
  }
}
