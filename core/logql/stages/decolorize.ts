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
  for (let at = start; at < end; ) {
    const nextOffset = findEscapeEnd(text, at, end);
    if (nextOffset < 0) at++;
    else {
      out += decode(textStart, at);
      at = nextOffset;
      textStart = nextOffset;
    }
  }
  return textStart === start ? undefined : out + decode(textStart, end);
}

/**
 * Returns the end offset of the escape sequence that starts at `at`, or -1 if none starts there.
 */
function findEscapeEnd(text: Uint8Array, at: number, end: number): number {
  const byte = text[at];
  if (byte === ESC) return findBodyEnd(text, at + 1, end);
  if (byte !== CSI_HEAD || at + 1 >= end || text[at + 1] !== CSI_TAIL) return -1;
  return findBodyEnd(text, at + 2, end);
}

/**
 * Matches the rest of a sequence: optional prefix characters, then a title or a command. The prefix
 * is matched greedily, since backtracking could not produce another match.
 */
function findBodyEnd(text: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && PREFIX_CHARS[text[at]!]) at++;
  const title = findTitleEnd(text, at, end);
  return title >= 0 ? title : findCommandEnd(text, at, end);
}

/**
 * Matches a title sequence: letters, digits and semicolons, terminated by BEL. Returns its end or
 * -1.
 */
function findTitleEnd(text: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && (isAlphanumeric(text[at]!) || text[at] === SEMICOLON)) at++;
  return at < end && text[at] === BEL ? at + 1 : -1;
}

/**
 * Matches a command such as `1;31m`: optional semicolon-separated numbers of up to four digits,
 * then a final character. Without a final character, the last digit serves as one. Returns the end
 * offset or -1.
 */
function findCommandEnd(text: Uint8Array, start: number, end: number): number {
  let at = skipDigits(text, start, end);
  let lastDigit = at - 1;
  if (at > start) {
    while (at < end && text[at] === SEMICOLON) {
      const nextOffset = skipDigits(text, at + 1, end);
      if (nextOffset > at + 1) lastDigit = nextOffset - 1;
      at = nextOffset;
    }
  }
  if (at < end && FINAL_CHARS[text[at]!]) return at + 1;
  return lastDigit >= start ? lastDigit + 1 : -1;
}

function skipDigits(text: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && at < start + MAX_PARAMETER_DIGITS && isDigit(text[at]!)) at++;
  return at;
}

function isAlphanumeric(byte: number): boolean {
  return isDigit(byte) || isLetter(byte);
}

function charSet(chars: string): Uint8Array {
  const set = new Uint8Array(256);
  for (const char of chars) set[char.charCodeAt(0)] = 1;
  return set;
}
