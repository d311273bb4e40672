/**
 * The syntax tree of a regular expression. It has the same shape as in Go's regexp/syntax: shared
 * prefixes of alternatives are factored out, and single-character alternatives become a class. The
 * shape matters because Loki's pattern rewrites depend on it.
 */
import type { Ranges } from "./ranges.ts";

export type Node =
  | { readonly kind: "empty" }
  | Literal
  | CharClass
  /** The dot is `any` with the s flag, and `anyNotNewline` without it. */
  | { readonly kind: "any" }
  | { readonly kind: "anyNotNewline" }
  | { readonly kind: Assertion }
  | Capture
  /** `x*`, `x+` and `x?`, where `sub` is the subexpression x. */
  | { readonly kind: "star" | "plus" | "quest"; readonly greedy: boolean; readonly sub: Node }
  | Repeat
  | { readonly kind: "concat" | "alternate"; readonly subs: Node[] };

/**
 * A sequence of code points (runes). With `fold` it is case-insensitive, and each rune is its
 * smallest case variant (`K` for `k`).
 */
export interface Literal {
  readonly kind: "literal";
  readonly fold: boolean;
  readonly runes: number[];
}

export interface CharClass {
  readonly kind: "class";
  readonly ranges: Ranges;
}

export type Assertion =
  "beginLine" | "endLine" | "beginText" | "endText" | "wordBoundary" | "noWordBoundary";

export interface Capture {
  readonly kind: "capture";
  /** The group's one-based number, in order of opening parentheses. */
  readonly index: number;
  readonly name: string | undefined;
  readonly sub: Node;
}

export interface Repeat {
  readonly kind: "repeat";
  readonly greedy: boolean;
  readonly min: number;
  /** The maximum count, or -1 if it is unbounded. */
  readonly max: number;
  readonly sub: Node;
}

export const EMPTY: Node = { kind: "empty" };

export function getChildren(node: Node): readonly Node[] {
  if ("sub" in node) return [node.sub];
  return "subs" in node ? node.subs : [];
}

/** Whether the node stands for exactly one character out of a set. */
export function isOneChar(node: Node): boolean {
  switch (node.kind) {
    case "literal":
      return node.runes.length === 1;
    case "class":
    case "any":
    case "anyNotNewline":
      return true;
    default:
      return false;
  }
}

/** Whether the node may match without reading a character. */
export function isNullable(node: Node): boolean {
  switch (node.kind) {
    case "literal":
    case "class":
    case "any":
    case "anyNotNewline":
      return false;
    case "star":
    case "quest":
      return true;
    case "repeat":
      return node.min === 0 || isNullable(node.sub);
    case "alternate":
      return node.subs.some(isNullable);
    default:
      return getChildren(node).every(isNullable);
  }
}

/** Whether two trees are structurally equal, including their capture groups. */
export function sameNode(a: Node, b: Node): boolean {
  if (a === b) return true;
  if (a.kind !== b.kind) return false;
  const partsA = getChildren(a);
  const partsB = getChildren(b);
  if (partsA.length !== partsB.length || !sameAttributes(a, b)) return false;
  return partsA.every((part, index) => sameNode(part, partsB[index]!));
}

function sameAttributes(a: Node, b: Node): boolean {
  if (a.kind === "literal" && b.kind === "literal") {
    return a.fold === b.fold && sameNumbers(a.runes, b.runes);
  }
  if (a.kind === "class" && b.kind === "class") return sameNumbers(a.ranges, b.ranges);
  if (a.kind === "capture" && b.kind === "capture") {
    return a.index === b.index && a.name === b.name;
  }
  if (a.kind === "repeat" && b.kind === "repeat" && (a.min !== b.min || a.max !== b.max)) {
    return false;
  }
  return !("greedy" in a) || !("greedy" in b) || a.greedy === b.greedy;
}

function sameNumbers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((value, index) => value === b[index]);
}

/** Whether the product of nested repetition counts is at most `copies`. */
export function repeatsAtMost(node: Node, copies: number): boolean {
  let remaining = copies;
  if (node.kind === "repeat") {
    const count = node.max < 0 ? node.min : node.max;
    if (node.max === 0) return true;
    if (count > remaining) return false;
    if (count > 0) remaining = Math.floor(remaining / count);
  }
  return getChildren(node).every((part) => repeatsAtMost(part, remaining));
}

export function isDeeperThan(node: Node, levels: number): boolean {
  return levels === 0 || getChildren(node).some((part) => isDeeperThan(part, levels - 1));
}

export function runesToString(runes: readonly number[]): string {
  let text = "";
  for (const rune of runes) text += String.fromCodePoint(rune);
  return text;
}
