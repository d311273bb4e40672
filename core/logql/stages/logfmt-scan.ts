/**
 * The byte scanner for `logfmt`. It visits one pair at a time and reports syntax errors. Any byte
 * up to 0x20 is whitespace.
 */
import { unescapeText } from "./json-unescape.ts";

const SPACE = 0x20;
const EQUALS = 0x3d;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Like JSON_OUTCOMES. A line is "loose" unless it consists entirely of well-formed pairs. */
export const LOGFMT_OUTCOMES = [{ isLoose: false }, { isLoose: true }];

export class LogfmtScanner {
  #text: Uint8Array = new Uint8Array(0);
  #lineStart = 0;
  #offset = 0;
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
    this.#offset = start;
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
    let offset = this.#offset;
    while (offset < end && text[offset]! <= SPACE) offset++;
    if (offset >= end) return false;

    this.keyStart = offset;
    let byte = text[offset]!;
    while (byte > SPACE && byte !== EQUALS && byte !== QUOTE) {
      if (++offset >= end) break;
      byte = text[offset]!;
    }
    this.keyEnd = offset;
    this.valueStart = offset;
    this.valueEnd = offset;
    this.#offset = offset;
    // The key has no `=` after it, so its value stays empty.
    if (offset >= end || byte <= SPACE) return true;
    if (byte === QUOTE) return this.#unexpected('"');
    if (offset === this.keyStart) return this.#unexpected("=");
    this.#scanValue(offset + 1);
    return true;
  }

  /** Rejects the current pair. Scanning resumes after the next space. */
  fail(reason: string): void {
    this.error = this.#formatError(reason);
    while (this.#offset < this.#end && this.#text[this.#offset]! > SPACE) this.#offset++;
  }

  /** Rejects the current key, reporting the position of its end. */
  failKey(): void {
    this.#offset = this.keyEnd;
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
    let offset = start;
    while (offset < end) {
      const byte = text[offset]!;
      if (byte <= SPACE) break;
      if (byte === EQUALS || byte === QUOTE) {
        this.#offset = offset;
        this.fail(`unexpected '${byte === QUOTE ? '"' : "="}'`);
        return;
      }
      offset++;
    }
    this.valueStart = start;
    this.valueEnd = offset;
    this.#offset = offset;
  }

  /** Scans a quoted value. The next key may follow the closing quote without a space. */
  #scanQuoted(start: number): void {
    const text = this.#text;
    const end = this.#end;
    let hasEscape = false;
    let offset = start;
    while (offset < end && text[offset] !== QUOTE) {
      if (text[offset] === BACKSLASH) {
        hasEscape = true;
        offset++;
      }
      offset++;
    }
    this.#offset = Math.min(offset + 1, end);
    if (offset >= end) {
      this.#offset = end;
      this.fail("unterminated quoted value");
      return;
    }
    this.valueStart = start;
    this.valueEnd = offset;
    this.escaped = hasEscape;
  }

  #formatError(reason: string): string {
    return `logfmt syntax error at pos ${this.#offset - this.#lineStart + 1} : ${reason}`;
  }

  /**
   * Rejects the current pair. It returns true for `next` to pass on, since an invalid pair does not
   * end the line.
   */
  #unexpected(char: string): boolean {
    this.fail(`unexpected '${char}'`);
    return true;
  }
}
