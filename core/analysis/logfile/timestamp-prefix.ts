/** Skips the prefixes that may precede the timestamp of a line. */
import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";

const [ESCAPE, SPACE, QUOTE, PAREN, COLON, LESS_THAN, PIPE, OPEN_BRACKET] = [
  0x1b, 0x20, 0x22, 0x28, 0x3a, 0x3c, 0x7c, 0x5b,
] as const;
/** The longest name that `docker compose logs` puts before a line. */
const MAX_CONTAINER_NAME_LENGTH = 64;

/**
 * Returns the offset after any colour codes, syslog priority, container name, level and bracket.
 */
export function findDateStart(text: Uint8Array, start: number, end: number): number {
  let at = skipColours(text, start, end);
  if (text[at] === LESS_THAN) at = skipPriority(text, at, end);
  else if (isLetter(text[at]!)) at = skipContainerName(text, at, end);
  at = skipColours(text, at, end);
  if (isLetter(text[at]!)) at = skipLevel(text, at, end);
  if (text[at] === OPEN_BRACKET || text[at] === PAREN || text[at] === QUOTE) at++;
  return at;
}

/** Skips any ANSI colour codes, such as `ESC[32m`. */
function skipColours(text: Uint8Array, start: number, end: number): number {
  let at = start;
  while (text[at] === ESCAPE && text[at + 1] === OPEN_BRACKET) {
    let close = at + 2;
    while (close < end && !isLetter(text[close]!)) close++;
    at = close + 1;
  }
  return at;
}

/** Skips a syslog priority such as `<134>`, and the RFC 5424 version `1 ` if it follows. */
function skipPriority(text: Uint8Array, start: number, end: number): number {
  let at = start + 1;
  while (at < end && isDigit(text[at]!)) at++;
  if (at === start + 1 || text[at] !== 0x3e) return start;
  at++;
  return text[at] === 0x31 && text[at + 1] === SPACE ? at + 2 : at;
}

/** Skips the prefix that `docker compose logs` adds, such as `web-1  | `. */
function skipContainerName(text: Uint8Array, start: number, end: number): number {
  const stop = Math.min(end, start + MAX_CONTAINER_NAME_LENGTH);
  let at = start;
  while (at < stop && text[at]! > SPACE) at++;
  while (at < stop && text[at] === SPACE) at++;
  return text[at] === PIPE && text[at + 1] === SPACE ? at + 2 : start;
}

const LEVELS = new Set([
  "trace",
  "debug",
  "info",
  "notice",
  "warn",
  "warning",
  "error",
  "critical",
  "fatal",
  "severe",
]);
const MAX_LEVEL_LENGTH = 8;

/** Skips a level word and the spaces or colons after it, such as `ERROR ` or `info: `. */
function skipLevel(text: Uint8Array, start: number, end: number): number {
  let word = "";
  let at = start;
  for (; at < end && isLetter(text[at]!) && word.length <= MAX_LEVEL_LENGTH; at++) {
    word += String.fromCharCode(text[at]! | 0x20);
  }
  if (!LEVELS.has(word)) return start;
  while (at < end && (text[at] === SPACE || text[at] === COLON)) at++;
  return at;
}
