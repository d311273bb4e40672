/**
 * The stack on which the regex parser (parse.ts) assembles its tree. It holds finished nodes, and
 * markers for an open `(` and a pending `|`. After reading `x(ab|c`, it is, from the bottom:
 *
 *     literal x, marker (, literal ab, marker |, literal c
 *
 * Nodes are merged in the same order as in Go, because the way Loki rewrites a pattern depends on
 * the shape of its tree.
 */

import { EMPTY, isOneChar, type Node } from "./ast.ts";
import { combineNodes, mergeSingleChars, normalizeClass } from "./factor.ts";
import { getCaseVariants } from "./unicode.ts";

export interface Flags {
  /** The i flag: matching is case-insensitive. */
  readonly fold: boolean;
  /** The m flag: `^` and `$` also match at line boundaries. */
  readonly multiline: boolean;
  /** The s flag: the dot also matches a newline. */
  readonly dotAll: boolean;
  /** The U flag: swaps the meanings of `x*` and `x*?`. */
  readonly ungreedy: boolean;
}

/**
 * Applies a flag group such as `(?i-s)`, setting the letters in `on` and clearing those in `off`.
 */
export function withFlags(flags: Flags, on: string, off: string): Flags {
  const value = (letter: string, before: boolean) =>
    (before || on.includes(letter)) && !off.includes(letter);
  return {
    fold: value("i", flags.fold),
    multiline: value("m", flags.multiline),
    dotAll: value("s", flags.dotAll),
    ungreedy: value("U", flags.ungreedy),
  };
}

/** An open parenthesis, with the flags to restore when its group closes. */
export interface OpenGroup {
  readonly kind: "(";
  readonly flags: Flags;
  /** The capture index, or 0 for a non-capturing group. */
  readonly capture: number;
  readonly name: string | undefined;
}

/** Alternatives of one character each, merged when the list is complete. */
interface CharAlternatives {
  readonly kind: "chars";
  readonly list: Node[];
}

type Item = Node | CharAlternatives | OpenGroup | { readonly kind: "|" };

export class NodeStack {
  readonly #items: Item[] = [];

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  /** Pushes without merging the literals below. */
  pushRaw(item: Node | OpenGroup): void {
    this.#items.push(item);
  }

  /** Returns undefined if the stack is empty or a marker is on top. */
  popNode(): Node | undefined {
    const top = this.#items.at(-1);
    if (!isNode(top)) return undefined;
    this.#items.pop();
    return top;
  }

  /**
   * Pops the `(` marker, or returns undefined if no group is open. The group's alternatives must
   * have been popped first.
   */
  popOpenGroup(): OpenGroup | undefined {
    const top = this.#items.pop();
    return top?.kind === "(" ? top : undefined;
  }

  /**
   * Pushes a class, reduced to a literal if it has only one rune or the two cases of one letter.
   */
  pushClass(ranges: number[]): void {
    const runes = ranges.length <= 4 ? listUpToTwoRunes(ranges) : undefined;
    const cases = runes?.length === 2 ? getCaseVariants(runes[0]!) : undefined;
    if (runes?.length === 1) this.push({ kind: "literal", fold: false, runes });
    else if (runes !== undefined && cases?.join() === runes.join()) {
      this.push({ kind: "literal", fold: true, runes: [runes[0]!] });
    } else this.push({ kind: "class", ranges });
  }

  push(node: Node): void {
    this.#joinLiterals();
    this.#items.push(node);
  }

  /**
   * Merges the top two literals. This waits until the next node arrives, because in `ab*` the star
   * must apply only to `b`.
   */
  #joinLiterals(): void {
    const [below, top] = this.#items.slice(-2);
    if (below?.kind !== "literal" || top?.kind !== "literal" || below.fold !== top.fold) return;
    for (const rune of top.runes) below.runes.push(rune);
    this.#items.pop();
  }

  /** Replaces the nodes above the last marker with their concatenation. */
  #concat(): void {
    this.#joinLiterals();
    const subs: Node[] = [];
    for (let top = this.popNode(); top !== undefined; top = this.popNode()) subs.push(top);
    this.#items.push(subs.length === 0 ? EMPTY : combineNodes("concat", subs.reverse()));
  }

  /**
   * Ends the current alternative at a `|` (bar). Finished alternatives collect below one bar
   * marker.
   */
  pushBar(): void {
    this.#concat();
    if (!this.#moveBelowBar()) this.#items.push({ kind: "|" });
  }

  /**
   * Moves the top concatenation below the bar, where alternatives collect; adjacent single
   * characters merge into a class. Returns false if there is no bar.
   */
  #moveBelowBar(): boolean {
    const stack = this.#items;
    const below = stack.at(-3);
    const bar = stack.at(-2);
    const top = stack.at(-1)!;
    if (bar?.kind !== "|") return false;
    if (isChars(below) && isNode(top) && isOneChar(top)) {
      const list = below.kind === "chars" ? below.list : [below];
      list.push(top);
      stack.splice(-3, 3, { kind: "chars", list }, bar);
    } else stack.splice(-2, 2, top, bar);
    return true;
  }

  /** Ends a group's alternatives: takes them off the stack as one node. */
  popAlternatives(): Node {
    this.#concat();
    // Remove the bar marker, which leaves the alternatives on top.
    if (this.#moveBelowBar()) this.#items.pop();
    const subs: Node[] = [];
    for (let top = this.#items.at(-1); top?.kind === "chars" || isNode(top);) {
      subs.push(normalize(top));
      this.#items.pop();
      top = this.#items.at(-1);
    }
    return combineNodes("alternate", subs.reverse());
  }

  /** Pushes the body of a non-capturing group, whose class may now reduce to a literal. */
  pushGroupBody(node: Node): void {
    if (node.kind === "class") this.pushClass(node.ranges);
    else this.push(node);
  }
}

function isNode(item: Item | undefined): item is Node {
  return item !== undefined && item.kind !== "(" && item.kind !== "|" && item.kind !== "chars";
}

function isChars(item: Item | undefined): item is Node | CharAlternatives {
  if (item === undefined) return false;
  return item.kind === "chars" || (isNode(item) && isOneChar(item));
}

function normalize(item: Node | CharAlternatives): Node {
  if (item.kind === "chars") return mergeSingleChars(item.list);
  return item.kind === "class" ? normalizeClass(item.ranges) : item;
}

/** Lists the runes of a class in ascending order, or returns undefined unless it has one or two. */
function listUpToTwoRunes(ranges: readonly number[]): number[] | undefined {
  const [low = 0, high = 0, secondLow = 0, secondHigh = 0] = ranges;
  if (ranges.length === 2 && high - low <= 1) return low === high ? [low] : [low, high];
  const hasTwoSingleRunes = ranges.length === 4 && low === high && secondLow === secondHigh;
  return hasTwoSingleRunes ? [low, secondLow] : undefined;
}
