/** Converts strings to bytes for hashing and interning. */
import { growArray, toDataView } from "./copy.ts";

const ENCODER = new TextEncoder();

/** A reusable buffer for encoding strings as UTF-8 without allocating. */
export class TextBuffer {
  #bytes = new Uint8Array(256);
  view = toDataView(this.#bytes);

  /**
   * Encodes the text into `view`, and returns its size in bytes. Read `view` after the call, because
   * growing replaces it.
   */
  encode(text: string): number {
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    const bytes = this.#reserve(3 * text.length);
    // Copy the text as if it were ASCII, and encode it properly afterwards if it was not.
    let bits = 0;
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index);
      bytes[index] = code;
      bits |= code;
    }
    return bits < 0x80 ? text.length : ENCODER.encodeInto(text, bytes).written;
  }

  /** Writes `text[start, end)`, which has one character for each byte, to the start of `view`. */
  encodeLatin1(text: string, start: number, end: number): void {
    const bytes = this.#reserve(end - start);
    for (let index = start; index < end; index++) bytes[index - start] = text.charCodeAt(index);
  }

  #reserve(size: number): Uint8Array {
    if (size > this.#bytes.length) {
      this.#bytes = growArray(this.#bytes, 2 * size);
      this.view = toDataView(this.#bytes);
    }
    return this.#bytes;
  }
}
