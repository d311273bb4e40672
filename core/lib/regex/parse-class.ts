/**
 * Parses the character classes and escape sequences of a regex. The `fold` parameters request
 * case-insensitive matching.
 */
import { regexError } from "./parse-error.ts";
import { appendRanges, cleanRanges, MAX_RUNE, negateRanges, type Ranges } from "./ranges.ts";
import { foldRanges, unicodeClass } from "./unicode.ts";

/** A parsed value and the offset after it. */
export interface ParseResult<T> {
  readonly value: T;
  readonly end: number;
}

// A class is a flat list of inclusive code point ranges: [low, high, low, high, …].
const DIGIT = [0x30, 0x39];
const SPACE = [0x09, 0x0a, 0x0c, 0x0d, 0x20, 0x20];
const WORD = [0x30, 0x39, 0x41, 0x5a, 0x5f, 0x5f, 0x61, 0x7a];

const PERL_CLASSES: Readonly<Record<string, Ranges>> = { d: DIGIT, s: SPACE, w: WORD };

const POSIX_CLASSES: Readonly<Record<string, Ranges>> = {
  alnum: [0x30, 0x39, 0x41, 0x5a, 0x61, 0x7a],
  alpha: [0x41, 0x5a, 0x61, 0x7a],
  ascii: [0x00, 0x7f],
  blank: [0x09, 0x09, 0x20, 0x20],
  cntrl: [0x00, 0x1f, 0x7f, 0x7f],
  digit: DIGIT,
  graph: [0x21, 0x7e],
  lower: [0x61, 0x7a],
  print: [0x20, 0x7e],
  punct: [0x21, 0x2f, 0x3a, 0x40, 0x5b, 0x60, 0x7b, 0x7e],
  space: [0x09, 0x0d, 0x20, 0x20],
  upper: [0x41, 0x5a],
  word: WORD,
  xdigit: [0x30, 0x39, 0x41, 0x46, 0x61, 0x66],
};

/** Parses a bracketed class such as `[a-z\d]`. */
export function readClass(pattern: string, start: number, fold: boolean): ParseResult<Ranges> {
  let offset = start + 1;
  const isNegated = pattern[offset] === "^";
  if (isNegated) offset += 1;
  const ranges: Ranges = [];
  // A `]` in the first position is a literal.
  for (let isFirst = true; isFirst || pattern[offset] !== "]"; isFirst = false) {
    const named = readPosixClass(pattern, offset, fold) ?? readClassEscape(pattern, offset, fold);
    const part = named ?? readRange(pattern, offset, start, fold);
    appendRanges(ranges, part.value);
    offset = part.end;
  }
  const clean = cleanRanges(ranges);
  return { value: isNegated ? negateRanges(clean) : clean, end: offset + 1 };
}

/**
 * Parses a class escape such as `\d`, `\PL` or `\p{Greek}`. Returns undefined if there is none at
 * the offset.
 */
export function readClassEscape(
  pattern: string,
  offset: number,
  fold: boolean,
): ParseResult<Ranges> | undefined {
  if (pattern[offset] !== "\\") return undefined;
  const letter = pattern[offset + 1] ?? "";
  if (letter === "p" || letter === "P") return readUnicode(pattern, offset, fold);
  const group = PERL_CLASSES[letter.toLowerCase()];
  if (group === undefined) return undefined;
  // An upper-case letter, as in `\D`, negates the class.
  return { value: applyFlags(group, { fold, negate: letter < "a" }), end: offset + 2 };
}

function applyFlags(ranges: Ranges, flags: { fold: boolean; negate: boolean }): Ranges {
  const folded = flags.fold ? foldRanges(ranges) : ranges;
  return flags.negate ? negateRanges(folded) : folded;
}

function readUnicode(pattern: string, start: number, fold: boolean): ParseResult<Ranges> {
  const first = characterAt(pattern, start + 2);
  let end = start + 2 + first.length;
  let name = first;
  if (first === "{") {
    const brace = pattern.indexOf("}", start);
    if (brace < 0) throw regexError("invalid character class range", pattern.slice(start));
    name = pattern.slice(end, brace);
    end = brace + 1;
  }
  const isInverse = name.startsWith("^");
  const ranges = unicodeClass(isInverse ? name.slice(1) : name, fold);
  if (ranges === undefined) {
    throw regexError("invalid character class range", pattern.slice(start, end));
  }
  // `\P` and `^` each negate the class, so together they cancel out.
  const negate = (pattern[start + 1] === "P") !== isInverse;
  return { value: negate ? negateRanges(ranges) : ranges, end };
}

/** Parses a POSIX class such as `[:alpha:]` or `[:^alpha:]`. */
function readPosixClass(
  pattern: string,
  offset: number,
  fold: boolean,
): ParseResult<Ranges> | undefined {
  if (!pattern.startsWith("[:", offset) || pattern.length < offset + 3) return undefined;
  const close = pattern.indexOf(":]", offset + 2);
  if (close < 0) return undefined;
  const end = close + 2;
  const inside = pattern.slice(offset + 2, close);
  const negate = inside.startsWith("^");
  const name = negate ? inside.slice(1) : inside;
  if (!Object.hasOwn(POSIX_CLASSES, name)) {
    throw regexError("invalid character class range", pattern.slice(offset, end));
  }
  return { value: applyFlags(POSIX_CLASSES[name]!, { fold, negate }), end };
}

function readRange(
  pattern: string,
  offset: number,
  classStart: number,
  fold: boolean,
): ParseResult<Ranges> {
  const low = readClassChar(pattern, offset, classStart);
  let high = low;
  // In `[a-]` the dash is a literal.
  if (pattern[low.end] === "-" && low.end + 1 < pattern.length && pattern[low.end + 1] !== "]") {
    high = readClassChar(pattern, low.end + 1, classStart);
    if (high.value < low.value) {
      throw regexError("invalid character class range", pattern.slice(offset, high.end));
    }
  }
  const range = [low.value, high.value];
  return { value: fold ? foldRanges(range) : range, end: high.end };
}

function readClassChar(pattern: string, offset: number, classStart: number): ParseResult<number> {
  if (offset >= pattern.length) throw regexError("missing closing ]", pattern.slice(classStart));
  if (pattern[offset] === "\\") return readEscape(pattern, offset);
  const char = characterAt(pattern, offset);
  return { value: char.codePointAt(0)!, end: offset + char.length };
}

const CONTROL_ESCAPES: Readonly<Record<string, number>> = {
  a: 7,
  f: 12,
  n: 10,
  r: 13,
  t: 9,
  v: 11,
};

/** Parses an escape for a single rune, such as `\n`, `\x{263a}`, `\012` or `\.`. */
export function readEscape(pattern: string, start: number): ParseResult<number> {
  const char = characterAt(pattern, start + 1);
  if (char === "") throw regexError("trailing backslash at end of expression", "");
  const end = start + 1 + char.length;
  const control = Object.hasOwn(CONTROL_ESCAPES, char) ? CONTROL_ESCAPES[char] : undefined;
  if (control !== undefined) return { value: control, end };
  if (char === "x") return readHex(pattern, start);
  // Matches up to three octal digits. A lone `\1` to `\7` would be a backreference, which RE2
  // rejects.
  const octal = /^\\(?:0[0-7]{0,2}|[1-7][0-7]{1,2})/.exec(pattern.slice(start, start + 4));
  if (octal !== null) {
    return { value: Number.parseInt(octal[0].slice(1), 8), end: start + octal[0].length };
  }
  // Escaped ASCII punctuation stands for itself.
  if (char < "\x80" && !/\w/.test(char)) return { value: char.codePointAt(0)!, end };
  if (char === "_") return { value: 0x5f, end };
  throw regexError("invalid escape sequence", pattern.slice(start, end));
}

function readHex(pattern: string, start: number): ParseResult<number> {
  const digits = start + 2;
  if (pattern[digits] !== "{") {
    const pair = pattern.slice(digits, digits + 2);
    if (/^[\da-fA-F]{2}$/.test(pair)) return { value: Number.parseInt(pair, 16), end: digits + 2 };
    // The error quotes `\x` and the next two characters, each of which may be a surrogate pair.
    const fragment = [...pattern.slice(start, start + 6)].slice(0, 4).join("");
    throw regexError("invalid escape sequence", fragment);
  }
  let value = 0;
  for (let offset = digits + 1; offset < pattern.length; offset++) {
    const char = characterAt(pattern, offset);
    if (char === "}" && offset > digits + 1) return { value, end: offset + 1 };
    // A character that is not a hex digit forces the value out of range, to raise the same error.
    value = /^[\da-fA-F]$/.test(char) ? 16 * value + Number.parseInt(char, 16) : MAX_RUNE + 1;
    if (value > MAX_RUNE) {
      throw regexError("invalid escape sequence", pattern.slice(start, offset + char.length));
    }
  }
  throw regexError("invalid escape sequence", pattern.slice(start));
}

/** Returns the character at an offset, or "" at the end of the pattern. */
export function characterAt(pattern: string, offset: number): string {
  const rune = pattern.codePointAt(offset);
  return rune === undefined ? "" : String.fromCodePoint(rune);
}
