/** Cuts one word off an action of a template: a name, a number, a string or a sign. */
import { quote } from "../quote.ts";
import { type ItemCursor, type ItemKind, isKeyword, LexError, RIGHT, SPACE } from "./items.ts";

export function lexWord(at: ItemCursor): void {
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
