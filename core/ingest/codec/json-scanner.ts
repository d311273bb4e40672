/**
 * A pull parser that reads JSON from bytes one value at a time, without building objects. Strings
 * are not copied: they are unescaped in place, which never makes them longer. The `what` parameters
 * name the expected value in error messages.
 *
 *     json.enter("[", "the streams");
 *     for (let index = 0; json.hasItem("]", index); index++) { … }
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { BACKSLASH, JsonCursor, QUOTE } from "./json-cursor.ts";

/** The nesting limit for skipped values, which prevents a stack overflow. */
const MAX_DEPTH = 100;

export const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const OPEN_BRACKET = 0x5b;
const CLOSE_BRACKET = 0x5d;
const COMMA = 0x2c;
const COLON = 0x3a;
const LETTER_N = 0x6e;

export class JsonScanner extends JsonCursor {
  /** Consumes the opening bracket of an array or object. */
  enter(open: "[" | "{", what: string): void {
    if (this.peek() !== open.charCodeAt(0)) throw this.unexpected(`${open} of ${what}`);
    this.at++;
  }

  /**
   * Returns whether the array or object has an item at `index`. It consumes the comma before that
   * item, or else the closing bracket.
   */
  hasItem(close: "]" | "}", index: number): boolean {
    const byte = this.peek();
    if (byte === close.charCodeAt(0)) {
      this.at++;
      return false;
    }
    if (index > 0) {
      if (byte !== COMMA) throw this.unexpected(`, or ${close}`);
      this.at++;
    }
    return true;
  }

  /** Reads the name of an object's next member and the colon after it. */
  key(): string {
    this.string("the name of a member");
    const name = this.text();
    if (this.peek() !== COLON) throw this.unexpected(`: after ${JSON.stringify(name)}`);
    this.at++;
    return name;
  }

  /** Consumes a `null` if one comes next, and returns whether it did. */
  skipNull(): boolean {
    if (this.peek() !== LETTER_N) return false;
    this.literal();
    return true;
  }

  /** Decodes the most recently read string. */
  text(): string {
    return sharedTextCache.read(this.bytes, this.start, this.end);
  }

  /** Skips a value of any kind. */
  skip(depth = 0): void {
    if (depth > MAX_DEPTH) throw this.error(`values nested deeper than ${MAX_DEPTH}`);
    switch (this.peek()) {
      case OPEN_BRACE:
        this.at++;
        for (let index = 0; this.hasItem("}", index); index++) {
          this.key();
          this.skip(depth + 1);
        }
        return;
      case OPEN_BRACKET:
        this.at++;
        for (let index = 0; this.hasItem("]", index); index++) this.skip(depth + 1);
        return;
      case QUOTE:
        this.string("a value");
        return;
      default:
        this.literal();
    }
  }

  /** Reads a string, number or boolean as text, and stores its byte range in `start` and `end`. */
  scalar(what: string): string {
    this.enterScalar(what);
    return this.text();
  }

  /** Like `scalar`, without decoding the text. */
  enterScalar(what: string): void {
    if (this.peek() === QUOTE) this.string(what);
    else {
      this.start = this.at;
      if (!this.isAtLiteral()) throw this.unexpected(what);
      this.literal();
      this.end = this.at;
    }
  }

  /** Returns the next string, or the raw JSON of any other value. */
  anyText(what: string): string {
    if (this.peek() === QUOTE) {
      this.string(what);
      return this.text();
    }
    const start = this.at;
    this.skipRaw();
    const text = fromUtf8(this.bytes, start, this.at);
    // A second pass validates the JSON.
    this.at = start;
    this.skip();
    return text;
  }

  /**
   * Skips a value without modifying its bytes, so that it can be read later. Unlike `skip`, it does
   * not unescape strings or fully validate the JSON.
   */
  skipRaw(): void {
    const first = this.peek();
    if (first !== OPEN_BRACE && first !== OPEN_BRACKET && first !== QUOTE) {
      this.literal();
      return;
    }
    const end = this.#findValueEnd();
    this.at = end ?? this.bytes.length;
    if (end === undefined) throw this.unexpected("the end of a value");
  }

  /** Returns the bytes of the object that comes next, if one does. It neither validates nor passes it. */
  peekObject(): Uint8Array | undefined {
    const end = this.peek() === OPEN_BRACE ? this.#findValueEnd() : undefined;
    return end === undefined ? undefined : this.bytes.subarray(this.at, end);
  }

  /** Returns the offset after the string, array or object at the cursor, if it ends. */
  #findValueEnd(): number | undefined {
    const { bytes } = this;
    const { length } = bytes;
    for (let at = this.at, depth = 0; at < length; at++) {
      let byte = bytes[at]!;
      if (byte === QUOTE) {
        while (++at < length && (byte = bytes[at]!) !== QUOTE) if (byte === BACKSLASH) at++;
        if (at >= length) break;
      } else if (byte === OPEN_BRACE || byte === OPEN_BRACKET) depth++;
      else if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET) depth--;
      if (depth === 0) return at + 1;
    }
    return undefined;
  }

  /** Throws unless only whitespace remains. */
  finish(): void {
    if (this.peek() !== -1) throw this.unexpected("nothing after the end");
  }
}

const NANO_DIGITS = 9;

/** Splits decimal nanoseconds at their last nine digits. Returns undefined unless all bytes are digits. */
export function parseNanoseconds(
  bytes: Uint8Array,
  start: number,
  end: number,
): { seconds: number; nanos: number } | undefined {
  const nanosStart = Math.max(start, end - NANO_DIGITS);
  const seconds = parseDigits(bytes, start, nanosStart);
  const nanos = parseDigits(bytes, nanosStart, end);
  return start === end || Number.isNaN(seconds + nanos) ? undefined : { seconds, nanos };
}

/** Returns NaN if any byte is not a digit. */
function parseDigits(bytes: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = bytes[at]! - 0x30;
    if (digit < 0 || digit > 9) return Number.NaN;
    value = value * 10 + digit;
  }
  return value;
}
