/**
 * The byte scanner for `logfmt`. It visits one pair at a time and reports syntax errors. Any byte
 * up to 0x20 is whitespace.
 */
import { unescapeText } from "./json-unescape.ts";

const EQUALS = 0x3d;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

export class LogfmtScanner {
  #text: Uint8Array = new Uint8Array(0);
  #lineStart = 0;
  #at = 0;
  #end = 0;
  keyStart = 0;
  keyEnd = 0;
  /**
   * The value is at [valueStart, valueEnd), without its quotes. The range is empty for a bare key.
   */
  valueStart = 0;
  valueEnd = 0;
  /** True if the value has escapes and must be read with unescape(). */
  escaped = false;
  /** The current pair's error, such as `logfmt syntax error at pos 4 : unexpected '='`. */
  error: string | undefined;

  start(text: Uint8Array, start: number, end: number): void {
    this.#text = text;
    this.#lineStart = start;
    this.#at = start;
    this.#end = end;
  }

  /**
   * Advances to the next pair, or returns false at the end of the line. The pair is invalid if
   * `error` is set.
   */
  next(): boolean {
    const text = this.#text;
    const end = this.#end;
    this.error = undefined;
    this.escaped = false;
    let at = this.#at;
    while (at < end && text[at]! <= 0x20) at++;
    if (at >= end) return false;

    this.keyStart = at;
    let byte = text[at]!;
    while (byte > 0x20 && byte !== EQUALS && byte !== QUOTE) {
      if (++at >= end) break;
      byte = text[at]!;
    }
    this.keyEnd = at;
    this.valueStart = at;
    this.valueEnd = at;
    this.#at = at;
    if (at >= end || byte <= 0x20) return true;
    if (byte === QUOTE) return this.#unexpected('"');
    if (at === this.keyStart) return this.#unexpected("=");
    this.#scanValue(at + 1);
    return true;
  }

  /** Rejects the current pair. Scanning resumes after the next space. */
  fail(reason: string): void {
    this.error = this.#formatError(reason);
    while (this.#at < this.#end && this.#text[this.#at]! > 0x20) this.#at++;
  }

  /** Rejects the current key, reporting the position of its end. */
  failKey(): void {
    this.#at = this.keyEnd;
    this.fail("invalid key");
  }

  /** Unescapes the value. An invalid escape sets `error` and returns undefined. */
  unescape(): string | undefined {
    const { valueStart, valueEnd } = this;
    const text = unescapeText(this.#text, valueStart, valueEnd, { logfmt: true });
    // Unlike `fail`, do not skip ahead: the next pair starts right after the closing quote.
    if (text === undefined) this.error = this.#formatError("invalid quoted value");
    return text;
  }

  #scanValue(start: number): void {
    const text = this.#text;
    const end = this.#end;
    if (start < end && text[start] === QUOTE) {
      this.#scanQuoted(start + 1);
      return;
    }
    let at = start;
    while (at < end) {
      const byte = text[at]!;
      if (byte <= 0x20) break;
      if (byte === EQUALS || byte === QUOTE) {
        this.#at = at;
        this.fail(`unexpected '${byte === QUOTE ? '"' : "="}'`);
        return;
      }
      at++;
    }
    this.valueStart = start;
    this.valueEnd = at;
    this.#at = at;
  }

  /** Scans a quoted value. The next key may follow the closing quote without a space. */
  #scanQuoted(start: number): void {
    const text = this.#text;
    const end = this.#end;
    let hasEscape = false;
    let at = start;
    while (at < end && text[at] !== QUOTE) {
      if (text[at] === BACKSLASH) {
        hasEscape = true;
        at++;
      }
      at++;
    }
    this.#at = Math.min(at + 1, end);
    if (at >= end) {
      this.#at = end;
      this.fail("unterminated quoted value");
      return;
    }
    this.valueStart = start;
    this.valueEnd = at;
    this.escaped = hasEscape;
  }

  #formatError(reason: string): string {
    return `logfmt syntax error at pos ${this.#at - this.#lineStart + 1} : ${reason}`;
  }

  #unexpected(char: string): boolean {
    this.fail(`unexpected '${char}'`);
    return true;
  }
}
