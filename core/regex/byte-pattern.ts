/**
 * A pattern for the runtime's own RegExp over a whole text of many lines, each byte a character. It finds every line
 * that the pattern matches and perhaps some more: where it must choose, as with letters of several bytes, it takes too
 * much. So whoever asks looks at these lines again, and passes over all others.
 */
import { backtrackingEffort } from "./backtracking.ts";
import { rangesOfChar } from "./factor.ts";
import { isNullable, type Node } from "./node.ts";
import { parseRegex } from "./parse.ts";
import { casesOf } from "./unicode.ts";

export interface BytePattern {
  readonly source: string;
  /** Longer lines may take too long. */
  readonly lineBytesMax: number;
}

/** Steps that one line may take: some milliseconds. */
const STEPS_MAX = 1 << 22;

/** Undefined for patterns that match nothing in particular, or that may take too long on any line. */
export function bytePattern(pattern: string): BytePattern | undefined {
  const node = parseRegex(pattern);
  const effort = backtrackingEffort(node);
  if (effort === undefined || isNullable(node)) return undefined;
  const lineBytesMax = Math.floor((STEPS_MAX / effort.factor) ** (1 / effort.degree));
  return { source: translate(node), lineBytesMax };
}

function translate(node: Node): string {
  switch (node.kind) {
    case "noMatch":
      return "[]";
    case "literal":
      return node.runes.map((rune) => char(rune, node.fold)).join("");
    case "any":
    case "anyNotNewline":
    case "class":
      return one(node);
    // A line ends before its newline, or before a carriage return: with the m flag both count.
    case "beginText":
    case "beginLine":
      return "^";
    case "endText":
    case "endLine":
      return "$";
    case "wordBoundary":
      return "\\b";
    case "empty":
    case "noWordBoundary":
      return "(?:)";
    case "capture":
      return `(?:${translate(node.sub)})`;
    case "star":
      return `${many(node.sub)}*`;
    case "plus":
      return `${many(node.sub)}+`;
    case "quest":
      return `(?:${translate(node.sub)})?`;
    case "repeat":
      return `(?:${translate(node.sub)}){${node.min},${node.max < 0 ? "" : node.max}}`;
    case "concat":
      return node.subs.map(translate).join("");
    case "alternate":
      return `(?:${node.subs.map(translate).join("|")})`;
  }
}

/** What a loop repeats: of letters beyond ASCII it may take byte by byte. */
function many(node: Node): string {
  if (!isChar(node)) return `(?:${translate(node)})`;
  const { ascii, hasMore } = setOf(node);
  return hasMore ? `[${ascii}\\x80-\\xff]` : `[${ascii}]`;
}

function one(node: Node): string {
  const { ascii, hasMore } = setOf(node);
  if (!hasMore) return `[${ascii}]`;
  return ascii === "" ? "[\\x80-\\xff]{1,4}" : `(?:[${ascii}]|[\\x80-\\xff]{1,4})`;
}

function isChar({ kind }: Node): boolean {
  return kind === "any" || kind === "anyNotNewline" || kind === "class";
}

const NEWLINE = 0x0a;

/** The ASCII characters of a set but for the newline, and whether it has others. */
function setOf(node: Node): { ascii: string; hasMore: boolean } {
  const ranges = rangesOfChar(node);
  let [ascii, hasMore] = ["", false];
  const add = (low: number, high: number) => {
    if (low <= high) ascii += low === high ? hex(low) : `${hex(low)}-${hex(high)}`;
  };
  for (let index = 0; index < ranges.length; index += 2) {
    const [low, high] = [ranges[index]!, ranges[index + 1]!];
    if (high >= 0x80) hasMore = true;
    const last = Math.min(high, 0x7f);
    if (low <= NEWLINE && last >= NEWLINE) {
      add(low, NEWLINE - 1);
      add(NEWLINE + 1, last);
    } else add(low, last);
  }
  return { ascii, hasMore };
}

const ENCODER = new TextEncoder();

function char(rune: number, fold: boolean): string {
  // A match across two lines would hide a match in the first of them.
  if (rune === NEWLINE) return "[]";
  const cases = fold ? casesOf(rune) : [rune];
  const texts = cases.map((each) =>
    each < 0x80
      ? hex(each)
      : // U+FFFD also stands for a byte that is no UTF-8.
        each === 0xfffd
        ? "[\\x80-\\xff]{1,3}"
        : Array.from(ENCODER.encode(String.fromCodePoint(each)), hex).join(""),
  );
  if (cases.every((each) => each < 0x80))
    return cases.length === 1 ? texts[0]! : `[${texts.join("")}]`;
  const ascii = texts.filter((_, index) => cases[index]! < 0x80).join("");
  const others = texts.filter((_, index) => cases[index]! >= 0x80);
  return `(?:${[...(ascii === "" ? [] : [`[${ascii}]`]), ...others].join("|")})`;
}

function hex(byte: number): string {
  const text = String.fromCharCode(byte);
  return /^\w$/.test(text) ? text : `\\x${byte.toString(16).padStart(2, "0")}`;
}
