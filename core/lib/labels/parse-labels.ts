/**
 * Parses a label set such as `{app="x", env="prod"}`. Error texts and positions match Prometheus'
 * parser, which Loki uses.
 */

import { BadRequest } from "../../model/errors.ts";
import { type Label, type Labels, METRIC_NAME } from "../../model/labels.ts";
import { utf8Size } from "../bytes/text.ts";
import { quote } from "../go/quote.ts";
import { ESCAPES } from "../go/unquote.ts";
import { createLabels } from "./labels.ts";

/** Duplicate names are allowed here. Validation rejects them and names the stream. */
export function parseLabels(text: string): Labels {
  const simple = parseSimple(text);
  return simple ?? createLabels(new LabelParser(text).parse());
}

/**
 * Like `parseLabels`, but also rejects the name `__name__` and U+FFFD, which stands for invalid UTF-8.
 * Labels can get both in other ways, such as OTLP, so the text that is printed from them may have both.
 */
export function parsePushedLabels(text: string): Labels {
  return parseSimple(text) ?? createLabels(new LabelParser(text, true).parse());
}

/** The fast path for labels without escapes. Returns undefined if the full parser is needed. */
function parseSimple(text: string): Labels | undefined {
  if (!SIMPLE.test(text)) return undefined;
  const pairs: Label[] = [];
  for (let offset = 1; offset < text.length;) {
    const equals = text.indexOf("=", offset);
    const end = text.indexOf('"', equals + 2);
    const name = text.slice(offset, equals);
    if (name === METRIC_NAME) return undefined;
    pairs.push([name, text.slice(equals + 2, end)]);
    // Skip the closing quote, the comma or closing brace, and an optional space.
    offset = end + (text[end + 2] === " " ? 3 : 2);
  }
  return createLabels(pairs);
}

/** Matches `{a="x", b="y"}` when no value has an escape, a newline or U+FFFD. */
const SIMPLE = /^\{[a-zA-Z_]\w*="[^"\\\n\ufffd]*"(?:, ?[a-zA-Z_]\w*="[^"\\\n\ufffd]*")*\}$/;

type TokenKind = "{" | "}" | "," | "=" | "operator" | "identifier" | "string" | "end";

interface Token {
  readonly kind: TokenKind;
  /** The token's source text. */
  readonly text: string;
  readonly offset: number;
  /** The unescaped value, if the token is a string. */
  readonly value: string;
}

class LabelParser {
  readonly #text: string;
  readonly #isPushed: boolean;
  #offset = 0;

  constructor(text: string, isPushed = false) {
    this.#text = text;
    this.#isPushed = isPushed;
  }

  parse(): Label[] {
    this.#skipSpaces();
    if (this.#offset === this.#text.length) return [];
    if (this.#text[this.#offset] !== "{") throw this.#unexpectedOutsideBraces();
    this.#offset++;
    const pairs = this.#parsePairs();
    this.#skipSpaces();
    if (this.#offset < this.#text.length) throw this.#unexpectedOutsideBraces();
    return pairs;
  }

  #parsePairs(): Label[] {
    const pairs: Label[] = [];
    for (;;) {
      const name = this.#nextToken();
      if (name.kind === "}") return pairs;
      if (name.kind !== "identifier") throw this.#unexpected(name, 'identifier or "}"');
      if (name.text === METRIC_NAME && this.#isPushed)
        throw this.#error(name.offset, `label name ${METRIC_NAME} is taken`);
      const equals = this.#nextToken();
      if (equals.kind !== "=") throw this.#unexpected(equals, '"="');
      const value = this.#nextToken();
      if (value.kind !== "string") throw this.#unexpected(value, "string");
      pairs.push([name.text, value.value]);
      const after = this.#nextToken();
      if (after.kind === "}") return pairs;
      if (after.kind !== ",") throw this.#unexpected(after, '"," or "}"');
    }
  }

  #nextToken(): Token {
    this.#skipSpaces();
    const offset = this.#offset;
    const char = this.#text[offset];
    if (char === undefined) throw this.#error(offset, "unexpected end of input inside braces");
    if (char === "}" || char === ",") return this.#take(char, 1);
    if (char === "=")
      return this.#text[offset + 1] === "~" ? this.#take("operator", 2) : this.#take("=", 1);
    if (char === "!") {
      if (/[~=]/.test(this.#text[offset + 1] ?? "")) return this.#take("operator", 2);
      const next = charAt(this.#text, offset + 1);
      const shown = next === "" ? "'\\uffff'" : quoteChar(next);
      throw this.#error(offset, `unexpected character after '!' inside braces: ${shown}`);
    }
    if (char === '"' || char === "'" || char === "`") return this.#scanString(char);
    if (char === "{") throw this.#error(offset, "unexpected left brace '{'");
    const name = /[a-zA-Z_][a-zA-Z0-9_]*/y;
    name.lastIndex = offset;
    const size = name.exec(this.#text)?.[0].length ?? 0;
    if (size > 0) return this.#take("identifier", size);
    const shown = quoteChar(charAt(this.#text, offset));
    throw this.#error(offset, `unexpected character inside braces: ${shown}`);
  }

  #take(kind: TokenKind, size: number, value = ""): Token {
    const offset = this.#offset;
    this.#offset += size;
    return { kind, offset, text: this.#text.slice(offset, this.#offset), value };
  }

  #scanString(quoteMark: string): Token {
    const start = this.#offset;
    let value = "";
    for (let offset = start + 1; ;) {
      const char = charAt(this.#text, offset);
      if (char === quoteMark) return this.#take("string", offset + 1 - start, value);
      if (char === "" || (char === "\n" && quoteMark !== "`")) {
        throw this.#error(start, `unterminated ${quoteMark === "`" ? "raw" : "quoted"} string`);
      }
      if (char === "\ufffd" && this.#isPushed) throw this.#error(start, "invalid UTF-8 rune");
      if (char === "\\" && quoteMark !== "`") {
        const [text, size] = this.#decodeEscape(start, offset, quoteMark);
        value += text;
        offset += size;
      } else {
        value += char;
        offset += char.length;
      }
    }
  }

  /** Decodes the escape sequence at `offset`. Returns its value and its length in the source. */
  #decodeEscape(start: number, offset: number, quoteMark: string): [text: string, size: number] {
    const char = charAt(this.#text, offset + 1);
    const simple = ESCAPES[char] ?? (char === quoteMark ? quoteMark : undefined);
    if (simple !== undefined) return [simple, 2];
    // Matches the numeric escapes: `\101`, `\x41`, `\u00e9` and `\U0001f600`.
    const form = /\\(?:([0-7]{3})|x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8}))/y;
    form.lastIndex = offset;
    const match = form.exec(this.#text);
    if (match === null) {
      if (char === "") throw this.#error(start, "escape sequence not terminated");
      throw this.#error(start, `unknown escape sequence ${formatCodePoint(char)}`);
    }
    const code =
      match[1] === undefined
        ? Number.parseInt(match[2] ?? match[3] ?? match[4]!, 16)
        : Number.parseInt(match[1], 8);
    if (code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) {
      throw this.#error(start, "escape sequence is an invalid Unicode code point");
    }
    return [String.fromCodePoint(code), match[0].length];
  }

  #skipSpaces(): void {
    while (/[ \t\n\r]/.test(this.#text[this.#offset] ?? "")) this.#offset++;
  }

  #unexpected(token: Token, expected: string): BadRequest {
    return this.#error(
      token.offset,
      `unexpected ${describe(token)} in label set, expected ${expected}`,
    );
  }

  /** Creates the error for text before or after the braces. */
  #unexpectedOutsideBraces(): BadRequest {
    const rest = this.#text.slice(this.#offset);
    const name = /^[a-zA-Z_:][a-zA-Z0-9_:]*/.exec(rest)?.[0];
    if (name !== undefined)
      return this.#error(this.#offset, `unexpected identifier ${quote(name)}`);
    const char = charAt(this.#text, this.#offset);
    if (char === "{") return this.#error(this.#offset, 'unexpected "{"');
    return this.#error(this.#offset, `unexpected character: ${quoteChar(char)}`);
  }

  /** Creates a parse error with a one-based line and byte column. */
  #error(offset: number, reason: string): BadRequest {
    const before = this.#text.slice(0, offset);
    const line = before.split("\n").length;
    const column = utf8Size(before.slice(before.lastIndexOf("\n") + 1)) + 1;
    return new BadRequest(`couldn't parse labels: ${line}:${column}: parse error: ${reason}`);
  }
}

function describe({ kind, text }: Token): string {
  if (kind === "identifier") return `identifier ${quote(text)}`;
  if (kind === "operator") return `<op:${text}>`;
  if (kind !== "string") return quote(text);
  return text.length > 10 ? `string ${quote(text.slice(0, 10))}...` : `string ${quote(text)}`;
}

function charAt(text: string, offset: number): string {
  const code = text.codePointAt(offset);
  return code === undefined ? "" : String.fromCodePoint(code);
}

/** Quotes a character like Go's `%q`. */
function quoteChar(char: string): string {
  if (char === "'") return "'\\''";
  return char === '"' ? "'\"'" : `'${quote(char).slice(1, -1)}'`;
}

/** Formats a character like Go's `%#U`, such as `U+0071 'q'`. */
function formatCodePoint(char: string): string {
  return `U+${char.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")} '${char}'`;
}
