/**
 * Splits a template into items: text, and the tokens inside `{{ }}`. It reports the same errors at
 * the same positions as the lexer of Go's text/template.
 */
import { quote } from "../go/quote.ts";

export type ItemKind =
  | "error"
  | "eof"
  | "text"
  | "leftDelim"
  | "rightDelim"
  | "space"
  | "assign" // =
  | "declare" // :=
  | "pipe"
  | "leftParen"
  | "rightParen"
  | "char" // Any other printable character, such as a comma.
  | "bool"
  | "charConstant"
  | "number"
  | "string"
  | "rawString"
  | "dot"
  | "field" // .name
  | "variable" // $name
  | "identifier"
  | Keyword;

type Keyword = (typeof KEYWORDS)[number];

export interface Item {
  readonly kind: ItemKind;
  /** Offset in the template. */
  readonly pos: number;
  /** The text of the item, or the message of an error. */
  readonly text: string;
  readonly line: number;
}

const KEYWORDS = [
  "block",
  "break",
  "continue",
  "define",
  "else",
  "end",
  "if",
  "nil",
  "range",
  "template",
  "with",
] as const;

export function isKeyword(word: string): word is Keyword {
  return KEYWORDS.includes(word as Keyword);
}

const LEFT = "{{";
const RIGHT = "}}";
/** The hyphen and the space in `{{- ` and ` -}}`. */
const TRIM_MARKER_LENGTH = 2;
const SPACE = " \t\r\n";

/** Thrown to stop the lexer. Its message becomes a final error item. */
class LexError extends Error {}

class ItemCursor {
  readonly input: string;
  readonly items: Item[] = [];
  pos = 0;
  /** The start offset and line of the current item. */
  #start = 0;
  #line = 1;

  constructor(input: string) {
    this.input = input;
  }

  /** The text of the current item. */
  get text(): string {
    return this.input.slice(this.#start, this.pos);
  }

  /** Returns the next character, or "" at the end. */
  peek(): string {
    const rune = this.input.codePointAt(this.pos);
    return rune === undefined ? "" : String.fromCodePoint(rune);
  }

  emit(kind: ItemKind, itemText = this.text): void {
    this.items.push({ kind, pos: this.#start, text: itemText, line: this.#line });
    this.ignore();
  }

  /** Discards the pending text and starts the next item at the current position. */
  ignore(): void {
    for (; this.#start < this.pos; this.#start++) {
      if (this.input[this.#start] === "\n") this.#line += 1;
    }
  }
}

/** Returns the template's items. The last one is either EOF or the first error. */
export function lex(template: string): Item[] {
  const cursor = new ItemCursor(template);
  try {
    lexTemplate(cursor);
  } catch (error) {
    if (!(error instanceof LexError)) throw error;
    cursor.emit("error", error.message);
  }
  return cursor.items;
}

/** Lexes the whole template, alternating between plain text and `{{ }}` actions. */
function lexTemplate(cursor: ItemCursor): void {
  for (;;) {
    const found = cursor.input.indexOf(LEFT, cursor.pos);
    const end = found < 0 ? cursor.input.length : found;
    const isTrimmed = found >= 0 && trimsLeft(cursor, found + LEFT.length);
    const stop = isTrimmed ? trimmedEnd(cursor.input, cursor.pos, end) : end;
    cursor.pos = stop;
    if (cursor.text !== "") cursor.emit("text");
    cursor.pos = end;
    cursor.ignore();
    if (found < 0) {
      cursor.emit("eof");
      return;
    }
    lexDelimited(cursor, isTrimmed);
  }
}

/** `- ` right after the left delimiter trims the text before it. */
function trimsLeft(cursor: ItemCursor, pos: number): boolean {
  // At the end of the input, "?" stands in for any character that is not a space.
  return cursor.input[pos] === "-" && SPACE.includes(cursor.input[pos + 1] ?? "?");
}

function lexDelimited(cursor: ItemCursor, isTrimmed: boolean): void {
  const marker = isTrimmed ? TRIM_MARKER_LENGTH : 0;
  cursor.pos += LEFT.length;
  if (cursor.input.startsWith("/*", cursor.pos + marker)) {
    cursor.pos += marker;
    cursor.ignore();
    lexComment(cursor);
    return;
  }
  cursor.emit("leftDelim");
  cursor.pos += marker;
  cursor.ignore();
  lexAction(cursor);
}

function lexComment(cursor: ItemCursor): void {
  const close = cursor.input.indexOf("*/", cursor.pos + 2);
  if (close < 0) throw new LexError("unclosed comment");
  cursor.pos = close + 2;
  if (rightDelimSize(cursor) === 0) {
    throw new LexError("comment ends before closing delimiter");
  }
  lexRightDelim(cursor, { emit: false });
}

/**
 * Returns the length of the closing delimiter at the cursor: 2 for `}}`, 4 for ` -}}`, or 0 if
 * there is none.
 */
function rightDelimSize(cursor: ItemCursor): number {
  if (cursor.input.startsWith(RIGHT, cursor.pos)) return 2;
  const isMarker = SPACE.includes(cursor.input[cursor.pos] ?? "?");
  return isMarker && cursor.input.startsWith(`-${RIGHT}`, cursor.pos + 1) ? 4 : 0;
}

function lexRightDelim(cursor: ItemCursor, options: { emit: boolean }): void {
  const isTrimmed = rightDelimSize(cursor) > RIGHT.length;
  if (isTrimmed) {
    cursor.pos += TRIM_MARKER_LENGTH;
    cursor.ignore();
  }
  cursor.pos += RIGHT.length;
  if (options.emit) cursor.emit("rightDelim");
  while (isTrimmed && cursor.pos < cursor.input.length && SPACE.includes(cursor.peek())) {
    cursor.pos += 1;
  }
  cursor.ignore();
}

/** Lexes the content of an action and its closing delimiter. */
function lexAction(cursor: ItemCursor): void {
  let parens = 0;
  while (rightDelimSize(cursor) === 0) {
    const char = cursor.peek();
    if (char === "") throw new LexError("unclosed action");
    if (char === "(") parens += 1;
    if (char === ")") parens -= 1;
    if (parens < 0) throw new LexError("unexpected right paren");
    if (SPACE.includes(char)) lexSpace(cursor);
    else lexWord(cursor);
  }
  if (parens > 0) throw new LexError("unclosed left paren");
  lexRightDelim(cursor, { emit: true });
}

function lexSpace(cursor: ItemCursor): void {
  while (SPACE.includes(cursor.peek()) && cursor.peek() !== "") {
    // The last space may belong to a trim marker.
    if (rightDelimSize(cursor) > 0) break;
    cursor.pos += 1;
  }
  cursor.emit("space");
}

/** Returns the end offset of a range, excluding trailing whitespace. */
function trimmedEnd(input: string, start: number, end: number): number {
  let stop = end;
  while (stop > start && SPACE.includes(input[stop - 1]!)) stop -= 1;
  return stop;
}

/** Lexes one token of an action: a name, a number, a string or punctuation. */
function lexWord(cursor: ItemCursor): void {
  const char = cursor.peek();
  // A dot followed by a digit, as in `.5`, or by the end of the input is lexed as a number.
  if (char === ":") lexDeclaration(cursor);
  else if (char === '"') lexQuoted(cursor, '"', "string", "unterminated quoted string");
  else if (char === "'") lexQuoted(cursor, "'", "charConstant", "unterminated character constant");
  else if (char === "`") lexRawString(cursor);
  else if (char === "$") lexName(cursor, "variable");
  else if (char === "." && !/^[0-9]?$/.test(cursor.input[cursor.pos + 1] ?? ""))
    lexDotOrField(cursor);
  else if (/[-+.0-9]/.test(char)) lexNumber(cursor);
  else if (isNameChar(char)) lexIdentifier(cursor);
  else lexPunctuation(cursor, char);
}

function lexDeclaration(cursor: ItemCursor): void {
  if (cursor.input[cursor.pos + 1] !== "=") throw new LexError("expected :=");
  cursor.pos += 2;
  cursor.emit("declare");
}

function lexQuoted(cursor: ItemCursor, mark: string, kind: ItemKind, unterminated: string): void {
  for (cursor.pos += 1; ; cursor.pos += 1) {
    const isEscaped = cursor.peek() === "\\";
    if (isEscaped) cursor.pos += 1;
    const char = cursor.peek();
    if (char === "" || char === "\n") throw new LexError(unterminated);
    if (char === mark && !isEscaped) break;
  }
  cursor.pos += 1;
  cursor.emit(kind);
}

function lexRawString(cursor: ItemCursor): void {
  const close = cursor.input.indexOf("`", cursor.pos + 1);
  if (close < 0) throw new LexError("unterminated raw quoted string");
  cursor.pos = close + 1;
  cursor.emit("rawString");
}

function lexDotOrField(cursor: ItemCursor): void {
  cursor.pos += 1;
  if (isAtTerminator(cursor)) cursor.emit("dot");
  else {
    cursor.pos -= 1;
    lexName(cursor, "field");
  }
}

/** Lexes `.name` or `$name`. A lone `$` is also a variable. */
function lexName(cursor: ItemCursor, kind: "field" | "variable"): void {
  cursor.pos += 1;
  skipNameChars(cursor);
  checkTerminator(cursor);
  cursor.emit(kind);
}

function lexIdentifier(cursor: ItemCursor): void {
  skipNameChars(cursor);
  checkTerminator(cursor);
  const word = cursor.text;
  if (isKeyword(word)) cursor.emit(word);
  else cursor.emit(word === "true" || word === "false" ? "bool" : "identifier");
}

function skipNameChars(cursor: ItemCursor): void {
  while (isNameChar(cursor.peek())) cursor.pos += cursor.peek().length;
}

function checkTerminator(cursor: ItemCursor): void {
  if (!isAtTerminator(cursor)) throw new LexError(`bad character ${describe(cursor.peek())}`);
}

function isAtTerminator(cursor: ItemCursor): boolean {
  const char = cursor.peek();
  return (
    char === "" || `${SPACE}.,|:()`.includes(char) || cursor.input.startsWith(RIGHT, cursor.pos)
  );
}

function lexNumber(cursor: ItemCursor): void {
  const match = NUMBER.exec(cursor.input.slice(cursor.pos))!;
  cursor.pos += match[0].length;
  // A sign directly after a number starts a complex literal such as `1+2i`, which is not supported.
  const isComplex = cursor.peek() === "+" || cursor.peek() === "-";
  if (isComplex) cursor.pos += NUMBER.exec(cursor.input.slice(cursor.pos))![0].length;
  const next = cursor.peek();
  if (isComplex || isNameChar(next)) {
    cursor.pos += isNameChar(next) ? next.length : 0;
    throw new LexError(`bad number syntax: ${quote(cursor.text)}`);
  }
  cursor.emit("number");
}

function lexPunctuation(cursor: ItemCursor, char: string): void {
  cursor.pos += char.length;
  if (!/^[!-~]$/.test(char)) {
    throw new LexError(`unrecognized character in action: ${describe(char)}`);
  }
  cursor.emit(PUNCTUATION[char] ?? "char");
}

const PUNCTUATION: Readonly<Record<string, ItemKind>> = {
  "=": "assign",
  "|": "pipe",
  "(": "leftParen",
  ")": "rightParen",
};

/**
 * Loosely matches a hexadecimal, octal, binary or decimal literal, with an optional imaginary
 * suffix. The parser validates it later.
 */
const NUMBER =
  /^[+-]?(?:0[xX][\da-fA-F_]*\.?[\da-fA-F_]*(?:[pP][+-]?[\d_]*)?|0[oO][0-7_]*\.?[0-7_]*|0[bB][01_]*\.?[01_]*|[\d_]*\.?[\d_]*(?:[eE][+-]?[\d_]*)?)i?/;

function isNameChar(char: string): boolean {
  return char === "_" || (char !== "" && /^[\p{L}\p{Nd}]$/u.test(char));
}

/** Formats a character like Go's %#U, such as `U+0025 '%'`. */
function describe(char: string): string {
  const code = (char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  return /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(char) ? `U+${code} '${char}'` : `U+${code}`;
}
