/**
 * Compiles a regex's syntax tree to a program, the nondeterministic automaton (NFA) that dfa.ts and
 * finder.ts run. For example, `a*b` becomes:
 *
 *     0  match
 *     1  rune b, then 0
 *     2  split: prefer 3, else 1      the program starts here
 *     3  rune a, then 2
 *
 * This is Thompson's construction, from end to start so that each successor is already known.
 * Captures are optional, since they do not affect whether there is a match.
 */

import { type Assertion, getChildren, isNullable, type Node } from "./ast.ts";
import { getCharRanges } from "./factor.ts";
import { regexError } from "./parse-error.ts";
import type { Ranges } from "./ranges.ts";
import { getCaseVariants } from "./unicode.ts";

/**
 * The opcodes. `rune` consumes one code point from a set, `split` branches to two successors,
 * `assert` checks a condition such as `^`, and `save` records the position as a group boundary.
 */
export const OP = { match: 0, rune: 1, split: 2, assert: 3, fail: 4, save: 5 } as const;

/** The bit flag of each kind of assertion. */
export const CONDITION: Readonly<Record<Assertion, number>> = {
  beginLine: 1,
  endLine: 2,
  beginText: 4,
  endText: 8,
  wordBoundary: 16,
  noWordBoundary: 32,
};

/**
 * An NFA as parallel arrays. Instruction i has the opcode opcodes[i], the argument args[i] and the
 * successor successors[i].
 */
export interface Program {
  readonly opcodes: Uint8Array;
  /**
   * The meaning depends on the opcode: an index into `sets` (rune), the lower-priority successor
   * (split), a CONDITION bit (assert), or the slot of a group's start or end (save).
   */
  readonly args: Int32Array;
  readonly successors: Int32Array;
  readonly start: number;
  readonly sets: readonly Ranges[];
  /** The union of the CONDITION bits that the program uses. */
  readonly conditions: number;
  /** Whether a loop can iterate without consuming input. */
  readonly hasEmptyLoop: boolean;
}

/**
 * The limit on program size, including the copies made for counted repetitions. It is lower than
 * Go's, to protect the process.
 */
const MAX_INSTRUCTIONS = 200_000;

export function compileProgram(
  node: Node,
  pattern: string,
  options: { captures?: boolean } = {},
): Program {
  return new Compiler(pattern, options.captures ?? false).compile(node);
}

class Compiler {
  readonly #pattern: string;
  readonly #captures: boolean;
  readonly #opcodes: number[] = [];
  readonly #args: number[] = [];
  readonly #successors: number[] = [];
  readonly #sets: Ranges[] = [];
  /**
   * Maps a rune set to its index, both by content and by array identity. The latter is faster for
   * copies of a long class.
   */
  readonly #setIndex = new Map<string | Ranges, number>();
  #conditions = 0;
  #hasEmptyLoop = false;

  constructor(pattern: string, captures: boolean) {
    this.#pattern = pattern;
    this.#captures = captures;
  }

  compile(node: Node): Program {
    // `match` and `fail` have no argument or successor, so both fields are 0.
    const start = this.#emit(node, this.#addInstruction(OP.match, 0, 0));
    return {
      opcodes: Uint8Array.from(this.#opcodes),
      args: Int32Array.from(this.#args),
      successors: Int32Array.from(this.#successors),
      start,
      sets: this.#sets,
      conditions: this.#conditions,
      hasEmptyLoop: this.#hasEmptyLoop,
    };
  }

  /**
   * Emits a node's instructions with `next` as their successor, and returns the entry instruction.
   */
  #emit(node: Node, next: number): number {
    switch (node.kind) {
      case "empty":
        return next;
      case "literal":
        return node.runes.reduceRight(
          (successor, rune) => this.#emitRune(getRuneRanges(rune, node.fold), successor),
          next,
        );
      case "class":
      case "any":
      case "anyNotNewline":
        return this.#emitRune(getCharRanges(node), next);
      case "capture": {
        if (!this.#captures) return this.#emit(node.sub, next);
        // Group n saves its start in slot 2n and its end in slot 2n + 1.
        const close = this.#addInstruction(OP.save, 2 * node.index + 1, next);
        return this.#addInstruction(OP.save, 2 * node.index, this.#emit(node.sub, close));
      }
      case "star":
        return this.#emitStar(node.sub, next, node.greedy);
      case "plus":
        return this.#emitPlus(node.sub, next, node.greedy);
      case "quest":
        return this.#emitSplit(this.#emit(node.sub, next), next, node.greedy);
      case "repeat":
        return this.#emitRepeat(node, next);
      case "concat":
        return node.subs.reduceRight((successor, sub) => this.#emit(sub, successor), next);
      case "alternate":
        return node.subs
          .map((sub) => this.#emit(sub, next))
          .reduceRight((other, start) => this.#addInstruction(OP.split, other, start));
      default: {
        const condition = CONDITION[node.kind];
        this.#conditions |= condition;
        return this.#addInstruction(OP.assert, condition, next);
      }
    }
  }

  #emitStar(sub: Node, next: number, greedy: boolean): number {
    // As in Go, a nullable x* compiles as (x+)?, so that an empty iteration is tried once.
    if (isNullable(sub)) return this.#emitSplit(this.#emitPlus(sub, next, greedy), next, greedy);
    // The target 0 is a placeholder until the body has been emitted.
    const loop = this.#emitSplit(0, next, greedy);
    this.#patchSplit(loop, this.#emit(sub, loop), greedy);
    return loop;
  }

  #emitPlus(sub: Node, next: number, greedy: boolean): number {
    if (isNullable(sub)) this.#hasEmptyLoop = true;
    const loop = this.#emitSplit(0, next, greedy);
    const start = this.#emit(sub, loop);
    this.#patchSplit(loop, start, greedy);
    return start;
  }

  #emitRepeat({ min, max, sub, greedy }: Node & { kind: "repeat" }, next: number): number {
    if (matchesOnlyEmpty(sub)) {
      // All repetitions of an empty match are at the same position.
      if (!this.#captures || max === 0) return next;
      const once = this.#emit(sub, next);
      return min > 0 ? once : this.#emitSplit(once, next, greedy);
    }
    // x{3,} compiles as xxx+, and x{2,4} as xx(x(x)?)?.
    let successor = next;
    if (max < 0)
      successor = min === 0 ? this.#emitStar(sub, next, greedy) : this.#emitPlus(sub, next, greedy);
    for (let copy = min; copy < max; copy++) {
      successor = this.#emitSplit(this.#emit(sub, successor), next, greedy);
    }
    // Emit the required copies. If the count is unbounded, the `x+` above already supplies one.
    for (let copy = max < 0 ? 1 : 0; copy < min; copy++) successor = this.#emit(sub, successor);
    return successor;
  }

  /** Emits a split between entering and skipping a part. Greediness sets the priority. */
  #emitSplit(part: number, next: number, greedy: boolean): number {
    return greedy
      ? this.#addInstruction(OP.split, next, part)
      : this.#addInstruction(OP.split, part, next);
  }

  /** Fills in a split's target once it is known. */
  #patchSplit(split: number, part: number, greedy: boolean): void {
    if (greedy) this.#successors[split] = part;
    else this.#args[split] = part;
  }

  #emitRune(ranges: Ranges, next: number): number {
    let set = this.#setIndex.get(ranges);
    if (set === undefined) {
      const key = ranges.join();
      set = this.#setIndex.get(key) ?? this.#sets.push(ranges) - 1;
      this.#setIndex.set(key, set).set(ranges, set);
    }
    return this.#addInstruction(OP.rune, set, next);
  }

  #addInstruction(op: number, arg: number, successor: number): number {
    if (this.#opcodes.length >= MAX_INSTRUCTIONS) {
      throw regexError("expression too large", this.#pattern);
    }
    this.#args.push(arg);
    this.#successors.push(successor);
    return this.#opcodes.push(op) - 1;
  }
}

/** ASCII runes share their arrays, so that their sets are found by identity. */
function getRuneRanges(rune: number, fold: boolean): Ranges {
  if (!fold && rune < 0x80) return ASCII_RANGES[rune]!;
  return (fold ? getCaseVariants(rune) : [rune]).flatMap((variant) => [variant, variant]);
}

const ASCII_RANGES: readonly Ranges[] = Array.from({ length: 0x80 }, (_, rune) => [rune, rune]);

/** Whether the node matches the empty text only: repeating it changes nothing. */
function matchesOnlyEmpty(node: Node): boolean {
  return (
    node.kind === "empty" || (node.kind === "capture" && getChildren(node).every(matchesOnlyEmpty))
  );
}
