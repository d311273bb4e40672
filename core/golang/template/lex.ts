/**
 * Cuts a template into items: text, and the words inside `{{ }}`. It works like the lexer of Go's
 * text/template, so that errors are found at the same places and have the same words.
 */
import { type Item, ItemCursor, LEFT, LexError, RIGHT, SPACE } from "./items.ts";
import { lexWord } from "./lex-word.ts";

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
