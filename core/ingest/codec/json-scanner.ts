/**
 * Reads JSON from bytes, value by value, without making objects: the caller knows what it wants.
 * Strings stay where they are; one with escapes is unescaped in place, since it never grows.
 *
 *   json.enter("[", "the streams");
 *   for (let index = 0; json.more("]", index); index++) { … }
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { TextCache } from "../../lib/bytes/text-cache.ts";
import { JsonCursor, QUOTE } from "./json-cursor.ts";

/** The nesting limit for skipped values, which prevents a stack overflow. */
const DEPTH_MAX = 100;

const COMMA = 0x2c;
const COLON = 0x3a;
const LETTER_N = 0x6e;

export class JsonScanner extends JsonCursor {
  readonly #texts = new TextCache();

  /** Goes into an array or object. */
  enter(open: "[" | "{", what: string): void {
    if (this.peek() !== open.charCodeAt(0)) throw this.unexpected(`${open} of ${what}`);
    this.at++;
  }

  /** Whether item `index` follows; goes past the comma before it, or past the closing bracket. */
  more(close: "]" | "}", index: number): boolean {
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

  /** The name of the next member of an object; goes past its colon. */
  key(): string {
    this.string("the name of a member");
    const name = this.text();
    if (this.peek() !== COLON) throw this.unexpected(`: after ${JSON.stringify(name)}`);
    this.at++;
    return name;
  }

  /** Reads `null` if that is what comes next. */
  null(): boolean {
    if (this.peek() !== LETTER_N) return false;
    this.literal();
    return true;
  }

  /** The string that was just read. */
  text(): string {
    return this.#texts.read(this.bytes, this.start, this.end);
  }

  /** Skips a value of any kind. */
  skip(depth = 0): void {
    if (depth > DEPTH_MAX) throw this.error(`values nested deeper than ${DEPTH_MAX}`);
    switch (this.peek()) {
      case 0x7b:
        this.at++;
        for (let index = 0; this.more("}", index); index++) {
          this.key();
          this.skip(depth + 1);
        }
        return;
      case 0x5b:
        this.at++;
        for (let index = 0; this.more("]", index); index++) this.skip(depth + 1);
        return;
      case QUOTE:
        this.string("a value");
        return;
      default:
        this.literal();
    }
  }

  /** The text of a string, a number, true or false; `start` and `end` say where it is. */
  scalar(what: string): string {
    if (this.peek() === QUOTE) this.string(what);
    else {
      this.start = this.at;
      if (!this.isAtLiteral()) throw this.unexpected(what);
      this.literal();
      this.end = this.at;
    }
    return this.text();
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

  /** Skips a value and leaves its bytes as they are, so that it may be read later. */
  skipRaw(): void {
    const bytes = this.bytes;
    let depth = 0;
    do {
      const byte = this.peek();
      if (byte === -1) throw this.unexpected("a value");
      if (byte === QUOTE) this.passString();
      else if (byte === 0x7b || byte === 0x5b) {
        depth++;
        this.at++;
      } else if (byte === 0x7d || byte === 0x5d) {
        depth--;
        this.at++;
      } else if (byte === COMMA || byte === COLON) this.at++;
      else this.literal();
    } while (depth > 0 && this.at <= bytes.length);
  }

  /** Throws unless only whitespace remains. */
  finish(): void {
    if (this.peek() !== -1) throw this.unexpected("nothing after the end");
  }
}
