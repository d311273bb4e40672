/**
 * Reduces a regex to needles: short fixed-length patterns that list the bytes accepted at each
 * position. The WebAssembly line search (bytes/needles.ts) finds them quickly, so the regex runs
 * only on lines that may match. For example, `(?i)took \d{3,}ms|panic` requires `took ` with three
 * digits, or `panic`, in any case.
 */
import { MAX_NEEDLE_BYTES, MAX_NEEDLES, type Needle } from "../bytes/needles.ts";
import { utf8 } from "../bytes/text.ts";
import { getChildren, isNullable, type Node } from "./ast.ts";
import type { Ranges } from "./ranges.ts";
import { getCaseVariants } from "./unicode.ts";

export interface RequiredNeedles {
  /** Every match contains one of these. An empty needle matches everywhere. */
  readonly needles: readonly Needle[];
  /** Whether the needles match exactly what the pattern matches. */
  readonly isExact: boolean;
  /**
   * The needles are valid only for text without these characters. They are the Kelvin sign and the
   * long s, which match "k" and "s" when case is ignored but take several bytes.
   */
  readonly exceptions: readonly string[];
}

/** The long s and the Kelvin sign. */
const RARE_CASE_VARIANTS = [0x17f, 0x212a];
const EMPTY: RequiredNeedles = { needles: [[]], isExact: true, exceptions: [] };
/** Stands for a part of a pattern about which nothing is known. */
const UNKNOWN: RequiredNeedles = { ...EMPTY, isExact: false };

export function extractNeedles(node: Node): RequiredNeedles {
  return joinParts(splitIntoParts(node));
}

/** Returns the needle for a plain substring search. */
export function literalNeedles(bytes: Uint8Array): RequiredNeedles {
  // A needle lists the allowed bytes for each position. Each part here has one needle, with one
  // position that allows one byte.
  return joinParts(Array.from(bytes, (byte) => ({ ...EMPTY, needles: [[[byte]]] })));
}

/** Returns the needles of a pattern that matches if any of the alternatives does. */
export function unionNeedles(alternatives: readonly RequiredNeedles[]): RequiredNeedles {
  const needles = alternatives.flatMap((alternative) => alternative.needles);
  if (needles.length > MAX_NEEDLES) return UNKNOWN;
  const isExact = alternatives.every((alternative) => alternative.isExact);
  return { needles, isExact, exceptions: collectExceptions(alternatives) };
}

/** Roughly the information in one character of a log. */
const BITS_PER_CHAR = 7;

/** Estimates how rare the most frequent needle is, in bits. It is 0 for an empty needle. */
export function estimateRarity({ needles }: RequiredNeedles): number {
  const rarities = needles.map((needle) =>
    needle.reduce((sum, { length }) => sum + BITS_PER_CHAR - Math.log2(length || 1), 0),
  );
  return Math.min(...rarities);
}

/** Returns the parts of a match in order. Neighbouring exact parts are adjacent in the text. */
function splitIntoParts(node: Node): RequiredNeedles[] {
  switch (node.kind) {
    case "empty":
      return [];
    case "literal":
      return node.runes.map((rune) => fromRune(rune, node.fold));
    case "class":
      return [fromRanges(node.ranges)];
    case "capture":
    case "concat":
      return getChildren(node).flatMap(splitIntoParts);
    case "alternate":
      return [unionNeedles(dropRedundantAssertions(node.subs).map(extractNeedles))];
    case "quest":
      return [unionNeedles([EMPTY, extractNeedles(node.sub)])];
    case "plus":
      return fromRepeat(node.sub, 1, -1);
    case "repeat":
      return fromRepeat(node.sub, node.min, node.max);
    default:
      return [UNKNOWN];
  }
}

/** Beside an empty alternative, as in `(|$)`, an assertion adds no match. */
function dropRedundantAssertions(alternatives: readonly Node[]): readonly Node[] {
  const empty = alternatives.find(({ kind }) => kind === "empty");
  if (empty === undefined) return alternatives;
  const isZeroWidth = (node: Node) => isNullable(node) && getChildren(node).length === 0;
  return [empty, ...alternatives.filter((node) => !isZeroWidth(node))];
}

/** A repetition both starts and ends with its minimum number of copies. */
function fromRepeat(node: Node, min: number, max: number): RequiredNeedles[] {
  const count = Math.min(min, MAX_NEEDLE_BYTES);
  const copies = new Array<RequiredNeedles>(count).fill(extractNeedles(node));
  return count === max ? copies : [...copies, UNKNOWN, ...copies];
}

function fromRune(rune: number, ignoresCase: boolean): RequiredNeedles {
  const variants = ignoresCase ? getCaseVariants(rune) : [rune];
  if (variants.length > 1) return fromRanges(variants.flatMap((variant) => [variant, variant]));
  const char = String.fromCodePoint(rune).toWellFormed();
  // U+FFFD also matches any invalid byte.
  if (char === "\ufffd") return UNKNOWN;
  return { ...EMPTY, needles: [Array.from(utf8(char), (byte) => [byte])] };
}

function fromRanges(ranges: Ranges): RequiredNeedles {
  const bytes: number[] = [];
  const exceptions: string[] = [];
  for (let index = 0; index < ranges.length; index += 2) {
    for (let rune = ranges[index]!; rune <= ranges[index + 1]!; rune++) {
      if (rune < 0x80) bytes.push(rune);
      else if (RARE_CASE_VARIANTS.includes(rune)) exceptions.push(String.fromCodePoint(rune));
      else return UNKNOWN;
    }
  }
  return { needles: [[bytes]], isExact: true, exceptions };
}

/** Concatenates the parts into runs as far as the limits allow, and returns the rarest run. */
function joinParts([first = EMPTY, ...rest]: readonly RequiredNeedles[]): RequiredNeedles {
  const runs = [first];
  for (const part of rest) {
    const joined = concatenate(runs.at(-1)!, part);
    if (joined === undefined) runs.push(part);
    else runs[runs.length - 1] = joined;
  }
  if (runs.length === 1) return runs[0]!;
  const rarities = runs.map(estimateRarity);
  return { ...runs[rarities.indexOf(Math.max(...rarities))]!, isExact: false };
}

function concatenate(left: RequiredNeedles, right: RequiredNeedles): RequiredNeedles | undefined {
  if (!left.isExact || !right.isExact) return undefined;
  if (left.needles.length * right.needles.length > MAX_NEEDLES) return undefined;
  const needles = left.needles.flatMap((head) => right.needles.map((tail) => head.concat(tail)));
  if (needles.some(({ length }) => length > MAX_NEEDLE_BYTES)) return undefined;
  return { needles, isExact: true, exceptions: collectExceptions([left, right]) };
}

function collectExceptions(parts: readonly RequiredNeedles[]): string[] {
  return [...new Set(parts.flatMap(({ exceptions }) => exceptions))];
}
