/**
 * Translates an RE2 pattern into the source of a native RegExp that finds candidate lines in a
 * large buffer. The caller decodes the buffer with one character per byte, and uses the m flag.
 * Because RegExp backtracks, only a cheap part of the pattern that every match must contain is
 * translated. The result finds every matching line, but also some others, so callers must recheck
 * the candidates.
 */

import { isNullable, type Node } from "./ast.ts";
import { type BacktrackingCost, estimateBacktrackingCost } from "./backtracking.ts";
import { getCharRanges } from "./factor.ts";
import { parseRegex } from "./parse.ts";
import { getCaseVariants } from "./unicode.ts";

export interface BytePattern {
  readonly source: string;
  /** The longest line that can be searched within the step limit. */
  readonly maxLineBytes: number;
}

/** The step limit per line for a pattern without loops, which amounts to a few milliseconds. */
const MAX_STEPS = 1 << 22;
/**
 * The step limit per start position for a pattern with loops, since each attempt may scan to the
 * end of the line.
 */
const MAX_LOOP_STEPS = 1 << 11;
/** The limit on the ambiguous alternatives that are tried at each byte. */
const MAX_CHOICES = 64;

/** Returns undefined if the pattern has no required part that is cheap to search for. */
export function compileBytePattern(pattern: string): BytePattern | undefined {
  const part = findCheapPart(parseRegex(pattern));
  if (part === undefined) return undefined;
  const steps = part.loops ? MAX_LOOP_STEPS : MAX_STEPS;
  return { source: part.source, maxLineBytes: Math.floor(steps / part.factor) };
}

/** A translated subpattern with its backtracking cost. */
interface Part extends Pick<BacktrackingCost, "factor" | "loops"> {
  readonly source: string;
  /** The number of literal characters in a match. A part with more of them is preferred. */
  readonly literalCount: number;
}

/**
 * Finds a non-empty subpattern that every match contains and that takes linear time per start
 * position, such as `a.*b` for `.*a.*b.*c`.
 */
function findCheapPart(node: Node): Part | undefined {
  const cost = estimateBacktrackingCost(node);
  if (cost === undefined || isNullable(node)) return undefined;
  if (cost.degree === 1 && cost.factor <= MAX_CHOICES) return toPart(node, cost);
  if (node.kind === "capture") return findCheapPart(node.sub);
  if (node.kind === "alternate") return joinAlternatives(node.subs.map(findCheapPart));
  if (node.kind !== "concat") return undefined;
  const parts = splitAtLoops(node).flatMap((section) => findCheapPart(section) ?? []);
  const singleLoop = findSingleLoopPart(node);
  if (singleLoop !== undefined) parts.push(singleLoop);
  return parts.sort((a, b) => b.literalCount - a.literalCount)[0];
}

/**
 * Returns the part of a concatenation from its first literal up to, but excluding, the second loop
 * after that literal. A single loop is linear even if it is ambiguous, and the literal keeps the
 * loop from being tried at every byte.
 */
function findSingleLoopPart(node: Extract<Node, { subs: unknown }>): Part | undefined {
  const start = node.subs.findIndex(({ kind }) => kind === "literal");
  if (start < 0) return undefined;
  const rest = node.subs.slice(start);
  const [firstLoopIndex = 0, secondLoopIndex] = rest.flatMap((sub, index) =>
    estimateBacktrackingCost(sub)?.loops === false ? [] : index,
  );
  const loop = rest[firstLoopIndex]!;
  // Only a loop over a single character, such as `.*` or `\d+`, qualifies.
  if (!("sub" in loop && isChar(loop.sub))) return undefined;
  const part = { ...node, subs: rest.slice(0, secondLoopIndex) };
  const cost = estimateBacktrackingCost(part);
  return cost && cost.factor <= MAX_CHOICES ? toPart(part, cost) : undefined;
}

function joinAlternatives(parts: readonly (Part | undefined)[]): Part | undefined {
  if (!parts.every((part) => part !== undefined)) return undefined;
  const factor = parts.reduce((sum, part) => sum + part.factor, 0);
  if (factor > MAX_CHOICES) return undefined;
  const source = parts.map((part) => part.source).join("|");
  const literalCount = Math.min(...parts.map((part) => part.literalCount));
  return { source, literalCount, factor, loops: parts.some((part) => part.loops) };
}

function toPart(node: Node, { factor, loops }: BacktrackingCost): Part {
  return { source: translate(node), factor, loops, literalCount: countLiterals(node) };
}

function countLiterals(node: Node): number {
  if (node.kind === "literal") return node.runes.length;
  if (node.kind === "capture") return countLiterals(node.sub);
  if (node.kind === "alternate") return Math.min(...node.subs.map(countLiterals));
  return node.kind === "concat" ? node.subs.reduce((sum, sub) => sum + countLiterals(sub), 0) : 0;
}

/**
 * Splits a concatenation into the sections between its loops, or into its elements if it has no
 * loop.
 */
function splitAtLoops(node: Extract<Node, { subs: unknown }>): readonly Node[] {
  const sections: Node[][] = [[]];
  for (const sub of node.subs) {
    if (sub.kind === "star" || sub.kind === "plus") sections.push([]);
    else sections.at(-1)!.push(sub);
  }
  return sections.length === 1 ? node.subs : sections.map((subs) => ({ ...node, subs }));
}

function translate(node: Node): string {
  switch (node.kind) {
    case "literal":
      return node.runes.map((rune) => translateRune(rune, node.fold)).join("");
    case "any":
    case "anyNotNewline":
    case "class":
      return translateClass(node);
    // The RegExp runs with the m flag, so `^` and `$` match at newlines and carriage returns.
    case "beginText":
    case "beginLine":
      return "^";
    case "endText":
    case "endLine":
      return "$";
    case "wordBoundary":
      return "\\b";
    case "empty":
    // `\B` is dropped, which can only add candidates.
    case "noWordBoundary":
      return "(?:)";
    case "capture":
      return `(?:${translate(node.sub)})`;
    case "star":
      return `${translateLoopBody(node.sub)}*`;
    case "plus":
      return `${translateLoopBody(node.sub)}+`;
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

/** Inside a loop, non-ASCII characters may be consumed byte by byte. */
function translateLoopBody(node: Node): string {
  if (!isChar(node)) return `(?:${translate(node)})`;
  const { ascii, hasNonAscii } = splitAscii(node);
  return hasNonAscii ? `[${ascii}\\x80-\\xff]` : `[${ascii}]`;
}

function translateClass(node: Node): string {
  const { ascii, hasNonAscii } = splitAscii(node);
  if (!hasNonAscii) return `[${ascii}]`;
  return ascii === "" ? "[\\x80-\\xff]{1,4}" : `(?:[${ascii}]|[\\x80-\\xff]{1,4})`;
}

function isChar({ kind }: Node): boolean {
  return kind === "any" || kind === "anyNotNewline" || kind === "class";
}

const NEWLINE = 0x0a;

/** Returns a set's ASCII characters, without the newline, and whether it has others. */
function splitAscii(node: Node): { ascii: string; hasNonAscii: boolean } {
  const ranges = getCharRanges(node);
  let ascii = "";
  let hasNonAscii = false;
  const add = (low: number, high: number) => {
    if (low <= high)
      ascii += low === high ? escapeByte(low) : `${escapeByte(low)}-${escapeByte(high)}`;
  };
  for (let index = 0; index < ranges.length; index += 2) {
    const low = ranges[index]!;
    const high = ranges[index + 1]!;
    if (high >= 0x80) hasNonAscii = true;
    const last = Math.min(high, 0x7f);
    if (low <= NEWLINE && last >= NEWLINE) {
      add(low, NEWLINE - 1);
      add(NEWLINE + 1, last);
    } else add(low, last);
  }
  return { ascii, hasNonAscii };
}

const ENCODER = new TextEncoder();

function translateRune(rune: number, fold: boolean): string {
  // A match across two lines would hide a match in the first of them.
  if (rune === NEWLINE) return "[]";
  const variants = fold ? getCaseVariants(rune) : [rune];
  const ascii = variants
    .filter((variant) => variant < 0x80)
    .map(escapeByte)
    .join("");
  const alternatives = variants.filter((variant) => variant >= 0x80).map(translateMultiByteRune);
  if (alternatives.length === 0) return variants.length === 1 ? ascii : `[${ascii}]`;
  if (ascii !== "") alternatives.unshift(`[${ascii}]`);
  return `(?:${alternatives.join("|")})`;
}

function translateMultiByteRune(rune: number): string {
  // U+FFFD also matches an invalid byte.
  if (rune === 0xfffd) return "[\\x80-\\xff]{1,3}";
  return Array.from(ENCODER.encode(String.fromCodePoint(rune)), escapeByte).join("");
}

function escapeByte(byte: number): string {
  const text = String.fromCharCode(byte);
  return /^\w$/.test(text) ? text : `\\x${byte.toString(16).padStart(2, "0")}`;
}
