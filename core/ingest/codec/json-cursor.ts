/**
 * The lower layer of the JSON parser for push bodies: a cursor over bytes that reads strings and
 * literals, and reports errors with their byte offset. Its subclass `JsonScanner` adds arrays and
 * objects. Unlike `JSON.parse`, it leaves log lines in the body instead of creating a string for
 * each.
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";

export const QUOTE = 0x22;
export const BACKSLASH = 0x5c;
const LETTER_U = 0x75;

export class JsonCursor {
  readonly bytes: Uint8Array;
  /** Offset of the next byte. */
  at = 0;
  /** The byte range of the most recently read string. */
  start = 0;
  end = 0;

  /** Strings are unescaped in place, so nothing else may read `bytes`. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Returns the next non-whitespace byte, or -1 at the end. */
  peek(): number {
    const bytes = this.bytes;
    let at = this.at;
    while (at < bytes.length) {
      const byte = bytes[at]!;
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) {
        this.at = at;
        return byte;
      }
      at++;
    }
    this.at = at;
    return -1;
  }

  /**
   * Reads a string and stores its byte range in `start` and `end`. `what` names the value in
   * errors.
   */
  string(what: string): void {
    if (this.peek() !== QUOTE) throw this.unexpected(`a string for ${what}`);
    const bytes = this.bytes;
    let at = this.at + 1;
    this.start = at;
    for (; at < bytes.length; at++) {
      const byte = bytes[at]!;
      if (byte === QUOTE) {
        this.end = at;
        this.at = at + 1;
        return;
      }
      if (byte === BACKSLASH) {
        this.#unescape(at);
        return;
      }
    }
    this.at = at;
    throw this.unexpected('the closing "');
  }

  /** Creates an error that shows what was found at the cursor. */
  unexpected(expected: string): BadRequest {
    const found = this.at < this.bytes.length ? `found ${this.#excerpt()}` : "the body ends there";
    return this.error(`expected ${expected}, ${found}`);
  }

  protected error(what: string): BadRequest {
    return new BadRequest(`invalid push body at byte ${this.at}: ${what}`);
  }

  #excerpt(): string {
    const text = fromUtf8(this.bytes, this.at, Math.min(this.bytes.length, this.at + 12));
    return JSON.stringify(text);
  }

  /** Consumes a number, `true`, `false` or `null`, and throws on anything else. */
  protected literal(): void {
    const start = this.at;
    while (this.at < this.bytes.length && LITERAL_BYTES[this.bytes[this.at]!] === 1) this.at++;
    // Only the first 400 bytes of a very long literal are validated.
    const text = fromUtf8(this.bytes, start, Math.min(this.at, start + 400));
    if (LITERAL.test(text)) return;
    this.at = start;
    throw this.unexpected("a value");
  }

  /** Unescapes in place, starting at the first backslash. */
  #unescape(from: number): void {
    const bytes = this.bytes;
    let to = from;
    for (let at = from; at < bytes.length;) {
      const byte = bytes[at]!;
      if (byte === QUOTE) {
        this.end = to;
        this.at = at + 1;
        return;
      }
      if (byte !== BACKSLASH) {
        bytes[to++] = byte;
        at++;
        continue;
      }
      const next = bytes[at + 1];
      if (next === LETTER_U) {
        const code = this.#codePoint(at);
        to = putUtf8(bytes, to, code);
        // One `\uXXXX` escape takes 6 bytes, and a surrogate pair takes two escapes.
        at += code > 0xffff ? 12 : 6;
        continue;
      }
      const simple = SIMPLE_ESCAPES[next ?? 0]!;
      if (simple === 0) {
        this.at = at;
        throw this.unexpected("a JSON escape sequence");
      }
      bytes[to++] = simple;
      at += 2;
    }
    this.at = bytes.length;
    throw this.unexpected('the closing "');
  }

  /** Decodes `\uXXXX` or a surrogate pair. A lone surrogate becomes U+FFFD. */
  #codePoint(at: number): number {
    const high = this.#parseCodeUnit(at);
    if (high < 0xd800 || high >= 0xe000) return high;
    const hasSecondEscape = this.bytes[at + 6] === BACKSLASH && this.bytes[at + 7] === LETTER_U;
    if (high >= 0xdc00 || !hasSecondEscape) return 0xfffd;
    const low = this.#parseCodeUnit(at + 6);
    if (low < 0xdc00 || low >= 0xe000) return 0xfffd;
    return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
  }

  #parseCodeUnit(at: number): number {
    let value = 0;
    for (let index = at + 2; index < at + 6; index++) {
      const digit = HEX_DIGITS.indexOf(String.fromCharCode(this.bytes[index] ?? 0).toLowerCase());
      if (digit < 0) {
        this.at = at;
        throw this.unexpected("four hex digits");
      }
      value = value * 16 + digit;
    }
    return value;
  }

  /** Whether a number, true, false or null may begin here. */
  protected isAtLiteral(): boolean {
    return LITERAL_BYTES[this.bytes[this.at] ?? 0] === 1;
  }
}

const HEX_DIGITS = "0123456789abcdef";
/** Matches a JSON keyword or number. */
const LITERAL = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
/** Holds 1 for each ASCII byte that is scanned as part of a literal. */
const LITERAL_BYTES = Uint8Array.from({ length: 128 }, (_, byte) =>
  /[-+.\w]/.test(String.fromCharCode(byte)) ? 1 : 0,
);

/** For each byte after a backslash, the character that the two stand for, or 0. */
const SIMPLE_ESCAPES = new Uint8Array(256);
for (const letter of '"\\/bfnrt')
  SIMPLE_ESCAPES[letter.charCodeAt(0)] = (JSON.parse(`"\\${letter}"`) as string).charCodeAt(0);

/** Writes a code point as UTF-8 and returns the offset after it. */
function putUtf8(bytes: Uint8Array, at: number, code: number): number {
  if (code < 0x80) {
    bytes[at] = code;
    return at + 1;
  }
  if (code < 0x800) {
    bytes[at] = 0xc0 | (code >> 6);
    bytes[at + 1] = 0x80 | (code & 0x3f);
    return at + 2;
  }
  if (code < 0x10000) {
    bytes[at] = 0xe0 | (code >> 12);
    bytes[at + 1] = 0x80 | ((code >> 6) & 0x3f);
    bytes[at + 2] = 0x80 | (code & 0x3f);
    return at + 3;
  }
  bytes[at] = 0xf0 | (code >> 18);
  bytes[at + 1] = 0x80 | ((code >> 12) & 0x3f);
  bytes[at + 2] = 0x80 | ((code >> 6) & 0x3f);
  bytes[at + 3] = 0x80 | (code & 0x3f);
  return at + 4;
}
