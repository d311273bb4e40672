/**
 * The low-level tokenizer under the LogQL lexer. It mimics Go's text/scanner, whose messages and
 * positions appear in Loki's parse errors.
 */
import type { SourcePosition } from "../../model/source-position.ts";

export type Lexeme = "end" | "word" | "number" | "string" | "raw-string" | "char" | "other";

export interface LexError {
  readonly reason: string;
  readonly position: SourcePosition;
  /** Where the token starts in the text. */
  readonly offset: number;
}

const LETTER = /^[\p{L}_]$/u;
const LETTER_OR_DIGIT = /^[\p{L}\p{Nd}_]$/u;

export class TextScanner {
  readonly text: string;
  /** The next character, "" at the end. */
  char = "";
  /** The start of the last token. */
  offset = 0;
  position: SourcePosition = { line: 0, column: 0 };
  /** The first error, with the position of the token being read. */
  error: LexError | undefined;

  #index = 0;
  #nextIndex = 0;
  #line = 1;
  #column = 0;
  #lastLineSize = 0;

  constructor(text: string) {
    this.text = text;
    this.advance();
    if (this.char === "\ufeff") this.advance();
  }

  /** The offset of the next character. */
  get index(): number {
    return this.#index;
  }

  /** The text of the last token, which ends before the next character. */
  lexeme(): string {
    return this.text.slice(this.offset, this.#index);
  }

  fail(reason: string): void {
    this.error ??= { reason, position: this.position, offset: this.offset };
  }

  /** Skips characters outside a token. As in Go, this resets the position's line to 0. */
  skip(count: number): void {
    this.position = { line: 0, column: this.position.column };
    for (; count > 0; count--) this.advance();
  }

  /** Skips whitespace and Go-style comments, and reads the next token. */
  scan(): Lexeme {
    this.position = { line: 0, column: this.position.column };
    for (;;) {
      while (isBlank(this.char)) this.advance();
      this.#startToken();
      if (this.char !== "/") return this.#scanToken();
      this.advance();
      if (this.char !== "/" && this.char !== "*") return "other";
      this.#scanComment();
    }
  }

  #startToken(): void {
    this.offset = this.#index;
    const isAfterNewline = this.#column === 0;
    this.position = isAfterNewline
      ? { line: this.#line - 1, column: this.#lastLineSize }
      : { line: this.#line, column: this.#column };
  }

  #scanToken(): Lexeme {
    const { char } = this;
    if (char === "") return "end";
    if (LETTER.test(char)) {
      while (LETTER_OR_DIGIT.test(this.char)) this.advance();
      return "word";
    }
    if (isDigit(char)) return scanNumber(this, { startsWithDot: false });
    this.advance();
    switch (char) {
      case '"':
        this.#scanQuoted('"');
        return "string";
      case "'":
        if (this.#scanQuoted("'") !== 1) this.fail("invalid char literal");
        return "char";
      case "`":
        this.#scanRaw();
        return "raw-string";
      case ".":
        return isDigit(this.char) ? scanNumber(this, { startsWithDot: true }) : "other";
      default:
        return "other";
    }
  }

  #scanComment(): void {
    const isLine = this.char === "/";
    this.advance();
    if (isLine) {
      while (this.char !== "\n" && this.char !== "") this.advance();
      return;
    }
    for (let last = ""; this.char !== "";) {
      const char = this.char;
      this.advance();
      if (last === "*" && char === "/") return;
      last = char;
    }
    this.fail("comment not terminated");
  }

  /** Reads through the closing quote, and returns the number of characters between the quotes. */
  #scanQuoted(quote: string): number {
    let count = 0;
    for (; this.char !== quote; count++) {
      if (this.char === "\n" || this.char === "") {
        this.fail("literal not terminated");
        return count;
      }
      const isEscape = this.char === "\\";
      this.advance();
      if (isEscape) this.#scanEscape(quote);
    }
    this.advance();
    return count;
  }

  #scanEscape(quote: string): void {
    const { char } = this;
    // The number of hexadecimal digits after `\x`, `\u` or `\U`.
    const size = { x: 2, u: 4, U: 8 }[char];
    if (char !== "" && `abfnrtv\\${quote}`.includes(char)) {
      this.advance();
    } else if (char >= "0" && char <= "7") {
      this.#scanEscapeDigits(/[0-7]/, 3);
    } else if (size !== undefined) {
      this.advance();
      this.#scanEscapeDigits(/[0-9a-fA-F]/, size);
    } else {
      this.fail("invalid char escape");
    }
  }

  #scanEscapeDigits(digit: RegExp, count: number): void {
    for (; count > 0 && digit.test(this.char); count--) this.advance();
    if (count > 0) this.fail("invalid char escape");
  }

  #scanRaw(): void {
    while (this.char !== "`" && this.char !== "") this.advance();
    if (this.char === "") this.fail("literal not terminated");
    else this.advance();
  }

  /** Reads one character ahead, so an invalid character is reported at the preceding token. */
  advance(): void {
    const previous = this.char;
    this.#index = this.#nextIndex;
    const code = this.text.codePointAt(this.#index);
    if (code === undefined) {
      // The end of a non-empty text occupies one column.
      if (previous !== "") this.#column++;
      this.char = "";
      return;
    }
    this.char = String.fromCodePoint(code);
    this.#nextIndex += this.char.length;
    this.#column++;
    if (code === 0) this.fail("invalid character NUL");
    if (code >= 0xd800 && code <= 0xdfff) this.fail("invalid UTF-8 encoding");
    if (this.char === "\n") {
      this.#line++;
      this.#lastLineSize = this.#column;
      this.#column = 0;
    }
  }
}

function isBlank(char: string): boolean {
  return char === " " || char === "\t" || char === "\n" || char === "\r";
}

export function isDigit(char: string): boolean {
  return char >= "0" && char <= "9" && char.length === 1;
}

// Numbers are scanned like Go's text/scanner, with its error texts.

/**
 * Scans a number in Go syntax, with an optional base prefix, underscores, fraction and exponent.
 * `startsWithDot` means that the caller has already consumed a leading `.`.
 */
function scanNumber(scanner: TextScanner, { startsWithDot }: { startsWithDot: boolean }): "number" {
  let isFraction = startsWithDot;
  // The base prefix: "x", "o" or "b", "0" for a plain leading zero, or "" for none.
  let prefix = "";
  if (!isFraction && scanner.char === "0") {
    scanner.advance();
    const letter = scanner.char.toLowerCase();
    prefix = "xob".includes(letter) && letter !== "" ? letter : "0";
    if (prefix !== "0") scanner.advance();
  }
  const name = LITERAL_NAMES[prefix]!;
  const isHex = prefix === "x";
  const whole = isFraction ? "" : scanDigits(scanner, isHex);
  let fraction = "";
  if (!isFraction && scanner.char === ".") {
    scanner.advance();
    isFraction = true;
  }
  if (isFraction) {
    if (prefix === "o" || prefix === "b") scanner.fail(`invalid radix point in ${name}`);
    fraction = scanDigits(scanner, isHex);
  }
  const hasDigits = prefix === "0" || /[^_]/.test(whole + fraction);
  if (!hasDigits) scanner.fail(`${name} has no digits`);
  const hasExponent = scanExponent(scanner, prefix);
  if (isHex && isFraction && !hasExponent) {
    scanner.fail("hexadecimal mantissa requires a 'p' exponent");
  }
  const invalidDigit = INVALID_DIGITS[prefix]?.exec(whole);
  if (invalidDigit && !isFraction && !hasExponent)
    scanner.fail(`invalid digit '${invalidDigit[0]}' in ${name}`);
  if (hasStrayUnderscore(scanner.lexeme(), prefix)) {
    scanner.fail("'_' must separate successive digits");
  }
  return "number";
}

function scanExponent(scanner: TextScanner, prefix: string): boolean {
  const letter = scanner.char.toLowerCase();
  if (letter !== "e" && letter !== "p") return false;
  // In `1PB` and `1PiB`, the letter starts a unit.
  if (prefix !== "x" && ["PB", "PiB"].some((unit) => scanner.text.startsWith(unit, scanner.index)))
    return false;
  if (letter === "e" && prefix !== "" && prefix !== "0") {
    scanner.fail(`'${scanner.char}' exponent requires decimal mantissa`);
  } else if (letter === "p" && prefix !== "x") {
    scanner.fail(`'${scanner.char}' exponent requires hexadecimal mantissa`);
  }
  scanner.advance();
  if (scanner.char === "+" || scanner.char === "-") scanner.advance();
  if (!/\d/.test(scanDigits(scanner, false))) scanner.fail("exponent has no digits");
  return true;
}

function scanDigits(scanner: TextScanner, isHex: boolean): string {
  const digit = isHex ? /^[0-9a-fA-F_]$/ : /^[0-9_]$/;
  let digits = "";
  for (; digit.test(scanner.char); scanner.advance()) digits += scanner.char;
  return digits;
}

const LITERAL_NAMES: Readonly<Record<string, string>> = {
  "": "decimal literal",
  "0": "octal literal",
  o: "octal literal",
  b: "binary literal",
  x: "hexadecimal literal",
};

const INVALID_DIGITS: Readonly<Record<string, RegExp>> = { "0": /[89]/, o: /[89]/, b: /[2-9]/ };

/**
 * Whether an underscore is misplaced. It must be between two digits, or between the base prefix and
 * a digit.
 */
function hasStrayUnderscore(literal: string, prefix: string): boolean {
  if (!literal.includes("_")) return false;
  const digit = prefix === "x" ? "[0-9a-fA-F]" : "[0-9]";
  // Replace a prefix such as `0x` with a digit, so that an underscore may follow it.
  const body = prefix === "" || prefix === "0" ? literal : `0${literal.slice(2)}`;
  return new RegExp(`(?<!${digit})_|_(?!${digit})`).test(body);
}
