/** `| decolorize`: removes terminal escape sequences from the line, in linear time. */
import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";
import { decodeText } from "./decode-text.ts";
import type { Row, RowStage } from "./row.ts";

const ESC = 0x1b;
const BEL = 0x07;
const SEMICOLON = 0x3b;
/** The two UTF-8 bytes of U+009B, the control sequence introducer (CSI). */
const CSI_HEAD = 0xc2;
const CSI_TAIL = 0x9b;

const PREFIX_CHARS = charSet("[]()#;?");
const FINAL_CHARS = charSet("0123456789ABCDEFGHIJKLMNOPRZcfghijklmntqry=><~");
const MAX_PARAMETER_DIGITS = 4;

export class DecolorizeStage implements RowStage {
  readonly labelsOnly = false;

  run(row: Row): boolean {
    row.load();
    const { text, start, end } = row;
    const line = withoutEscapes(text, start, end, (from, to) => decodeText(text, from, to));
    // Fast path: no escape, the line stays as it is.
    if (line !== undefined) row.setLine(line);
    return true;
  }
}

/**
 * Returns text[start, end) without its escape sequences, or undefined if it has none. `decode`
 * converts each remaining byte range to a string.
 */
export function withoutEscapes(
  text: Uint8Array,
  start: number,
  end: number,
  decode: (from: number, to: number) => string,
): string | undefined {
  let out = "";
  let textStart = start;
  for (let offset = start; offset < end;) {
    const nextOffset = findEscapeEnd(text, offset, end);
    if (nextOffset < 0) offset++;
    else {
      out += decode(textStart, offset);
      offset = nextOffset;
      textStart = nextOffset;
    }
  }
  return textStart === start ? undefined : out + decode(textStart, end);
}

/**
 * Returns the end offset of the escape sequence that starts at `offset`, or -1 if none starts there.
 */
function findEscapeEnd(text: Uint8Array, offset: number, end: number): number {
  const byte = text[offset];
  if (byte === ESC) return findBodyEnd(text, offset + 1, end);
  if (byte !== CSI_HEAD || offset + 1 >= end || text[offset + 1] !== CSI_TAIL) return -1;
  return findBodyEnd(text, offset + 2, end);
}

/**
 * Matches the rest of a sequence: optional prefix characters, then a title or a command. The prefix
 * is matched greedily, since backtracking could not produce another match.
 */
function findBodyEnd(text: Uint8Array, start: number, end: number): number {
  let offset = start;
  while (offset < end && PREFIX_CHARS[text[offset]!]) offset++;
  const title = findTitleEnd(text, offset, end);
  return title >= 0 ? title : findCommandEnd(text, offset, end);
}

/**
 * Matches a title sequence: letters, digits and semicolons, terminated by BEL. Returns its end or
 * -1.
 */
function findTitleEnd(text: Uint8Array, start: number, end: number): number {
  let offset = start;
  while (offset < end && (isAlphanumeric(text[offset]!) || text[offset] === SEMICOLON)) offset++;
  return offset < end && text[offset] === BEL ? offset + 1 : -1;
}

/**
 * Matches a command such as `1;31m`: optional semicolon-separated numbers of up to four digits,
 * then a final character. Without a final character, the last digit serves as one. Returns the end
 * offset or -1.
 */
function findCommandEnd(text: Uint8Array, start: number, end: number): number {
  let offset = skipDigits(text, start, end);
  let lastDigit = offset - 1;
  if (offset > start) {
    while (offset < end && text[offset] === SEMICOLON) {
      const nextOffset = skipDigits(text, offset + 1, end);
      if (nextOffset > offset + 1) lastDigit = nextOffset - 1;
      offset = nextOffset;
    }
  }
  if (offset < end && FINAL_CHARS[text[offset]!]) return offset + 1;
  return lastDigit >= start ? lastDigit + 1 : -1;
}

function skipDigits(text: Uint8Array, start: number, end: number): number {
  let offset = start;
  while (offset < end && offset < start + MAX_PARAMETER_DIGITS && isDigit(text[offset]!)) offset++;
  return offset;
}

function isAlphanumeric(byte: number): boolean {
  return isDigit(byte) || isLetter(byte);
}

function charSet(chars: string): Uint8Array {
  const set = new Uint8Array(256);
  for (const char of chars) set[char.charCodeAt(0)] = 1;
  return set;
}
