/**
 * Cuts a template into items: text, and the words inside `{{ }}`. It works like the lexer of Go's
 * text/template, so that errors are found at the same places and have the same words.
 */
import { quote } from "../go/quote.ts";

// The items that a template is cut into, and the place in it at which the next one is made.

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
  | "char" // Any other printable sign, such as a comma.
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

type Keyword =
  | "block"
  | "break"
  | "continue"
  | "define"
  | "else"
  | "end"
  | "if"
  | "nil"
  | "range"
  | "template"
  | "with";

export interface Item {
  readonly kind: ItemKind;
  /** Offset in the template. */
  readonly pos: number;
  /** The text of the item; of an error, its message. */
  readonly text: string;
  readonly line: number;
}

const KEYWORDS: ReadonlySet<string> = new Set<Keyword>([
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
]);

export function isKeyword(word: string): word is Keyword {
  return KEYWORDS.has(word);
}

export const LEFT = "{{";
export const RIGHT = "}}";
const SPACE = " \t\r\n";

/** Ends the lexing, and becomes the last item. */
class LexError extends Error {}

class ItemCursor {
  readonly input: string;
  readonly items: Item[] = [];
  pos = 0;
  /** Where the item in hand begins, and in which line. */
  #start = 0;
  #line = 1;

  constructor(input: string) {
    this.input = input;
  }

  /** The text of the item in hand. */
  get text(): string {
    return this.input.slice(this.#start, this.pos);
  }

  /** The character here; empty at the end. */
  peek(): string {
    const rune = this.input.codePointAt(this.pos);
    return rune === undefined ? "" : String.fromCodePoint(rune);
  }

  emit(kind: ItemKind, text = this.text): void {
    this.items.push({ kind, pos: this.#start, text, line: this.#line });
    this.ignore();
  }

  /** Begins the next item here. */
  ignore(): void {
    for (; this.#start < this.pos; this.#start++) {
      if (this.input[this.#start] === "\n") this.#line += 1;
    }
  }
}

/** All items up to the end or the first error, which is then the last item. */
export function lex(template: string): Item[] {
  const at = new ItemCursor(template);
  try {
    text(at);
  } catch (error) {
    if (!(error instanceof LexError)) throw error;
    at.emit("error", error.message);
  }
  return at.items;
}

/** Text up to the end, with every action in it. */
function text(at: ItemCursor): void {
  for (;;) {
    const found = at.input.indexOf(LEFT, at.pos);
    const end = found < 0 ? at.input.length : found;
    const isTrimmed = found >= 0 && trimsLeft(at, found + 2);
    const stop = isTrimmed ? trimmedEnd(at.input, at.pos, end) : end;
    at.pos = stop;
    if (at.text !== "") at.emit("text");
    at.pos = end;
    at.ignore();
    if (found < 0) {
      at.emit("eof");
      return;
    }
    delimited(at, isTrimmed);
  }
}

/** `- ` right after the left delimiter trims the text before it. */
function trimsLeft(at: ItemCursor, pos: number): boolean {
  return at.input[pos] === "-" && SPACE.includes(at.input[pos + 1] ?? "?");
}

function delimited(at: ItemCursor, isTrimmed: boolean): void {
  const marker = isTrimmed ? 2 : 0;
  at.pos += 2;
  if (at.input.startsWith("/*", at.pos + marker)) {
    at.pos += marker;
    at.ignore();
    comment(at);
    return;
  }
  at.emit("leftDelim");
  at.pos += marker;
  at.ignore();
  action(at);
}

function comment(at: ItemCursor): void {
  const close = at.input.indexOf("*/", at.pos + 2);
  if (close < 0) throw new LexError("unclosed comment");
  at.pos = close + 2;
  if (rightDelimSize(at) === 0) {
    throw new LexError("comment ends before closing delimiter");
  }
  rightDelim(at, { emit: false });
}

/** Bytes of the right delimiter here, with its trim marker: 0, 2 or 4. */
function rightDelimSize(at: ItemCursor): number {
  if (at.input.startsWith(RIGHT, at.pos)) return 2;
  const isMarker = SPACE.includes(at.input[at.pos] ?? "?");
  return isMarker && at.input.startsWith(`-${RIGHT}`, at.pos + 1) ? 4 : 0;
}

function rightDelim(at: ItemCursor, options: { emit: boolean }): void {
  const isTrimmed = rightDelimSize(at) === 4;
  if (isTrimmed) {
    at.pos += 2;
    at.ignore();
  }
  at.pos += 2;
  if (options.emit) at.emit("rightDelim");
  while (isTrimmed && at.pos < at.input.length && SPACE.includes(at.peek())) {
    at.pos += 1;
  }
  at.ignore();
}

/** The items inside an action, and its right delimiter. */
function action(at: ItemCursor): void {
  let parens = 0;
  while (rightDelimSize(at) === 0) {
    const char = at.peek();
    if (char === "") throw new LexError("unclosed action");
    if (char === "(") parens += 1;
    if (char === ")") parens -= 1;
    if (parens < 0) throw new LexError("unexpected right paren");
    if (SPACE.includes(char)) space(at);
    else lexWord(at);
  }
  if (parens > 0) throw new LexError("unclosed left paren");
  rightDelim(at, { emit: true });
}

function space(at: ItemCursor): void {
  while (SPACE.includes(at.peek()) && at.peek() !== "") {
    // The last space may belong to a trim marker.
    if (rightDelimSize(at) > 0) break;
    at.pos += 1;
  }
  at.emit("space");
}

/** Where the text ends without the white space at its end. */
function trimmedEnd(text: string, start: number, end: number): number {
  let stop = end;
  while (stop > start && SPACE.includes(text[stop - 1]!)) stop -= 1;
  return stop;
}

// Cuts one word off an action of a template: a name, a number, a string or a sign.

function lexWord(at: ItemCursor): void {
  const char = at.peek();
  if (char === ":") declaration(at);
  else if (char === '"') quoted(at, '"', "string", "unterminated quoted string");
  else if (char === "'") quoted(at, "'", "charConstant", "unterminated character constant");
  else if (char === "`") rawString(at);
  else if (char === "$") name(at, "variable");
  else if (char === "." && !/^[0-9]?$/.test(at.input[at.pos + 1] ?? "")) dotOrField(at);
  else if (/[-+.0-9]/.test(char)) number(at);
  else if (isNameChar(char)) identifier(at);
  else sign(at, char);
}

function declaration(at: ItemCursor): void {
  if (at.input[at.pos + 1] !== "=") throw new LexError("expected :=");
  at.pos += 2;
  at.emit("declare");
}

function quoted(at: ItemCursor, mark: string, kind: ItemKind, unterminated: string): void {
  for (at.pos += 1; ; at.pos += 1) {
    let char = at.peek();
    if (char === "\\") {
      at.pos += 1;
      char = at.peek() === "" || at.peek() === "\n" ? "\n" : "escaped";
    }
    if (char === "" || char === "\n") throw new LexError(unterminated);
    if (char === mark) break;
  }
  at.pos += 1;
  at.emit(kind);
}

function rawString(at: ItemCursor): void {
  const close = at.input.indexOf("`", at.pos + 1);
  if (close < 0) throw new LexError("unterminated raw quoted string");
  at.pos = close + 1;
  at.emit("rawString");
}

function dotOrField(at: ItemCursor): void {
  at.pos += 1;
  if (isAtTerminator(at)) at.emit("dot");
  else {
    at.pos -= 1;
    name(at, "field");
  }
}

/** `.name` or `$name`; `$` alone is a name too. */
function name(at: ItemCursor, kind: "field" | "variable"): void {
  at.pos += 1;
  skipNameChars(at);
  checkTerminator(at);
  at.emit(kind);
}

function identifier(at: ItemCursor): void {
  skipNameChars(at);
  checkTerminator(at);
  const word = at.text;
  if (isKeyword(word)) at.emit(word);
  else at.emit(word === "true" || word === "false" ? "bool" : "identifier");
}

function skipNameChars(at: ItemCursor): void {
  while (isNameChar(at.peek())) at.pos += at.peek().length;
}

function checkTerminator(at: ItemCursor): void {
  if (!isAtTerminator(at)) throw new LexError(`bad character ${describe(at.peek())}`);
}

function isAtTerminator(at: ItemCursor): boolean {
  const char = at.peek();
  return char === "" || `${SPACE}.,|:()`.includes(char) || at.input.startsWith(RIGHT, at.pos);
}

function number(at: ItemCursor): void {
  const match = NUMBER.exec(at.input.slice(at.pos))!;
  at.pos += match[0].length;
  const isTwo = at.peek() === "+" || at.peek() === "-";
  if (isTwo) at.pos += NUMBER.exec(at.input.slice(at.pos))![0].length;
  const next = at.peek();
  if (isTwo || isNameChar(next)) {
    at.pos += isNameChar(next) ? next.length : 0;
    throw new LexError(`bad number syntax: ${quote(at.text)}`);
  }
  at.emit("number");
}

function sign(at: ItemCursor, char: string): void {
  at.pos += char.length;
  if (!/^[!-~]$/.test(char)) {
    throw new LexError(`unrecognized character in action: ${describe(char)}`);
  }
  at.emit(SIGNS[char] ?? "char");
}

const SIGNS: Readonly<Record<string, ItemKind>> = {
  "=": "assign",
  "|": "pipe",
  "(": "leftParen",
  ")": "rightParen",
};

const NUMBER =
  /^[+-]?(?:0[xX][\da-fA-F_]*\.?[\da-fA-F_]*(?:[pP][+-]?[\d_]*)?|0[oO][0-7_]*\.?[0-7_]*|0[bB][01_]*\.?[01_]*|[\d_]*\.?[\d_]*(?:[eE][+-]?[\d_]*)?)i?/;

function isNameChar(char: string): boolean {
  return char === "_" || (char !== "" && /^[\p{L}\p{Nd}]$/u.test(char));
}

/** `U+0025 '%'`, as Go's %#U. */
function describe(char: string): string {
  const code = (char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  return /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(char) ? `U+${code} '${char}'` : `U+${code}`;
}
