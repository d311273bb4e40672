/**
 * Runs a regex on the runtime's RegExp, which finds groups about twenty times faster than
 * finder.ts. RegExp backtracks, so it is used only if backtracking.ts can bound its cost and the
 * text is short enough to keep that cost small. Time therefore stays linear overall.
 */

import { getChildren, type Node } from "./ast.ts";
import { estimateBacktrackingCost } from "./backtracking.ts";
import { getCharRanges } from "./factor.ts";
import type { Ranges } from "./ranges.ts";
import { extractPrefix } from "./required-literals.ts";
import { getCaseVariants } from "./unicode.ts";

/** The step limit for a superlinear search. */
const MAX_STEPS = 1 << 18;

/** The step limit for a linear search, whose cost per character depends only on the pattern. */
const MAX_LINEAR_STEPS = 1 << 22;

/**
 * Occurrences of the pattern's literal prefix give the positions where a match can start. The
 * prefix is truncated to this length, which can only overcount them.
 */
const MAX_PREFIX = 32;

/**
 * Up to this many start positions count as a constant factor, since each scans the text at most
 * once.
 */
const MAX_STARTS = 8;

export class NativeRegex {
  readonly #search: RegExp;
  /**
   * Where a match can begin. "text" is for a leading `^`: only at offset 0. "line" is for a leading
   * `.*`: only at the search offset, provided that the text has no newline.
   */
  readonly #start: "text" | "line" | "anywhere";
  readonly #degree: number;
  readonly #factor: number;
  readonly #loops: boolean;
  readonly #prefix: string;

  private constructor(node: Node, cost: { degree: number; factor: number; loops: boolean }) {
    this.#start = getStartAnchor(node);
    this.#search = new RegExp(translate(node), this.#start === "anywhere" ? "gu" : "yu");
    this.#degree = cost.degree;
    this.#factor = cost.factor;
    this.#loops = cost.loops;
    this.#prefix = extractPrefix(node).slice(0, MAX_PREFIX);
  }

  /**
   * Returns undefined if the pattern has no bound, or if RegExp would capture differently from RE2.
   */
  static tryCreate(node: Node): NativeRegex | undefined {
    const cost = estimateBacktrackingCost(node);
    if (cost === undefined || losesCaptures(node) || hasNonBoundaryAssertion(node))
      return undefined;
    return new NativeRegex(node, cost);
  }

  /** Whether a search of this text is within the bounds. */
  isSafeFor(text: string): boolean {
    const { length } = text;
    if (this.#start === "line" && text.includes("\n")) return false;
    let degree = this.#degree;
    // Each of many start positions may scan the rest of the text.
    if (this.#start === "anywhere" && this.#loops && !this.#hasFewStarts(text)) degree += 1;
    return this.#factor * length ** degree <= (degree === 1 ? MAX_LINEAR_STEPS : MAX_STEPS);
  }

  /** Returns the first match at or after the offset, in the format of RegExp.exec. */
  find(text: string, from: number): RegExpExecArray | null {
    if (from > 0 && this.#start === "text") return null;
    this.#search.lastIndex = from;
    return this.#search.exec(text);
  }

  #hasFewStarts(text: string): boolean {
    if (this.#prefix === "") return false;
    let starts = 0;
    for (let offset = text.indexOf(this.#prefix); offset >= 0; starts++) {
      if (starts === MAX_STARTS) return false;
      offset = text.indexOf(this.#prefix, offset + 1);
    }
    return true;
  }
}

function getStartAnchor(node: Node): "text" | "line" | "anywhere" {
  switch (node.kind) {
    case "beginText":
      return "text";
    case "capture":
      return getStartAnchor(node.sub);
    case "concat":
      return getStartAnchor(node.subs[0]!);
    case "star":
      return node.sub.kind === "anyNotNewline" ? "line" : "anywhere";
    default:
      return "anywhere";
  }
}

/** RegExp resets a loop's groups on each iteration, whereas RE2 keeps earlier captures. */
function losesCaptures(node: Node): boolean {
  const isLoop = node.kind === "star" || node.kind === "plus" || node.kind === "repeat";
  if (isLoop && hasOptionalCapture(node.sub)) return true;
  return getChildren(node).some(losesCaptures);
}

/**
 * Whether the pattern contains `\B`, which V8 wrongly matches in the middle of a surrogate pair.
 */
function hasNonBoundaryAssertion(node: Node): boolean {
  return node.kind === "noWordBoundary" || getChildren(node).some(hasNonBoundaryAssertion);
}

/** Whether an iteration may skip a capture. */
function hasOptionalCapture(node: Node): boolean {
  switch (node.kind) {
    case "alternate":
    case "quest":
    case "star":
    case "repeat":
      return hasCapture(node);
    default:
      return getChildren(node).some(hasOptionalCapture);
  }
}

function hasCapture(node: Node): boolean {
  return node.kind === "capture" || getChildren(node).some(hasCapture);
}

/**
 * Translates the tree to RegExp source for the u flag. Classes and case variants are written out,
 * so no other flag is needed.
 */
function translate(node: Node): string {
  switch (node.kind) {
    case "empty":
      return "(?:)";
    case "literal":
      return node.runes.map((rune) => translateRune(rune, node.fold)).join("");
    case "any":
      return "[^]";
    case "anyNotNewline":
      return "[^\\n]";
    case "class":
      return translateClass(getCharRanges(node));
    case "beginText":
      return "^";
    case "endText":
      return "$";
    case "beginLine":
      return "(?<=^|\\n)";
    case "endLine":
      return "(?=\\n|$)";
    case "wordBoundary":
      return "\\b";
    case "noWordBoundary":
      return "\\B";
    case "capture":
      return `(${translate(node.sub)})`;
    case "star":
      return `(?:${translate(node.sub)})*${node.greedy ? "" : "?"}`;
    case "plus":
      return `(?:${translate(node.sub)})+${node.greedy ? "" : "?"}`;
    case "quest":
      return `(?:${translate(node.sub)})?${node.greedy ? "" : "?"}`;
    case "repeat": {
      const bounds = `{${node.min},${node.max < 0 ? "" : node.max}}`;
      return `(?:${translate(node.sub)})${bounds}${node.greedy ? "" : "?"}`;
    }
    case "concat":
      return node.subs.map(translate).join("");
    case "alternate":
      return `(?:${node.subs.map(translate).join("|")})`;
  }
}

function translateRune(rune: number, fold: boolean): string {
  const cases = fold ? getCaseVariants(rune) : [rune];
  return cases.length === 1
    ? escapeRune(rune)
    : translateClass(cases.flatMap((variant) => [variant, variant]));
}

function translateClass(ranges: Ranges): string {
  let inside = "";
  for (let index = 0; index < ranges.length; index += 2) {
    const low = ranges[index]!;
    const high = ranges[index + 1]!;
    inside += low === high ? escapeRune(low) : `${escapeRune(low)}-${escapeRune(high)}`;
  }
  return `[${inside}]`;
}

function escapeRune(rune: number): string {
  const text = String.fromCodePoint(rune);
  return /^\w$/.test(text) ? text : `\\u{${rune.toString(16)}}`;
}
