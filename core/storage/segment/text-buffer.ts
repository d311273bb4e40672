/** Converts strings to bytes for the hash functions and dictionaries of index segments. */
import { toDataView } from "../../lib/bytes/copy.ts";
import { encodeInto } from "../../logql/stages/decode-text.ts";

/** A reusable buffer for encoding one string at a time as UTF-8 without allocating. */
export class TextBuffer {
  #bytes = new Uint8Array(256);
  view = toDataView(this.#bytes);

  /**
   * Encodes the text into `view` and returns its size in bytes. Read `view` after the call, because
   * growing replaces it.
   */
  encode(text: string): number {
    if (3 * text.length > this.#bytes.length) {
      this.#bytes = new Uint8Array(6 * text.length);
      this.view = toDataView(this.#bytes);
    }
    const bytes = this.#bytes;
    let bits = 0;
    for (let at = 0; at < text.length; at++) bits |= bytes[at] = text.charCodeAt(at);
    return bits < 0x80 ? text.length : encodeInto(text, bytes);
  }
}
