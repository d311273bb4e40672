/**
 * Estimates the worst-case time that a backtracking engine needs for a regex, to decide whether the
 * runtime's RegExp may run it.
 *
 * The analysis compares first sets: the characters with which each branch of a choice can begin. A
 * choice is ambiguous if those sets overlap.
 *
 *     \d+ms        linear: "m" is not a digit, so the loop always knows when to stop
 *     .*ms         quadratic at most: on "m", the loop can both continue and exit
 *     (a|aa)+      no bound: an ambiguous choice inside a loop can be exponential
 */

import { EMPTY, isNullable, type Node } from "./ast.ts";
import { getCharRanges } from "./factor.ts";
import type { Ranges } from "./ranges.ts";
import { getCaseVariants } from "./unicode.ts";

export interface BacktrackingCost {
  /** A match attempt from one start position takes at most `factor` × length^`degree` steps. */
  readonly degree: number;
  readonly factor: number;
  /** Whether there is an unbounded loop, so that a failed attempt may scan the whole text. */
  readonly loops: boolean;
}

/** A pattern with a larger factor is treated as unbounded. */
const MAX_FACTOR = 4096;

/** Returns an upper bound on the pattern's cost, or undefined if none is known. */
export function estimateBacktrackingCost(node: Node): BacktrackingCost | undefined {
  const analysis = new CostAnalysis();
  analysis.visit(node, EMPTY_FIRST_SET);
  const { degree, factor, isUnbounded, loops } = analysis;
  return isUnbounded || factor > MAX_FACTOR ? undefined : { degree, factor, loops };
}

class CostAnalysis {
  degree = 1;
  factor = 1;
  loops = false;
  isUnbounded = false;
  #loopDepth = 0;

  /**
   * Visits the pattern from end to start. `next` holds the characters that can follow the node, and
   * the result holds those that can come first at the node.
   */
  visit(node: Node, next: FirstSet): FirstSet {
    switch (node.kind) {
      case "literal":
        this.#addFixedSteps(node.runes.length);
        return literalFirstSet(node.runes[0]!, node.fold);
      case "class":
      case "any":
      case "anyNotNewline":
        return firstSetFromRanges(getCharRanges(node));
      case "capture":
        return this.visit(node.sub, next);
      case "concat":
        return node.subs.reduceRight((after, sub) => this.visit(sub, after), next);
      case "alternate":
        return this.#visitAlternatives(node.subs, next);
      case "quest":
        return this.#visitOptional(node.sub, next);
      case "star":
      case "plus":
        return this.#visitLoop(node.sub, next, node.kind === "star");
      case "repeat":
        return this.#visitRepeat(node, next);
      default:
        return next; // Assertions and the empty node consume nothing.
    }
  }

  #visitAlternatives(subs: readonly Node[], next: FirstSet): FirstSet {
    let seen = EMPTY_FIRST_SET;
    for (const sub of subs) {
      const first = this.visit(sub, next);
      if (intersects(seen, first)) this.#addAmbiguity(2);
      seen = union(seen, first);
    }
    return seen;
  }

  #visitOptional(sub: Node, next: FirstSet): FirstSet {
    // RE2 lets an optional part match the empty text, but RegExp does not. Report no bound, so that
    // RegExp is not used.
    if (isNullable(sub)) this.isUnbounded = true;
    return this.#visitAlternatives([sub, EMPTY], next);
  }

  #visitLoop(sub: Node, next: FirstSet, mayBeSkipped: boolean): FirstSet {
    this.loops = true;
    if (isNullable(sub)) this.isUnbounded = true;
    const bodyFirst = computeFirstSet(sub, next);
    this.#loopDepth += 1;
    const first = this.visit(sub, union(bodyFirst, next));
    this.#loopDepth -= 1;
    if (intersects(bodyFirst, next)) {
      if (this.#loopDepth > 0) this.isUnbounded = true;
      this.degree += 1;
    }
    return mayBeSkipped ? union(first, next) : first;
  }

  #visitRepeat({ min, max, sub }: Node & { kind: "repeat" }, next: FirstSet): FirstSet {
    if (max < 0) {
      this.#addFixedSteps(min);
      return this.#visitLoop(sub, next, min === 0);
    }
    if (max === 0) return next;
    if (max === 1) return min === 1 ? this.visit(sub, next) : this.#visitOptional(sub, next);
    // The copies are consecutive, so an ambiguity in one repeats in all.
    if (isNullable(sub)) this.isUnbounded = true;
    const bodyFirst = computeFirstSet(sub, next);
    this.#loopDepth += 1;
    const first = this.visit(sub, union(bodyFirst, next));
    this.#loopDepth -= 1;
    this.#addFixedSteps(max);
    if (max > min && intersects(bodyFirst, next)) this.#addAmbiguity(max - min + 1);
    return min === 0 ? union(first, next) : first;
  }

  /** Records an ambiguous choice. */
  #addAmbiguity(choices: number): void {
    if (this.#loopDepth > 0) this.isUnbounded = true;
    this.factor *= choices;
  }

  #addFixedSteps(count: number): void {
    // Each full 64 steps raise the multiplier by one. Inside a loop, these steps are already
    // covered by the text length.
    if (this.#loopDepth === 0) this.factor *= 1 + Math.floor(count / 64);
  }
}

/** Computes the first set without recording cost. */
function computeFirstSet(node: Node, next: FirstSet): FirstSet {
  return new CostAnalysis().visit(node, next);
}

function literalFirstSet(rune: number, fold: boolean): FirstSet {
  return firstSetFromRanges(
    (fold ? getCaseVariants(rune) : [rune]).flatMap((variant) => [variant, variant]),
  );
}

// First sets: the characters that can come next at a point in a pattern, with all non-ASCII
// characters counted as one. Branches with disjoint sets are decided by one character of lookahead.

interface FirstSet {
  /** One bit per ASCII character. */
  readonly ascii: bigint;
  /** Whether any other character may be next. */
  readonly hasNonAscii: boolean;
}

const EMPTY_FIRST_SET: FirstSet = { ascii: 0n, hasNonAscii: false };

function firstSetFromRanges(ranges: Ranges): FirstSet {
  let ascii = 0n;
  let hasNonAscii = false;
  for (let index = 0; index < ranges.length; index += 2) {
    const low = ranges[index]!;
    const high = ranges[index + 1]!;
    if (high >= 128) hasNonAscii = true;
    if (low < 128) {
      const size = BigInt(Math.min(high, 127) - low + 1);
      ascii |= ((1n << size) - 1n) << BigInt(low);
    }
  }
  return { ascii, hasNonAscii };
}

function union(a: FirstSet, b: FirstSet): FirstSet {
  return { ascii: a.ascii | b.ascii, hasNonAscii: a.hasNonAscii || b.hasNonAscii };
}

function intersects(a: FirstSet, b: FirstSet): boolean {
  return (a.ascii & b.ascii) !== 0n || (a.hasNonAscii && b.hasNonAscii);
}
